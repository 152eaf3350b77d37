/**
 * Plans the joins that ksqlDB has: two streams with `WITHIN`, a stream that looks up a table, and
 * two tables by primary or foreign key. standard-joins.ts plans the others. Equalities in `ON` form
 * the join key, and the rest of the condition is the *residual*, which is tested on joined rows.
 */
import { Scope, type ScopeColumn } from '../analyzer/scope.ts'
import { describe, identityOf, isSame, type Typed, textOf, unwidened } from '../analyzer/typed.ts'
import type { KeyWindow } from '../catalog/source.ts'
import type { Span } from '../errors.ts'
import type { Join } from '../parser/ast.ts'
import type { Semantics } from '../semantics.ts'
import { copartition, copartitionFlagged, type JoinInput, referencedTable } from './copartition.ts'
import { filter } from './filters.ts'
import { type Equality, equalitiesOf, invalidJoin, residualOf, shifted } from './join-condition.ts'
import type { Planning } from './planning.ts'
import { allSteps, type JoinStep, type Keyed, type Step } from './steps.ts'
import { isLookedUpByDefault, isTemporal, lookupOf } from './table-lookup.ts'
import { checkGrace, graceOf, watermarkLagOf } from './watermarks.ts'

/** One side of a join. Its expressions and columns have their positions in the joined row. */
export interface Side extends Keyed {
  readonly columns: readonly ScopeColumn[]
}

export interface JoinContext extends Planning {
  /** Whether this is the first join of its FROM clause. */
  readonly isFirst: boolean
}

export function planJoin(left: Side, right: Side, written: Join, context: JoinContext): Side {
  const join = withDefaultGrace(written, [left.step, right.step], context)
  const columns = [...left.columns, ...right.columns]
  const width = left.step.types.length
  const options = { ...context, scope: new Scope(columns) }
  const equalities = equalitiesOf(join.on, options, width)
  const { lookup, stream = left.step } = lookupOf(left.step, right.step, join, options) ?? {}
  checkKinds(left.step, right.step, join)
  checkWindows(left.step.key.window, right.step.key.window, join.at)
  checkSubqueries(left.step, right.step, join, context)
  const key = right.step.isTable ? primaryKeyOf(left, right, equalities) : equalities
  const residual = residualOf(join.on, key, options)
  if (residual !== undefined) checkResidual(residual, join)
  const [leftKeys, rightKeys] = [key.map(({ left }) => left), key.map(({ right }) => right)]
  const leftInput = { step: stream, keys: leftKeys, positions: positionsOf(left, leftKeys) }
  const rightInput: JoinInput = {
    step: right.step,
    keys: rightKeys.map((expression) => shifted(expression, width)),
    positions: positionsOf(right, rightKeys),
  }
  const name = context.names.numbered('join')
  const common = {
    kind: 'join',
    name,
    type: join.type,
    within: join.within,
    lookup,
    isTable: left.step.isTable,
    condition: join.type === 'INNER' ? undefined : residual,
  } as const
  const rowTypes = [...left.step.types, ...right.step.types]
  const sideOf = (step: JoinStep, keys: Side['keys']): Side => ({
    step: residual && join.type === 'INNER' ? filter(step, residual) : step,
    columns,
    keys,
  })
  if (left.step.isTable && leftInput.positions === undefined) {
    checkForeignKeyJoin(join, context)
    const step: JoinStep = {
      ...common,
      left: left.step,
      right: referencedTable(rightInput, name, context.decisions),
      foreignKey: leftKeys,
      key: left.step.key,
      types: [...rowTypes, ...left.step.key.columns.slice(0, 1).map(({ type }) => type)],
    }
    return sideOf(step, left.keys)
  }
  const hasKeyFlag = needsKeyFlag(left, right, join, context)
  const inputs = hasKeyFlag
    ? copartitionFlagged(leftInput, rightInput, name)
    : copartition(leftInput, rightInput, join, name, context.decisions)
  const types = [...rowTypes, ...inputs.left.key.columns.map(({ type }) => type)]
  const step: JoinStep = {
    ...common,
    ...inputs,
    foreignKey: undefined,
    hasKeyFlag,
    key: inputs.left.key,
    types,
  }
  return sideOf(step, resultKeys(left, key, join, context.semantics).concat(hasKeyFlag ? [[]] : []))
}

