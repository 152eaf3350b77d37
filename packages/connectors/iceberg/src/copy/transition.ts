/**
 * Plans the transition that an Iceberg table needs before it can take an event with a new version
 * of its source table.
 *
 * The rows of a load may go to a draft (draft.ts). See docs/internals/TABLE-VERSIONS.md#in-a-sink.
 */
import { isDeepStrictEqual } from 'node:util'
import { ConnectError } from '@naru/connect-api'
import { isStruct, type SchemaAndValue } from '@naru/data'
import {
  advanceCopy,
  endingLoad,
  lacksRows,
  noVersions,
  type Rows,
  sourceNameOf,
  type Versions,
} from '@naru/relational'
import { type Evolution, type EvolutionOptions, evolveSchema } from '../records/evolution.ts'
import { currentSchema, headOf, type TableMetadata } from '../spec/metadata.ts'
import { columnsOf, type Field, type Schema } from '../spec/schema.ts'
import { type Backfill, type ColumnChanges, compareColumns } from './columns.ts'
import { hasDiverged } from './draft.ts'
import { fieldsOf, type NamedSchema, type RowEvent, type Struct } from './events.ts'
import {
  type CopyState,
  copyPolicy,
  type Draft,
  isOvertaken,
  readState,
  type SourceState,
  sourceOf,
  stateProperty,
  survives,
  unknownInitial,
  versionOf,
} from './state.ts'

export interface Transition {
  readonly state: CopyState
  readonly evolution: Evolution | undefined
  /** Whether all rows are deleted: from the draft, if `state` has one. */
  readonly clears: boolean
  readonly backfills: readonly Backfill[]
}

export interface TransitionOptions extends EvolutionOptions {
  readonly name: string
  readonly branch: string
  readonly evolves: boolean
  readonly ignoresUnknownFields: boolean
  /** Whether the config names the key, which then need not be the source's. */
  readonly hasIdColumns: boolean
}

/** The version up to which an operator has agreed to repair the rows afterward. */
const acceptedProperty = 'naru.accepted-version'

const unseen = { table: '', ...noVersions, described: -1 }

/**
 * Returns undefined if the table is ready for the event.
 * @throws ConnectError, which is no `DataError`, if the table cannot follow its source exactly.
 */
export function planTransition(
  table: TableMetadata,
  event: RowEvent,
  options: TransitionOptions,
): Transition | undefined {
  const state = readState(table.properties, options.branch)
  if (isOvertaken(event, sourceOf(state, event))) return undefined
  const transition = new Planner(table, state, event, options).plan()
  const isSame = isDeepStrictEqual(JSON.parse(JSON.stringify(transition.state)), state)
  return isSame && transition.evolution === undefined ? undefined : transition
}

/**
 * Ends a load whose records all tasks have stored, and publishes the draft after the last one.
 * Returns undefined if another task has done so, or a later load has begun.
 * @param table The table as its readers see it.
 * @throws ConnectError if that would undo the work of another writer.
 */
export function planCompletion(
  table: TableMetadata,
  { source, load }: { readonly source: string; readonly load: number },
  { name, branch }: Pick<TransitionOptions, 'name' | 'branch'>,
): Transition | undefined {
  const { key, draft, ...state } = readState(table.properties, branch)
  const ended = state.sources.find((it) => it.table === source && endingLoad(it) === load)
  if (ended === undefined) return undefined
  const sources = state.sources.map((it) => (it === ended ? { ...it, load: undefined } : it))
  const isLast = sources.every((it) => it.load === undefined)
  const isAccepted = Number(table.properties[acceptedProperty]) >= load
  if (isLast && draft && !isAccepted && hasDiverged(table, branch, draft)) {
    throw new ConnectError(`Another writer has changed ${name} during a reload of ${source}`, {
      hint: `To discard its changes, set the table property ${acceptedProperty}=${load}, and restart the task.`,
    })
  }
  const next = { key, sources, draft: isLast ? undefined : draft }
  return { state: next, evolution: undefined, clears: false, backfills: [] }
}

