/**
 * Decides how the copy of a SQL sink follows the DDL and truncations of its source table.
 *
 * Each record carries the version of its source table. Partitions are read at different speeds, so
 * a sink receives old and new versions in any order. It therefore stores a *state* with the copy:
 * the highest version applied, and the key and columns at that version. For each record, the sink
 * asks `isReady`. If not, `transition` plans the change of the table. Then `admit` decides what to
 * write. What a version means for the rows, including a load, is decided in `copy/protocol.ts`.
 *
 * Invariant: a transition makes the copy ready for the record that caused it. A table-wide change
 * is therefore applied once, however many tasks see it, and however often the record is retried.
 *
 * For example, a copy has the columns `id`, `name` and `fax` at version 100. Partition 0 delivers a
 * record of version 200 without `fax`, and the transition drops that column. Partition 1 then
 * delivers a record of version 100. `admit` removes its `fax`, which would otherwise bring the
 * column back. If version 200 had been a truncation, `admit` would omit that record entirely.
 */
import { isDeepStrictEqual } from 'node:util'
import { assert } from '@naru/base'
import { ConnectError, type SinkRecord } from '@naru/connect-api'
import { lacksRows, noVersions, sourceNameOf, type Versions } from '../capture/table-version.ts'
import {
  advanceCopy,
  type CopyVersions,
  isObsolete,
  type Rows,
  type Step,
} from '../copy/protocol.ts'
import type { RecordField, RowChange } from './row-change.ts'
import type { Policy } from './sink-config.ts'
import { type SqlType, sqlType } from './sql-values.ts'

export interface SourceField {
  readonly name: string
  /** Null if the records have no schema. */
  readonly type: SqlType | null
  /** The name of a string's schema, such as an enum's, for which a copy may have its own type. */
  readonly semantic?: string
}

/** The fields of a key or a row, and the version of the records that they were taken from. */
interface Fields {
  readonly version: number
  readonly fields: readonly SourceField[]
  /** The fields that `field.exclude.list` omits, so that any task notices their renaming. */
  readonly excluded?: readonly string[] | undefined
}

/**
 * What a table has applied from one source table through one topic. The key has a version of its
 * own, because a tombstone has no columns.
 */
export interface CopyState extends CopyVersions {
  /** The source table, as `PREFIX:TABLE`. Empty for records without a version. */
  readonly table: string
  readonly topic: string
  readonly key: Fields
  readonly columns: Fields
  /** Whether the copy had rows before the sink stored a state. Their origin is unknown. */
  readonly hasEarlierRows?: true | undefined
}

export type Origin = Pick<SinkRecord, 'originalTopic' | 'timestamp'>

interface Facts {
  readonly policy: Policy
  readonly hasRows: boolean
}

export interface Transition extends Pick<Step, 'clears' | 'resetsSeen'> {
  readonly state: CopyState
  /** Whether a load is about to overwrite the copy's rows, and has written none of them yet. */
  readonly replacesValues: boolean
  readonly dropped: readonly string[]
  /**
   * The fields that this source table has lost, but whose columns other source tables still use.
   */
  readonly released: readonly string[]
  /** The fields with another type, or that enter or leave the key. The source sends them again. */
  readonly retyped: readonly string[]
  /**
   * Set if the key has changed. `isEmpty` means that all rows with the old key are to be deleted.
   */
  readonly oldKey?: { readonly names: readonly string[]; readonly isEmpty: boolean } | undefined
  /** Whether other source tables or topics write to the table. */
  readonly isShared: boolean
}

export const rebuildHint =
  "To copy the table again, stop the sink, drop the table, reset the sink's offsets and resume it."

export const retireHint =
  'If the others no longer write, as after a change of topic.prefix, delete their rows from naru_table_versions, and restart the task.'

const unseen: Fields = { version: -1, fields: [] }

export function stateOf<State extends CopyState>(
  states: readonly State[],
  origin: Origin,
  { version }: RowChange,
) {
  const table = sourceNameOf(version)
  return states.find((state) => state.topic === origin.originalTopic && state.table === table)
}

