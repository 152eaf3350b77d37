import { EvaluationError } from '../../errors.ts'
import { semanticsOf } from '../../semantics.ts'
import { type Comparator, fingerprint, valuesEqual } from '../../types/compare.ts'
import {
  type ArrayType,
  arrayOf,
  BIGINT,
  BOOLEAN,
  INTEGER,
  type MapType,
  STRING,
  structOf,
} from '../../types/sql-type.ts'
import { formatValue } from '../../types/text.ts'
import type { Row, SqlMap, SqlValue } from '../../types/value.ts'
import {
  acceptingNull,
  extremeOf,
  fixed,
  K,
  optional,
  requireOrder,
  scalar,
  T,
  V,
  withKsqldb,
} from '../builders.ts'
import {
  arrayLike,
  type BoundCall,
  type Call,
  mapLike,
  type ScalarOverload,
} from '../definition.ts'
import { checkArrayLength } from '../limits.ts'
import { join } from './strings.ts'

const array = arrayLike(T)
const map = mapLike(K, V)

const itemTypeOf = ({ types }: Call) => (types[0] as ArrayType).item ?? types[0]

/** Keeps the first of equal values. */
export function distinct(items: Row): Row {
  return [...new Map(items.map((item) => [fingerprint(item), item])).values()]
}

function concat(first: Row | null, second: Row | null): Row | null {
  if (first === null || second === null) return first ?? second
  checkArrayLength(first.length + second.length)
  return [...first, ...second]
}

function selecting(isInSecond: boolean): ScalarOverload {
  return fixed([array, array], array, (first: Row, second: Row) => {
    const others = new Set(second.map(fingerprint))
    return distinct(first.filter((item) => others.has(fingerprint(item)) === isInSecond))
  })
}

function ordered(
  parameters: ScalarOverload['parameters'],
  returns: ScalarOverload['returns'],
  apply: (compare: Comparator, ...values: never[]) => SqlValue,
): ScalarOverload {
  const create = (call: Call) => {
    const compare = requireOrder(itemTypeOf(call))
    return (...values: never[]) => apply(compare, ...values)
  }
  return { parameters, returns, create }
}

function sort(compare: Comparator, items: Row, direction = 'ASC'): Row | null {
  if (!/^(asc|desc)(ending)?$/i.test(direction)) return null
  const sign = /^asc/i.test(direction) ? 1 : -1
  return items.toSorted((a, b) =>
    a === null || b === null ? Number(a === null) - Number(b === null) : sign * compare(a, b),
  )
}

function slice(items: Row | null, from: number | null, to: number | null): Row | null {
  if (items === null) return null
  const start = from === null ? 0 : from > 0 ? from - 1 : items.length + from
  const end = to === null ? items.length : to > 0 ? to : items.length + to + 1
  return start >= 0 && start <= end && end <= items.length ? items.slice(start, end) : null
}

function series(start: bigint, end: bigint, step = end < start ? -1 : 1): bigint[] {
  if (step === 0 || (end !== start && end > start !== step > 0)) {
    throw new EvaluationError(`The step must lead from ${start} to ${end}, got ${step}`)
  }
  const length = Number((end - start) / BigInt(step)) + 1
  checkArrayLength(length)
  return Array.from({ length }, (_, index) => start + BigInt(index * step))
}

const entries: ScalarOverload = {
  parameters: [mapLike(STRING, V), BOOLEAN],
  returns: ({ types: [type] }) =>
    arrayOf(
      structOf([
        { name: 'K', type: STRING },
        { name: 'V', type: (type as MapType).value },
      ]),
    ),
  create: () => (values: SqlMap, isSorted: boolean) =>
    isSorted ? [...values].sort(([a], [b]) => (String(a) < String(b) ? -1 : 1)) : [...values],
}

const contains = fixed([array, T], BOOLEAN, (items: Row | null, value: SqlValue) =>
  (items ?? []).some((item) => valuesEqual(item, value)),
)

function joining(acceptsNull: boolean): ScalarOverload[] {
  const create = (call: BoundCall) => {
    const semantics = semanticsOf(call.properties)
    const textOf = (item: SqlValue) =>
      item === null && !acceptsNull ? null : formatValue(item, itemTypeOf(call), semantics)
    return (items: Row | null, separator: string | null = ',') =>
      items && join(items.map(textOf), separator ?? '')
  }
  return optional(1, { parameters: [array, STRING], returns: STRING, acceptsNull, create })
}

