/** Turns typed expressions into closures. No text of a query ever becomes JavaScript. */
import { callOf, type Typed, type TypedCall, textOf } from '../analyzer/typed.ts'
import { EvaluationError, locate } from '../errors.ts'
import type { BoundCall, Choice, ScalarOverload, TableOverload } from '../functions/definition.ts'
import { checkpoint } from '../functions/limits.ts'
import { pairsOf } from '../parser/expressions.ts'
import { type Semantics, semanticsOf } from '../semantics.ts'
import { type Converter, castBetween } from '../types/cast.ts'
import { valuesEqual } from '../types/compare.ts'
import type { SqlType } from '../types/sql-type.ts'
import type { Row, SqlMap, SqlValue } from '../types/value.ts'
import { arithmeticOf, negationOf } from './arithmetic.ts'
import { comparisonOf } from './comparisons.ts'
import { likeMatcher } from './like.ts'

export type Evaluator<T = SqlValue> = (row: Row) => T

export interface EvaluationContext
  extends Pick<BoundCall, 'properties' | 'now' | 'isStored' | 'cutsResults'> {
  /** Receives what an expression threw. Unless this throws, the result is then NULL. */
  onError(error: unknown, expression: string): void
  warn?(message: string): void
}

/** The current value of a lambda's parameter. Functions cannot recurse, so one cell is enough. */
interface Cell {
  value: SqlValue
}

/** An evaluator that throws only if the query is interrupted. */
export function compile(node: Typed, context: EvaluationContext): Evaluator {
  return guarded(node, context, [])
}

export function compileRow(nodes: readonly Typed[], context: EvaluationContext): Evaluator<Row> {
  const evaluators = nodes.map((node) => guarded(node, context, []))
  return (row) => evaluateAll(evaluators, row)
}

export function evaluateAll(evaluators: readonly Evaluator[], row: Row): Row {
  return evaluators.map((evaluate) => evaluate(row))
}

/** The rows that a table function yields. */
export function compileTableCall(node: TypedCall, context: EvaluationContext): Evaluator<Row> {
  const evaluate = compile(node, context)
  return (row) => (evaluate(row) as Row | null) ?? []
}

export function bindCall(node: TypedCall, context: EvaluationContext): BoundCall {
  const { properties, now, isStored, cutsResults } = context
  let hasWarned = false
  const onInexact = (problem: string) => {
    if (!hasWarned) context.warn?.(`The result of ${textOf(node)} ${problem}`)
    hasWarned = true
  }
  const call = callOf(node.operands)
  return { ...call, returnType: node.type, properties, now, isStored, cutsResults, onInexact }
}

function guarded(node: Typed, context: EvaluationContext, cells: readonly Cell[]): Evaluator {
  const evaluate = evaluatorOf(node, context, cells)
  if (node.kind === 'slot' || node.kind === 'constant') return evaluate
  return (row) => {
    try {
      return evaluate(row)
    } catch (error) {
      checkpoint()
      context.onError(error, textOf(node))
      return null
    }
  }
}

function evaluatorOf(node: Typed, context: EvaluationContext, cells: readonly Cell[]): Evaluator {
  switch (node.kind) {
    case 'constant': {
      const { value } = node
      return () => value
    }
    case 'slot': {
      const { index } = node
      return (row) => row[index] ?? null
    }
    case 'variable': {
      const cell = cells[node.index] as Cell
      return () => cell.value
    }
    case 'lambda': {
      const own = Array.from({ length: node.arity }, (): Cell => ({ value: null }))
      const body = evaluatorOf(node.operands[0] as Typed, context, [...cells, ...own])
      const closureOf =
        (row: Row) =>
        (...values: SqlValue[]) => {
          for (const [index, cell] of own.entries()) cell.value = values[index] ?? null
          checkpoint()
          return body(row)
        }
      return closureOf as Evaluator<unknown> as Evaluator
    }
    case 'array':
    case 'struct':
    case 'map': {
      // An element that fails is NULL, rather than the whole container. So is an argument.
      const items = node.operands.map((operand) => guarded(operand, context, cells))
      const evaluate: Evaluator<Row> = (row) => items.map((item) => item(row))
      return node.kind === 'map' ? (row) => new Map(pairsOf(evaluate(row))) : evaluate
    }
    case 'call':
      return call(
        node,
        node.operands.map((operand) => guarded(operand, context, cells)),
        context,
      )
    default: {
      const operands = node.operands.map((operand) => evaluatorOf(operand, context, cells))
      const semantics = semanticsOf(context.properties)
      const rejectsNull = semantics === 'ksqldb' && node.kind === 'arithmetic' && cells.length > 0
      return operator(node, rejectsNull ? operands.map(rejectingNull) : operands, semantics)
    }
  }
}