/** The version of the last truncation, or of the last load that replaces all earlier rows. */
const emptiedAt = ({ cleared, replaced }: Versions) => Math.max(cleared, replaced)

/** The fields of an event's row and of its key, which the row may lack, as one struct. */
export function fullRowOf(event: RowEvent, isKept = (_: string) => true): SchemaAndValue {
  const { row, key, keyNames, unavailable } = event
  const own = (fieldsOf(row) ?? []).filter(({ name }) => isKept(name))
  const extra = (fieldsOf(key) ?? []).filter(
    ({ name }) => keyNames.includes(name) && !own.some((field) => field.name === name),
  )
  const entriesOf = (fields: readonly NamedSchema[], { value }: SchemaAndValue) =>
    fields.map(({ name }) => {
      const isKnown = isStruct(value) && !unavailable.includes(name)
      return [name, isKnown ? ((value as Struct)[name] ?? null) : null] as const
    })
  const value = Object.fromEntries([...entriesOf(own, row), ...entriesOf(extra, key)])
  if (row.schema?.type !== 'struct') return { schema: null, value }
  const fields = [...own, ...extra].flatMap(({ name, schema }) => (schema ? { name, schema } : []))
  return { schema: { type: 'struct', fields }, value }
}

/** The identifier fields for a key, if the spec allows its columns to be. */
export function identifierIdsOf(columns: readonly (Field | undefined)[]): number[] {
  const isValid = (column: Field | undefined): column is Field =>
    column?.required === true &&
    typeof column.type === 'string' &&
    !/float|double/.test(column.type)
  return columns.every(isValid) ? columns.map(({ id }) => id) : []
}

class Planner {
  readonly #table: TableMetadata
  readonly #state: CopyState
  readonly #event: RowEvent
  readonly #options: TransitionOptions
  readonly #schema: Schema
  readonly #known: SourceState | undefined
  readonly #before: SourceState
  readonly #others: readonly SourceState[]
  readonly #columnOf: (name: string) => Field | undefined
  readonly #version: number
  /** Whether the source sends all rows again, for a change that the columns do not have yet. */
  readonly #isResent: boolean

