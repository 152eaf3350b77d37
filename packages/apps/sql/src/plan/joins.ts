import { check, type Definitions } from '../analyzer/checker.ts'
import { Scope, type ScopeColumn } from '../analyzer/scope.ts'
import {
  convert,
  describe,
  findAll,
  isSame,
  slot,
  substitute,
  type Typed,
} from '../analyzer/typed.ts'
import type { KeyWindow } from '../catalog/source.ts'
import { type Span, SqlError } from '../errors.ts'
import { hashesAlike } from '../formats/capabilities.ts'
import type { Join } from '../parser/ast.ts'
import { formatType, sameType } from '../types/sql-type.ts'
import { checkKeyType, checkPlacement } from './rules.ts'
import {
  internalKey,
  type JoinStep,
  type Keyed,
  type KeyLayout,
  outputOf,
  type Step,
} from './steps.ts'

/** One side of a join. Its expressions and columns have their positions in the joined row. */
export interface Side extends Keyed {
  readonly columns: readonly ScopeColumn[]
}

export interface JoinContext extends Definitions {
  readonly used: Set<number>
  /** Counts the joins of the query from 1. */
  readonly number: number
}

function invalid(message: string, at: Span, hint?: string): SqlError {
  return new SqlError('INVALID_JOIN', message, { at, hint })
}

export function planJoin(left: Side, right: Side, join: Join, context: JoinContext): Side {
  const columns = [...left.columns, ...right.columns]
  const width = left.step.types.length
  const [leftKey, rightKey] = conditionOf(join, new Scope(columns, context.used), width, context)
  checkKinds(left.step, right.step, join)
  checkWindows(left.step.key.window, right.step.key.window, join.at)
  const isKeyOf = ({ keys }: Side, key: Typed) =>
    keys.length === 1 && keys.flat().some((candidate) => isSame(candidate, key))
  const [isLeftKeyed, isRightKeyed] = [isKeyOf(left, leftKey), isKeyOf(right, rightKey)]
  if (right.step.isTable && !isRightKeyed) {
    const message = `A table is joined on its whole primary key, got ${describe(rightKey)}`
    throw invalid(message, rightKey.syntax.at, 'Create a table with that key first, with GROUP BY.')
  }
  const name = `join-${context.number}`
  const common = {
    kind: 'join',
    name,
    type: join.type,
    within: join.within,
    isTable: left.step.isTable,
  } as const
  const rowTypes = [...left.step.types, ...right.step.types]
  if (left.step.isTable && !isLeftKeyed) {
    checkForeignKeyJoin(join, context.number)
    const { key } = left.step
    const { isOpaque } = right.step.key
    const step: JoinStep = {
      ...common,
      left: left.step,
      right: isOpaque
        ? repartition(right.step, internalKey([rightKey.type]), `${name}-right`, false)
        : right.step,
      foreignKey: leftKey,
      key,
      types: [...rowTypes, key.columns[0]?.type ?? leftKey.type],
    }
    return { step, columns, keys: left.keys }
  }
  const ownRightKey = substitute(rightKey, (node) =>
    node.kind === 'slot' ? slot(node.index - width, node) : undefined,
  )
  const inputs = copartition(
    { step: left.step, rekey: isLeftKeyed ? undefined : leftKey },
    { step: right.step, rekey: isRightKeyed ? undefined : ownRightKey },
    join,
    name,
  )
  const types = [...rowTypes, leftKey.type]
  const step: JoinStep = {
    ...common,
    ...inputs,
    foreignKey: undefined,
    key: inputs.left.key,
    types,
  }
  // Either side of a full join can be missing, so neither expression is its key.
  const equivalents = [...(isLeftKeyed ? left.keys.flat() : [leftKey]), rightKey]
  return { step, columns, keys: [join.type === 'OUTER' ? [] : equivalents] }
}

