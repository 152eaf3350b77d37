import { BIGINT, DOUBLE, structOf } from '../../types/sql-type.ts'
import type { Row, SqlValue } from '../../types/value.ts'
import { aggregate, extremeOf, requireOrder, T, withFormer, withKsqldb } from '../builders.ts'
import { type AggregateOverload, type Aggregator, ANY } from '../definition.ts'
import { requiringValues } from './empty-groups.ts'
import { exactCorrelation, exactVariance } from './exact-sums.ts'
import * as sums from './sums.ts'

export const counter: Aggregator<bigint> = {
  stateType: BIGINT,
  initial: () => 0n,
  add: (count, [value]) => (value === null ? count : count + 1n),
  undo: (count, [value]) => (value === null ? count : count - 1n),
  merge: (first, second) => first + second,
  result: (count) => count,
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
  /** Adds the rows of `other`. Default: field by field. */
  merge?(state: Moments, other: Moments): Moments
  result(state: Moments): number
  readonly ofTable: Aggregator
}

/** Ignores the rows in which an argument is NULL. */
function statistic(
  arity: number,
  { fields, of, result, ofTable, merge = addFields }: Statistic,
): AggregateOverload {
  const aggregator: Aggregator<Moments> = {
    stateType: structOf(fields.map((name) => ({ name, type: DOUBLE }))),
    initial: () => fields.map(() => 0),
    add: (state, values: Row) =>
      values.includes(null) ? state : merge(state, of(...(values as number[]))),
    merge,
    result,
  }
  return {
    parameters: Array(arity).fill(DOUBLE),
    returns: DOUBLE,
    create: () => aggregator,
    createForTable: () => ofTable,
  }
}

function addFields(state: Moments, other: Moments): Moments {
  return state.map((value, index) => value + (other[index] as number))
}

interface Variants {
  readonly current: readonly AggregateOverload[]
  readonly former: readonly AggregateOverload[]
}

/**
 * The algorithm of Youngs and Cramer, which avoids the cancellation of a sum of squares. `current`
 * sums the distances from the group's first value, its *origin*, so that a constant yields 0.
 *
 * @param correction Is subtracted from the count: 1 for a sample, and 0 for a population.
 */
function variance(finish: (variance: number) => number, correction = 1): Variants {
  const result = ([count = 0, sum = 0, m2 = 0, origin = 0]: Moments) => {
    if (count <= correction) return 0
    return Number.isFinite(sum + origin) ? finish(m2 / (count - correction)) : Number.NaN
  }
  const common = { result, ofTable: exactVariance(finish, correction) }
  const current = statistic(1, {
    ...common,
    fields: ['COUNT', 'SUM', 'M2', 'ORIGIN'],
    of: (x) => [1, 0, 0, x],
    merge(state, other) {
      const [m = 0, sum = 0, m2 = 0, origin = 0] = state
      const [n = 0, otherSum = 0, otherM2 = 0, otherOrigin = 0] = other
      if (m === 0 || n === 0) return m === 0 ? other : state
      const part = otherSum + n * (otherOrigin - origin)
      const delta = part * m - sum * n
      return [m + n, sum + part, m2 + otherM2 + (delta * delta) / (m * n * (m + n)), origin]
    },
  })
  const former = statistic(1, {
    ...common,
    fields: ['COUNT', 'SUM', 'M2'],
    of: (x) => [1, x, 0],
    merge(state, other) {
      const [count = 0, sum = 0, m2 = 0] = addFields(state, other)
      const [n = 0, part = 0] = other
      if (count < 2) return [count, sum, 0]
      if (n === 0 || n === count) return [count, sum, m2]
      const delta = part * count - n * sum
      return [count, sum, Math.max(0, m2 + (delta * delta) / (n * count * (count - n)))]
    },
  })
  return { current: [current], former: [former] }
}