/** In ksqlDB, arithmetic on NULL within a lambda fails the call that the lambda is passed to. */
function rejectingNull(operand: Evaluator): Evaluator {
  return (row) => {
    const value = operand(row)
    if (value === null) throw new EvaluationError('An operand in the lambda is NULL')
    return value
  }
}

function call(node: TypedCall, operands: Evaluator[], context: EvaluationContext): Evaluator {
  const overload = node.definition.overloads[node.overload] as ScalarOverload | TableOverload
  const implementation = locate(node.syntax.at, () => overload.create(bindCall(node, context)))
  if ('isLazy' in overload) return (row) => (implementation as Choice)(operands, row)
  const apply = implementation as (...values: SqlValue[]) => SqlValue | undefined
  return (row) => {
    const values = operands.map((operand) => operand(row))
    checkpoint()
    return !overload.acceptsNull && values.includes(null) ? null : (apply(...values) ?? null)
  }
}

function unary<T>(operand: Evaluator, apply: (value: T) => SqlValue): Evaluator {
  return (row) => {
    const value = operand(row)
    return value === null ? null : apply(value as T)
  }
}

function binary<A, B>(
  [left, right]: readonly Evaluator[],
  apply: (a: A, b: B) => SqlValue,
  ifNull: SqlValue = null,
): Evaluator {
  return (row) => {
    const a = (left as Evaluator)(row)
    const b = (right as Evaluator)(row)
    return a === null || b === null ? ifNull : apply(a as A, b as B)
  }
}

function operator(node: Typed, operands: Evaluator[], semantics: Semantics): Evaluator {
  /** The result of a comparison that a NULL leaves open. */
  const unknown = semantics === 'ksqldb' ? false : null
  const [a, b, c] = operands as [Evaluator, Evaluator, Evaluator]
  const operandType = node.operands[0]?.type as SqlType
  switch (node.kind) {
    case 'cast':
      return unary(a, castBetween(operandType, node.type, semantics) as Converter)
    case 'field':
      return unary(a, (struct: Row) => struct[node.index] ?? null)
    case 'subscript':
      return operandType.kind === 'MAP' ? binary(operands, lookUp) : binary(operands, elementAt)
    case 'arithmetic':
      return binary(operands, arithmeticOf(node.operator, node.type))
    case 'negate':
      return unary(a, negationOf(node.type))
    case 'comparison':
      if (node.operator === 'IS DISTINCT FROM') return (row) => !valuesEqual(a(row), b(row))
      return binary(operands, comparisonOf(node.operator, operandType), unknown)
    case 'between': {
      const isAtMost = comparisonOf('<=', operandType)
      return (row) => {
        const [value, low, high] = [a(row), b(row), c(row)]
        if (value === null) return unknown
        if (low !== null && !isAtMost(low, value)) return false
        if (high !== null && !isAtMost(value, high)) return false
        return low === null || high === null ? unknown : true
      }
    }
    case 'in': {
      const candidates = operands.slice(1)
      return (row) => {
        const value = a(row)
        if (value === null) return unknown
        let otherwise: SqlValue = false
        for (const candidate of candidates) {
          const other = candidate(row)
          if (other === null) otherwise = unknown
          else if (valuesEqual(value, other)) return true
        }
        return otherwise
      }
    }
    case 'like':
      return binary(operands, likeMatcher(node))
    case 'isNull':
      return (row) => a(row) === null
    case 'not':
      return unary(a, (value) => !value)
    case 'logical':
      return logical(a, b, node.operator === 'OR')
    case 'case': {
      const branches = pairsOf(operands)
      const otherwise = operands.length % 2 === 1 ? operands.at(-1) : undefined
      return (row) => (branches.find(([when]) => when(row))?.[1] ?? otherwise)?.(row) ?? null
    }
    default:
      throw new Error(`The planner must replace every ${node.kind}`)
  }
}

/** Three-valued logic. `decisive` is the operand value that determines the result. */
function logical(left: Evaluator, right: Evaluator, decisive: boolean): Evaluator {
  return (row) => {
    const a = left(row)
    if (a === decisive) return a
    const b = right(row)
    return b === decisive || a !== null ? b : null
  }
}

/** Positions start at 1. Negative ones count from the end. */
function elementAt(items: Row, position: number | bigint): SqlValue {
  const index = Number(position)
  return index === 0 ? null : (items.at(index > 0 ? index - 1 : index) ?? null)
}

function lookUp(map: SqlMap, key: SqlValue): SqlValue {
  if (typeof key !== 'object') return map.get(key) ?? null
  return map.entries().find(([candidate]) => valuesEqual(candidate, key))?.[1] ?? null
}
