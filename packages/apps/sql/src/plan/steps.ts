/**
 * The logical plan of a query: a tree of *steps*, whose leaves read topics and whose root yields
 * the result. `topology/build.ts` translates it to a Streams topology.
 *
 * Each step yields records with a key and a *row*, an array of values. Expressions refer to columns
 * by their *position* in the row. The key is separate from the row, and determines the partition
 * and thus the task that processes a record. In the steps of `ROW_NUMBER` and `OVER`, "partition"
 * has its SQL meaning instead: the rows with equal `PARTITION BY` values.
 */
import type { Typed, TypedCall, TypedOver } from '../analyzer/typed.ts'
import type { Format, KeyWindow, Source } from '../catalog/source.ts'
import type { AggregateOverload } from '../functions/definition.ts'
import type { Join, JoinWindow, SortKey, WindowClause, WindowFunction } from '../parser/ast.ts'
import type { Field, SqlType } from '../types/sql-type.ts'

/** What the key of a step's records is, and how it determines their partition. */
export interface KeyLayout {
  readonly columns: readonly Field[]
  /** The format whose bytes are hashed. Undefined for the engine's own encoding. */
  readonly format: Format | undefined
  /**
   * The key comes from a topic, but its bytes there cannot be reproduced: a registry format has the
   * id of whichever schema the producer used. The engine's own encoding replaces them.
   */
  readonly isOpaque: boolean
  /** Equal keys may be in different partitions, as after `PARTITION BY` or `UNION ALL`. */
  readonly isScattered?: boolean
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
  /** Names the store of a table. Like every step's name, it is unique in the plan. */
  readonly name: string
  readonly source: Source
  /** Whether the plan reads the topic more than once. */
  readonly isShared: boolean
  /** Whether a table keeps its rows even if no later step looks them up. */
  readonly isStored: boolean
  /** Whether the plan counts on the repartition topic through which a table is read. */
  readonly isRepartitioned: boolean
}

