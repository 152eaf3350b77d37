/**
 * Decides what a source connector must do when a table changes as a whole, as by DDL or TRUNCATE.
 *
 * A table's events are spread over partitions, so no single event can announce such a change in
 * order. Instead, every event carries the table's version, along with the versions at which the
 * table was last cleared, rewritten and so on (see `Versions`). If rows have changed without
 * events, the source also begins a load. A version is the time in milliseconds, or the previous
 * version plus one if that is higher.
 *
 * Invariant: the other numbers change only together with a higher version. Sinks look at them only
 * when the version rises, so they would miss any other change.
 *
 * For example, a table is at version 100:
 *
 * - At 200, a column is added with a known default. Sinks can fill that in themselves, so only
 *   `version` becomes 200, and one row is due to announce it.
 * - At 300, a column changes from integer to text. `version`, `rewritten` and `reloaded` become
 *   300, and all rows are due.
 * - At 400, that load ends. `version` becomes 400, and `loaded` becomes 300.
 *
 * See TABLE-VERSIONS.md.
 */
import { isDeepStrictEqual } from 'node:util'
import { assert } from '@naru/base'
import type { TableProblem } from '@naru/connect-api'
import type { Progress } from '../incremental/snapshot-queue.ts'
import type { Hiding, Layout } from './hidden-columns.ts'
import type { Reread } from './reread.ts'
import { noVersions, type Versions } from './table-version.ts'

export interface ShapeColumn {
  readonly name: string
  /** The type in events, without nullability and default. */
  readonly type: string
  /** The value of the rows that are older than the column, as JSON. Undefined if it is unknown. */
  readonly initial?: string | undefined
  /**
   * The rest of a key column's schema (`key-schema.ts`). A stored shape keeps the first value,
   * because a different key schema could move the keys to other partitions.
   */
  readonly keyTraits?: string | undefined
}

/** What the events of a table consist of. */
export interface TableShape {
  readonly columns: readonly ShapeColumn[]
  /** Undefined for a partition with a key of its own, which says nothing about the table's. */
  readonly key: readonly string[] | undefined
  /** Differs from `key` if the config overrides that. */
  readonly primaryKey: readonly string[]
  /** The columns that events lack. A stored shape also lists the columns that they once had. */
  readonly omitted: readonly string[]
  /** Whether an incremental snapshot can read the table. */
  readonly isReadable: boolean
  /** Why the table has no events at all, such as a key of an unsupported type. */
  readonly problem?: TableProblem
  /** Only in a description of the table. A state stores its `hiding` instead. */
  readonly layout?: Layout
}

/** What the source still has to send for a change. */
export interface Due {
  readonly version: number
  /** `all` is a load. `one` sends a single row, so that sinks see an idle table's new version. */
  readonly rows: 'all' | 'one'
  /** With `one`, whether a record is sent even if the table is empty or has other records. */
  readonly isRequired?: boolean
  /** Whether consumers may have received the rows before. Default: `repeat`. */
  readonly reread?: Reread
  /** The partitions whose rows are `new`, whatever `reread` says of the others. */
  readonly newParts?: readonly string[]
  readonly progress?: Progress | undefined
}

/**
 * The rows of an outbox that the log lacks (outboxes.ts).
 *
 * - `added`: it had them when it joined the filters.
 * - `late`: it got them after that.
 * - `unordered`: a snapshot has found them, but not their order.
 * - `unwanted`: like `added`, but `snapshot.mode` omits them. Ends when the table is described.
 */
export type Backlog = 'added' | 'late' | 'unordered' | 'unwanted'

export interface TableState extends Versions {
  readonly table: string
  /** Undefined until the table is first described. Only added columns have an `initial`. */
  readonly shape?: TableShape | undefined
  readonly due?: Due | undefined
  readonly isDropped?: boolean | undefined
  /** Set until a record has the columns of this version. An empty table sends none by itself. */
  readonly isUndescribed?: boolean | undefined
  /** Undefined unless column filters or transforms hide columns. */
  readonly hiding?: Hiding | undefined
  /** Set if another table has the topic that this one's name gives. */
  readonly topic?: string | undefined
  readonly backlog?: Backlog | undefined
}

