/**
 * Plans the joins of standard SQL that ksqlDB lacks (joins.ts has those of ksqlDB):
 *
 * - A comma join, `FROM a, b`, takes its condition from WHERE.
 * - An *interval join* matches rows of two streams that are close in event time (join-bounds.ts).
 * - An *updating join* stores both sides, and yields a table that changes whenever either does.
 *
 * A stream never ends, so an updating join keeps its rows only for `STATE_TTL`.
 */
import { type CheckerOptions, check } from '../analyzer/checker.ts'
import { Scope } from '../analyzer/scope.ts'
import type { Typed } from '../analyzer/typed.ts'
import { SqlError } from '../errors.ts'
import type { Expression, Join } from '../parser/ast.ts'
import { conjunctsOf } from '../parser/queries.ts'
import { BIGINT, INTEGER } from '../types/sql-type.ts'
import { copartition } from './copartition.ts'
import * as filters from './filters.ts'
import { type Interval, intervalOf } from './join-bounds.ts'
import { type Equality, equalitiesOf, invalidJoin, residualOf, shifted } from './join-condition.ts'
import {
  denotes,
  type JoinContext,
  needsKeyFlag,
  positionsOf,
  resultKeys,
  type Side,
} from './joins.ts'
import * as steps from './steps.ts'
import { isLookedUpByDefault, isTemporal } from './table-lookup.ts'
import { graceOf } from './watermarks.ts'

interface Context extends JoinContext {
  readonly where: Expression | undefined
  readonly hasMoreJoins: boolean
}

interface Operands {
  readonly left: Side
  readonly right: Side
  readonly join: Join
  readonly equalities: readonly Equality[]
  readonly residual: Typed | undefined
  readonly context: Context
}

const optionsOf = (left: Side, right: Side, context: Context): CheckerOptions => ({
  ...context,
  scope: new Scope([...left.columns, ...right.columns]),
})

/**
 * SQL reads `a, b RIGHT JOIN c` as `a, (b RIGHT JOIN c)`, but the planner joins from left to right.
 * The results differ for right and full joins, so those are rejected after a comma.
 */
export function checkCommas(joins: readonly Join[]): void {
  const first = joins.findIndex(({ isComma }) => isComma)
  const outer = joins.find(
    ({ type }, index) => index > first && type !== 'INNER' && type !== 'LEFT',
  )
  if (first < 0 || outer === undefined) return
  const hint = 'Write JOIN ... ON in place of the comma.'
  throw invalidJoin('A right or full join cannot follow a comma', outer.at, hint)
}

/** The conditions of WHERE that need no later side of the FROM clause. */
function availableIn(where: Expression | undefined, options: CheckerOptions): Typed[] {
  return conjunctsOf(where).flatMap((condition) => {
    try {
      return { ...check(condition, options), syntax: condition }
    } catch (error) {
      if (error instanceof SqlError) return []
      throw error
    }
  })
}

/** Gives a comma the equalities that WHERE has between its two sides. */
export function withCondition(join: Join, left: Side, right: Side, context: Context): Join {
  if (!join.isComma) return join
  const options = optionsOf(left, right, context)
  const sidesOf = (operand: Typed) =>
    [...new Set(filters.slotsOf(operand).map((index) => index < left.step.types.length))].join()
  const [first, ...others] = availableIn(context.where, options)
    .filter((it) => it.kind === 'comparison' && it.operator === '=')
    .filter(({ operands }) => operands.map(sidesOf).sort().join(' ') === 'false true')
    .map(({ syntax }) => syntax)
  if (first === undefined) {
    // `availableIn` skips invalid conditions. Report such an error first, as the likelier cause.
    if (context.where && !context.hasMoreJoins) check(context.where, options)
    throw invalidJoin(
      `WHERE requires an equality between ${join.relation.alias} and a source before it`,
      join.at,
      'List the sources in the order in which they are joined.',
    )
  }
  const and = (a: Expression, b: Expression): Expression => ({
    kind: 'logical',
    operator: 'AND',
    operands: [a, b],
    at: join.at,
  })
  return { ...join, on: others.reduce(and, first) }
}

/** Returns undefined to leave the join to `planJoin`, which also reports a missing TTL. */
export function planStandardJoin(
  left: Side,
  right: Side,
  join: Join,
  context: Context,
): Side | undefined {
  const [a, b] = [left.step, right.step]
  if (join.within !== undefined || isTemporal(join)) return undefined
  if (a.key.window || b.key.window) return undefined
  const options = optionsOf(left, right, context)
  const equalities = equalitiesOf(join.on, options, a.types.length)
  const residual = residualOf(join.on, equalities, options)
  const operands = { left, right, join, equalities, residual, context }
  const areStreams = !a.isTable && !b.isTable
  if (areStreams) {
    const own = filters.conjunctsOf(check(join.on, options))
    const interval = intervalOf(own, a, b)
    if (interval !== undefined) return joinInterval(operands, interval)
    // WHERE may supply the bounds. A comparison of both sides there removes every unmatched row, so
    // an outer join becomes an inner one.
    const filtered = intervalOf([...own, ...availableIn(context.where, options)], a, b)
    if (filtered) return joinInterval({ ...operands, join: { ...join, type: 'INNER' } }, filtered)
  } else if (isKeyJoin(operands)) return undefined
  if (a.isTable && b.isTable) return joinUpdating(operands, undefined)
  const ttlMs = context.stateTtlMs
  if (ttlMs === undefined) return undefined
  if (!areStreams || join.type !== 'INNER') return joinUpdating(operands, ttlMs)
  return joinInterval(
    operands,
    { left: a, right: b, beforeMs: ttlMs - 1, afterMs: ttlMs - 1 },
    ttlMs,
  )
}

