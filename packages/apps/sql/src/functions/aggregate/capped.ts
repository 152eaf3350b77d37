/**
 * COLLECT_LIST and HISTOGRAM over a table. When a row is retracted, a value that was beyond the
 * limit must take its place. The state has a reserve of such values, and counts the rows that did
 * not fit. Once the reserve is used up, the result fails rather than be incomplete.
 */
import { EvaluationError } from '../../errors.ts'
import { valuesEqual } from '../../types/compare.ts'
import { BIGINT, mapOf, type SqlType, STRING, structOf } from '../../types/sql-type.ts'
import type { Row, SqlMap } from '../../types/value.ts'
import type { Aggregator } from '../definition.ts'

/** The size of the state, as a multiple of the limit. */
const reserveFactor = 2

type Capped<Kept> = readonly [kept: Kept, omitted: bigint]

const cappedType = (type: SqlType) =>
  structOf([
    { name: 'KEPT', type },
    { name: 'OMITTED', type: BIGINT },
  ])

function checkComplete(size: number, omitted: bigint, limit: number): void {
  if (size >= limit || omitted === 0n) return
  throw new EvaluationError(
    `The group has had more than ${reserveFactor * limit} values, and those of ${omitted} rows were not kept`,
  )
}

function merge(): never {
  throw new Error('The aggregation of a table has no sessions')
}

export function listOfTable(type: SqlType, limit: number): Aggregator<Capped<Row>> {
  return {
    stateType: cappedType(type),
    initial: () => [[], 0n],
    add: ([items, omitted], [value = null]) =>
      items.length < reserveFactor * limit ? [[...items, value], omitted] : [items, omitted + 1n],
    undo([items, omitted], [value = null]) {
      const index = items.findLastIndex((item) => valuesEqual(item, value))
      return index < 0 ? [items, omitted - 1n] : [items.toSpliced(index, 1), omitted]
    },
    merge,
    result([items, omitted]) {
      checkComplete(items.length, omitted, limit)
      return items.slice(0, limit)
    },
  }
}

export function histogramOfTable(limit: number): Aggregator<Capped<SqlMap>> {
  const update =
    (change: bigint) =>
    ([counts, omitted]: Capped<SqlMap>, [value = null]: Row): Capped<SqlMap> => {
      if (value === null) return [counts, omitted]
      // While any row is omitted, no new value is added. An omitted row may have that value, whose
      // count would then be too low.
      const isKept = counts.has(value) || (omitted === 0n && counts.size < reserveFactor * limit)
      if (!isKept) return [counts, omitted + change]
      const count = ((counts.get(value) ?? 0n) as bigint) + change
      const updated = new Map(counts).set(value, count)
      if (count <= 0n) updated.delete(value)
      return [updated, omitted]
    }
  return {
    stateType: cappedType(mapOf(STRING, BIGINT)),
    initial: () => [new Map(), 0n],
    add: update(1n),
    undo: update(-1n),
    merge,
    result([counts, omitted]) {
      checkComplete(counts.size, omitted, limit)
      return counts.size <= limit ? counts : new Map(counts.entries().take(limit))
    },
  }
}
