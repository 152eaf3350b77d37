/**
 * Brings the rows of a join's two sides that have equal join keys into the same task. A partition
 * is chosen by hashing the bytes of the key, so both sides must have the join key as their record
 * key, in the same encoding. If one side already has a suitable key, it is the *host*, and the
 * other side is repartitioned with the host's key format, unless it already matches. A stream that
 * comes straight from its topic is repartitioned in any case (`readsInput`).
 */
import type { Typed } from '../analyzer/typed.ts'
import type { Decisions } from '../catalog/decisions.ts'
import { hashesAlike } from '../formats/capabilities.ts'
import type { Join } from '../parser/ast.ts'
import { BOOLEAN, INTEGER, sameType } from '../types/sql-type.ts'
import { filter } from './filters.ts'
import { invalidJoin } from './join-condition.ts'
import * as steps from './steps.ts'

type Step = steps.Step

export interface JoinInput {
  readonly step: Step
  /** The join key, over the step's own row. */
  readonly keys: readonly Typed[]
  /** If the join key has exactly the columns of the current key, the position of each. */
  readonly positions: readonly number[] | undefined
}

const typesOf = ({ keys }: JoinInput) => keys.map(({ type }) => type)

function hasJoinKey({ step, keys, positions }: JoinInput): boolean {
  const isUnchanged = (position: number, index: number) =>
    position === index &&
    sameType((keys[index] as Typed).type, step.key.columns[index]?.type as never)
  return positions?.every(isUnchanged) ?? false
}

/** Whether the side already has the join key, in an encoding that the other can match. */
function isSuitable(input: JoinInput, { repartitionsInput }: Decisions): boolean {
  const { isOpaque, isScattered, format } = input.step.key
  // Equal keys must have equal bytes. That is uncertain for a topic's key of several columns:
  // producers differ in how they write them, and some formats read NULL as zero.
  const isCanonical = input.keys.length === 1 || format === undefined
  const staysOpaque = isOpaque && (!repartitionsInput || steps.readsInput(input.step))
  return hasJoinKey(input) && !staysOpaque && !isScattered && isCanonical
}

/** Repartitions as few sides as possible, and a stream rather than a table. */
export function copartition(
  left: JoinInput,
  right: JoinInput,
  { type, on }: Join,
  name: string,
  decisions: Decisions,
): { left: Step; right: Step } {
  const keepsKey = (input: JoinInput) =>
    isSuitable(input, decisions) && !steps.readsSharedTopic(input.step)
  const preferred = right.step.isTable && !left.step.isTable ? [right, left] : [left, right]
  // The key of a subquery's table can be NULL, which not every format can hold.
  const needsOwnEncoding = preferred.some(
    ({ step }) => step.isTable && steps.isComputedKey(step.key),
  )
  const host = preferred.find(
    (input) => keepsKey(input) && (!needsOwnEncoding || input.step.key.format === undefined),
  )
  // With an opaque key, the sides meet in the engine's encoding, where the other may have a NULL.
  const target = host ? { ...host.step.key, isOpaque: false } : steps.internalKey(typesOf(left))
  const align = (input: JoinInput, side: string, isPreserved: boolean): Step => {
    const step = isPreserved ? input.step : withoutNullKeys(input)
    if (keepsKey(input) && hashesAlike(step.key, target)) {
      const key = { ...step.key, isOpaque: false }
      // Without `repartitionsInput`, the join of the DSL adds the repartition topic by itself. But
      // the NULL keys of a full join bypass that join, which would thus be in its input's task. And
      // a right join exchanges its sides, so the topic would get the name of the other side's.
      const isExplicit = decisions.repartitionsInput || type === 'OUTER' || type === 'RIGHT'
      if (isExplicit && steps.readsInput(step))
        return steps.repartition(step, key, `${name}-${side}`, isPreserved)
      return step.key.isOpaque ? { ...step, key } : step
    }
    const key = { ...target, window: step.key.window }
    if (input.positions === undefined && key.window !== undefined)
      throw invalidJoin('A windowed source can only be joined on its key', on.at)
    return move({ ...input, step }, key, `${name}-${side}`, isPreserved)
  }
  return {
    left: align(left, 'left', type === 'LEFT' || type === 'OUTER'),
    right: align(right, 'right', type === 'RIGHT' || type === 'OUTER'),
  }
}

/** Repartitions two tables by their primary keys and the flag that `needsKeyFlag` describes. */
export function copartitionFlagged(left: JoinInput, right: JoinInput, name: string) {
  const align = ({ step, positions }: JoinInput, flaggedSide: 'left' | 'right'): Step => {
    const key = steps.internalKey([...typesOf(left), INTEGER], step.key.window)
    const flagged = { ...steps.convertKey(step, key, positions as number[]), flaggedSide }
    return { ...steps.repartition(flagged, key, `${name}-${flaggedSide}`, true), isTable: true }
  }
  return { left: align(left, 'left'), right: align(right, 'right') }
}

/**
 * The table that a foreign key refers to, repartitioned if a key's partition cannot be computed.
 */
export function referencedTable(input: JoinInput, name: string, decisions: Decisions): Step {
  if (isSuitable(input, decisions)) return input.step
  return move(input, steps.internalKey(typesOf(input)), `${name}-right`, false)
}

function move(input: JoinInput, key: steps.KeyLayout, name: string, keepsNullKeys: boolean): Step {
  const { step, keys, positions } = input
  const rekeyed = (): Step => {
    if (hasJoinKey(input)) return step
    if (positions !== undefined) return steps.convertKey(step, key, positions)
    return { ...steps.outputOf(step), kind: 'rekey', input: step, keys, key }
  }
  return { ...steps.repartition(rekeyed(), key, name, keepsNullKeys), isTable: step.isTable }
}

/**
 * Drops the rows with a NULL in their join key. NULL equals nothing in SQL, but the join compares
 * bytes, and would match two such keys.
 */
function withoutNullKeys({ step, keys }: JoinInput): Step {
  const isPresent = (key: Typed): Typed => {
    const { at } = key.syntax
    const syntax = { kind: 'isNull', operands: [key.syntax], at } as const
    const isNull: Typed = { kind: 'isNull', type: BOOLEAN, operands: [key], syntax }
    return {
      kind: 'not',
      type: BOOLEAN,
      operands: [isNull],
      syntax: { kind: 'not', operands: [syntax], at },
    }
  }
  return keys.reduce(
    (input, key) => ({ ...filter(input, isPresent(key)), isOfJoinKey: true }),
    step,
  )
}
