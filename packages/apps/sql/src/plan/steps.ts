/** The logical plan: a tree of steps over keyed rows. */
import type { Typed, TypedCall } from '../analyzer/typed.ts'
import type { Format, KeyWindow, Source } from '../catalog/source.ts'
import type { Join, JoinWindow, WindowClause } from '../parser/ast.ts'
import type { Field, SqlType } from '../types/sql-type.ts'

/** What the key of a step's records is, and how it determines their partition. */
export interface KeyLayout {
  readonly columns: readonly Field[]
  /** The format whose bytes are hashed. Undefined for the engine's own encoding. */
  readonly format: Format | undefined
  /**
   * Equal keys share a partition, but which one cannot be computed: the bytes of a registry format
   * contain the id of whichever schema the producer used.
   */
  readonly isOpaque: boolean
  readonly window: KeyWindow | undefined
}

interface Output {
  readonly isTable: boolean
  readonly key: KeyLayout
  /** The type of each position of the row. */
  readonly types: readonly SqlType[]
}

export interface SourceStep extends Output {
  readonly kind: 'source'
  readonly source: Source
  /** Whether a position of the row is read later. The others are left NULL. */
  isUsed(index: number): boolean
  /** Whether a table keeps its rows even if no later step looks them up. */
  readonly isStored: boolean
}

export interface FilterStep extends Output {
  readonly kind: 'filter'
  readonly input: Step
  readonly predicate: Typed
}

export interface ProjectStep extends Output {
  readonly kind: 'project'
  readonly input: Step
  readonly columns: readonly Typed[]
}

/** Appends one result of each table function to the row, as often as the longest result needs. */
export interface ExplodeStep extends Output {
  readonly kind: 'explode'
  readonly input: Step
  readonly calls: readonly TypedCall[]
}

/** Replaces the key, without moving the record. */
export interface RekeyStep extends Output {
  readonly kind: 'rekey'
  readonly input: Step
  readonly keys: readonly Typed[]
}

/** Moves records to the partition of their key. */
export interface RepartitionStep extends Output {
  readonly kind: 'repartition'
  readonly input: Step
  readonly name: string
  readonly keepsNullKeys: boolean
}

/** The row is the left row, the right row and the first key column. */
export interface JoinStep extends Output {
  readonly kind: 'join'
  readonly name: string
  readonly type: Join['type']
  readonly left: Step
  readonly right: Step
  /** The window of a join of two streams. */
  readonly within: JoinWindow | undefined
  /** For two tables, the key of the right row, if that is not the key of the left row. */
  readonly foreignKey: Typed | undefined
}

/** The row is the keys, the result of each call, and the start and end of the window. */
export interface AggregateStep extends Output {
  readonly kind: 'aggregate'
  readonly input: Step
  readonly keys: readonly Typed[]
  readonly needsRepartition: boolean
  readonly calls: readonly TypedCall[]
  readonly window: WindowClause | undefined
  readonly emitsFinal: boolean
}

export type Step =
  | SourceStep
  | FilterStep
  | ProjectStep
  | ExplodeStep
  | RekeyStep
  | RepartitionStep
  | JoinStep
  | AggregateStep

export function inputsOf(step: Step): Step[] {
  if (step.kind === 'source') return []
  return step.kind === 'join' ? [step.left, step.right] : [step.input]
}

/** `step` and the steps before it. */
export const allSteps = (step: Step): Step[] => [step, ...inputsOf(step).flatMap(allSteps)]

export const outputOf = ({ isTable, key, types }: Step): Output => ({ isTable, key, types })

/** A key in the engine's own encoding. */
export function internalKey(types: readonly SqlType[], window?: KeyWindow): KeyLayout {
  const columns = types.map((type, index) => ({ name: `KEY_${index}`, type }))
  return { columns, format: undefined, isOpaque: false, window }
}

/** A step, and how the query can refer to its key. */
export interface Keyed {
  readonly step: Step
  /** For each key column, the expressions that denote it, in order of preference. */
  readonly keys: readonly (readonly Typed[])[]
}
