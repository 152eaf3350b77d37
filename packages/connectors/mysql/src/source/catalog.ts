import { CapturedTable, nameFilter, type Row } from '@naru/relational'
import type { RowData, TableMapEvent } from '@vlasky/zongji'
import type { Session } from '../connection.ts'
import { eventSourceSchema } from './event-source.ts'
import { type ColumnDefinition, mapColumn, repairLoggedValue } from './mysql-types.ts'
import type { SourceContext } from './source-config.ts'

export interface TableName {
  readonly db: string
  readonly name: string
}

export interface Description {
  readonly columns: readonly ColumnDefinition[]
  readonly primaryKey: readonly string[]
}

export interface LoggedTable extends TableName {
  readonly table: CapturedTable<unknown>
  rowOf(data: RowData): Row<unknown>
}

const systemDatabases = ['mysql', 'sys', 'information_schema', 'performance_schema']

const tablesQuery = `
  SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES
  WHERE TABLE_TYPE = 'BASE TABLE' ORDER BY 1, 2`

const columnsQuery = `
  SELECT COLUMN_NAME AS name, COLUMN_TYPE AS type, IS_NULLABLE = 'YES' AS optional,
    CAST(COLUMN_DEFAULT AS CHAR) AS \`default\`, SRS_ID AS srid
  FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?
  ORDER BY ORDINAL_POSITION`

const primaryKeyQuery = `
  SELECT COLUMN_NAME AS name FROM information_schema.STATISTICS
  WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND INDEX_NAME = 'PRIMARY' ORDER BY SEQ_IN_INDEX`

/** Describes tables as one connection sees them. */
export class Catalog {
  readonly #context: SourceContext
  readonly #session: Session
  readonly #isDatabase: (name: string) => boolean
  readonly #isTable: (name: string) => boolean
  /** By table name. Table ids are reused after a server restart. */
  readonly #logged = new Map<string, LoggedTable>()

  constructor(context: SourceContext, session: Session) {
    this.#context = context
    this.#session = session
    const { config } = context
    this.#isDatabase = nameFilter(config['database.include.list'], config['database.exclude.list'])
    this.#isTable = nameFilter(config['table.include.list'], config['table.exclude.list'])
  }

  /** Whether a statement with this default database, which may be empty, is of interest. */
  mayCapture(db: string): boolean {
    return db === '' || (!systemDatabases.includes(db) && this.#isDatabase(db))
  }

  isCaptured({ db, name }: TableName): boolean {
    return this.mayCapture(db) && this.#isTable(`${db}.${name}`)
  }

  async capturedTables(): Promise<TableName[]> {
    const tables = await this.#session.query<TableName[]>(tablesQuery)
    return tables.filter((table) => this.isCaptured(table))
  }

  async describe({ db, name }: TableName): Promise<Description> {
    const columns = await this.#session.query<ColumnDefinition[]>(columnsQuery, [db, name])
    const key = await this.#session.query<{ name: string }[]>(primaryKeyQuery, [db, name])
    return { columns, primaryKey: key.map((column) => column.name) }
  }

  tableOf({ db, name }: TableName, { columns, primaryKey }: Description): CapturedTable<unknown> {
    return new CapturedTable(this.#context, {
      name: `${db}.${name}`,
      columns: columns.map((column) => mapColumn(this.#context.config, column)),
      primaryKey,
      sourceSchema: eventSourceSchema,
    })
  }

  /** Call this after each DDL statement in the log. */
  invalidate(): void {
    this.#logged.clear()
  }

  /** The log has the names, types and key as of the change, but no nullability or defaults. */
  async loggedTable(event: TableMapEvent): Promise<LoggedTable | undefined> {
    const name = { db: event.schemaName, name: event.tableName }
    // The types guard against DDL that was not logged.
    const key = `${name.db}\0${name.name}\0${event.columnNames}\0${event.columnTypes}`
    const cached = this.#logged.get(key)
    if (cached !== undefined || !this.isCaptured(name)) return cached
    const current = (await this.describe(name)).columns
    const columns = event.buildColumnSchemas().map((logged) => ({
      optional: 1,
      default: null,
      srid: null,
      ...current.find((column) => column.name === logged.COLUMN_NAME),
      name: logged.COLUMN_NAME,
      type: logged.COLUMN_TYPE,
    }))
    const primaryKey = (event.primaryKey ?? []).flatMap((index) => columns[index]?.name ?? [])
    const table = {
      ...name,
      table: this.tableOf(name, { columns, primaryKey }),
      rowOf: (data: RowData) =>
        columns.map((column) => repairLoggedValue(column, data[column.name])),
    }
    this.#logged.set(key, table)
    return table
  }
}
