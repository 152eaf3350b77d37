/**
 * Decides whether a running query can keep its state when an input column is *widened*, as from
 * INTEGER to BIGINT. It compares the plans for the old and the new type, step by step. Keys must
 * keep their types, stored values must stay readable, and stored results must equal what the new
 * plan would have computed.
 */
import { isSame, type Typed, textOf } from '../analyzer/typed.ts'
import type { PersistentQuery } from '../catalog/catalog.ts'
import {
  type AggregateStep,
  allSteps,
  expressionsOf,
  extremeOf,
  isDistinct,
  type Step,
} from '../plan/steps.ts'
import { foldOf } from '../topology/aggregate.ts'
import { narrowsExactly } from '../types/coercion.ts'
import { numericKinds, type SqlType, sameType } from '../types/sql-type.ts'
import { widensTo } from '../types/widening.ts'

/** The steps that store columns only in values, if at all. A wider type can read those values. */
const rowSteps = new Set<string>([
  'source',
  'filter',
  'project',
  'explode',
  'rekey',
  'convertKey',
  'repartition',
  'subquery',
  'union',
  'join',
  'retime',
  'window',
  'windowResults',
])

/** The operations whose result, as a number, does not depend on the types of their operands. */
const typeBlind = new Set<string>(
  `slot field comparison between in isNull case array map struct subscript COALESCE IFNULL NULLIF
  GREATEST LEAST AS_VALUE COUNT SUM MIN MAX AVG LATEST_BY_OFFSET EARLIEST_BY_OFFSET COLLECT_LIST
  ARRAY_AGG COLLECT_SET TOPK TOPKDISTINCT`.split(/\s+/),
)
/**
 * With a wider type, these differ only where they used to overflow. That is acceptable unless an
 * aggregate retracts rows: it would then subtract a value that it never added.
 */
const arithmetic = new Set<string>(['+', '-', '*', 'negate', 'ABS'])

/** Why `next` cannot continue from the state of `current`, if it cannot. */
export function obstacleToWidening(
  current: Step,
  next: Step,
  query: PersistentQuery,
): string | undefined {
  const [before, after] = [allSteps(current), allSteps(next)]
  if (`${before.map(({ kind }) => kind)}` !== `${after.map(({ kind }) => kind)}`)
    return 'The column is part of a key'
  const keepsResults = after.some(({ kind, isTable }) => isTable || !rowSteps.has(kind))
  const retracts = after.some((step) => step.kind === 'aggregate' && step.input.isTable)
  // Starts at the sources, because the first step that is affected gives the clearest message.
  for (const [index, step] of [...after.entries()].reverse()) {
    const old = before[index] as Step
    const keyTypesOf = (it: Step) =>
      [...it.key.columns, ...('partitionBy' in it ? it.partitionBy : [])].map(({ type }) => type)
    if (!every(keyTypesOf(old), keyTypesOf(step), sameType)) return 'The column is part of a key'
    const [was, is] = [expressionsOf(old), expressionsOf(step)]
    if (every(old.types, step.types, sameType) && every(was, is, isSame)) continue
    const altered = is.find((it, at) => !was[at] || !keepsMeaning(was[at], it, retracts))
    if (keepsResults && altered !== undefined)
      return `Its state has ${textOf(altered)} as computed with the old type`
    const isCompatible =
      step.kind === 'aggregate'
        ? keepsAggregates(old as AggregateStep, step, query)
        : rowSteps.has(step.kind) && !(step.kind === 'join' && step.foreignKey)
    if (!isCompatible || !every(old.types, step.types, widensTo))
      return `The state of its ${step.kind} step depends on the old type`
  }
  return undefined
}

function every<T>(a: readonly T[], b: readonly T[], holds: (a: T, b: T) => boolean): boolean {
  return a.length === b.length && a.every((item, index) => holds(item, b[index] as T))
}

/** Whether `next` yields the number that `old` did, for every row that `old` has seen. */
function keepsMeaning(old: Typed, next: Typed, retracts: boolean): boolean {
  const [[oldOperand], [operand]] = [old.operands, next.operands]
  if (old.kind === 'cast' && oldOperand && widensTo(oldOperand.type, old.type))
    return keepsMeaning(oldOperand, next, retracts)
  if (next.kind === 'cast' && old.kind !== 'cast' && operand && widensTo(old.type, next.type))
    return keepsMeaning(old, operand, retracts)
  // A conversion that never rounds, as of a sum to the column that it is inserted into.
  const isExact = next.kind === 'cast' && operand && narrowsExactly(operand.type, next.type)
  if (isExact && old.kind === 'cast' && oldOperand && sameType(old.type, next.type))
    return keepsMeaning(oldOperand, operand, retracts)
  if (old.kind !== next.kind) return false
  if (!every(old.operands, next.operands, (a, b) => keepsMeaning(a, b, retracts))) return false
  if (every(old.operands, next.operands, (a, b) => sameType(a.type, b.type))) return true
  const operator = next.kind === 'arithmetic' ? next.operator : next.kind
  // The name of an aggregate may be followed by its variant, as in `SUM ALL FILTER`.
  const name = next.kind === 'call' ? next.definition.name.replace(/ .*/, '') : operator
  return typeBlind.has(name) || (!retracts && arithmetic.has(name))
}

function keepsAggregates(old: AggregateStep, next: AggregateStep, query: PersistentQuery): boolean {
  const argumentsOf = ({ calls }: AggregateStep) => calls.flatMap(({ operands }) => operands)
  if (every(argumentsOf(old), argumentsOf(next), (a, b) => sameType(a.type, b.type))) return true
  // DISTINCT, and MIN and MAX over a table, keep their arguments as store keys, whose encoding
  // depends on the type.
  if ((next.keepsRows && next.calls.some(extremeOf)) || next.calls.some(isDistinct)) return false
  const context = { properties: query.properties, isStored: true, now: () => 0, onError() {} }
  // The state of a sum is not limited to the precision of its type.
  const isWiderNumber = (from: SqlType, to: SqlType) =>
    numericKinds.indexOf(from.kind) <= numericKinds.indexOf(to.kind)
  const [before, after] = [foldOf(old, context), foldOf(next, context)]
  return every(before.stateTypes, after.stateTypes, (a, b) => widensTo(a, b, isWiderNumber))
}
