/** Expressions with resolved names, types and overloads, and with explicit conversions. */
import { EvaluationError, SqlError } from '../errors.ts'
import type { Call, FunctionDefinition } from '../functions/definition.ts'
import type {
  ArithmeticOperator,
  ComparisonOperator,
  Expression,
  Frame,
  PatternOperator,
} from '../parser/ast.ts'
import { formatExpression } from '../parser/expressions.ts'
import { castBetween } from '../types/cast.ts'
import { fingerprint } from '../types/compare.ts'
import { formatType, type SqlType, sameType } from '../types/sql-type.ts'
import type { SqlValue } from '../types/value.ts'

/** Operands are as in the syntax tree. */
export type Operation =
  | { readonly kind: 'constant'; readonly value: SqlValue }
  /** A column of the input row. */
  | { readonly kind: 'slot'; readonly index: number }
  /** The parameters of the enclosing lambdas are numbered from the outermost. */
  | { readonly kind: 'variable'; readonly index: number }
  | { readonly kind: 'lambda'; readonly arity: number }
  /** The start (0) or end (1) of an aggregation's window. */
  | { readonly kind: 'windowBound'; readonly index: number }
  | { readonly kind: 'field'; readonly index: number }
  | { readonly kind: 'arithmetic'; readonly operator: ArithmeticOperator }
  | { readonly kind: 'comparison'; readonly operator: ComparisonOperator }
  | { readonly kind: 'logical'; readonly operator: 'AND' | 'OR' }
  | {
      readonly kind: 'like'
      readonly escape: string | undefined
      readonly operator: PatternOperator
    }
  | { readonly kind: 'call'; readonly definition: FunctionDefinition; readonly overload: number }
  /** The operands are `arity` arguments, the time and the partition. `LAG` has no aggregate. */
  | {
      readonly kind: 'over'
      readonly aggregate:
        | { readonly definition: FunctionDefinition; readonly overload: number }
        | undefined
      readonly frame: Frame
      readonly arity: number
    }
  | { readonly kind: 'cast' | 'negate' | 'not' | 'isNull' | 'subscript' | 'between' | 'in' }
  | { readonly kind: 'array' | 'map' | 'struct' | 'case' }

export type Typed = Operation & {
  readonly type: SqlType
  readonly operands: readonly Typed[]
  /** What the user wrote, for messages. */
  readonly syntax: Expression
}

export type TypedCall = Extract<Typed, { kind: 'call' }>
export type TypedOver = Extract<Typed, { kind: 'over' }>

export function constant(type: SqlType, value: SqlValue, syntax: Expression): Typed {
  return { kind: 'constant', value, type, operands: [], syntax }
}

export function slot(index: number, { type, syntax }: Pick<Typed, 'type' | 'syntax'>): Typed {
  return { kind: 'slot', index, type, operands: [], syntax }
}

export const textOf = ({ syntax }: Typed) => formatExpression(syntax)

/** The text and the type, for messages. */
export const describe = (node: Typed) => `${textOf(node).slice(0, 200)} (${formatType(node.type)})`

export function callOf(operands: readonly Typed[]): Call {
  return {
    types: operands.map(({ type }) => type),
    constants: operands.map((operand) => (operand.kind === 'constant' ? operand.value : undefined)),
  }
}

/**
 * Whether a constant can be converted during analysis. The text of a TIME differs between standard
 * and ksqlDB semantics, which only the evaluator knows.
 */
const isFoldable = ({ type }: Typed) => type.kind !== 'TIME'

/** An explicit `CAST`. */
export function cast(operand: Typed, type: SqlType, syntax = operand.syntax): Typed {
  if (sameType(operand.type, type)) return { ...operand, syntax }
  if (castBetween(operand.type, type) === undefined) {
    const message = `Cannot cast ${describe(operand)} to ${formatType(type)}`
    throw new SqlError('INVALID_CAST', message, { at: syntax.at })
  }
  try {
    if (operand.kind === 'constant' && isFoldable(operand))
      return { ...convert(operand, type), syntax }
  } catch (error) {
    // Leaves the cast to fail for each row at run time, like that of a column.
    if (!(error instanceof SqlError)) throw error
  }
  return { kind: 'cast', type, operands: [operand], syntax }
}

/** An implicit conversion. A literal that cannot be converted is an error in the statement. */
export function convert(operand: Typed, type: SqlType): Typed {
  if (operand.kind !== 'constant' || !isFoldable(operand)) return cast(operand, type)
  try {
    const value = castBetween(operand.type, type)?.(operand.value)
    return value === undefined ? cast(operand, type) : constant(type, value, operand.syntax)
  } catch (error) {
    if (!(error instanceof EvaluationError)) throw error
    throw new SqlError('INVALID_VALUE', error.message, { at: operand.syntax.at })
  }
}

/** Removes an implicit conversion around `node`, unless it can round different values to one. */
export function unwidened(node: Typed): Typed {
  const [operand] = node.operands
  if (node.kind !== 'cast' || operand?.syntax !== node.syntax) return node
  const rounds = node.type.kind === 'DOUBLE' && operand.type.kind !== 'INTEGER'
  return rounds ? node : operand
}

const identities = new WeakMap<Typed, string>()

/** A text that is equal for expressions that compute the same thing in the same way. */
export function identityOf(node: Typed): string {
  let identity = identities.get(node)
  if (identity === undefined) {
    identity = node.operands.reduce(
      (text, operand) => `${text}(${identityOf(operand)})`,
      `${detailsOf(node)}:${formatType(node.type)}`,
    )
    identities.set(node, identity)
  }
  return identity
}

function detailsOf(node: Typed): string {
  if (node.kind === 'constant') return fingerprint(node.value)
  if (node.kind === 'call') return node.definition.name
  if (node.kind === 'over')
    return [
      node.aggregate?.definition.name,
      node.frame.unit,
      node.frame.preceding,
      node.arity,
    ].join()
  const { type: _type, operands: _operands, syntax: _syntax, ...operation } = node
  return Object.values(operation).sort().join()
}

export const isSame = (a: Typed, b: Typed) => identityOf(a) === identityOf(b)

/** The outermost nodes that match. */
export function findAll(node: Typed, matches: (node: Typed) => boolean): Typed[] {
  return matches(node) ? [node] : node.operands.flatMap((operand) => findAll(operand, matches))
}

/** Replaces the outermost nodes for which `replace` returns something. */
export function substitute(node: Typed, replace: (node: Typed) => Typed | undefined): Typed {
  return replace(node) ?? { ...node, operands: node.operands.map((o) => substitute(o, replace)) }
}

export const isCallOf = (kind: FunctionDefinition['kind']) => (node: Typed) =>
  node.kind === 'call' && node.definition.kind === kind