/**
 * Whether the key of the result ends with a flag, 0 or 1, which is 1 only for an unmatched right
 * row with a NULL in its primary key.
 *
 * Any table can have such a row, since GROUP BY has a group for NULL. If both sides of a full join
 * have that group, the two rows do not match, and both belong to the result. Without the flag, both
 * would have the key NULL, of which a table holds one row.
 */
export const needsKeyFlag = (left: Side, right: Side, { type }: Join, { semantics }: Planning) =>
  semantics === 'standard' && type === 'OUTER' && left.step.isTable && right.step.isTable

/**
 * Gives `WITHIN` without `GRACE PERIOD` the watermark lag of its inputs as its grace period. If no
 * input declares a lag, the period stays unset, which selects ksqlDB's default of about a day. An
 * outer join would then emit a row as unmatched even if a match follows, so with standard semantics
 * it gets the default lag instead.
 */
function withDefaultGrace(join: Join, sides: readonly Step[], { semantics }: JoinContext): Join {
  const { within, type, at } = join
  if (within === undefined) return join
  checkGrace({ graceMs: within.graceMs, at }, sides)
  const hasLag = sides.some((side) => watermarkLagOf(side) !== undefined)
  if (!hasLag && (type === 'INNER' || semantics === 'ksqldb')) return join
  return { ...join, within: { ...within, graceMs: within.graceMs ?? graceOf(...sides) } }
}

export const denotes = (candidates: readonly Typed[], key: Typed) =>
  candidates.some((candidate) => isSame(candidate, key) || isSame(candidate, unwidened(key)))

/** If `expressions` are the key columns of `side` in some order, the position of each. */
export function positionsOf({ keys }: Side, expressions: readonly Typed[]): number[] | undefined {
  const positions = expressions.map((key) => keys.findIndex((each) => denotes(each, key)))
  const isPermutation =
    expressions.length === keys.length && keys.every((_, index) => positions.includes(index))
  return isPermutation ? positions : undefined
}

/** One equality for each key column of the right table, if possible with a key of the left side. */
function primaryKeyOf(left: Side, right: Side, equalities: readonly Equality[]): Equality[] {
  return right.keys.map((candidates) => {
    const matches = equalities.filter((equality) => denotes(candidates, equality.right))
    const match = matches.find((equality) => denotes(left.keys.flat(), equality.left)) ?? matches[0]
    if (match !== undefined) return match
    const given = equalities.map((equality) => equality.right)
    throw invalidJoin(
      `A table is joined on its whole primary key, got ${given.map(describe).join(', ')}`,
      (given[0] as Typed).syntax.at,
      'Join a subquery that has that key, from GROUP BY or ROW_NUMBER.',
    )
  })
}

/**
 * For each column of the join key, the expressions by which a query can select it. In `a LEFT JOIN
 * b ON a.id = b.id`, `b.id` is NULL for an unmatched row, so only `a.id` denotes the key. ksqlDB's
 * semantics accept both.
 */
export function resultKeys(
  left: Side,
  key: readonly Equality[],
  { type }: Join,
  semantics: Semantics,
) {
  const taken = new Set<string>()
  return key.map((equality) => {
    const own = left.keys.find((each) => each.some((other) => isSame(other, equality.left)))
    const sides = {
      LEFT: own ?? [equality.left],
      RIGHT: [equality.right],
      OUTER: [],
    }
    const isOneSided = type === 'OUTER' || (semantics === 'standard' && type !== 'INNER')
    const all = isOneSided ? sides[type] : [...sides.LEFT, ...sides.RIGHT]
    // A column that is compared twice can be only one column of the key.
    const candidates = all.filter((candidate) => !taken.has(identityOf(unwidened(candidate))))
    for (const candidate of candidates) taken.add(identityOf(unwidened(candidate)))
    return candidates
  })
}

