/**
 * Plans a *lookup*: a join in which each row of a stream reads a table once, so that later changes
 * of the table do not change the result. By default the row sees the table as of its own event
 * time. With `FOR SYSTEM_TIME AS OF PROCTIME()`, it sees the current rows.
 *
 * A table is often loaded after the stream's rows were written, so that as of their time it was
 * empty. Without `FOR SYSTEM_TIME`, a row from before the query's creation therefore gets the first
 * version of its key if it precedes them all. Later rows do not, or their result would depend on
 * how far the query lags behind the table.
 */
import { type CheckerOptions, check } from '../analyzer/checker.ts'
import { type Typed, textOf } from '../analyzer/typed.ts'
import { systemColumns } from '../catalog/source.ts'
import type { Join } from '../parser/ast.ts'
import type { Semantics } from '../semantics.ts'
import { millisPerDay } from '../types/value.ts'
import { invalidJoin } from './join-condition.ts'
import type { Planning } from './planning.ts'
import { allSteps, inputsOf, type Step, type TableLookup } from './steps.ts'
import { eventTimeHint, withEventTime } from './time-attributes.ts'
import { watermarkLagOf } from './watermarks.ts'

/** Whether a join is written as a lookup. */
export const isTemporal = ({ asOf, historyRetentionMs }: Join) =>
  (asOf ?? historyRetentionMs) !== undefined

/**
 * Whether a stream looks up `table` even if the join is not written as temporal. That holds for a
 * named table, however it is filtered and projected. A join with a subquery such as the total of
 * each customer has its batch meaning: a lookup would give each row the total so far.
 */
export function isLookedUpByDefault(table: Step, semantics: Semantics): boolean {
  return (
    semantics === 'ksqldb' ||
    allSteps(table).every(({ kind }) => ['source', 'filter', 'project', 'subquery'].includes(kind))
  )
}

/**
 * Undefined unless a stream is joined with a table. The returned `stream` is `left`, with the time
 * of the lookup as the timestamp of each record.
 */
export function lookupOf(
  left: Step,
  right: Step,
  { asOf, historyRetentionMs, at }: Join,
  options: CheckerOptions & Planning,
): { lookup: TableLookup; stream: Step } | undefined {
  const clause = asOf ? 'FOR SYSTEM_TIME' : historyRetentionMs !== undefined && 'HISTORY RETENTION'
  if (left.isTable || !right.isTable) {
    if (!clause) return undefined
    throw invalidJoin(`${clause} applies only to a join of a stream with a table`, at)
  }
  const time = asOf && check(asOf, options)
  if (isProcessingTime(time, left)) {
    if (historyRetentionMs !== undefined)
      throw invalidJoin('HISTORY RETENTION does not apply to a join as of PROCTIME()', at)
    return { lookup: { asOf: 'processingTime' }, stream: left }
  }
  const lookup = {
    asOf: 'eventTime',
    historyRetentionMs: historyRetentionMs ?? Math.max(millisPerDay, watermarkLagOf(left) ?? 0),
    graceMs: watermarkLagOf(right) ?? 0,
    usesFirstVersion: time === undefined && options.semantics === 'standard',
  } as const
  if (time === undefined) return { lookup, stream: left }
  const stream = withEventTime(left, time)
  if (stream !== undefined) return { lookup, stream }
  throw invalidJoin(
    `FOR SYSTEM_TIME AS OF requires the event time of the stream or PROCTIME(), got ${textOf(time)}`,
    time.syntax.at,
    eventTimeHint,
  )
}

/** Whether an expression over the row of `step` is `PROCTIME()`, or a copy of it. */
export function isProcessingTime(node: Typed | undefined, step: Step): boolean {
  if (node?.kind === 'call') return node.definition.name === 'PROCTIME'
  if (node?.kind !== 'slot' || node.index >= step.types.length) return false
  switch (step.kind) {
    case 'source':
      return step.source.columns[node.index - systemColumns.length]?.role === 'proctime'
    case 'project':
    case 'rank':
      return isProcessingTime(step.columns[node.index], step.input)
    case 'join': {
      const index = node.index - step.left.types.length
      if (index < 0) return isProcessingTime(node, step.left)
      return isProcessingTime({ ...node, index }, step.right)
    }
    case 'aggregate':
      return false
    default:
      return inputsOf(step).every((input) => isProcessingTime(node, input))
  }
}