/** What has happened to a table's rows without events, and what its events consist of now. */
export interface TableChange {
  readonly shape?: TableShape | undefined
  /**
   * - `truncated`: none is left, and the log reader sends the truncate event.
   * - `recreated`: likewise, and the next shape has nothing to do with the last.
   * - `removed`, `added`: some rows, as those of a partition.
   * - `incomplete`: they have events, but those lack values.
   * - `replaced`: nothing is known about them.
   * - `requested`: nothing, but a copy has missed events. Ignored if they cannot be read.
   * - `snapshot`: the log has a gap, and a snapshot is about to read them all.
   * - `dropped`: the table is gone, and its copy stays.
   */
  readonly rows?:
    | 'truncated'
    | 'recreated'
    | 'removed'
    | 'added'
    | 'incomplete'
    | 'replaced'
    | 'requested'
    | 'snapshot'
    | 'dropped'
  /** With `added`, the partitions that have brought the rows, if that is known. */
  readonly addedParts?: readonly string[]
  /** The columns whose values may have changed. */
  readonly rewritten?: readonly string[]
}

export interface Policy {
  readonly nowMs: number
  readonly mayClear: boolean
  readonly mayReload: boolean
}

/** Returns the state after a change. `previous` is undefined if the table has had no records. */
export function nextState(
  table: string,
  previous: TableState | undefined,
  change: TableChange,
  policy: Policy,
): TableState {
  const state = applyChange(table, previous, change, policy)
  // An operator can store anything in an offset, including a version that cannot be incremented.
  if (previous === undefined || !Number.isSafeInteger(previous.version)) return state
  const names = Object.keys(noVersions) as (keyof Versions)[]
  assert(
    state.version > previous.version || names.every((it) => Object.is(state[it], previous[it])),
    `A change of ${table} must raise its version above ${previous.version}`,
  )
  return state
}

function applyChange(
  table: string,
  previous: TableState | undefined,
  change: TableChange,
  { nowMs, mayClear, mayReload }: Policy,
): TableState {
  const old: TableState = previous ?? { table, ...noVersions }
  const version = Math.max(old.version + 1, Math.floor(nowMs))
  if (change.rows === 'dropped') return { ...old, due: undefined, isDropped: true }
  // A table that returns after a drop, or whose problem is fixed, has had no events meanwhile.
  const isBack = old.isDropped && change.rows !== 'truncated' && change.rows !== 'recreated'
  const isCorrected = old.shape?.problem && change.shape && !change.shape.problem
  const rows = (isBack || isCorrected) && change.rows !== 'snapshot' ? 'replaced' : change.rows
  const isEmpty = mayClear && (rows === 'truncated' || rows === 'recreated')
  const before = isEmpty && rows === 'recreated' ? undefined : old.shape
  const shape = change.shape ? mergeShapes(before, change.shape) : before
  const state = { ...old, shape, isDropped: undefined }
  if (isEmpty) return { ...state, version, cleared: version, loaded: old.reloaded, due: undefined }

  const canReload = rows === 'snapshot' || (mayReload && shape?.isReadable !== false)
  const difference = before && change.shape ? compareShapes(before, change.shape) : 'none'
  const rewritten = (change.rewritten ?? []).filter((name) =>
    [before, shape].some((each) => each?.columns.some((column) => column.name === name)),
  )
  // A copy may have rows that the load will not overwrite, and must delete them at its end.
  const isReplaced =
    rows === 'replaced' ||
    rows === 'recreated' ||
    rows === 'snapshot' ||
    (rows === 'requested' && canReload) ||
    (rows === 'removed' && mayClear) ||
    difference === 'key' ||
    rewritten.some((name) => shape?.key?.includes(name))
  const needsReload =
    isReplaced ||
    rows === 'added' ||
    rows === 'incomplete' ||
    difference === 'values' ||
    rewritten.length > 0 ||
    (old.due?.rows === 'all' && !canReload)
  if (needsReload && canReload) {
    const mayHaveCopy = previous !== undefined || rows === 'snapshot' || rows === 'requested'
    const replaced = isReplaced && mayClear && mayHaveCopy ? version : old.replaced
    // This load takes the place of an unfinished one, whose new rows may not have been sent yet.
    const owed = old.due?.reread
    const isNew =
      previous === undefined ||
      owed === 'new' ||
      (rows === 'added' && change.addedParts === undefined) ||
      rows === 'replaced' ||
      rows === 'recreated'
    const reread: Reread | undefined = isNew ? 'new' : undefined
    const newParts = isNew ? [] : [...(old.due?.newParts ?? []), ...(change.addedParts ?? [])]
    const marks = { ...(reread && { reread }), ...(newParts.length > 0 && { newParts }) }
    const due: Due = { version, rows: 'all', ...marks }
    return { ...state, version, replaced, rewritten: version, reloaded: version, due }
  }
  if (previous === undefined) return { ...state, version }
  // No load is possible. A `rewritten` above `reloaded` shows sinks that their rows are stale.
  if (needsReload) return { ...state, version, rewritten: version, due: undefined }
  const one = canReload ? ({ version, rows: 'one' } as const) : undefined
  return difference === 'none' ? state : { ...state, version, due: old.due ?? one }
}

