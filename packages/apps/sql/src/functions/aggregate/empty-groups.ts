/** Standard SQL yields NULL for a group with too few values, where ksqlDB yields 0. */
import { BIGINT, structOf } from '../../types/sql-type.ts'
import type { Row, SqlValue } from '../../types/value.ts'
import type { AggregateOverload, Aggregator } from '../definition.ts'

/** Makes the result of `overload` NULL while fewer than `minCount` arguments are not NULL. */
export function requiringValues(minCount: 1 | 2, overload: AggregateOverload): AggregateOverload {
  const { create, createForTable = create } = overload
  return {
    ...overload,
    create: (call) =>
      minCount === 1 ? nullUntilValue(create(call)) : nullBelow(minCount, create(call)),
    createForTable: (call) => nullBelow(minCount, createForTable(call)),
  }
}

/** Makes the result of `overload` NULL instead of an empty array. */
export function requiringElements(overload: AggregateOverload): AggregateOverload {
  const { create, createForTable = create } = overload
  const nullIfEmpty = (inner: Aggregator): Aggregator => ({
    ...inner,
    result(state) {
      const items = inner.result(state) as Row
      return items.length === 0 ? null : items
    },
  })
  return {
    ...overload,
    create: (call) => nullIfEmpty(create(call)),
    createForTable: (call) => nullIfEmpty(createForTable(call)),
  }
}

/** Without retractions, no count is needed: the state is NULL until the first value. */
function nullUntilValue(inner: Aggregator): Aggregator {
  return {
    stateType: inner.stateType,
    initial: () => null,
    add: (state, values) =>
      values[0] === null ? state : inner.add(state ?? inner.initial(), values),
    merge: (first, second) =>
      first === null || second === null ? (first ?? second) : inner.merge(first, second),
    result: (state) => (state === null ? null : inner.result(state)),
  }
}

type Counted = readonly [count: bigint, state: SqlValue]

function nullBelow(minCount: number, inner: Aggregator): Aggregator {
  const update =
    (method: 'add' | 'undo', change: bigint) =>
    ([count, state]: Counted, values: Row): Counted => [
      values[0] === null ? count : count + change,
      inner[method]?.(state, values) ?? null,
    ]
  const counted: Aggregator<Counted> = {
    stateType: structOf([
      { name: 'COUNT', type: BIGINT },
      { name: 'STATE', type: inner.stateType },
    ]),
    initial: () => [0n, inner.initial()],
    add: update('add', 1n),
    ...(inner.undo && { undo: update('undo', -1n) }),
    merge: ([m, first], [n, second]) => [m + n, inner.merge(first, second)],
    result: ([count, state]) => (count < minCount ? null : inner.result(state)),
  }
  return counted
}
