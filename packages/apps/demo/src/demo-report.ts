/** Reports the record audit at the end of a demo. */

import { pluralize } from '@naru/base'
import {
  Failure,
  type Field,
  type Format,
  messageOf,
  printRows,
  successLine,
  table,
  type View,
} from '@naru/cli-kit'
import type { RecordsReport } from './demo-context.ts'

export interface DemoReport {
  readonly records: RecordsReport
}

export const recordFields: readonly Field<DemoReport>[] = [
  { name: 'acknowledged', type: 'int32', value: ({ records }) => records.acknowledged },
  { name: 'lost', type: 'int32[]', value: ({ records }) => records.lost },
  { name: 'duplicated', type: 'int32[]', value: ({ records }) => records.duplicated },
  { name: 'outOfOrder', type: 'int32[]', value: ({ records }) => records.outOfOrder },
  { name: 'failed', type: 'int32', value: ({ records }) => records.errors.length },
]

const maxListed = 5

/** Formats one row of a streamed table, with the header before the first row. */
export function tableLine<Row>(view: View<Row>, row: Row, isFirst: boolean): string {
  const [head, line] = table(view, [row], 'table').split('\n')
  return isFirst ? `${head}\n${line}\n` : `${line}\n`
}

/** Returns a function that prints a step with the time since this call. */
export function stepPrinter(print: (text: string) => void): (text: string) => void {
  const startedAt = performance.now()
  return (text) => {
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
    print(`${seconds.padStart(5)} s  ${text}\n`)
  }
}

/** Human-readable audit summary. */
export function formatAudit(records: RecordsReport): string {
  const { acknowledged, lost, duplicated, outOfOrder, errors } = records
  const items = [
    `${pluralize(acknowledged, 'record')} acknowledged`,
    `${lost.length} lost`,
    `${duplicated.length} duplicated`,
    `${outOfOrder.length} out of order`,
    pluralize(errors.length, 'error'),
  ]
  const hasPassed = findViolation(records) === undefined
  return `${items.join(' · ')}\n${hasPassed ? successLine('no acknowledged records were lost') : ''}`
}

/** Like `printReport`, for the violations that the record audit has found. */
export function finishReport<Report extends DemoReport>(
  format: Format,
  report: Report,
  view: View<Report>,
): Promise<void> {
  return printReport(format, report, view, findViolation(report.records))
}

/** Prints the report in machine-readable formats. Throws the violation, if any. */
export async function printReport<Report>(
  format: Format,
  report: Report,
  view: View<Report>,
  violation: Failure | undefined,
): Promise<void> {
  const document = { errors: violation === undefined ? [] : [violation] }
  if (format !== 'table') await printRows(view, [report], { format, document })
  if (violation === undefined) return
  violation.isInDocument = true
  throw violation
}

/**
 * Returns undefined if every acknowledged record was read exactly once and in order, with no client
 * errors.
 */
function findViolation(records: RecordsReport): Failure | undefined {
  const { lost, duplicated, outOfOrder, errors } = records
  const problems = [
    ...describeProblem('missing', lost),
    ...describeProblem('duplicated', duplicated),
    ...describeProblem('out of order', outOfOrder),
    ...describeProblem('affected by client errors', errors.map(messageOf)),
  ]
  if (problems.length === 0) return undefined
  return new Failure('GUARANTEE_VIOLATED', `Record audit failed: ${problems.join('; ')}`)
}

function describeProblem(label: string, items: readonly unknown[]): string[] {
  if (items.length === 0) return []
  const examples = [...new Set(items)].slice(0, maxListed).join(', ')
  const verb = items.length === 1 ? 'is' : 'are'
  return [`${items.length} ${verb} ${label} (${examples}${items.length > maxListed ? ', …' : ''})`]
}