  constructor(table: TableMetadata, state: CopyState, event: RowEvent, options: TransitionOptions) {
    this.#table = table
    this.#state = state
    this.#event = event
    this.#options = options
    this.#schema = currentSchema(table)
    this.#known = sourceOf(state, event)
    this.#before = this.#known ?? { ...unseen, topic: event.topic, columns: [], dropped: [] }
    this.#others = state.sources.filter((source) => source !== this.#known)
    this.#columnOf = columnFinder(this.#schema, options)
    this.#version = versionOf(event, this.#before)
    const { cleared = 0, reloaded = 0 } = event.version ?? {}
    const isNew = Math.max(cleared, reloaded) > Math.max(this.#before.described, 0)
    this.#isResent = isNew && (this.#known !== undefined || this.#others.length === 0)
  }

  plan(): Transition {
    const before = this.#before
    const changes = this.#compareColumns()
    const { versions, ...step } = this.#advance(changes)
    const isCleared = emptiedAt(versions) > emptiedAt(before)
    const clears = step.clears || step.resetsSeen
    const key = this.#nextKey(isCleared ? [] : this.#state.key, emptiedAt(versions))
    const evolution = this.#evolve(changes, key, isCleared)
    const columnOf = columnFinder(evolution?.schema ?? this.#schema, this.#options)
    // Leave a field without a column out of the state, so that it is backfilled once it has one.
    const columns = changes?.columns.filter(({ name, type }) => !type || columnOf(name))
    const isLive = ([, at]: readonly [string, number]) =>
      at > Math.max(versions.cleared, versions.reloaded)
    const dropped = (changes?.dropped ?? []).map((name) => [name, this.#version] as const)
    const source: SourceState = {
      ...versions,
      described: changes === undefined ? before.described : this.#describedVersion,
      columns: columns ?? before.columns,
      dropped: [...new Map([...before.dropped, ...dropped])].filter(isLive),
    }
    const sources = this.#state.sources.map((each) => (each === this.#known ? source : each))
    if (this.#known === undefined) sources.push(source)
    const backfills = clears ? [] : (changes?.backfills ?? []).filter(({ name }) => columnOf(name))
    const replacesValues = this.#isResent && versions.load !== undefined && evolution !== undefined
    const draft = this.#nextDraft(!step.clears && (step.resetsSeen || replacesValues), evolution)
    return { state: { key, sources, draft }, evolution, clears, backfills }
  }

  #nextDraft(isNeeded: boolean, evolution: Evolution | undefined): Draft | undefined {
    const table = this.#table
    const opens = isNeeded && headOf(table, this.#options.branch) !== undefined
    const opened = opens ? { baseSequence: table['last-sequence-number'] } : undefined
    const draft: Draft | undefined = this.#state.draft ?? opened
    if (draft === undefined || evolution === undefined) return draft
    const baseId = draft.schema?.baseId ?? table['current-schema-id']
    return { ...draft, schema: { id: evolution.schema['schema-id'], baseId } }
  }

  get #describedVersion(): number {
    const { version, op } = this.#event
    if (version === undefined) return Math.max(this.#before.described, 0)
    return op === 'truncate' ? version.version - 1 : version.version
  }

  /**
   * The event's fields. A truncate event may have the schema of a later version, so that is used
   * only to create a table. It then counts as the previous version's, and the next event may change
   * the columns freely.
   */
  get #fields(): readonly NamedSchema[] | undefined {
    const { op, row } = this.#event
    return op === 'truncate' && this.#state.sources.length > 0 ? undefined : fieldsOf(row)
  }

  get #isLate(): boolean {
    return this.#version < this.#before.described
  }

  /** Returns undefined if the event tells nothing new about the columns. */
  #compareColumns(): ColumnChanges | undefined {
    const { row, version, op } = this.#event
    const source = this.#before
    const fields = this.#fields
    if (fields === undefined) return undefined
    if (this.#isLate) {
      const lacking = source.columns.find(
        ({ name, initial }) => initial === unknownInitial && !fields.some((it) => it.name === name),
      )
      if (op === 'write' && lacking)
        this.#doubt(`an older row has an unknown value in the new column ${lacking.name}`)
      return undefined
    }
    if (version === undefined ? row.schema === null : this.#version === source.described)
      return undefined
    const isEmpty = this.#state.sources.length === 0 && !headOf(this.#table, this.#options.branch)
    const changes = compareColumns(fields, {
      source,
      others: this.#others,
      columnOf: this.#columnOf,
      isVersioned: version !== undefined,
      isReplaced: this.#isResent || isEmpty,
    })
    for (const doubt of changes.doubts) this.#doubt(doubt)
    return changes
  }

  #advance(changes: ColumnChanges | undefined) {
    const before = this.#before
    const { version: header, topic } = this.#event
    if (header === undefined) return { versions: before, clears: false, resetsSeen: false }
    // If the key changes, the load cannot find the old rows to overwrite them. Treat it as a load
    // that replaces all rows.
    const losesKey = header.reloaded > emptiedAt(before) && this.#losesKey(changes)
    const event = losesKey ? { ...header, replaced: header.reloaded } : header
    const from = losesKey ? Math.min(before.version, header.reloaded - 1) : before.version
    const rows = this.#rowsBefore(event)
    const step = advanceCopy({ ...before, version: from }, event, rows, copyPolicy)
    // Even a table that is cleared now can go wrong: rows that were written after the truncation,
    // and then changed without events, may be yet to arrive.
    if (this.#known && (step.obstacle === 'not-reloaded' || (step.clears && lacksRows(event))))
      this.#doubt('rows have changed without events, and the source cannot reload them')
    if (step.obstacle === 'shared') {
      const names = this.#others.map((it) => it.table || it.topic).join(', ')
      this.#doubt(
        `its rows are gone, but other tables have rows in the same copy (${names})`,
        ` If the others no longer write, as after a change of topic.prefix, instead remove them from "sources" in the table property ${stateProperty(this.#options.branch)}, and restart the task.`,
      )
    }
    const versions: SourceState = {
      ...before,
      ...step.versions,
      table: sourceNameOf(header),
      topic: header.version > before.version ? topic : before.topic,
      version: Math.max(before.version, header.version),
    }
    return { ...step, versions }
  }

  /**
   * Whether a load changes or removes the key columns. The event's header may not show that,
   * because the sink's config can name other key columns than the source's.
   */
  #losesKey(changes: ColumnChanges | undefined): boolean {
    const [{ key }, { keyNames }] = [this.#state, this.#event]
    const hasOtherKey = keyNames.length > 0 && key.length > 0 && !isDeepStrictEqual(key, keyNames)
    const isKey = (column: Field) => key.some((name) => this.#columnOf(name) === column)
    return this.#isResent && (hasOtherKey || changes?.removed.some(isKey) === true)
  }

  #rowsBefore(event: Versions): Rows {
    const isDated = this.#known !== undefined || this.#event.op === 'truncate'
    if (this.#others.length > 0) return isDated ? 'shared' : 'none'
    // The first event may name a truncation from before a user filled this table in another way.
    // The rows count as the source's, and so may be deleted, only if they are older than that.
    const writtenMs = headOf(this.#table, this.#options.branch)?.['timestamp-ms'] ?? Infinity
    return isDated || writtenMs < emptiedAt(event) ? 'own' : 'none'
  }

  #nextKey(stored: readonly string[], cleared: number): readonly string[] {
    const { keyNames } = this.#event
    if (keyNames.length === 0) return stored
    if (this.#options.hasIdColumns) return keyNames
    const identifiers = cleared > 0 ? [] : identifiersOf(this.#schema)
    const expected = stored.length > 0 ? stored : identifiers
    const columnsOfKey = (names: readonly string[]) =>
      new Set(names.map((name) => this.#columnOf(name) ?? name))
    if (expected.length === 0 || isDeepStrictEqual(columnsOfKey(expected), columnsOfKey(keyNames)))
      return keyNames
    const { name } = this.#options
    throw new ConnectError(`The key of ${name} must be (${expected}), got (${keyNames})`, {
      hint: `Set iceberg.table.${name}.id-columns to the columns that identify the rows.`,
    })
  }

  #evolve(changes: ColumnChanges | undefined, key: readonly string[], isCleared: boolean) {
    const { name, evolves, ignoresUnknownFields } = this.#options
    const removed = changes?.removed ?? []
    for (const column of removed) this.#checkRemovable(column)
    const ids = this.#schema['identifier-field-ids'] ?? []
    const fields = this.#schema.fields.filter((field) => !removed.includes(field))
    const keyColumns = key.map((each) => fields.find((field) => field === this.#columnOf(each)))
    const isNewKey = key.length > 0 && (isCleared || this.#state.key.length === 0)
    const isStale =
      removed.some(({ id }) => ids.includes(id)) ||
      (isNewKey && ids.length > 0 && !isDeepStrictEqual(new Set(ids), idsOf(keyColumns)))
    if (evolves) {
      const identifiers = isStale && { 'identifier-field-ids': identifierIdsOf(keyColumns) }
      const base = { ...this.#schema, fields, ...identifiers }
      const finish = this.#awaitsKey ? (schema: Schema) => this.#withKey(schema, key) : undefined
      return evolveSchema(this.#table, this.#neededColumns(), this.#options, base, finish)
    }
    const mustHaveColumns = this.#event.version !== undefined && !ignoresUnknownFields
    const added = changes?.columns.find((it) => it.type && !this.#columnOf(it.name))
    const change = removed[0] ?? (mustHaveColumns ? added : undefined)
    if (change === undefined && !(isStale && !this.#options.hasIdColumns)) return undefined
    const subject = change === undefined ? 'key' : `column ${change.name}`
    throw new ConnectError(`The ${subject} of ${name} has changed in its source`, {
      hint: 'Set iceberg.tables.evolve-schema-enabled, or make the same change in the table.',
    })
  }

  /** Whether the table has seen only truncations, which have no key, and has never had a row. */
  get #awaitsKey(): boolean {
    const { snapshots = [] } = this.#table
    const hasSeenNoKey = this.#known !== undefined && this.#state.key.length === 0
    return hasSeenNoKey && snapshots.every(({ summary }) => summary?.['total-records'] === '0')
  }

  /** Makes the key the identifier fields, as in a table that its first row has created. */
  #withKey(schema: Schema, key: readonly string[]): Schema {
    const keyFields = fieldsOf(this.#event.key) ?? []
    const isRequired = (name: string) =>
      keyFields.some((it) => it.name === name && it.schema !== null && !it.schema.optional)
    if (this.#options.forcesOptional || key.length === 0 || !key.every(isRequired)) return schema
    const columns = key.map(columnFinder(schema, this.#options))
    const ids = identifierIdsOf(columns.map((it) => it && { ...it, required: true }))
    if (ids.length === 0) return schema
    const fields = schema.fields.map((it) => (ids.includes(it.id) ? { ...it, required: true } : it))
    return { ...schema, fields, 'identifier-field-ids': ids }
  }

  /**
   * The fields for which the table needs columns. A late event adds none, unless it is schemaless:
   * it may then have a field's first non-null value, from which the column's type is inferred.
   */
  #neededColumns(): SchemaAndValue {
    const { row } = this.#event
    if (this.#fields === undefined || (this.#isLate && row.schema !== null))
      return { schema: null, value: null }
    const isKept = (name: string) => survives(name, this.#version, this.#before)
    return fullRowOf(this.#event, this.#isLate ? isKept : undefined)
  }

  /**
   * Other engines cannot read a table whose partition specs or sort orders name a missing column.
   */
  #checkRemovable(column: Field): void {
    const ids = [column, ...columnsOf(column.type)].map(({ id }) => id)
    const layouts = [...this.#table['partition-specs'], ...(this.#table['sort-orders'] ?? [])]
    if (!layouts.some(({ fields }) => fields.some((each) => ids.includes(each['source-id']))))
      return
    const subject = `The column ${column.name}, by which ${this.#options.name} is partitioned or sorted,`
    throw new ConnectError(`${subject} was dropped or retyped in its source`, {
      hint: 'Copy the source into a new table with another partition-by.',
    })
  }

  #doubt(reason: string, alternative = ''): void {
    const version = this.#event.version?.version ?? this.#before.version
    if (Number(this.#table.properties[acceptedProperty]) >= version) return
    const source = this.#event.version?.table ?? this.#event.topic
    throw new ConnectError(`The table ${this.#options.name} cannot follow ${source}: ${reason}`, {
      hint: `Set the table property ${acceptedProperty}=${version}, restart the task, and copy the rows again.${alternative}`,
    })
  }
}

export function columnFinder({ fields }: Schema, { matcher }: Pick<EvolutionOptions, 'matcher'>) {
  const indexOf = matcher(fields)
  return (name: string): Field | undefined => fields[indexOf(name) ?? -1]
}

export function identifiersOf(schema: Schema): string[] {
  const ids = schema['identifier-field-ids'] ?? []
  return columnsOf(schema).flatMap(({ id, path }) => (ids.includes(id) ? path : []))
}

function idsOf(columns: readonly (Field | undefined)[]): Set<number | undefined> {
  return new Set(columns.map((column) => column?.id))
}
