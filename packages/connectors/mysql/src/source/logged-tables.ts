import { DataError, type SourcePosition } from '@naru/connect-api'
import { copyBytes } from '@naru/connect-api/internal'
import type { CapturedTable } from '@naru/relational'
import type { AddedColumnTracker } from './added-column-tracker.ts'
import type { AddedColumn } from './added-columns.ts'
import { codecOf } from './binlog/columns.ts'
import type { FilePosition } from './binlog/events.ts'
import type { ValueDecoder } from './binlog/rows.ts'
import { decodeTableMap, describeColumns, type TableMap } from './binlog/table-map.ts'
import { type Catalog, type Description, quoteTable } from './catalog.ts'
import type { Charsets } from './charsets.ts'
import type { ColumnDefinition } from './column-definition.ts'
import { type LaterDdl, redefines } from './later-ddl.ts'
import { isHiddenColumn } from './mariadb-catalog.ts'
import { type Definition, type TableName, touches } from './statement.ts'

/** A table as one table map describes it. */
export interface LoggedTable extends TableMap {
  /** Undefined if the table is not captured, and an error if its rows cannot be decoded. */
  readonly capture:
    | { readonly table: CapturedTable<unknown>; readonly decoders: readonly ValueDecoder[] }
    | DataError
    | undefined
}

const maxCachedTables = 10_000

/**
 * Describes tables as they were at a point of the binlog. The *table map* event that precedes row
 * changes has everything but the columns' defaults. Those come from the catalog, which shows only
 * the present, and so is used only for the columns that no later DDL has touched.
 */
export class LoggedTables {
  readonly #catalog: Catalog
  readonly #charsets: Charsets
  readonly #laterDdl: LaterDdl
  readonly #columnTracker: AddedColumnTracker
  /** By the bytes of the table map. Table ids are reused after a server restart. */
  readonly #tables = new Map<string, LoggedTable>()

  constructor(
    catalog: Catalog,
    charsets: Charsets,
    laterDdl: LaterDdl,
    columnTracker: AddedColumnTracker,
  ) {
    this.#catalog = catalog
    this.#charsets = charsets
    this.#laterDdl = laterDdl
    this.#columnTracker = columnTracker
  }

  /** The recently added columns, which the source offset must store. */
  get state(): SourcePosition | undefined {
    const added = this.#columnTracker.pending
    return added === undefined ? undefined : { added }
  }

  cached(tableMap: Buffer): LoggedTable | undefined {
    return this.#tables.get(tableMap.toString('latin1'))
  }

  /** `at` is the start of the transaction. */
  async load(tableMap: Buffer, at: FilePosition): Promise<LoggedTable> {
    const map = decodeTableMap(copyBytes(tableMap))
    const capture = this.#catalog.isCaptured(map) ? await this.#captureOf(map, at) : undefined
    const table = { ...map, capture }
    if (this.#tables.size === maxCachedTables) this.#tables.clear()
    this.#tables.set(tableMap.toString('latin1'), table)
    return table
  }

  /** Decodes only these columns, of any table. Undefined if the map does not name them all. */
  async project({ layout, metadata }: TableMap, names: readonly string[]) {
    const columns = (layout && describeColumns(layout, metadata, this.#catalog.isMariaDb))?.columns
    const logged = columns?.map(({ name }) => name.toLowerCase()) ?? []
    const indexes = names.map((name) => logged.indexOf(name.toLowerCase()))
    if (columns === undefined || indexes.includes(-1)) return undefined
    const decoders: ValueDecoder[] = columns.map(() => () => undefined)
    for (const [at, column] of columns.entries()) {
      if (!indexes.includes(at)) continue
      decoders[at] = codecOf(column, await this.#charsets.decoderOf(column.collation)).decode
    }
    return { decoders, indexes }
  }

  /** Call this for each DDL statement in the log. */
  apply(definition: Definition): void {
    this.#catalog.invalidate()
    for (const [key, table] of this.#tables) {
      if (redefines(definition, table)) this.#tables.delete(key)
    }
    this.#columnTracker.apply(definition, (table) => this.#catalog.isCaptured(table))
  }

  /** Returns the catalog's description, if it has not changed since `at`. */
  async describe(table: TableName, at: FilePosition): Promise<Description | undefined> {
    const description = await this.#catalog.describe(table)
    const isCurrent = (await this.#laterDdl.of(table, at)).length === 0
    return isCurrent && description.columns.length > 0 ? description : undefined
  }

  /** Like `describe`, with the initial values of added columns. Omits the changed tables. */
  async describeAll(
    tables: readonly TableName[],
    at: FilePosition,
  ): Promise<[TableName, Description][]> {
    const described: [TableName, Description][] = []
    for (const table of tables) {
      await this.#catalog.awaitDdl(table)
      const { columns, ...rest } = await this.#catalog.describe(table)
      const added = this.#columnTracker.added(table)
      const withAdded = (column: ColumnDefinition) => ({
        ...column,
        added: addedTo(column, added?.get(column.name.toLowerCase())),
      })
      if (columns.length > 0) described.push([table, { ...rest, columns: columns.map(withAdded) }])
    }
    const later = described.length === 0 ? [] : await this.#laterDdl.all(at)
    return described.filter(([table]) => !later.some((definition) => redefines(definition, table)))
  }

  async #captureOf(map: TableMap, at: FilePosition): Promise<LoggedTable['capture']> {
    const subject = `A change of ${quoteTable(map)} at ${at.file}:${at.pos}`
    if (map.layout === undefined) {
      const hint = 'Exclude the table. VECTOR columns are not supported.'
      return new DataError(`${subject} has a column of an unknown type`, { hint })
    }
    const { isMariaDb } = this.#catalog
    const logged = describeColumns(map.layout, map.metadata, isMariaDb)
    if (logged === undefined) {
      const hint = 'The server must write with binlog_row_metadata=FULL.'
      return new DataError(`${subject} lacks its column names`, { hint })
    }
    await this.#catalog.awaitDdl(map)
    const current = await this.#catalog.describe(map)
    const defaultOf = await this.#defaults(map, current, at)
    const columns: ColumnDefinition[] = []
    const decoders: ValueDecoder[] = []
    for (const column of logged.columns) {
      const { name, optional } = column
      const { type, decode } = codecOf(column, await this.#charsets.decoderOf(column.collation))
      if (!isMariaDb || !isHiddenColumn(name))
        columns.push({ ...defaultOf(name), name, type, optional })
      decoders.push(decode)
    }
    const present = current.columns.map(({ name }) => name)
    const { primaryKey } = logged
    const table = this.#catalog.tableOf(map, { ...current, columns, primaryKey, present })
    return { table, decoders }
  }

  async #defaults(table: TableName, { columns }: Description, at: FilePosition) {
    const later = await this.#laterDdl.of(table, at)
    const addedColumns = this.#columnTracker.publish(table)
    return (name: string): Pick<ColumnDefinition, 'default' | 'isComputed' | 'added'> => {
      const isTouched = later.some((definition) => touches(definition, name))
      const present = isTouched ? undefined : columns.find((column) => column.name === name)
      const added = addedColumns?.get(name.toLowerCase())
      const { default: text, isComputed = false } = present ?? {}
      return { default: text, isComputed, added: addedTo(present, added) }
    }
  }
}

/**
 * Returns undefined if the existing rows got the column's present default. The catalog's text of
 * that is preferred, because it is the value as stored, and the statement's is only as written.
 */
function addedTo(present: ColumnDefinition | undefined, added: AddedColumn | undefined) {
  return added?.isDefault && typeof present?.default === 'string' ? undefined : added
}
