/**
 * Turns the DDL statements in the binlog into new table versions, which tell sinks that a table was
 * truncated, replaced or altered (docs/internals/TABLE-VERSIONS.md). DDL can change values without
 * row events, and the source must then send the table again. To tell whether it did, the columns'
 * earlier types are stored as the table's *facts*.
 */
import type { TableShape, TableUpdate, TableVersions } from '@naru/relational'
import { type Alteration, keepsValues, type StoredType } from './alterations.ts'
import type { FilePosition } from './binlog/events.ts'
import { type Description, parseName, qualifiedName } from './catalog.ts'
import type { Lookups } from './lookups.ts'
import { type Definition, type TableName, touches } from './statement.ts'

/** The types of a table's columns, where they are known, by their names in lower case. */
export type TableFacts = readonly (readonly [string, StoredType])[]

export function factsOf({ columns }: Pick<Description, 'columns'>): TableFacts {
  return columns.map(({ name, type, optional, charset, generation }) => [
    name.toLowerCase(),
    { type, optional, charset: charset ?? undefined, generation },
  ])
}

const unloggedIntervalMs = 10_000

export class DdlFollower {
  readonly #lookups: Pick<Lookups, 'catalog' | 'tables' | 'laterDdl'>
  readonly #versions: TableVersions
  #unloggedDueMs = 0

  constructor(lookups: Pick<Lookups, 'catalog' | 'tables' | 'laterDdl'>, versions: TableVersions) {
    this.#lookups = lookups
    this.#versions = versions
    for (const name of versions.names) {
      if (!versions.stateOf(name)?.shape) versions.unchecked.add(name)
    }
  }