/** Like `stateOf`, but a record without a version belongs to its topic's only source table. */
export function governingState<State extends CopyState>(
  states: readonly State[],
  origin: Origin,
  change: RowChange,
) {
  if (change.version !== undefined) return stateOf(states, origin, change)
  const versioned = states.filter((it) => it.topic === origin.originalTopic && it.table !== '')
  return versioned.length === 1 ? versioned[0] : undefined
}

const namesByState = new WeakMap<CopyState, ReadonlySet<string>>()

export function namesOf(state: CopyState): ReadonlySet<string> {
  let names = namesByState.get(state)
  if (names === undefined) {
    names = new Set([...state.key.fields, ...state.columns.fields].map(({ name }) => name))
    namesByState.set(state, names)
  }
  return names
}

/** Whether a truncation or a load that the copy has already seen makes the change obsolete. */
function isOvertaken(state: CopyState, version: number, change: RowChange, policy: Policy) {
  if (version >= state.version) return false
  // The transform ExtractNewRecordState can turn a delete into a row with `__deleted`. That still
  // counts as a delete here, because a load would not send the row again.
  const isDelete =
    change.op !== 'write' ||
    change.cells.some(({ name, value }) => name === '__deleted' && value === 'true')
  return isObsolete(state, version, isDelete ? 'delete' : 'write', policy)
}

/** Whether `admit` can decide on the change without a `transition`. */
export function isReady(
  states: readonly CopyState[],
  origin: Origin,
  change: RowChange,
  policy: Policy,
): boolean {
  const state = stateOf(states, origin, change)
  if (state === undefined || change.version === undefined) return state !== undefined
  const { version } = change.version
  if (version > state.version) return false
  if (!policy.keepsCopies || isOvertaken(state, version, change, policy)) return true
  if (change.key.length > 0 && version > state.key.version) return false
  if (change.fields === undefined || version < state.columns.version) return true
  // Fields can appear without a new version, if the config of a connector or transform changes.
  const names = namesOf(state)
  return (
    version === state.columns.version &&
    change.fields.every(({ name }) => names.has(name)) &&
    (change.excluded?.every((name) => state.columns.excluded?.includes(name)) ?? true)
  )
}

/**
 * Returns the change without the columns that were dropped after it, or the reason to omit it.
 * @throws ConnectError if it would make the copy wrong.
 */
export function admit(
  states: readonly CopyState[],
  origin: Origin,
  change: RowChange,
  policy: Policy,
): RowChange | string {
  const state = governingState(states, origin, change)
  // Versions are based on the clock, so a record without one uses its timestamp. A record from
  // before the source had versions then counts as old. A record of another connector that has since
  // replaced the source counts as new, and is never omitted.
  const timestamp = origin.timestamp ?? -1
  const version = change.version?.version ?? (timestamp < 0 ? Infinity : timestamp)
  if (state !== undefined && isOvertaken(state, version, change, policy)) {
    return 'the table was since truncated or reloaded'
  }
  if (change.op === 'truncate' && change.version === undefined) {
    requireSoleWriter(
      othersOf(states, origin.originalTopic, state?.table ?? ''),
      origin.originalTopic,
    )
    if (states.some((it) => it.hasEarlierRows)) requireConsent(policy, origin.originalTopic)
  }
  if (state === undefined || !policy.keepsCopies || change.op !== 'write') return change
  if (version < state.rewritten && lacksRows(state)) throw notReloaded(state)
  if (version >= state.columns.version) return change
  const names = namesOf(state)
  return { ...change, cells: change.cells.filter(({ name }) => names.has(name)) }
}

/**
 * Brings the copy to the version of a change that is not `isReady`.
 * @throws ConnectError if that cannot be done safely.
 */
