import type { AddedColumn } from './added-columns.ts'
import { quoteTable } from './catalog.ts'
import { type Definition, type TableName, touches } from './statement.ts'

/** The columns of a table, by their names in lower case. */
type Columns = Map<string, AddedColumn>

/** Bounds the size of an offset. */
const maxPendingTables = 100

/**
 * Remembers what ADD COLUMN gave the existing rows, which a sink needs in order to add the column.
 * Until a change of the table has been published, offsets carry that across restarts.
 */
export class AddedColumnTracker {
  readonly #tables = new Map<string, Columns>()
  readonly #pendingTables = new Set<string>()
  #pending: string | undefined

  /** `stored` is an earlier value of `pending`. */
  constructor(stored: unknown) {
    if (typeof stored !== 'string') return
    for (const [table, columns] of JSON.parse(stored)) {
      this.#tables.set(table, new Map(columns))
      this.#pendingTables.add(table)
    }
    this.#pending = stored
  }

  /** What an offset must keep, if anything. */
  get pending(): string | undefined {
    return this.#pending
  }

  apply(definition: Definition, isCaptured: (table: TableName) => boolean): void {
    for (const { type, table, previous } of definition.changes) {
      if (type !== 'ALTER' && type !== 'DROP') continue
      const [from, to] = [quoteTable(previous ?? table), quoteTable(table)]
      const columns: Columns = this.#tables.get(from) ?? new Map()
      const isPending = this.#pendingTables.delete(from) || Boolean(definition.added?.size)
      this.#tables.delete(from)
      if (type === 'DROP' || !isCaptured(table)) continue
      for (const [name, { value }] of columns) {
        if (!touches(definition, name)) continue
        const isConverted = definition.alteration?.modified?.includes(name)
        columns.set(name, { value: isConverted ? undefined : value, isDefault: false })
      }
      for (const [name, column] of definition.added ?? []) columns.set(name, column)
      if (columns.size > 0) this.#tables.set(to, columns)
      if (isPending) this.#pendingTables.add(to)
    }
    this.#serialize()
  }

  added(table: TableName): ReadonlyMap<string, AddedColumn> | undefined {
    return this.#tables.get(quoteTable(table))
  }

  /** Returns the added columns of a table whose change is about to be published. */
  publish(table: TableName): ReadonlyMap<string, AddedColumn> | undefined {
    if (this.#pendingTables.delete(quoteTable(table))) this.#serialize()
    return this.added(table)
  }

  #serialize(): void {
    const entries = [...this.#pendingTables]
      .slice(-maxPendingTables)
      .map((table) => [table, [...(this.#tables.get(table) ?? [])]])
    this.#pending = entries.length === 0 ? undefined : JSON.stringify(entries)
  }
}
