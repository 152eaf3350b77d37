/** Shorthands for the definitions of the built-in functions. */
import { SqlError } from '../errors.ts'
import { type Comparator, comparatorOf } from '../types/compare.ts'
import { formatType, type SqlType } from '../types/sql-type.ts'
import type { SqlValue } from '../types/value.ts'
import {
  type AggregateFunction,
  type AggregateOverload,
  type Choice,
  generic,
  type Implementation,
  type ParameterType,
  type ScalarFunction,
  type ScalarOverload,
} from './definition.ts'

export const [T, R, K, V] = [generic('T'), generic('R'), generic('K'), generic('V')]

export function scalar(
  name: string,
  description: string,
  ...overloads: (ScalarOverload | ScalarOverload[])[]
): ScalarFunction {
  return { kind: 'scalar', name, description, overloads: overloads.flat() }
}

export function aggregate(
  name: string,
  description: string,
  ...overloads: (AggregateOverload | AggregateOverload[])[]
): AggregateFunction {
  return { kind: 'aggregate', name, description, overloads: overloads.flat() }
}

/** Gives a function another meaning with ksqlDB's semantics. `description` has the difference. */
export function withKsqldb<F extends ScalarFunction | AggregateFunction>(
  standard: F,
  description: string,
  ...overloads: (F['overloads'][number] | F['overloads'][number][])[]
): F {
  return {
    ...standard,
    description: `${standard.description} With ksqlDB's semantics: ${description}`,
    ksqldb: { overloads: overloads.flat() },
  }
}

/** Gives an aggregate the overloads that ksqlDB's semantics and older stored queries use. */
export function withFormer(
  current: AggregateFunction,
  ...overloads: (AggregateOverload | AggregateOverload[])[]
): AggregateFunction {
  return { ...current, former: { overloads: overloads.flat() } }
}

/** An overload whose implementation is the same for every call. */
export function fixed(
  parameters: readonly ParameterType[],
  returns: ScalarOverload['returns'],
  implementation: Implementation<SqlValue>,
): ScalarOverload {
  return { parameters, returns, create: () => implementation }
}

/** Like a CASE, so that an argument that the result does not depend on cannot fail. */
export function choosing(parameters: readonly ParameterType[], choose: Choice): ScalarOverload {
  return { ...fixed(parameters, T, choose), isLazy: true }
}

export function acceptingNull(overload: ScalarOverload): ScalarOverload {
  return { ...overload, acceptsNull: true }
}

/** The last parameter takes zero or more arguments, which may be NULL. */
export function variadic(overload: ScalarOverload): ScalarOverload {
  return { ...overload, acceptsNull: true, variadic: overload.parameters.length - 1 }
}

/** The overload and its variants that omit up to `count` trailing arguments. */
export function optional(count: number, overload: ScalarOverload): ScalarOverload[] {
  return Array.from({ length: count + 1 }, (_, index) => ({
    ...overload,
    parameters: overload.parameters.slice(0, overload.parameters.length - count + index),
  }))
}

/** Remembers the last result, since an argument such as a pattern is usually a constant. */
export function memoizeLast<Result>(compute: (text: string) => Result): (text: string) => Result {
  let last: { text: string; result: Result } | undefined
  return (text) => {
    if (last?.text !== text) last = { text, result: compute(text) }
    return last.result
  }
}

export function requireOrder(type: SqlType | undefined): Comparator {
  const compare = comparatorOf(type as SqlType)
  if (compare !== undefined) return compare
  throw new SqlError('INVALID_ARGUMENT', `${formatType(type as SqlType)} values have no order`)
}

/** The greatest value that is not NULL, or with a `sign` of -1 the least. */
export function extremeOf(
  values: readonly SqlValue[],
  compare: Comparator,
  sign: 1 | -1,
): SqlValue {
  let best: SqlValue = null
  for (const value of values) {
    if (value !== null && (best === null || sign * compare(value, best) > 0)) best = value
  }
  return best
}