export function transition(
  states: readonly CopyState[],
  origin: Origin,
  change: RowChange,
  { policy, hasRows }: Facts,
): Transition {
  const event = change.version ?? noVersions
  const [table, topic] = [sourceNameOf(change.version), origin.originalTopic]
  const stored = stateOf(states, origin, change)
  const old = stored ?? { ...noVersions, table, topic, key: unseen, columns: unseen }
  const others = othersOf(states, topic, table)
  const isDated = stored !== undefined || change.op === 'truncate'
  const { versions, obstacle, ...step } = stepTo(states, old, event, { policy, hasRows, isDated })
  if (obstacle === 'shared') requireSoleWriter(others, table)
  if (obstacle === 'unclaimed') requireConsent(policy, table)
  if (obstacle === 'not-reloaded') throw notReloaded(old)
  if (obstacle === 'undated') {
    const message = `${table} was truncated or replaced, and the copy has rows of unknown age`
    throw new ConnectError(message, { hint: rebuildHint })
  }
  const hasEarlierRows = keepsEarlierRows(states, hasRows) && !step.clears
  const fields = { key: old.key, columns: old.columns }
  const advanced = {
    table,
    topic,
    ...fields,
    ...versions,
    ...(hasEarlierRows && { hasEarlierRows }),
  }
  const isUnwritten = versions.load !== undefined && versions.reloaded > old.columns.version
  const replacesValues = hasRows && !step.clears && isUnwritten
  const rows = { ...step, replacesValues, isShared: others.length > 0 }
  if (!policy.keepsCopies || change.version === undefined) {
    return { ...rows, state: advanced, dropped: [], released: [], retyped: [] }
  }
  const cleared = policy.truncates ? Math.max(event.cleared, event.replaced) : 0
  const refilled = Math.max(cleared, event.reloaded)
  const key = change.key.length > 0 ? change.key : undefined
  const columns = change.fields && [...change.key, ...change.fields]
  const state = {
    ...advanced,
    key: follow(old.key, key, event.version, cleared),
    columns: follow(old.columns, columns, event.version, refilled, change.excluded),
  }
  assert(
    isReady([state], origin, change, policy),
    `A transition must make the copy ready for version ${event.version} of ${table}`,
  )
  const names = old.key.fields.map(({ name }) => name)
  const hasNewKey = names.length > 0 && !haveSameNames(old.key.fields, state.key.fields)
  const oldKey = hasNewKey ? { names, isEmpty: cleared > old.key.version } : undefined
  return {
    ...rows,
    state,
    ...lostFields(old, state, others),
    retyped: retypedFields(old, state),
    oldKey,
  }
}

/** The fields of a source table, and the former ones that readers keep until its load ends. */
export function neededNames(
  state: CopyState & { readonly deferred?: Pick<Transition, 'dropped'> | undefined },
): string[] {
  return [...namesOf(state), ...(state.deferred?.dropped ?? [])]
}

/** Divides the fields that the source table has lost by whether their columns can be dropped. */
function lostFields(old: CopyState, state: CopyState, others: readonly CopyState[]) {
  // A writer without versions may use any column.
  if (others.some(({ table }) => table === '')) return { dropped: [], released: [] }
  const needed = new Set(others.flatMap(neededNames).map((name) => name.toLowerCase()))
  const isNeeded = (name: string) => needed.has(name.toLowerCase())
  const lost = [...namesOf(old)].filter((name) => !namesOf(state).has(name))
  return { dropped: lost.filter((name) => !isNeeded(name)), released: lost.filter(isNeeded) }
}

/**
 * Decides what the versions in `event` do to the copy's rows. `isDated` means that the rows from
 * this source table are known to be older than the event, so that a truncation may delete them.
 */
export function stepTo(
  states: readonly CopyState[],
  old: CopyState,
  event: Versions,
  { policy, hasRows, isDated }: Facts & { readonly isDated: boolean },
): Step {
  const rowsOf = (): Rows => {
    if (!hasRows) return 'none'
    if (othersOf(states, old.topic, old.table).length > 0) return 'shared'
    if (!isDated) return 'undated'
    return keepsEarlierRows(states, hasRows) && !policy.truncatesEarlierRows ? 'unclaimed' : 'own'
  }
  return advanceCopy(old, event, rowsOf(), policy)
}

