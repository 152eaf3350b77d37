/** The event time and the watermark that the readers of a query's result get. */
import { defaultGraceMs } from '@naru/streams/internal'
import type { Source, TimestampColumn } from '../catalog/source.ts'
import type { QueryPlan } from '../plan/query-planner.ts'
import { attributeOf, isEventTime, spreadOf } from '../plan/time-attributes.ts'
import { watermarkLagOf } from '../plan/watermarks.ts'
import type { Semantics } from '../semantics.ts'

/**
 * How far the rows of the result may be out of order. With a `TIMESTAMP` column, that is known only
 * if the column is a time attribute (see plan/time-attributes.ts).
 */
export function outputLagOf(
  { root, valueColumns }: QueryPlan,
  timestamp: TimestampColumn | undefined,
): number | undefined {
  const lagMs = watermarkLagOf(root)
  if (lagMs === undefined || timestamp === undefined) return lagMs
  const column = root.columns[valueColumns.findIndex(({ name }) => name === timestamp.column)]
  const attribute = column && attributeOf(column, root.input)
  return attribute && lagMs + spreadOf(attribute)
}

/**
 * Finds a selected column that equals the timestamp of each record. That becomes the `TIMESTAMP`
 * column of the result, so that it remains the event time for later queries, also when other
 * writers insert rows. ksqlDB has no such rule, so its semantics apply it only to an input with a
 * watermark.
 */
export function outputTimeOf(
  { root, valueColumns }: QueryPlan,
  existing: Source | undefined,
  semantics: Semantics,
): TimestampColumn | undefined {
  if (semantics === 'ksqldb' && watermarkLagOf(root) === undefined) return undefined
  const column = valueColumns.find(({ name, expression: { syntax } }, index) => {
    const isCandidate = existing
      ? name === existing.timestamp?.column
      : syntax.kind !== 'column' || syntax.name !== 'ROWTIME'
    const value = root.columns[index]
    return isCandidate && value !== undefined && isEventTime(root.input, value)
  })
  return column && { column: column.name }
}

/** The `TIMESTAMP` column of `target`, if the query writes the timestamp of each record to it. */
export function insertedTimeOf({ root, valueColumns }: QueryPlan, { timestamp }: Source) {
  const value = root.columns[valueColumns.findIndex(({ name }) => name === timestamp?.column)]
  return value && isEventTime(root.input, value) ? timestamp?.column : undefined
}

/**
 * By how much the rows of a query can be further out of order than the readers of `target` allow
 * for. Those must wait that much longer, as for a writer that delays its rows.
 */
export function excessLagOf({ root }: QueryPlan, target: Source): number {
  const lagMs = watermarkLagOf(root) ?? 0
  return Math.max(0, lagMs - (target.watermarkLagMs ?? defaultGraceMs))
}
