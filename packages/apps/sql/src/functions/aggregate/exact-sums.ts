/**
 * Sums and statistics of DOUBLE values over a table. In floating point, subtraction does not revert
 * addition: `1e20 + 1 - 1e20` is 0, and an infinite sum stays so. These aggregators keep exact
 * sums, and round only the result, which therefore depends only on the current rows.
 */
import { arrayOf, decimalOf } from '../../types/sql-type.ts'
import { Decimal, type Row, type SqlValue } from '../../types/value.ts'
import type { Aggregator } from '../definition.ts'

/** The products of four doubles span fewer than 3,000 digits. */
const Exact = Decimal.clone({ precision: 4000 })
const Rounded = Decimal.clone({ precision: 30 })
const [zero, one] = [new Exact(0), new Exact(1)]
const nonFinite = [Number.NaN, Infinity, -Infinity]

/** The shortest text of a double is off by up to half of its last bit. */
const exactOf = (value: SqlValue) =>
  new Exact(typeof value === 'number' ? value.toPrecision(100) : String(value))

/** How many rows have each of the `nonFinite` values, then the sums over the other rows. */
type State = readonly Decimal[]

interface Formula {
  /** What a row adds to each sum. */
  terms(...values: Decimal[]): Decimal[]
  result(...sums: Decimal[]): number
  /** Whether an infinite value makes the result infinite, and not NaN. */
  readonly isLinear?: boolean
}

/** Ignores the rows in which an argument is NULL. */
function exact({ terms, result, isLinear }: Formula): Aggregator<State> {
  const initial = [...nonFinite, ...terms(zero, zero)].map(() => zero)
  const stateOf = (values: Row): State => {
    const special = values.find((value) => typeof value === 'number' && !Number.isFinite(value))
    const counts = nonFinite.map((value) => (Object.is(value, special) ? one : zero))
    if (special !== undefined) return counts
    return [...counts, ...terms(...values.map(exactOf))]
  }
  const combine = (method: 'add' | 'sub') => (state: State, other: State) =>
    state.map((sum, index) => Exact[method](sum, other[index] ?? zero))
  const update = (method: 'add' | 'sub') => (state: State, values: Row) =>
    values.includes(null) ? state : combine(method)(state, stateOf(values))
  return {
    // A stored DECIMAL keeps all of its digits, whatever its type.
    stateType: arrayOf(decimalOf(1, 0)),
    initial: () => initial,
    add: update('add'),
    undo: update('sub'),
    merge: combine('add'),
    result(state) {
      const present = nonFinite.filter((_, index) => !state[index]?.isZero())
      if (present.length === 0) return result(...state.slice(nonFinite.length))
      return isLinear ? present.reduce((a, b) => a + b) : Number.NaN
    },
  }
}

/** The sum of the products of the deviations from the means, times `n`. */
const comoment = (n: Decimal, x: Decimal, y: Decimal, xy: Decimal) =>
  Exact.mul(n, xy).minus(Exact.mul(x, y))

export const exactSum = exact({ terms: (x) => [x], result: Number, isLinear: true })

export const exactAverage = exact({
  terms: (x) => [one, x],
  result: (n, x) => (n.isZero() ? 0 : Number(Rounded.div(x, n))),
  isLinear: true,
})

export function exactVariance(
  finish: (variance: number) => number,
  correction: number,
): Aggregator<State> {
  return exact({
    terms: (x) => [one, x, x.times(x)],
    result: (n, x, xx) =>
      n.lte(correction)
        ? 0
        : finish(Number(Rounded.div(comoment(n, x, x, xx), n.times(n.minus(correction))))),
  })
}

export const exactCorrelation = exact({
  terms: (x, y) => [one, x, y, x.times(x), y.times(y), x.times(y)],
  result(n, x, y, xx, yy, xy) {
    const spread = Rounded.mul(comoment(n, x, x, xx), comoment(n, y, y, yy)).sqrt()
    return Number(Rounded.div(comoment(n, x, y, xy), spread))
  },
})
