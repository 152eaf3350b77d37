/** How functions are declared, whether built in or loaded from a module. */

import type { Decisions } from '../catalog/decisions.ts'
import type { Semantics } from '../semantics.ts'
import type { SqlType } from '../types/sql-type.ts'
import type { Row, SqlValue } from '../types/value.ts'

/** A pattern for the type of an argument. */
export type ParameterType =
  | SqlType
  /** A DECIMAL of any precision and scale. */
  | { readonly kind: 'ANY_DECIMAL' }
  /** Any type, independently for each argument. */
  | { readonly kind: 'ANY' }
  /** Any type, but the same wherever the name occurs in the signature. */
  | { readonly kind: 'GENERIC'; readonly name: string }
  | { readonly kind: 'ARRAY'; readonly item: ParameterType }
  | { readonly kind: 'MAP'; readonly key: ParameterType; readonly value: ParameterType }
  /** A keyword from MILLISECONDS to YEARS, or its singular. The argument is the keyword. */
  | { readonly kind: 'TIME_UNIT' }
  | LambdaType

/** The argument is a `Lambda`. Its parameter types must follow from the other arguments. */
export interface LambdaType {
  readonly kind: 'LAMBDA'
  readonly parameters: readonly ParameterType[]
  readonly returns: ParameterType
}

export type Lambda = (...values: SqlValue[]) => SqlValue

export const ANY: ParameterType = { kind: 'ANY' }
export const ANY_DECIMAL: ParameterType = { kind: 'ANY_DECIMAL' }
export const TIME_UNIT: ParameterType = { kind: 'TIME_UNIT' }
export const generic = (name: string): ParameterType => ({ kind: 'GENERIC', name })
export const arrayLike = (item: ParameterType): ParameterType => ({ kind: 'ARRAY', item })
export const mapLike = (key: ParameterType, value: ParameterType): ParameterType => ({
  kind: 'MAP',
  key,
  value,
})
export const lambda = (parameters: ParameterType[], returns: ParameterType): ParameterType => ({
  kind: 'LAMBDA',
  parameters,
  returns,
})

/** One use of a function in a statement. */
export interface Call {
  /** The type of each argument after coercion; for a lambda, that of its result. */
  readonly types: readonly SqlType[]
  /** The value of each argument that is a literal, otherwise undefined. */
  readonly constants: readonly (SqlValue | undefined)[]
}

export interface BoundCall extends Call {
  readonly returnType: SqlType
  /** The properties of the statement, such as `ksql.functions.collect_list.limit`. */
  readonly properties: Readonly<Record<string, unknown>>
  /** Wall-clock time in epoch milliseconds. */
  readonly now: () => number
  /** The call is part of a stored query, which must keep running even if it is now invalid. */
  readonly isStored?: boolean | undefined
  /** Whether an aggregate may cut a result to its limit, rather than fail. */
  readonly cutsResults?: boolean | undefined
  /** Warns once that the result is not exact, as in `is cut, because ...`. */
  readonly onInexact?: ((problem: string) => void) | undefined
}

/**
 * A call resolves to the overload that needs the least coercion, and on a tie to the first.
 * `returns` and `create` may reject a call with a `SqlError`; the analyzer adds the position.
 */
export interface Signature {
  readonly parameters: readonly ParameterType[]
  /** The index of the parameter that takes zero or more arguments. */
  readonly variadic?: number
  readonly returns: ParameterType | ((call: Call) => SqlType)
  /** How the reference describes a type that depends on the call. */
  readonly returnsText?: string
}

/**
 * Takes one argument per argument of the call: variadic ones are not collected in an array.
 * If it throws, the error goes to the processing log and the column is NULL.
 */
export type Implementation<Result> = (...values: never[]) => Result

export interface ScalarOverload extends Signature {
  /** By default, the result is NULL without a call if any argument is NULL. */
  readonly acceptsNull?: boolean
  /** Whether the implementation is a `Choice`, which evaluates only the arguments that it needs. */
  readonly isLazy?: boolean
  create(call: BoundCall): Implementation<SqlValue>
}

export type Choice = (operands: readonly ((row: Row) => SqlValue)[], row: Row) => SqlValue

/** `returns` is the type of one output row. */
export interface TableOverload extends Signature {
  /** By default, there are no rows if any argument is NULL. */
  readonly acceptsNull?: boolean
  create(call: BoundCall): Implementation<readonly SqlValue[]>
}

export interface AggregateOverload extends Signature {
  /** How many of the last arguments must be literals, like the `k` of `TOPK`. */
  readonly constantParameters?: number
  /** Set if the result is the least or greatest argument. A table's rows are then kept sorted. */
  readonly extreme?: 'least' | 'greatest'
  /** Whether the aggregator gets equal arguments only once. The analyzer sets it for `DISTINCT`. */
  readonly isDistinct?: boolean
  /** Set by the analyzer for `FILTER`, whose condition is then the first argument. */
  readonly isFiltered?: boolean
  create(call: BoundCall): Aggregator
  /** Replaces `create` over a table, if retracting a row exactly takes more state. */
  createForTable?(call: BoundCall): Aggregator
}

/** A fold over the rows of a group. It must not mutate a state: rows can be rolled back. */
export interface Aggregator<State extends SqlValue = SqlValue> {
  /** Determines how the state is serialized. */
  readonly stateType: SqlType
  initial(): State
  /** `values` has every argument of the call, NULLs and constants included. */
  add(state: State, values: readonly SqlValue[]): State
  /** Reverts `add`. Only functions that have it can aggregate a table. */
  undo?(state: State, values: readonly SqlValue[]): State
  /** Combines two sessions, the earlier one first. */
  merge(first: State, second: State): State
  /** If it throws, the result fails like an expression, and the state is kept. */
  result(state: State): SqlValue
}

interface Definition<Kind, Overload> {
  readonly kind: Kind
  /** In upper case. */
  readonly name: string
  readonly description: string
  readonly overloads: readonly Overload[]
  /** Whether a user-defined function may take the name, as one that ksqlDB leaves free. */
  readonly isReplaceable?: boolean
  /** What the name means with ksqlDB's semantics, if that differs. */
  readonly ksqldb?: { readonly description?: string; readonly overloads: readonly Overload[] }
  /** What it means in a query without `Decisions.exactAggregates`. The default of `ksqldb`. */
  readonly former?: { readonly overloads: readonly Overload[] }
}

export type ScalarFunction = Definition<'scalar', ScalarOverload>
export type TableFunction = Definition<'table', TableOverload>
/** `COUNT(*)` and `COUNT()` are calls with the argument `ROWTIME`. */
export type AggregateFunction = Definition<'aggregate', AggregateOverload> & {
  /** Set if rows can be added and states merged in any order, apart from rounding. */
  readonly isCommutative?: true
  /** Set if the result says in which order the rows have arrived. */
  readonly dependsOnOrder?: true
}
export type FunctionDefinition = ScalarFunction | TableFunction | AggregateFunction

/** Functions by name. */
export type FunctionRegistry = ReadonlyMap<string, FunctionDefinition>

/** The function that `name` denotes in a statement with the given semantics. */
export function findFunction(
  functions: FunctionRegistry,
  name: string,
  semantics: Semantics,
  { exactAggregates }: Decisions,
): FunctionDefinition | undefined {
  const definition = functions.get(name)
  if (definition === undefined || (semantics === 'standard' && exactAggregates)) return definition
  const variant = (semantics === 'ksqldb' && definition.ksqldb) || definition.former
  return variant ? ({ ...definition, ...variant } as FunctionDefinition) : definition
}