/** Whether the key of a table is that of an updating join. A grouping gives it another. */
function hasKeyOfJoin(step: steps.Step): boolean {
  if (step.kind === 'aggregate' || step.kind === 'rank') return false
  return step.kind === 'updatingJoin' || steps.inputsOf(step).some(hasKeyOfJoin)
}

/** Whether the right side is a table that `planJoin` can look up by its primary key. */
function isKeyJoin({
  left,
  right,
  join: { type },
  equalities,
  residual,
  context,
}: Operands): boolean {
  const key = right.keys.map((candidates) => {
    const matches = equalities.filter((equality) => denotes(candidates, equality.right))
    return (matches.find((equality) => denotes(left.keys.flat(), equality.left)) ?? matches[0])
      ?.left
  })
  if (!right.step.isTable || key.length === 0 || key.includes(undefined)) return false
  const keepsOnlyLeft = type === 'INNER' || type === 'LEFT'
  if (!left.step.isTable) return keepsOnlyLeft && isLookedUpByDefault(right.step, context.semantics)
  if (positionsOf(left, key as Typed[]) === undefined) {
    // ksqlDB rejects a foreign-key join after another join, and so does `planJoin`.
    return (
      keepsOnlyLeft &&
      (context.isFirst || context.semantics === 'ksqldb') &&
      !hasKeyOfJoin(left.step)
    )
  }
  return type !== 'OUTER' || (residual === undefined && equalities.length === key.length)
}

/**
 * @param ttlMs Set if the interval comes from `STATE_TTL`, which is then also the minimum grace.
 */
function joinInterval(operands: Operands, interval: Interval, ttlMs?: number): Side {
  const { left, right, join, equalities, residual, context } = operands
  const { beforeMs, afterMs } = interval
  if (beforeMs + afterMs < 0)
    throw invalidJoin('The bounds of this join exclude every pair of rows', join.at)
  const width = left.step.types.length
  const [leftKeys, rightKeys] = [equalities.map((it) => it.left), equalities.map((it) => it.right)]
  const name = context.names.numbered('join')
  const inputs = copartition(
    { step: interval.left, keys: leftKeys, positions: positionsOf(left, leftKeys) },
    {
      step: interval.right,
      keys: rightKeys.map((key) => shifted(key, width)),
      positions: positionsOf(right, rightKeys),
    },
    join,
    name,
    context.decisions,
  )
  const lagMs = graceOf(left.step, right.step)
  const isInner = join.type === 'INNER'
  const step: steps.JoinStep = {
    ...inputs,
    kind: 'join',
    name,
    type: join.type,
    within: { beforeMs, afterMs, graceMs: Math.max(lagMs, ttlMs ?? 0) },
    foreignKey: undefined,
    condition: isInner ? undefined : residual,
    isStandard: true,
    ttlMs,
    isTable: false,
    key: inputs.left.key,
    types: [...left.step.types, ...right.step.types, ...leftKeys.map(({ type }) => type)],
  }
  return {
    step: residual && isInner ? filters.filter(step, residual) : step,
    columns: [...left.columns, ...right.columns],
    keys: resultKeys(left, equalities, join, 'standard'),
  }
}

/**
 * The join key is part of the result's key, so that each key is written by one task. A row that
 * moves to another join key would otherwise be deleted by one task and inserted by another.
 */
function joinUpdating(operands: Operands, ttlMs: number | undefined): Side {
  const { left, right, join, equalities, residual, context } = operands
  const width = left.step.types.length
  const sideOf = ({ step, keys }: Side, own: readonly Typed[], offset: number) => {
    const types = step.isTable ? step.key.columns.map(({ type }) => type) : [BIGINT]
    const candidates = (position: number) => (step.isTable ? (keys[position] ?? []) : [])
    // A key column that is part of the join key need not be repeated, except in a full join. There,
    // the unmatched rows of the two sides would otherwise have the same key.
    const isImplied = (position: number) =>
      join.type !== 'OUTER' && own.some((key) => denotes(candidates(position), key))
    const positions = [...types.keys()].filter((position) => !isImplied(position))
    return {
      side: { keys: own.map((key) => shifted(key, offset)), positions },
      types: types.filter((_, position) => positions.includes(position)),
      candidates: positions.map(candidates),
    }
  }
  const leftKeys = equalities.map((it) => it.left)
  const a = sideOf(left, leftKeys, 0)
  const b = sideOf(
    right,
    equalities.map((it) => it.right),
    width,
  )
  const keyTypes = [...leftKeys.map(({ type }) => type), ...a.types, ...b.types]
  const hasKeyFlag = needsKeyFlag(left, right, join, context)
  if (hasKeyFlag) keyTypes.push(INTEGER)
  const step: steps.UpdatingJoinStep = {
    kind: 'updatingJoin',
    name: context.names.numbered('join'),
    type: join.type,
    left: left.step,
    right: right.step,
    sides: [a.side, b.side],
    hasKeyFlag,
    condition: residual,
    ttlMs,
    isTable: true,
    key: steps.scattered(steps.internalKey(keyTypes)),
    types: [...left.step.types, ...right.step.types, ...keyTypes],
  }
  const keys = [...resultKeys(left, equalities, join, 'standard'), ...a.candidates, ...b.candidates]
  if (hasKeyFlag) keys.push([])
  return { step, columns: [...left.columns, ...right.columns], keys }
}
