import { pluralize } from '@naru/base'
import { escapeLine, exitCodes, printRows, table, type View, warn } from '@naru/cli-kit'
import { duration, examples } from '@naru/cli-kit/program'
import type { Difference, TableReport } from '@naru/connect'
import { streamVerification } from '../connect/verify-call.ts'
import { progressLine } from '../connect/verify-progress.ts'
import { connectCommand } from '../connect/worker-connection.ts'
import { ProgressLine } from '../services/progress-line.ts'

/** How many keys of a table the `table` format shows. */
const maxShown = 20

const keyText = ({ key }: Difference) =>
  Object.entries(key)
    .map(
      ([name, value]) =>
        `${name}=${/^[\w.:-]+$/.test(value ?? '') ? value : JSON.stringify(value)}`,
    )
    .join(' ')

const count = (name: 'rows' | 'missing' | 'extra' | 'changed' | 'repaired') => ({
  name,
  type: 'double',
  value: (report: TableReport) => report[name],
})

const view: View<TableReport> = {
  kind: 'CopyVerification',
  name: (report) => report.table,
  fields: [
    { name: 'table', type: 'string', value: (report) => report.table },
    { name: 'copy', type: 'string', value: ({ copy }) => copy },
    ...(['rows', 'missing', 'extra', 'changed'] as const).map(count),
    { ...count('repaired'), in: 'wide' },
    { name: 'result', type: 'string', value: ({ result }) => result },
    { name: 'reason', type: 'string', in: 'json', value: ({ reason }) => reason },
    { name: 'ignoredColumns', type: 'string[]', in: 'wide', value: (it) => it.ignoredColumns },
    { name: 'missingColumns', type: 'string[]', in: 'wide', value: (it) => it.missingColumns },
    { name: 'differences', type: 'object[]', in: 'json', value: (it) => it.differences },
  ],
}

function details(report: TableReport, limit: number) {
  const { table, differences, reason, ignoredColumns, missingColumns } = report
  const lines = differences.slice(0, limit).map((difference) => {
    const { kind, columns, repaired } = difference
    const changed = columns.length > 0 ? ` (${columns.join(', ')})` : ''
    return `${keyText(difference)} ${kind}${changed}${repaired ? ', repaired' : ''}`
  })
  if (differences.length > limit) {
    lines.push(`${pluralize(differences.length - limit, 'more key')} with --format wide or --json`)
  }
  if (missingColumns.length > 0) lines.push(`not in the copy: ${missingColumns.join(', ')}`)
  if (ignoredColumns.length > 0) lines.push(`not compared: ${ignoredColumns.join(', ')}`)
  if (reason !== null) lines.push(reason)
  return lines.map((line) => `${escapeLine(`${table}: ${line}`)}\n`)
}

export const command = connectCommand('verify', view)
  .description(
    'compare tables with their copies; exits with 10 if different or incomplete, or 4 if undecided',
  )
  .argument('<sink>')
  .argument('[tables...]', 'as the source names them (default: all that reach the sink)')
  .option('--repair', 'make the source send the differing rows again, and check them')
  .option(
    '--wait <time>',
    'how long a connector may take to catch up (default: 10m)',
    duration('--wait'),
  )
  .addHelpText(
    'after',
    examples('naru connect verify replica', 'naru connect verify replica public.orders --repair'),
  )

command.action(async (sink, tables, options) => {
  const { format, repair = false, wait } = options
  const reports: TableReport[] = []
  const warnings: string[] = []
  {
    using progress = new ProgressLine()
    for await (const event of streamVerification(options, sink, {
      tables,
      repair,
      wait_ms: wait,
    })) {
      if (event.progress !== undefined) progress.show(progressLine(event.progress))
      if (event.table !== undefined) reports.push(event.table)
      if (event.warning !== undefined) warnings.push(event.warning)
    }
  }
  for (const warning of warnings) warn(warning)
  const has = (result: TableReport['result']) => reports.some((it) => it.result === result)
  const text = () => {
    const lines = reports.flatMap((it) => details(it, format === 'wide' ? Infinity : maxShown))
    if (has('different') && !repair)
      lines.push('Run again with --repair to send these rows again\n')
    return `${table(view, reports, format)}${lines.length > 0 ? '\n' : ''}${lines.join('')}`
  }
  const isWrong = has('different') || has('incomplete')
  const healthy = !isWrong && !has('undecided')
  await printRows(view, reports, { format, text, document: { healthy, warnings } })
  if (!healthy) process.exitCode = isWrong ? exitCodes.unhealthy : exitCodes.timedOut
})
