/** Aggregates that keep some of the values. */
import { SqlError } from '../../errors.ts'
import { semanticsOf } from '../../semantics.ts'
import { valuesEqual } from '../../types/compare.ts'
import {
  arrayOf,
  BIGINT,
  BOOLEAN,
  DOUBLE,
  INTEGER,
  mapOf,
  type SqlType,
  STRING,
  structOf,
} from '../../types/sql-type.ts'
import type { Row, SqlMap, SqlValue } from '../../types/value.ts'
import { aggregate, requireOrder, T, withFormer } from '../builders.ts'
import {
  type AggregateOverload,
  type Aggregator,
  ANY,
  arrayLike,
  type BoundCall,
} from '../definition.ts'
import { checkArrayLength, maxArrayLength } from '../limits.ts'
import { distinct } from '../scalar/collections.ts'
import { Cap, histogramOfTable, listOfTable } from './capped.ts'
import { requiringElements } from './empty-groups.ts'

/** That of ksqlDB, and of older stored queries, whose state has no more values. */
const formerLimit = 1000

const includes = (items: Row, value: SqlValue) => items.some((item) => valuesEqual(item, value))

function checkCount(subject: string, value: unknown): number {
  const count = Number(value)
  if (Number.isInteger(count) && count >= 1 && count <= maxArrayLength) return count
  throw new SqlError(
    'INVALID_ARGUMENT',
    `${subject} must be between 1 and ${maxArrayLength}, got ${value}`,
  )
}

function collecting(kind: 'list' | 'set', defaultLimit: number): AggregateOverload {
  const property = `ksql.functions.collect_${kind}.limit`
  const capOf = (call: BoundCall) => {
    const limit = checkCount(property, Number(call.properties[property]) || defaultLimit)
    return new Cap(limit, limit < maxArrayLength ? `Raise ${property}` : 'Use smaller groups', call)
  }
  const create = (call: BoundCall): Aggregator<Row> => {
    const cap = capOf(call)
    const capacity = cap.limit + 1
    const list: Aggregator<Row> = {
      stateType: call.returnType,
      initial: () => [],
      add: (items, [value = null]) =>
        items.length >= capacity || (kind === 'set' && includes(items, value))
          ? items
          : [...items, value],
      merge: (first, second) =>
        (kind === 'set' ? distinct([...first, ...second]) : [...first, ...second]).slice(
          0,
          capacity,
        ),
      result: (items) => cap.list(items),
    }
    const undo = (items: Row, [value = null]: Row) => {
      const index = items.findLastIndex((item) => valuesEqual(item, value))
      return index < 0 ? items : items.toSpliced(index, 1)
    }
    return kind === 'set' ? list : { ...list, undo }
  }
  const overload = { parameters: [T], returns: arrayLike(T), create }
  const createForTable = (call: BoundCall) =>
    listOfTable(
      call.returnType,
      capOf(call),
      semanticsOf(call.properties) === 'ksqldb' ? 'findLastIndex' : 'findIndex',
    )
  return kind === 'set' ? overload : { ...overload, createForTable }
}

/** With further columns, each element is a struct that starts with the sort column. */
function topK(isDistinct: boolean): AggregateOverload {
  const itemType = ([first, ...others]: readonly SqlType[]) =>
    others.length === 1
      ? (first as SqlType)
      : structOf([
          { name: 'sort_col', type: first as SqlType },
          ...others.slice(0, -1).map((type, index) => ({ name: `col${index}`, type })),
        ])
  const create = ({ types, constants, returnType: stateType }: BoundCall): Aggregator<Row> => {
    const k = checkCount('k', constants.at(-1))
    const compare = requireOrder(types[0])
    const isStruct = types.length > 2
    const keyOf = (item: SqlValue) => (isStruct ? ((item as Row)[0] as SqlValue) : item)
    const merge = (first: Row, second: Row) =>
      [...first, ...second.filter((item) => !(isDistinct && includes(first, item)))]
        .sort((a, b) => compare(keyOf(b), keyOf(a)))
        .slice(0, k)
    return {
      stateType,
      initial: () => [],
      add: (items, values) =>
        values[0] === null
          ? items
          : merge(items, isStruct ? [values.slice(0, -1)] : values.slice(0, 1)),
      merge,
      result: (items) => items,
    }
  }
  const overload = { constantParameters: 1, create }
  return isDistinct
    ? { ...overload, parameters: [T, INTEGER], returns: arrayLike(T) }
    : {
        ...overload,
        parameters: [T, ANY, INTEGER],
        variadic: 1,
        returns: ({ types }) => arrayOf(itemType(types)),
      }
}

type Sequenced = readonly [sequence: number, value: SqlValue]

