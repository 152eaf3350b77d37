/**
 * The limit on the elements that COLLECT_LIST, COLLECT_SET and HISTOGRAM keep for a group.
 *
 * A group beyond the limit has no exact result, so its result fails like an expression. With
 * ksqlDB's semantics it is cut to the first elements, and the query warns of that. To tell a full
 * group from one that has lost elements, the state over a stream keeps one more than the limit.
 *
 * Over a table, rows are also retracted, and a value that was beyond the limit must then take their
 * place. That state has a reserve of such values, and counts the rows that did not fit. Once the
 * reserve is used up, even a result that may be cut fails rather than be incomplete.
 */
import { EvaluationError } from '../../errors.ts'
import { valuesEqual } from '../../types/compare.ts'
import { BIGINT, mapOf, type SqlType, STRING, structOf } from '../../types/sql-type.ts'
import type { Row, SqlMap } from '../../types/value.ts'
import type { Aggregator, BoundCall } from '../definition.ts'

/** The size of the state over a table, as a multiple of the limit. */
const reserveFactor = 2

/** The limit of one call of an aggregate. */
export class Cap {
  readonly limit: number
  readonly #problem: string
  readonly #call: BoundCall

  /** @param remedy Tells the user how to get an exact result. */
  constructor(limit: number, remedy: string, call: BoundCall) {
    this.limit = limit
    this.#problem = `group has more than ${limit} values. ${remedy}`
    this.#call = call
  }

  list(items: Row): Row {
    return this.#cuts(items.length) ? items.slice(0, this.limit) : items
  }

  map(entries: SqlMap): SqlMap {
    return this.#cuts(entries.size) ? new Map(entries.entries().take(this.limit)) : entries
  }

  /** Checks the state over a table, which has `size` elements and lacks `omitted` rows. */
  checkReserve(size: number, omitted: bigint): void {
    if (omitted === 0n || size > this.limit) return
    if (size === this.limit) this.#cuts(Infinity)
    else
      throw new EvaluationError(
        `The group has had more than ${reserveFactor * this.limit} values, and those of ${omitted} rows were not kept`,
      )
  }

  /** Whether a result of this size must be cut. Throws if that is not allowed. */
  #cuts(size: number): boolean {
    if (size <= this.limit) return false
    if (!this.#call.cutsResults) throw new EvaluationError(`The ${this.#problem}`)
    this.#call.onInexact?.(`is cut, because a ${this.#problem}`)
    return true
  }
}

type Capped<Kept> = readonly [kept: Kept, omitted: bigint]

const cappedType = (type: SqlType) =>
  structOf([
    { name: 'KEPT', type },
    { name: 'OMITTED', type: BIGINT },
  ])

function merge(): never {
  throw new Error('The aggregation of a table has no sessions')
}

/**
 * @param findEqual Chooses which of several equal values a retraction removes. A frame of OVER
 *   retracts its oldest row, so only removing the first keeps its values in order.
 */
export function listOfTable(
  type: SqlType,
  cap: Cap,
  findEqual: 'findIndex' | 'findLastIndex',
): Aggregator<Capped<Row>> {
  const capacity = reserveFactor * cap.limit
  return {
    stateType: cappedType(type),
    initial: () => [[], 0n],
    add: ([items, omitted], [value = null]) =>
      items.length < capacity ? [[...items, value], omitted] : [items, omitted + 1n],
    undo([items, omitted], [value = null]) {
      const index = items[findEqual]((item) => valuesEqual(item, value))
      return index < 0 ? [items, omitted - 1n] : [items.toSpliced(index, 1), omitted]
    },
    merge,
    result([items, omitted]) {
      cap.checkReserve(items.length, omitted)
      return cap.list(items)
    },
  }
}

export function histogramOfTable(cap: Cap): Aggregator<Capped<SqlMap>> {
  const capacity = reserveFactor * cap.limit
  const update =
    (change: bigint) =>
    ([counts, omitted]: Capped<SqlMap>, [value = null]: Row): Capped<SqlMap> => {
      if (value === null) return [counts, omitted]
      // While any row is omitted, no new value is added. An omitted row may have that value, whose
      // count would then be too low.
      const isKept = counts.has(value) || (omitted === 0n && counts.size < capacity)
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
      cap.checkReserve(counts.size, omitted)
      return cap.map(counts)
    },
  }
}