/** The expressions of the left and of the right side. */
function conditionOf(
  { on }: Join,
  scope: Scope,
  width: number,
  definitions: Definitions,
): [Typed, Typed] {
  if (on.kind !== 'comparison' || on.operator !== '=') {
    const hint = 'To join on several columns, compare two STRUCTs. Put other conditions in WHERE.'
    throw invalid('A join condition must be one equality', on.at, hint)
  }
  const sides = on.operands.map((operand) => {
    const key = checkPlacement('ON', check(operand, { ...definitions, scope }))
    const slots = findAll(key, ({ kind }) => kind === 'slot')
    const isLeft = new Set(slots.map((node) => node.kind === 'slot' && node.index < width))
    return { key, isLeft: isLeft.size === 1 ? isLeft.has(true) : undefined }
  })
  const [left, right] = [true, false].map(
    (side) => sides.find(({ isLeft }) => isLeft === side)?.key,
  )
  if (left === undefined || right === undefined) {
    throw invalid(
      'Each side of a join condition must use columns of exactly one side of the join',
      on.at,
    )
  }
  if (!sameType(left.type, right.type)) {
    const hint = `Use CAST to convert one side, for example to ${formatType(right.type)}.`
    throw invalid(
      `Cannot join ${describe(left)} with ${describe(right)}: the types differ`,
      on.at,
      hint,
    )
  }
  return [checkKeyType(left), convert(right, left.type)]
}

function checkKinds(left: Step, right: Step, { type, within, at }: Join): void {
  if (left.isTable && !right.isTable) {
    throw invalid('A table cannot be joined with a stream', at, 'Put the stream first.')
  }
  if (!right.isTable && within === undefined) {
    throw invalid(
      'A join of two streams requires WITHIN',
      at,
      'For example: WITHIN 1 HOUR GRACE PERIOD 1 MINUTE.',
    )
  }
  if (right.isTable && within !== undefined) {
    throw invalid('WITHIN applies only to a join of two streams', at)
  }
  if (!left.isTable && right.isTable && (type === 'OUTER' || type === 'RIGHT')) {
    throw invalid('A join of a stream and a table must be an inner or a left join', at)
  }
}

function checkWindows(left: KeyWindow | undefined, right: KeyWindow | undefined, at: Span): void {
  const kindOf = (window: KeyWindow | undefined) =>
    window === undefined ? 'no windows' : window.type === 'SESSION' ? 'sessions' : 'time windows'
  if (kindOf(left) === kindOf(right)) return
  throw invalid(`Cannot join a source with ${kindOf(left)} to one with ${kindOf(right)}`, at)
}

function checkForeignKeyJoin({ type, on }: Join, number: number): void {
  if (type === 'OUTER' || type === 'RIGHT') {
    throw invalid('A foreign-key join must be an inner or a left join', on.at)
  }
  if (number > 1) {
    const hint = 'Create a table from the earlier joins, and join that.'
    throw invalid('A foreign-key join must be the first join of its query', on.at, hint)
  }
}

interface Input {
  readonly step: Step
  /** The join key, if it is not the current key. */
  readonly rekey: Typed | undefined
}

/** Repartitions as few sides as possible, and a stream rather than a table. */
function copartition(left: Input, right: Input, { type, on }: Join, name: string) {
  const isUsable = ({ step, rekey }: Input) => rekey === undefined && !step.key.isOpaque
  const preferred = right.step.isTable && !left.step.isTable ? [right, left] : [left, right]
  const keyType = left.rekey?.type ?? left.step.key.columns[0]?.type
  const target = preferred.find(isUsable)?.step.key ?? internalKey(keyType ? [keyType] : [])
  const align = (input: Input, side: string, keepsNullKeys: boolean): Step => {
    const { step, rekey } = input
    if (isUsable(input) && hashesAlike(step.key, target)) return step
    const key = { ...target, window: step.key.window }
    if (rekey === undefined) return repartition(step, key, `${name}-${side}`, keepsNullKeys)
    if (key.window !== undefined) {
      throw invalid('A windowed source can only be joined on its key', on.at)
    }
    const rekeyed: Step = { ...outputOf(step), kind: 'rekey', input: step, keys: [rekey], key }
    return repartition(rekeyed, key, `${name}-${side}`, keepsNullKeys)
  }
  return {
    left: align(left, 'left', type === 'LEFT' || type === 'OUTER'),
    right: align(right, 'right', type === 'RIGHT' || type === 'OUTER'),
  }
}

function repartition(input: Step, key: KeyLayout, name: string, keepsNullKeys: boolean): Step {
  return { ...outputOf(input), kind: 'repartition', input, key, name, keepsNullKeys }
}