/** Values carry a sequence number, because sessions may merge in another order than they began. */
function byOffset(end: 'earliest' | 'latest'): AggregateOverload[] {
  const create = ({ types, constants, now }: BoundCall): Aggregator<readonly Sequenced[]> => {
    const isList = types[1]?.kind === 'INTEGER'
    const count = isList ? checkCount('The number of values', constants[1]) : 1
    const ignoresNulls = types.length === 1 || constants.at(-1) !== false
    const trim = (items: Sequenced[]) =>
      end === 'earliest' ? items.slice(0, count) : items.slice(-count)
    let sequence = 0
    return {
      stateType: arrayOf(
        structOf([
          { name: 'SEQ', type: DOUBLE },
          { name: 'VAL', type: types[0] as SqlType },
        ]),
      ),
      initial: () => [],
      add(items, [value = null]) {
        if (value === null && ignoresNulls) return items
        sequence = Math.max(sequence + 1, now() * 1000)
        return trim([...items, [sequence, value]])
      },
      merge: (first, second) => trim([...first, ...second].sort(([a], [b]) => a - b)),
      result: (items) => (isList ? items.map(([, value]) => value) : (items[0]?.[1] ?? null)),
    }
  }
  return [[], [BOOLEAN], [INTEGER], [INTEGER, BOOLEAN]].map((options) => ({
    parameters: [T, ...options],
    constantParameters: options.length,
    returns: options[0] === INTEGER ? arrayLike(T) : T,
    create,
  }))
}

function addCounts(
  counts: SqlMap,
  changes: Iterable<readonly [SqlValue, SqlValue]>,
  limit: number,
): SqlMap {
  const result = new Map(counts)
  for (const [key, change] of changes) {
    const count = ((result.get(key) ?? 0n) as bigint) + (change as bigint)
    if (key === null || count <= 0n) result.delete(key)
    else if (result.size <= limit || result.has(key)) result.set(key, count)
  }
  return result
}

function histogram(limit: number): AggregateOverload {
  const capOf = (call: BoundCall) => new Cap(limit, 'Count them with GROUP BY instead', call)
  const create = (call: BoundCall): Aggregator<SqlMap> => {
    const cap = capOf(call)
    return {
      stateType: call.returnType,
      initial: () => new Map(),
      add: (counts, [value = null]) => addCounts(counts, [[value, 1n]], limit),
      merge: (first, second) => addCounts(first, second, limit),
      result: (counts) => cap.map(counts),
    }
  }
  return {
    parameters: [STRING],
    returns: mapOf(STRING, BIGINT),
    create,
    createForTable: (call) => histogramOfTable(capOf(call)),
  }
}

type Counted = readonly [value: SqlValue, count: number]

function attribute({ returnType: type }: BoundCall): Aggregator<readonly Counted[]> {
  const change = (items: readonly Counted[], [value, count]: Counted): readonly Counted[] => {
    const existing = items.find(([other]) => valuesEqual(other, value))
    const total = count + (existing?.[1] ?? 0)
    const others = items.filter((item) => item !== existing)
    checkArrayLength(others.length + 1)
    return total > 0 ? [...others, [value, total]] : others
  }
  return {
    stateType: arrayOf(
      structOf([
        { name: 'VALUE', type },
        { name: 'COUNT', type: INTEGER },
      ]),
    ),
    initial: () => [],
    add: (items, [value = null]) => change(items, [value, 1]),
    undo: (items, [value = null]) => change(items, [value, -1]),
    merge: (first, second) => second.reduce(change, first),
    result: (items) => (items.length === 1 ? (items[0]?.[0] ?? null) : null),
  }
}

/** An aggregate that keeps a limited number of values. */
const limitedAggregate = (
  name: string,
  description: string,
  overload: (defaultLimit: number) => AggregateOverload,
) => withFormer(aggregate(name, description, overload(maxArrayLength)), overload(formerLimit))

const beyondLimit = `With more, the result fails. With ksqlDB's semantics it is cut, by default to ${formerLimit} values, with a warning.`
const limited = (kind: string) =>
  `up to \`ksql.functions.collect_${kind}.limit\` (default: ${maxArrayLength}). ${beyondLimit}`
const offsetOptions = 'or the n such values. With a last argument of false, NULLs count as values.'

const inOrderOfArrival = [
  limitedAggregate('COLLECT_LIST', `The values, ${limited('list')}`, (limit) =>
    collecting('list', limit),
  ),
  limitedAggregate('COLLECT_SET', `The distinct values, ${limited('set')}`, (limit) =>
    collecting('set', limit),
  ),
  {
    ...limitedAggregate(
      'ARRAY_AGG',
      'Like COLLECT_LIST, but NULL without rows. NULL values are included.',
      (limit) => requiringElements(collecting('list', limit)),
    ),
    isReplaceable: true,
  },
  aggregate(
    'EARLIEST_BY_OFFSET',
    `The value that was processed first, ${offsetOptions}`,
    byOffset('earliest'),
  ),
  aggregate(
    'LATEST_BY_OFFSET',
    `The value that was processed last, ${offsetOptions}`,
    byOffset('latest'),
  ),
].map((definition) => ({ ...definition, dependsOnOrder: true as const }))

export const collectingAggregates = [
  ...inOrderOfArrival,
  aggregate(
    'TOPK',
    'The k greatest values. With further columns before k, structs of `sort_col`, `col0` and so on.',
    topK(false),
  ),
  aggregate('TOPKDISTINCT', 'The k greatest distinct values.', topK(true)),
  limitedAggregate(
    'HISTOGRAM',
    `The count of each of up to ${maxArrayLength} values. ${beyondLimit}`,
    histogram,
  ),
  aggregate('ATTR', 'The value that all rows share, or NULL if they differ.', {
    parameters: [T],
    returns: T,
    create: attribute,
  }),
]
