import {
  arrayOf,
  BIGINT,
  type DecimalType,
  DOUBLE,
  INTEGER,
  type SqlType,
  structOf,
} from '../../types/sql-type.ts'
import {
  Decimal,
  fitBigint,
  fitDecimal,
  fitInteger,
  type Row,
  type SqlValue,
} from '../../types/value.ts'
import { aggregate, extremeOf, requireOrder, T, withKsqldb } from '../builders.ts'
import { type AggregateOverload, type Aggregator, ANY, ANY_DECIMAL } from '../definition.ts'
import { requiringValues } from './empty-groups.ts'
import { exactAverage, exactCorrelation, exactSum, exactVariance } from './exact-sums.ts'

const counter: Aggregator<bigint> = {
  stateType: BIGINT,
  initial: () => 0n,
  add: (count, [value]) => (value === null ? count : count + 1n),
  undo: (count, [value]) => (value === null ? count : count - 1n),
  merge: (first, second) => first + second,
  result: (count) => count,
}

interface Summation<N extends SqlValue> {
  readonly stateType: SqlType
  readonly zero: N
  plus(a: N, b: N): N
  negate(value: N): N
  /** Converts an argument to the type of the state. */
  widen(value: never): N
  /** Converts the state to the type of the result, or throws. */
  narrow(sum: N): SqlValue
}

/**
 * The state of an exact sum is unbounded, so every row can be added and retracted. Only the result
 * fails while it is out of range.
 */
function summing<N extends SqlValue>(summation: Summation<N>): Aggregator<N> {
  const { stateType, zero, plus, negate, widen, narrow } = summation
  return {
    stateType,
    initial: () => zero,
    add: (sum, [value]) => (value === null ? sum : plus(sum, widen(value as never))),
    undo: (sum, [value]) => (value === null ? sum : plus(sum, negate(widen(value as never)))),
    merge: plus,
    result: narrow,
  }
}

const integerSum = (narrow: Summation<bigint>['narrow']) =>
  summing<bigint>({
    stateType: BIGINT,
    zero: 0n,
    plus: (a, b) => a + b,
    negate: (value) => -value,
    widen: BigInt,
    narrow,
  })

const doubleSum = summing<number>({
  stateType: DOUBLE,
  zero: 0,
  plus: (a, b) => a + b,
  negate: (value) => -value,
  widen: Number,
  narrow: Number,
})

interface Sum {
  readonly type: SqlType
  readonly sum: Aggregator
  readonly ofTable?: Aggregator
}

const sums: readonly Sum[] = [
  { type: INTEGER, sum: integerSum(fitInteger) },
  { type: BIGINT, sum: integerSum(fitBigint) },
  { type: DOUBLE, sum: doubleSum, ofTable: exactSum },
]

const decimalSum: AggregateOverload = {
  parameters: [ANY_DECIMAL],
  returns: ({ types }) => types[0] as SqlType,
  create: ({ returnType }) =>
    summing<Decimal>({
      stateType: returnType,
      zero: new Decimal(0),
      plus: (a, b) => a.plus(b),
      negate: (value) => value.negated(),
      widen: (value: Decimal) => value,
      narrow: (sum) => fitDecimal(sum, returnType as DecimalType),
    }),
}

function plainSum({ type, sum, ofTable = sum }: Sum): AggregateOverload {
  return { parameters: [type], returns: type, create: () => sum, createForTable: () => ofTable }
}

function listSum({ type, sum, ofTable = sum }: Sum): AggregateOverload {
  const total = (items: SqlValue | undefined) => [
    ((items ?? []) as Row).reduce((state, item) => sum.add(state, [item]), sum.initial()),
  ]
  const aggregator: Aggregator = {
    ...sum,
    add: (state, [items]) => sum.add(state, total(items)),
    undo: (state, [items]) => sum.undo?.(state, total(items)) ?? null,
  }
  const forEach =
    (method: 'add' | 'undo') =>
    (state: SqlValue, [items]: Row) =>
      ((items ?? []) as Row).reduce((next, item) => ofTable[method]?.(next, [item]) ?? null, state)
  return {
    parameters: [arrayOf(type)],
    returns: type,
    create: () => aggregator,
    createForTable: () => ({ ...ofTable, add: forEach('add'), undo: forEach('undo') }),
  }
}

function extreme(sign: 1 | -1): AggregateOverload {
  return {
    parameters: [T],
    returns: T,
    extreme: sign > 0 ? 'greatest' : 'least',
    create({ returnType: stateType }) {
      const compare = requireOrder(stateType)
      const merge = (a: SqlValue, b: SqlValue) => extremeOf([a, b], compare, sign)
      return {
        stateType,
        initial: () => null,
        add: (state, [value = null]) => merge(state, value),
        merge,
        result: (state) => state,
      }
    },
  }
}

type Moments = readonly number[]

interface Statistic {
  readonly fields: readonly string[]
  /** The state of a single row. */
  of(...values: number[]): Moments
  /** Adds the rows of `other`, or with a `sign` of -1 removes them. Default: field by field. */
  combine?(state: Moments, other: Moments, sign: number): Moments
  result(state: Moments): number
  readonly ofTable: Aggregator
}