export interface FilterStep extends Output {
  readonly kind: 'filter'
  /** Set if the planner has added it, to remove the rows whose join key is NULL. */
  readonly isOfJoinKey?: true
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

/**
 * Reorders, drops or widens the columns of the key. Unlike `RekeyStep`, it does not read the row,
 * so it also works for tombstones. The output is a stream: for a table, that of its updates.
 */
export interface ConvertKeyStep extends Output {
  readonly kind: 'convertKey'
  readonly input: Step
  /** For each column of the new key, its position in the old one. */
  readonly positions: readonly number[]
  /** The side of a full join that this is, if the key ends with a flag. See `needsKeyFlag`. */
  readonly flaggedSide?: 'left' | 'right'
}

/** Moves records to the partition of their key. */
export interface RepartitionStep extends Output {
  readonly kind: 'repartition'
  readonly input: Step
  readonly name: string
  readonly keepsNullKeys: boolean
}

/** Which version of a table's row a row of a stream joins. */
export type TableLookup =
  | { readonly asOf: 'processingTime' }
  | {
      readonly asOf: 'eventTime'
      readonly historyRetentionMs: number
      readonly graceMs: number
      /** Whether a row that is older than the query, and than its key, gets the first version. */
      readonly usesFirstVersion: boolean
    }

/** The row is the left row, the right row and the key columns that were compared. */
export interface JoinStep extends Output {
  readonly kind: 'join'
  readonly name: string
  readonly type: Join['type']
  readonly left: Step
  readonly right: Step
  /** The window of a join of two streams. */
  readonly within: JoinWindow | undefined
  /** Set for a join of a stream with a table. */
  readonly lookup?: TableLookup | undefined
  /** For two tables, the key of the right row, if that is not the key of the left row. */
  readonly foreignKey: readonly Typed[] | undefined
  /** See `needsKeyFlag`. */
  readonly hasKeyFlag?: boolean
  /** In an outer join, what a joined row must satisfy to count as a match. */
  readonly condition: Typed | undefined
  /** Whether `within` comes from the condition or from `ttlMs`, rather than from WITHIN. */
  readonly isStandard?: boolean
  readonly ttlMs?: number | undefined
}

export interface UpdatingJoinSide {
  /** The join key, over the side's own row. */
  readonly keys: readonly Typed[]
  /**
   * The columns of this side's key that are appended to the key of the result. The rows of a stream
   * have no unique key, so a sequence number takes its place.
   */
  readonly positions: readonly number[]
}

/**
 * Joins the current rows of two sides on any key. The row is the left row, the right row and the
 * key, which is the join key and then what identifies each of the two rows.
 */
export interface UpdatingJoinStep extends Output {
  readonly kind: 'updatingJoin'
  readonly name: string
  readonly type: Join['type']
  readonly left: Step
  readonly right: Step
  readonly sides: readonly [UpdatingJoinSide, UpdatingJoinSide]
  /** See `needsKeyFlag`. */
  readonly hasKeyFlag: boolean
  /** What a joined row must satisfy to count as a match. */
  readonly condition: Typed | undefined
  /** How long a row of a stream remains available for matches. */
  readonly ttlMs: number | undefined
}

/**
 * Sets the timestamp of each record to `time + offsetMs`. That moves a timestamp back by at most
 * `delayMs`, so later windows must stay open that much longer.
 */
export interface RetimeStep extends Output {
  readonly kind: 'retime'
  readonly input: Step
  readonly time: Typed
  readonly offsetMs: number
  readonly delayMs: number
}

/** Yields a row once for each of its windows, with their start, end and time appended. */
export interface WindowStep extends Output, Omit<WindowFunction, 'time' | 'partitionBy'> {
  readonly kind: 'window'
  /** Whether `time` is PROCTIME(). */
  readonly usesWallClock: boolean
  readonly name: string
  readonly input: Step
  readonly time: Typed
  readonly partitionBy: readonly Typed[]
}

/**
 * The final results of an aggregation, as a stream without a key. The bounds at the end of its row
 * become the start, end and time of the window, as in a `WindowStep`.
 */
export interface WindowResultsStep extends Output {
  readonly kind: 'windowResults'
  readonly input: AggregateStep
  /** Whether the clock of the aggregating task assigns and closes the windows. */
  readonly usesWallClock: boolean
  /** Whether an equal step can supply its rows. See repeated-windows.ts. */
  readonly mayBeShared: boolean
}

/** The end of a subquery. It changes no row. */
export interface SubqueryStep extends Output {
  readonly kind: 'subquery'
  readonly name: string
  readonly input: Step
}

/** For tables, the key is the number of the input and the encoded key that the row has there. */
export interface UnionStep extends Output {
  readonly kind: 'union'
  readonly name: string
  readonly inputs: readonly Step[]
}

/**
 * Keeps the first `limit` rows of each partition. The row is `columns` and the row number. The key
 * is `partitionBy`, and in a table also the row number, unless it is unique without.
 */
export interface RankStep extends Output {
  readonly kind: 'rank'
  readonly name: string
  readonly input: Step
  readonly partitionBy: readonly Typed[]
  readonly orderBy: readonly SortKey<Typed>[]
  readonly columns: readonly Typed[]
  readonly limit: number
  /**
   * Set if each partition lies in one window, and is emitted when that window closes. The results
   * have the timestamp of the partition's rows plus this duration.
   */
  readonly resultTimeMs?: number | undefined
  /** How long a partition of a stream, or a row of a windowed table, is kept without a record. */
  readonly ttlMs: number | undefined
  /**
   * Whether every row passes with the number 1, unranked. See `withEveryRow` in topology/join.ts.
   */
  readonly emitsEveryRow?: boolean
  /** Set for a stream in the order of event time: how long a row waits for earlier ones. */
  readonly graceMs: number | undefined
}

/** Appends the result of each call to the rows of a stream, in the order of event time. */
export interface OverStep extends Output {
  readonly kind: 'over'
  readonly name: string
  readonly input: Step
  /** The key of the result, which all calls share. */
  readonly partitionBy: readonly Typed[]
  readonly calls: readonly TypedOver[]
  /** How long a row waits for earlier ones. */
  readonly graceMs: number
  /** How long a partition is kept without a row. */
  readonly ttlMs: number | undefined
}

/** The row is the keys, the result of each call, and the start and end of the window. */
export interface AggregateStep extends Output {
  readonly kind: 'aggregate'
  readonly name: string
  readonly input: Step
  /**
   * Whether it stores the arguments of each row of a table. It can then retract from MIN and MAX,
   * and knows when a group has lost its last row.
   */
  readonly keepsRows: boolean
  /** Whether rows with a NULL in their key form groups, or are dropped as in ksqlDB. */
  readonly keepsNullKeys: boolean
  /** Whether a group stays in the result after it has lost its last row. */
  readonly keepsEmptyGroups: boolean
  /** How long a group of a stream, or a row of a windowed table, is kept without a record. */
  readonly ttlMs: number | undefined
  readonly keys: readonly Typed[]
  readonly needsRepartition: boolean
  /** Whether the rows keep their key, and move only because of `readsInput`. */
  readonly movesInput: boolean
  readonly calls: readonly TypedCall[]
  readonly window: WindowClause | undefined
  readonly emitsFinal: boolean
  /**
   * Set for `TUMBLE`, `HOP` and `SESSION` in FROM. The timestamp of a result is this duration after
   * the start of its window, or after the last row of its session.
   */
  readonly resultTimeMs?: number | undefined
}

export type Step =
  | SourceStep
  | FilterStep
  | ProjectStep
  | ExplodeStep
  | RekeyStep
  | ConvertKeyStep
  | RepartitionStep
  | SubqueryStep
  | UnionStep
  | RankStep
  | OverStep
  | JoinStep
  | UpdatingJoinStep
  | RetimeStep
  | WindowStep
  | WindowResultsStep
  | AggregateStep

export function inputsOf(step: Step): readonly Step[] {
  if (step.kind === 'source') return []
  if (step.kind === 'union') return step.inputs
  return 'left' in step ? [step.left, step.right] : [step.input]
}

/** `step` and the steps before it. */
export const allSteps = (step: Step): Step[] => [step, ...inputsOf(step).flatMap(allSteps)]

/** The expressions in the properties of a step, without those of its inputs. */
export function expressionsOf(step: Step): Typed[] {
  const within = (value: unknown): Typed[] => {
    if (typeof value !== 'object' || value === null || 'isTable' in value) return []
    if ('syntax' in value && 'operands' in value) return [value as Typed]
    return Object.values(value).flatMap(within)
  }
  return Object.values(step).flatMap(within)
}

/** Whether the whole state of an aggregation is one value per group, in the store of its name. */
export const isFold = ({ keepsRows, ttlMs }: AggregateStep) => !keepsRows && ttlMs === undefined

/** Set for a call of MIN or MAX. */
export const extremeOf = ({ definition, overload }: TypedCall) =>
  (definition.overloads[overload] as AggregateOverload).extreme

export const isDistinct = ({ definition, overload }: TypedCall) =>
  (definition.overloads[overload] as AggregateOverload).isDistinct === true

/** Whether the step's input reaches it through a repartition topic. */
export function isExchange(step: Step): boolean {
  if (step.kind === 'source') return step.isRepartitioned
  if (step.kind === 'aggregate') return step.needsRepartition
  if (step.kind === 'window') return step.type === 'SESSION'
  return ['repartition', 'rank', 'over', 'updatingJoin'].includes(step.kind)
}

/** The steps that run in the same task as `step`, up to and including the exchanges. */
export function localSteps(step: Step): Step[] {
  return isExchange(step) ? [step] : [step, ...inputsOf(step).flatMap(localSteps)]
}

/** The sources whose topics the task of `step` reads. A table is repartitioned as it is read. */
export const localSources = (step: Step) =>
  localSteps(step).filter((local): local is SourceStep => local.kind === 'source' && !local.isTable)

/**
 * Whether rows reach `step` in the partitions that their producers chose. No state may rely on
 * those: clients differ in their partitioners, and a topic can gain partitions at any time.
 */
export const readsInput = (step: Step) => localSources(step).length > 0

/**
 * Whether the task of `step` reads a topic that the plan reads more than once. All readers of a
 * topic run in one task. If that task also read a repartition topic, it could be its own upstream,
 * and would wait for its own progress in event time. Such a step is therefore repartitioned too.
 */
export const readsSharedTopic = (step: Step) =>
  localSteps(step).some((local) => local.kind === 'source' && local.isShared && !isExchange(local))

export function project(input: Step, columns: readonly Typed[]): ProjectStep {
  const types = columns.map(({ type }) => type)
  return { ...outputOf(input), kind: 'project', input, columns, types }
}

export function convertKey(
  input: Step,
  key: KeyLayout,
  positions: readonly number[],
): ConvertKeyStep {
  return { kind: 'convertKey', input, positions, key, isTable: false, types: input.types }
}

export function repartition(
  input: Step,
  key: KeyLayout,
  name: string,
  keepsNullKeys: boolean,
): RepartitionStep {
  return { ...outputOf(input), kind: 'repartition', input, key, name, keepsNullKeys }
}

export const outputOf = ({ isTable, key, types }: Step): Output => ({ isTable, key, types })

/** A key in the engine's own encoding. */
export function internalKey(types: readonly SqlType[], window?: KeyWindow): KeyLayout {
  const columns = types.map((type, index) => ({ name: `KEY_${index}`, type }))
  return { columns, format: undefined, isOpaque: false, window }
}

/** Whether the query has made the key, rather than read it from a topic. */
export const isComputedKey = ({ format, isOpaque }: KeyLayout) => format === undefined && !isOpaque

export const scattered = (key: KeyLayout): KeyLayout => ({ ...key, isScattered: true })

export const noKey = scattered(internalKey([]))

/** A step, and how the query can refer to its key. */
export interface Keyed {
  readonly step: Step
  /**
   * For each key column, the expressions that denote it, in order of preference.
   * There are none if a subquery does not select it.
   */
  readonly keys: readonly (readonly Typed[])[]
}
