/** The overloads of SUM, SUM_LIST and AVG. Those whose names start with `narrow` are ksqlDB's. */
import {
  arrayOf,
  BIGINT,
  type DecimalType,
  DOUBLE,
  decimalOf,
  INTEGER,
  maxPrecision,
  PARTIAL_SUMS,
  type SqlType,
  structOf,
  sumPrecision,
} from '../../types/sql-type.ts'
import {
  Decimal,
  fitBigint,
  fitDecimal,
  fitInteger,
  type Row,
  type SqlValue,
} from '../../types/value.ts'
import { type AggregateOverload, type Aggregator, ANY_DECIMAL, type Call } from '../definition.ts'
import { exactAverage, exactSum } from './exact-sums.ts'
import { mean, nearest, type PartialSums, plus } from './partial-sums.ts'

interface Summation<N extends SqlValue> {
  readonly stateType: SqlType
  readonly zero: N
  plus(a: N, b: N): N
  minus?(a: N, b: N): N
  /** Converts an argument to the type of the state. */
  widen(value: never): N
}

const integers: Summation<bigint> = {
  stateType: BIGINT,
  zero: 0n,
  plus: (a, b) => a + b,
  minus: (a, b) => a - b,
  widen: BigInt,
}

const decimals = (stateType: SqlType): Summation<Decimal> => ({
  stateType,
  zero: new Decimal(0),
  plus: (a, b) => a.plus(b),
  minus: (a, b) => a.minus(b),
  widen: (value: Decimal) => value,
})

const doubles: Summation<PartialSums> = { stateType: PARTIAL_SUMS, zero: 0, plus, widen: Number }

const roundedDoubles: Summation<number> = {
  stateType: DOUBLE,
  zero: 0,
  plus: (a, b) => a + b,
  widen: Number,
}

/**
 * The state of an exact sum is unbounded, so every row can be added and retracted. Only the result
 * fails while it is out of range.
 */
function summing<N extends SqlValue>(
  { stateType, zero, plus, minus, widen }: Summation<N>,
  result: (sum: N) => SqlValue,
): Aggregator<N> {
  const update =
    (apply: typeof plus) =>
    (sum: N, [value]: Row) =>
      value === null ? sum : apply(sum, widen(value as never))
  return {
    stateType,
    initial: () => zero,
    add: update(plus),
    ...(minus && { undo: update(minus) }),
    merge: plus,
    result,
  }
}

interface Sum {
  readonly type: SqlType
  readonly returns?: SqlType
  readonly sum: Aggregator
  readonly ofTable?: Aggregator
}

/** A sum has room for ten billion of the greatest value of its argument's type. */
const extraDigits = 10

const decimalOfSum = (sum: bigint) =>
  new Decimal(Number.isSafeInteger(Number(sum)) ? Number(sum) : String(sum))

const sums: readonly Sum[] = [
  { type: INTEGER, returns: BIGINT, sum: summing(integers, fitBigint) },
  { type: BIGINT, returns: decimalOf(sumPrecision, 0), sum: summing(integers, decimalOfSum) },
  { type: DOUBLE, sum: summing(doubles, nearest), ofTable: exactSum },
]

const narrowSums: readonly Sum[] = [
  { type: INTEGER, sum: summing(integers, fitInteger) },
  { type: BIGINT, sum: summing(integers, fitBigint) },
  { type: DOUBLE, sum: summing(roundedDoubles, Number), ofTable: exactSum },
]

function widerDecimal({ types }: Call): SqlType {
  const { precision, scale } = types[0] as DecimalType
  const wider = Math.max(precision + extraDigits, sumPrecision)
  return decimalOf(Math.min(wider, maxPrecision), scale)
}

const decimalSum = (returns: (call: Call) => SqlType): AggregateOverload => ({
  parameters: [ANY_DECIMAL],
  returns,
  create: ({ returnType }) =>
    summing(decimals(returnType), (sum) => fitDecimal(sum, returnType as DecimalType)),
})

function plainSum({ type, returns = type, sum, ofTable = sum }: Sum): AggregateOverload {
  return { parameters: [type], returns, create: () => sum, createForTable: () => ofTable }
}

function listSum({ type, returns = type, sum, ofTable = sum }: Sum): AggregateOverload {
  const forEach =
    (aggregator: Aggregator, method: 'add' | 'undo') =>
    (state: SqlValue, [items]: Row) =>
      ((items ?? []) as Row).reduce(
        (next, item) => aggregator[method]?.(next, [item]) ?? null,
        state,
      )
  const addAll = forEach(sum, 'add')
  const { stateType, initial, merge, result } = sum
  const add = (state: SqlValue, values: Row) => merge(state, addAll(initial(), values))
  return {
    parameters: [arrayOf(type)],
    returns,
    create: () => ({ stateType, initial, add, merge, result }),
    createForTable: () => ({
      ...ofTable,
      add: forEach(ofTable, 'add'),
      undo: forEach(ofTable, 'undo'),
    }),
  }
}

export const sumOverloads = [...sums.map(plainSum), decimalSum(widerDecimal)]
export const listSumOverloads = sums.map(listSum)

export const narrowSumOverloads = [
  ...narrowSums.map(plainSum),
  decimalSum(({ types }) => types[0] as SqlType),
]
export const narrowListSumOverloads = narrowSums.map(listSum)

function averaging<N extends SqlValue>(
  { stateType, zero, plus, widen }: Summation<N>,
  divide: (sum: N, count: number) => number,
): Aggregator<readonly [count: number, sum: N]> {
  return {
    stateType: structOf([
      { name: 'COUNT', type: DOUBLE },
      { name: 'SUM', type: stateType },
    ]),
    initial: () => [0, zero],
    add: (state, [value]) =>
      value === null ? state : [state[0] + 1, plus(state[1], widen(value as never))],
    merge: ([m, first], [n, second]) => [m + n, plus(first, second)],
    result: ([count, sum]) => (count === 0 ? 0 : divide(sum, count)),
  }
}

/** Has far more digits than the double that it is converted to. */
const Quotient = Decimal.clone({ precision: 40 })
const divideDecimal = (sum: Decimal | string, count: number) => Number(Quotient.div(sum, count))

const integerAverage = averaging(integers, (sum, count) =>
  Number.isSafeInteger(Number(sum)) ? Number(sum) / count : divideDecimal(String(sum), count),
)

/** Over a table, every type has the same state, so that its column can be widened. */
const averageOf = (type: SqlType, sum: Aggregator) =>
  plainSum({ type, returns: DOUBLE, sum, ofTable: exactAverage })

export const averageOverloads: readonly AggregateOverload[] = [
  averageOf(INTEGER, integerAverage),
  averageOf(BIGINT, integerAverage),
  averageOf(DOUBLE, averaging(doubles, mean)),
  {
    parameters: [ANY_DECIMAL],
    returns: DOUBLE,
    create: ({ types }) => averaging(decimals(types[0] as SqlType), divideDecimal),
    createForTable: () => exactAverage,
  },
]

export const narrowAverageOverload = averageOf(
  DOUBLE,
  averaging(roundedDoubles, (sum, count) => sum / count),
)