/** Ignores the rows in which an argument is NULL. */
function statistic(
  arity: number,
  { fields, of, result, ofTable, combine = addFields }: Statistic,
): AggregateOverload {
  const update = (sign: number) => (state: Moments, values: Row) =>
    values.includes(null) ? state : combine(state, of(...(values as number[])), sign)
  const aggregator: Aggregator<Moments> = {
    stateType: structOf(fields.map((name) => ({ name, type: DOUBLE }))),
    initial: () => fields.map(() => 0),
    add: update(1),
    undo: update(-1),
    merge: (first, second) => combine(first, second, 1),
    result,
  }
  return {
    parameters: Array(arity).fill(DOUBLE),
    returns: DOUBLE,
    create: () => aggregator,
    createForTable: () => ofTable,
  }
}

function addFields(state: Moments, other: Moments, sign: number): Moments {
  return state.map((value, index) => value + sign * (other[index] as number))
}

/**
 * The algorithm of Youngs and Cramer, which avoids the cancellation of a sum of squares.
 *
 * @param correction Is subtracted from the count: 1 for a sample, and 0 for a population.
 */
function variance(finish: (variance: number) => number, correction = 1): AggregateOverload {
  return statistic(1, {
    fields: ['COUNT', 'SUM', 'M2'],
    of: (x) => [1, x, 0],
    combine(state, other, sign) {
      const [count = 0, sum = 0, m2 = 0] = addFields(state, other, sign)
      const [n = 0, part = 0] = other
      const [total = 0, totalSum = 0] = sign > 0 ? [count, sum] : state
      if (count < 2) return [count, sum, 0]
      if (n === 0 || n === total) return [count, sum, m2]
      const delta = part * total - n * totalSum
      return [count, sum, Math.max(0, m2 + (sign * (delta * delta)) / (n * total * (total - n)))]
    },
    result([count = 0, sum = 0, m2 = 0]) {
      if (count <= correction) return 0
      return Number.isFinite(sum) ? finish(m2 / (count - correction)) : Number.NaN
    },
    ofTable: exactVariance(finish, correction),
  })
}

/** A function that is NULL with fewer than `minCount` values, or with ksqlDB's semantics 0. */
function ofValues(
  name: string,
  description: string,
  minCount: 1 | 2,
  ...overloads: AggregateOverload[]
) {
  const condition = minCount === 1 ? 'without values' : 'with fewer than two values'
  const standard = overloads.map((overload) => requiringValues(minCount, overload))
  return withKsqldb(
    aggregate(name, `${description} NULL ${condition}.`, standard),
    '0 instead.',
    overloads,
  )
}

export const numericAggregates = [
  aggregate(
    'COUNT',
    'The number of rows in which the argument is not NULL, or with `*` of all rows.',
    {
      parameters: [ANY],
      returns: BIGINT,
      create: () => counter,
    },
  ),
  ofValues(
    'SUM',
    'The sum, in the type of the argument. It fails while it is out of range; `CAST` the argument to widen it.',
    1,
    ...sums.map(plainSum),
    decimalSum,
  ),
  aggregate('SUM_LIST', 'The sum of the elements of all arrays.', sums.map(listSum)),
  aggregate('MAX', 'The greatest value.', extreme(1)),
  aggregate('MIN', 'The least value.', extreme(-1)),
  ofValues(
    'AVG',
    'The arithmetic mean.',
    1,
    statistic(1, {
      fields: ['COUNT', 'SUM'],
      of: (x) => [1, x],
      result: ([count = 0, sum = 0]) => (count === 0 ? 0 : sum / count),
      ofTable: exactAverage,
    }),
  ),
  ofValues('STDDEV_SAMPLE', 'The sample standard deviation.', 2, variance(Math.sqrt)),
  withKsqldb(
    aggregate(
      'STDDEV_SAMP',
      'Another name for STDDEV_SAMPLE.',
      requiringValues(2, variance(Math.sqrt)),
    ),
    'VAR_SAMP.',
    variance(Number),
  ),
  ...[
    ofValues('STDDEV', 'Another name for STDDEV_SAMPLE.', 2, variance(Math.sqrt)),
    ofValues('STDDEV_POP', 'The population standard deviation.', 1, variance(Math.sqrt, 0)),
    ofValues('VAR_SAMP', 'The sample variance.', 2, variance(Number)),
    ofValues('VARIANCE', 'Another name for VAR_SAMP.', 2, variance(Number)),
    ofValues('VAR_POP', 'The population variance.', 1, variance(Number, 0)),
  ].map((definition) => ({ ...definition, isReplaceable: true })),
  aggregate(
    'CORRELATION',
    "Pearson's correlation coefficient.",
    statistic(2, {
      fields: ['COUNT', 'X', 'Y', 'XX', 'YY', 'XY'],
      of: (x, y) => [1, x, y, x * x, y * y, x * y],
      result: ([n = 0, x = 0, y = 0, xx = 0, yy = 0, xy = 0]) =>
        (n * xy - x * y) / Math.sqrt((n * xx - x * x) * (n * yy - y * y)),
      ofTable: exactCorrelation,
    }),
  ),
].map((definition) => ({ ...definition, isCommutative: true as const }))
