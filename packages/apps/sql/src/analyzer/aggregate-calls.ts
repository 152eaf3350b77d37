/**
 * Implements `DISTINCT` and `FILTER (WHERE ...)` on an aggregate call, by deriving a variant of its
 * function. The condition of FILTER becomes the first argument. MIN and MAX need no variant,
 * because they ignore duplicates and NULLs.
 */
import { SqlError } from '../errors.ts'
import { fixed, scalar } from '../functions/builders.ts'
import {
  type AggregateOverload,
  type Aggregator,
  ANY,
  type BoundCall,
} from '../functions/definition.ts'
import type { Expression, FunctionCall } from '../parser/ast.ts'
import { fingerprint } from '../types/compare.ts'
import { containsType, STRING } from '../types/sql-type.ts'
import type { Row, SqlValue } from '../types/value.ts'
import { resolveCall } from './overloads.ts'
import { describe, type Typed, type TypedCall } from './typed.ts'

/**
 * Applies `DISTINCT` and `FILTER`.
 * @param call The call without them.
 * @param syntax The whole expression.
 */
export function standardCall(call: Typed, condition: Typed | undefined, syntax: Expression) {
  const { name, isDistinct = false } = call.syntax as FunctionCall
  if (call.kind !== 'call' || call.definition.kind !== 'aggregate') {
    const message = `DISTINCT, FILTER and OVER require an aggregate function, got ${name}`
    throw new SqlError('MISPLACED_FUNCTION', message, { at: syntax.at })
  }
  const plain = call.definition.overloads[call.overload] as AggregateOverload
  // Arguments are computed only for rows that pass the filter, since they may fail for the others,
  // as in `SUM(1 / x) FILTER (WHERE x <> 0)`.
  const guarded = (operand: Typed): Typed =>
    condition
      ? { kind: 'case', type: operand.type, operands: [condition, operand], syntax: operand.syntax }
      : operand
  if (plain.extreme) return { ...call, operands: call.operands.map(guarded), syntax }
  if (isDistinct) call.operands.forEach(checkComparable)
  const operands = call.operands.map((operand) =>
    operand.kind === 'constant' || operand.kind === 'slot' ? operand : guarded(operand),
  )
  const adapt = (create: AggregateOverload['create']) => (bound: BoundCall) => {
    const from = condition ? 1 : 0
    const own = { types: bound.types.slice(from), constants: bound.constants.slice(from) }
    const aggregator = create({ ...bound, ...own })
    return condition ? filtered(aggregator) : aggregator
  }
  const overload: AggregateOverload = {
    ...plain,
    isDistinct: isDistinct || plain.isDistinct === true,
    isFiltered: condition !== undefined,
    create: adapt(plain.create),
    createForTable: adapt(plain.createForTable ?? plain.create),
  }
  // The planner merges calls with equal names and operands, so a variant needs its own name.
  const variant = `${name} ${isDistinct ? 'DISTINCT' : 'ALL'}${condition ? ' FILTER' : ''}`
  return {
    ...call,
    definition: { ...call.definition, name: variant, overloads: [overload] },
    overload: 0,
    operands: condition ? [condition, ...operands] : operands,
    syntax,
  } satisfies TypedCall
}

const hasMap = ({ type }: Typed) => containsType(type, ({ kind }) => kind === 'MAP')

const canonicalText = scalar(
  'CANONICAL TEXT',
  'Equal for equal values.',
  fixed([ANY], STRING, fingerprint),
)

/** COUNT_DISTINCT accepts maps, whose stored form depends on the order of their entries. */
export function withComparableMaps(call: Typed): Typed {
  if (call.kind !== 'call') return call
  if (!(call.definition.overloads[call.overload] as AggregateOverload).isDistinct) return call
  const operands = call.operands.map((operand) =>
    hasMap(operand) ? resolveCall(canonicalText, [operand], operand.syntax) : operand,
  )
  return { ...call, operands }
}

function checkComparable(operand: Typed): void {
  if (!hasMap(operand)) return
  throw new SqlError('INVALID_ARGUMENT', `DISTINCT cannot compare maps, got ${describe(operand)}`, {
    at: operand.syntax.at,
  })
}

function filtered(inner: Aggregator): Aggregator {
  const update = (method: 'add' | 'undo') => (state: SqlValue, values: Row) =>
    values[0] === true ? (inner[method]?.(state, values.slice(1)) ?? null) : state
  return { ...inner, add: update('add'), ...(inner.undo && { undo: update('undo') }) }
}