/** Like `variance`, with the products of the deviations of two arguments. */
const correlation = statistic(2, {
  fields: ['COUNT', 'X', 'Y', 'XX', 'YY', 'XY', 'ORIGIN_X', 'ORIGIN_Y'],
  of: (x, y) => [1, 0, 0, 0, 0, 0, x, y],
  merge(state, other) {
    const [m = 0, x = 0, y = 0, , , , originX = 0, originY = 0] = state
    const [n = 0, otherX = 0, otherY = 0, xx = 0, yy = 0, xy = 0, fromX = 0, fromY = 0] = other
    if (m === 0 || n === 0) return m === 0 ? other : state
    const [partX, partY] = [otherX + n * (fromX - originX), otherY + n * (fromY - originY)]
    const [dx, dy, weight] = [partX * m - x * n, partY * m - y * n, m * n * (m + n)]
    const products = [xx + (dx * dx) / weight, yy + (dy * dy) / weight, xy + (dx * dy) / weight]
    return addFields(state, [n, partX, partY, ...products, 0, 0])
  },
  result: ([, , , xx = 0, yy = 0, xy = 0]) => Math.max(-1, Math.min(1, xy / Math.sqrt(xx * yy))),
  ofTable: exactCorrelation,
})

const formerCorrelation = statistic(2, {
  fields: ['COUNT', 'X', 'Y', 'XX', 'YY', 'XY'],
  of: (x, y) => [1, x, y, x * x, y * y, x * y],
  result: ([n = 0, x = 0, y = 0, xx = 0, yy = 0, xy = 0]) =>
    (n * xy - x * y) / Math.sqrt((n * xx - x * x) * (n * yy - y * y)),
  ofTable: exactCorrelation,
})

/** A function that is NULL with fewer than `minCount` values. */
function standardOf(name: string, description: string, minCount: 1 | 2, variants: Variants) {
  const requiring = (overload: AggregateOverload) => requiringValues(minCount, overload)
  return withFormer(
    aggregate(name, description, variants.current.map(requiring)),
    variants.former.map(requiring),
  )
}

/** Like `standardOf`, but 0 instead of NULL with ksqlDB's semantics. */
function ofValues(
  name: string,
  description: string,
  minCount: 1 | 2,
  variants: Variants,
  difference = '0 instead.',
) {
  const condition = minCount === 1 ? 'without values' : 'with fewer than two values'
  const standard = standardOf(name, `${description} NULL ${condition}.`, minCount, variants)
  return withKsqldb(standard, difference, ...variants.former)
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
    'The sum. That of a DECIMAL has 10 more digits than its argument, and at least 38.',
    1,
    { current: sums.sumOverloads, former: sums.narrowSumOverloads },
    "0 instead, and in the argument's type, whose range it must not exceed.",
  ),
  withFormer(
    aggregate(
      'SUM_LIST',
      "The sum of the elements of all arrays. With ksqlDB's semantics: in the elements' type.",
      sums.listSumOverloads,
    ),
    sums.narrowListSumOverloads,
  ),
  aggregate('MAX', 'The greatest value.', extreme(1)),
  aggregate('MIN', 'The least value.', extreme(-1)),
  ofValues('AVG', 'The arithmetic mean.', 1, {
    current: sums.averageOverloads,
    former: [sums.narrowAverageOverload],
  }),
  ofValues('STDDEV_SAMPLE', 'The sample standard deviation.', 2, variance(Math.sqrt)),
  withKsqldb(
    standardOf('STDDEV_SAMP', 'Another name for STDDEV_SAMPLE.', 2, variance(Math.sqrt)),
    'VAR_SAMP.',
    ...variance(Number).former,
  ),
  ...[
    ofValues('STDDEV', 'Another name for STDDEV_SAMPLE.', 2, variance(Math.sqrt)),
    ofValues('STDDEV_POP', 'The population standard deviation.', 1, variance(Math.sqrt, 0)),
    ofValues('VAR_SAMP', 'The sample variance.', 2, variance(Number)),
    ofValues('VARIANCE', 'Another name for VAR_SAMP.', 2, variance(Number)),
    ofValues('VAR_POP', 'The population variance.', 1, variance(Number, 0)),
  ].map((definition) => ({ ...definition, isReplaceable: true })),
  withFormer(
    aggregate('CORRELATION', "Pearson's correlation coefficient.", correlation),
    formerCorrelation,
  ),
].map((definition) => ({ ...definition, isCommutative: true as const }))