/** The state after the last row of a load. Its version tells sinks that the load has ended. */
export function afterLoad(state: TableState, nowMs: number): TableState {
  const version = Math.max(state.version + 1, Math.floor(nowMs))
  const isReadable = state.shape?.isReadable !== false
  const due = isReadable ? ({ version, rows: 'one', isRequired: true } as const) : undefined
  return { ...state, version, loaded: state.reloaded, due }
}

/**
 * Returns the most serious difference between two shapes. With `columns`, a sink can alter its copy
 * by itself. With `values`, it needs all rows again. With `key`, it must also delete the old rows.
 */
export function compareShapes(
  before: TableShape,
  after: TableShape,
): 'none' | 'columns' | 'values' | 'key' {
  const [old, current] = [typesOf(before), typesOf(after)]
  // The key's schema is part of the bytes that select a partition, so even a wider key moves.
  const keyOf = (shape: TableShape, types: typeof old) =>
    shape.key?.map((name) => [name, types.get(name)]) ?? []
  const hasKeys = before.key !== undefined && after.key !== undefined
  if (hasKeys && !isDeepStrictEqual(keyOf(before, old), keyOf(after, current))) return 'key'
  if (isDeepStrictEqual(old, current)) return 'none'
  // A column that appears while another disappears may have been renamed, and so have any values.
  const hasLost = before.columns.some(({ name }) => !current.has(name))
  const isKnown = ({ name, type, initial }: ShapeColumn) => {
    const oldType = old.get(name)
    if (oldType !== undefined) return holds(type, oldType)
    return initial !== undefined && !hasLost && !before.omitted.includes(name)
  }
  return after.columns.every(isKnown) ? 'columns' : 'values'
}

const typesOf = ({ columns }: TableShape) => new Map(columns.map(({ name, type }) => [name, type]))

/** Whether `type` has every value of `narrower`, in the same representation. */
function holds(type: string, narrower: string): boolean {
  const [, kind, size, rest] = /^(int|decimal)(\d+)(,\d+)?$/.exec(type) ?? []
  const [, oldKind, oldSize, oldRest] = /^(int|decimal)(\d+)(,\d+)?$/.exec(narrower) ?? []
  return (
    type === narrower || (kind === oldKind && rest === oldRest && Number(size) > Number(oldSize))
  )
}

/**
 * Returns the new shape, with the initial values that were stored for added columns. The catalog
 * forgets those when a default changes, but a sink that lags still needs them for its older rows.
 */
function mergeShapes(before: TableShape | undefined, after: TableShape): TableShape {
  const columns = after.columns.map(({ name, type, initial, keyTraits }) => {
    const old = before?.columns.find((column) => column.name === name)
    if (old === undefined) return { name, type, initial: before && initial, keyTraits }
    return {
      name,
      type,
      initial: holds(type, old.type) ? old.initial : undefined,
      keyTraits: (type === old.type ? old.keyTraits : undefined) ?? keyTraits,
    }
  })
  const names = before?.columns.map(({ name }) => name) ?? []
  const omitted = new Set([...(before?.omitted ?? []), ...names, ...after.omitted])
  for (const { name } of columns) omitted.delete(name)
  return { ...after, columns, key: after.key ?? before?.key, omitted: [...omitted] }
}