export function keepsEarlierRows(states: readonly CopyState[], hasRows: boolean): boolean {
  return states.length === 0 ? hasRows : states.some((it) => it.hasEarlierRows)
}

/** A field's type, and whether it is in the key. Undefined if the source has no such field. */
export function columnOf({ key, columns }: CopyState, name: string) {
  const inKey = key.fields.find((field) => field.name === name)
  const field = inKey ?? columns.fields.find((candidate) => candidate.name === name)
  return field && { ...field, isKey: inKey !== undefined }
}

/**
 * Updates the stored fields with those `shown` by a record of `version`. `refilled` is the last
 * version that emptied or reloaded the table. A field takes a new type only if that happened after
 * the stored fields, because casting the existing values could change them.
 */
function follow(
  old: Fields,
  shown: readonly RecordField[] | undefined,
  version: number,
  refilled: number,
  omitted: readonly string[] = [],
): Fields {
  if (shown === undefined || version < old.version) return old
  const known = new Map(old.fields.map((field) => [field.name, field]))
  const fields = new Map(version === old.version ? known : [])
  for (const field of shown) {
    const kept = refilled > old.version ? undefined : known.get(field.name)
    fields.set(field.name, kept?.type ? kept : sourceFieldOf(field))
  }
  const earlier = version === old.version ? (old.excluded ?? []) : []
  const excluded = [...new Set([...earlier, ...omitted])]
  return { version, fields: [...fields.values()], ...(excluded.length > 0 && { excluded }) }
}

/** The round trip through JSON drops undefined properties, so the field equals its stored form. */
function sourceFieldOf({ name, schema }: RecordField): SourceField {
  const type = schema && sqlType(schema)
  const semantic = type?.kind === 'string' ? schema?.name : undefined
  return JSON.parse(JSON.stringify({ name, type, semantic }))
}

function retypedFields(old: CopyState, state: CopyState): string[] {
  return [...namesOf(state)].filter((name) => {
    const [from, to] = [columnOf(old, name), columnOf(state, name)]
    if (from?.type == null || to?.type == null) return false
    const isMoved = from.isKey !== to.isKey && old.key.fields.length > 0
    const isRelaxed = from.semantic !== undefined && from.semantic !== to.semantic
    return isMoved || isRelaxed || !isDeepStrictEqual(from.type, to.type)
  })
}

function haveSameNames(a: readonly SourceField[], b: readonly SourceField[]): boolean {
  return a.length === b.length && a.every(({ name }) => b.some((field) => field.name === name))
}

/**
 * The states of the other source tables that write to the copy. Records without a version in the
 * same topic do not count, because they are presumably earlier records of the same table.
 */
export function othersOf(states: readonly CopyState[], topic: string, table: string): CopyState[] {
  return states.filter((it) => it.topic !== topic || ![table, ''].includes(it.table))
}

export function requireSoleWriter(others: readonly CopyState[], source: string): void {
  if (others.length === 0) return
  const writers = others.map(({ topic, table }) => (table ? `${table} in ${topic}` : topic))
  throw new ConnectError(
    `${source} was truncated or replaced, but the copy also has the rows of ${writers.join(', ')}`,
    {
      hint: `Delete its old rows yourself and set truncate.enabled=false, or give each source table its own copy. ${retireHint}`,
    },
  )
}

/** Rows of unknown origin are deleted only if the user has set `truncate.enabled` explicitly. */
function requireConsent({ truncatesEarlierRows }: Policy, source: string): void {
  if (truncatesEarlierRows) return
  throw new ConnectError(
    `${source} was truncated or replaced, and the copy has rows from before the sink kept table versions`,
    {
      hint: 'Set truncate.enabled=true if they are all rows of that table. Otherwise delete its old rows yourself, and set truncate.enabled=false.',
    },
  )
}

function notReloaded({ table }: Pick<CopyState, 'table'>): ConnectError {
  return new ConnectError(
    `DDL changed the rows of ${table}, and the source did not read them again`,
    {
      hint: `The source's log says why. Stop the source, delete the table's topic, reset the source's offsets and resume it. ${rebuildHint}`,
    },
  )
}