  /** Returns the tables that the statement, which ends at `end`, has left without rows. */
  async follow(definition: Definition, end: FilePosition): Promise<TableName[]> {
    const { catalog } = this.#lookups
    const versions = this.#versions
    const { changes, database, alteration } = definition
    if (database?.type === 'DROP') {
      const names = versions.names.filter((name) => name.startsWith(`${database.name}.`))
      for (const name of names) this.#drop(name)
    }
    const emptied: TableName[] = []
    const changed: TableName[] = []
    for (const { type, table, previous = table } of changes) {
      const [name, oldName] = [qualifiedName(table), qualifiedName(previous)]
      for (const each of [table, previous]) {
        if (catalog.isCaptured(each)) await versions.load(qualifiedName(each))
      }
      const isRenamed = name !== oldName
      // In `RENAME TABLE a TO b, c TO a`, the name `a` lives on, and must not count as dropped.
      const isReused = changes.some((change) => qualifiedName(change.table) === oldName)
      if (type === 'DROP' || (isRenamed && !isReused)) this.#drop(oldName)
      if (type === 'DROP' || !catalog.isCaptured(table)) continue
      const state = versions.stateOf(name)
      if (type === 'TRUNCATE') {
        versions.update(name, { rows: 'truncated' })
        emptied.push(table)
      } else if (isRenamed) {
        const reassigned = alteration?.assigned ?? []
        versions.update(name, { rows: 'replaced', facts: null, formerName: oldName, reassigned })
        // The log has the messages of a table that was an outbox under its former name.
        const wasOutbox = catalog.isCaptured(previous) && versions.isOutbox(oldName)
        if (versions.isOutbox(name) && !wasOutbox) versions.onLateRows(name)
      } else if (type === 'CREATE' && state && (state.isDropped || !definition.mayExist)) {
        versions.update(name, { rows: 'recreated', facts: null })
        emptied.push(table)
      } else if (alteration !== undefined && (state || alteration.rows === 'replaced')) {
        versions.update(name, await this.#alter(table, alteration, end))
        if (versions.isOutbox(name) && alteration.rows === 'replaced') versions.onLateRows(name)
      }
      if (type !== 'TRUNCATE') changed.push(table)
    }
    await this.#describe(changed, end)
    return emptied
  }

  /**
   * Loads the state of a table that the log or the config names. The catalog hides a table on which
   * the user has no privilege, so the snapshot has missed its rows, although the log has its
   * changes. Such a table is set aside until a reload can read it.
   */
  async discover(table: TableName, shape?: TableShape): Promise<void> {
    const name = qualifiedName(table)
    await this.#versions.load(name)
    if (this.#versions.stateOf(name) !== undefined) return
    const error = await this.#lookups.catalog.checkAccess(table)
    if (error === undefined) return
    this.#versions.update(name, { shape })
    this.#versions.onMissingRows(name, error)
  }

  /** Looks for the tables that come and go in databases whose DDL the binlog lacks. */
  async pollUnlogged(nowMs: number): Promise<void> {
    if (nowMs < this.#unloggedDueMs) return
    this.#unloggedDueMs = nowMs + unloggedIntervalMs
    const { catalog } = this.#lookups
    const versions = this.#versions
    const filter = await catalog.binlogFilter()
    if (filter.isEmpty) return
    const isUnlogged = (name: string) => filter.problemOf(parseName(name).db) !== undefined
    const names = new Set((await catalog.capturedTables()).map(qualifiedName).filter(isUnlogged))
    for (const name of names) {
      const state = versions.stateOf(name)
      if (!state?.shape?.problem || state.isDropped) versions.unchecked.add(name)
    }
    for (const name of versions.names) if (isUnlogged(name) && !names.has(name)) this.#drop(name)
  }

  /** Describes the unchecked tables, for a log that has been read up to `at`. */
  async check(at: FilePosition): Promise<void> {
    const { catalog } = this.#lookups
    const { unchecked } = this.#versions
    const names = (await catalog.capturedTables()).filter((it) => unchecked.has(qualifiedName(it)))
    unchecked.clear()
    await this.#describe(names, at)
  }

  /**
   * Updates the shapes and facts from the catalog, which shows only the present. Skips a table that
   * DDL after `at` changes, which is described when the log reaches that statement.
   */
  async #describe(names: readonly TableName[], at: FilePosition): Promise<void> {
    const { catalog, tables } = this.#lookups
    if (names.length === 0) return
    for (const [table, description] of await tables.describeAll(names, at)) {
      const { name, shape } = catalog.tableOf(table, description)
      await this.#versions.load(name)
      this.#versions.update(name, { shape, facts: factsOf(description) })
    }
  }

  #drop(name: string): void {
    if (this.#versions.stateOf(name)) this.#versions.update(name, { rows: 'dropped', facts: null })
  }

  async #alter(table: TableName, alteration: Alteration, end: FilePosition): Promise<TableUpdate> {
    const { catalog, laterDdl } = this.#lookups
    const { rows, modified, assigned } = alteration
    const name = qualifiedName(table)
    await catalog.awaitDdl(table)
    const { columns } = await catalog.describe(table)
    const later = await laterDdl.of(table, end)
    const untouched = columns.filter((column) => !later.some((it) => touches(it, column.name)))
    const before = new Map(this.#versions.factsOf<TableFacts>(name) ?? [])
    const after = new Map(factsOf({ columns: untouched }))
    const isRedefined = (key: string) => (modified?.includes(key) ?? true) || assigned.includes(key)
    const isRewritten = (column: string) => {
      const key = column.toLowerCase()
      if (assigned.includes(key)) return true
      const [old, current] = [before.get(key), after.get(key)]
      return isRedefined(key) && !(old && current && keepsValues(old, current))
    }
    const shape = this.#versions.stateOf(name)?.shape
    const rewritten = shape?.columns.map((column) => column.name).filter(isRewritten) ?? []
    const kept = [...before].filter(([key]) => !isRedefined(key))
    const facts = [...new Map([...kept, ...after])]
    return { ...(rows && { rows }), rewritten, reassigned: assigned, facts }
  }
}