const ttlHint =
  'Write WITHIN 1 HOUR, or set STATE_TTL. BETWEEN bounds a join only on event times: ROWTIME, or the column of WATERMARK FOR.'

function checkKinds(left: Step, right: Step, { type, within, at }: Join): void {
  if (left.isTable && !right.isTable) {
    throw invalidJoin(
      'A table cannot be joined with a stream',
      at,
      'Put the stream first. For a result that follows the table, set STATE_TTL.',
    )
  }
  if (!right.isTable && within === undefined) {
    throw invalidJoin('A join of two streams requires WITHIN', at, ttlHint)
  }
  if (right.isTable && within !== undefined) {
    throw invalidJoin('WITHIN applies only to a join of two streams', at)
  }
  if (!left.isTable && right.isTable && (type === 'OUTER' || type === 'RIGHT')) {
    throw invalidJoin('A join of a stream and a table must be an inner or a left join', at)
  }
}

function checkWindows(left: KeyWindow | undefined, right: KeyWindow | undefined, at: Span): void {
  const kindOf = (window: KeyWindow | undefined) =>
    window === undefined ? 'no windows' : window.type === 'SESSION' ? 'sessions' : 'time windows'
  if (kindOf(left) === kindOf(right)) return
  throw invalidJoin(`Cannot join a source with ${kindOf(left)} to one with ${kindOf(right)}`, at)
}

/** Rejects the joins whose result would differ from that of a batch query. */
function checkSubqueries(left: Step, right: Step, join: Join, { semantics }: JoinContext): void {
  const { at } = join
  if ([left, right].some((side) => side.kind === 'subquery' && side.key.window)) {
    throw invalidJoin(
      'A windowed subquery cannot be joined',
      at,
      'Join first, or aggregate over TUMBLE, HOP or SESSION in FROM.',
    )
  }
  if (left.isTable || !right.isTable) return
  const sourcesOf = (side: Step) =>
    allSteps(side).flatMap((step) => (step.kind === 'source' && !step.isTable ? step.source : []))
  const shared = sourcesOf(right).find((source) => sourcesOf(left).includes(source))
  if (shared !== undefined) {
    throw invalidJoin(
      `Cannot join the stream ${shared.name} with a table that is computed from it`,
      at,
      'Each row would see the table at one moment. For a result that follows it, use standard semantics and set STATE_TTL.',
    )
  }
  if (isTemporal(join) || isLookedUpByDefault(right, semantics)) return
  throw invalidJoin(
    'A join of a stream with a table that the statement computes requires STATE_TTL or FOR SYSTEM_TIME',
    at,
    'For a result that follows the table, set STATE_TTL. To join each row once, add FOR SYSTEM_TIME AS OF its event time.',
  )
}

function checkResidual(residual: Typed, { type, within }: Join): void {
  if (type === 'INNER' || (within === undefined && type !== 'OUTER')) return
  throw invalidJoin(
    `${within ? 'An outer join of streams' : 'A full join'} can only compare keys, got ${textOf(residual)}`,
    residual.syntax.at,
    'Filter a side in a subquery, or the result with WHERE.',
  )
}

function checkForeignKeyJoin({ type, on }: Join, { isFirst }: JoinContext): void {
  if (type === 'OUTER' || type === 'RIGHT') {
    throw invalidJoin('A foreign-key join must be an inner or a left join', on.at)
  }
  if (!isFirst) {
    const hint = 'Put the earlier joins in a subquery.'
    throw invalidJoin('A foreign-key join must be the first join of its query', on.at, hint)
  }
}