export const collectionFunctions = [
  scalar(
    'ARRAY_LENGTH',
    'The number of elements.',
    fixed([array], INTEGER, (items: Row) => items.length),
  ),
  withKsqldb(
    scalar('ARRAY_CONTAINS', 'Whether an array contains a value.', contains),
    'false for a NULL array, and NULL equals NULL.',
    acceptingNull(contains),
  ),
  scalar(
    'ARRAY_REMOVE',
    'Removes each element that equals a value.',
    acceptingNull(
      fixed(
        [array, T],
        array,
        (items: Row | null, value: SqlValue) =>
          items?.filter((item) => !valuesEqual(item, value)) ?? null,
      ),
    ),
  ),
  scalar('ARRAY_DISTINCT', 'Removes duplicates.', fixed([array], array, distinct)),
  scalar(
    'ARRAY_CONCAT',
    'Concatenates two arrays. One may be NULL.',
    acceptingNull(fixed([array, array], array, concat)),
  ),
  scalar(
    'ARRAY_UNION',
    'The distinct elements of either array.',
    fixed([array, array], array, (first: Row, second: Row) =>
      distinct(concat(first, second) as Row),
    ),
  ),
  scalar('ARRAY_INTERSECT', 'The distinct elements that are in both arrays.', selecting(true)),
  scalar(
    'ARRAY_EXCEPT',
    'The distinct elements that are only in the first array.',
    selecting(false),
  ),
  scalar(
    'ARRAY_MAX',
    'The greatest element.',
    ordered([array], T, (compare, items: Row) => extremeOf(items, compare, 1)),
  ),
  scalar(
    'ARRAY_MIN',
    'The least element.',
    ordered([array], T, (compare, items: Row) => extremeOf(items, compare, -1)),
  ),
  scalar(
    'ARRAY_SORT',
    "Sorts in the direction 'ASC' (default) or 'DESC', with NULLs last.",
    optional(1, ordered([array, STRING], array, sort)),
  ),
  withKsqldb(
    scalar(
      'ARRAY_JOIN',
      'Joins the text of the elements that are not NULL with a separator, by default a comma.',
      joining(false),
    ),
    'a NULL element is `null`.',
    joining(true),
  ),
  scalar(
    'SLICE',
    'The elements between two positions, inclusive. The first position is 1, and the last -1.',
    acceptingNull(fixed([array, INTEGER, INTEGER], array, slice)),
  ),
  scalar(
    'GENERATE_SERIES',
    'The integers from a start to an end, inclusive, optionally with a step.',
    optional(
      1,
      fixed(
        [INTEGER, INTEGER, INTEGER],
        arrayOf(INTEGER),
        (start: number, end: number, step?: number) =>
          series(BigInt(start), BigInt(end), step).map(Number),
      ),
    ),
    optional(1, fixed([BIGINT, BIGINT, INTEGER], arrayOf(BIGINT), series)),
  ),
  scalar(
    'AS_MAP',
    'A map from an array of keys and an array of values.',
    fixed(
      [arrayOf(STRING), arrayLike(V)],
      mapLike(STRING, V),
      (keys: Row, values: Row) => new Map(keys.map((key, index) => [key, values[index] ?? null])),
    ),
  ),
  scalar(
    'MAP_KEYS',
    'The keys of a map.',
    fixed([map], arrayLike(K), (values: SqlMap) => [...values.keys()]),
  ),
  scalar(
    'MAP_VALUES',
    'The values of a map.',
    fixed([map], arrayLike(V), (values: SqlMap) => [...values.values()]),
  ),
  scalar(
    'MAP_UNION',
    'The entries of both maps, of which one may be NULL. For equal keys, the second wins.',
    acceptingNull(
      fixed([map, map], map, (first: SqlMap | null, second: SqlMap | null) =>
        first && second ? new Map([...first, ...second]) : (first ?? second),
      ),
    ),
  ),
  scalar(
    'ENTRIES',
    'The entries of a map as structs of `K` and `V`, sorted by key if the second argument is true.',
    entries,
  ),
]
