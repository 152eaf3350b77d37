/** Reads and changes the tables of PostgreSQL or MySQL with its driver. */
import type { Settings } from '../connect-cluster.ts'
import type { Sql, TestDatabase } from '../relational/test-database.ts'
import type { Edit, Store, StoredTable } from './store.ts'
import { routeById } from './subject.ts'

export interface StoreDialect {
  quote(name: string): string
  /** A query of each column's `name`, `type` and `isKey`. */
  columnsOf(table: string): string
  /** An expression for the text of a column. */
  print(id: string, type: string): string
  literal(text: string, type: string): string
}

interface StoredColumn {
  readonly name: string
  readonly type: string
  readonly isKey: unknown
}

export class SqlStore implements Store {
  readonly name: string
  readonly database: TestDatabase
  readonly #dialect: StoreDialect
  #holder: Sql | undefined
  #isHolding = false

  constructor(name: string, database: TestDatabase, dialect: StoreDialect) {
    this.name = name
    this.database = database
    this.#dialect = dialect
  }

  sinkConfig(): Settings {
    return {
      ...this.database.dialect.sinkConfig,
      ...routeById,
      'connector.class': 'io.debezium.connector.jdbc.JdbcSinkConnector',
      'insert.mode': 'upsert',
      'pk.mode': 'record_key',
      'delete.enabled': 'true',
      'schema.evolution': 'basic',
    }
  }

  /** @param render Overrides the expression for the text of a column. */
  async read(
    table: string,
    render?: (name: string) => string | undefined,
  ): Promise<StoredTable | undefined> {
    const { quote, print } = this.#dialect
    const columns = await this.#columnsOf(table)
    if (columns.length === 0) return undefined
    const list = columns.map(
      ({ name, type }, at) => `${render?.(name) ?? print(quote(name), type)} AS v${at}`,
    )
    const rows = await this.database.sql(`SELECT ${list} FROM ${quote(table)}`)
    return {
      columns: columns.map(({ name }) => name),
      key: columns.flatMap(({ name, isKey }) => (isKey ? name : [])),
      rows: rows.map(
        (row) => new Map(columns.map(({ name }, at) => [name, row[`v${at}`] as string | null])),
      ),
    }
  }

  async edit(table: string, edits: readonly Edit[]): Promise<void> {
    const columns = await this.#columnsOf(table)
    for (const edit of edits)
      await this.database.sql(this.#statementOf(table, columns, edit)).catch(() => {})
  }

  /** Runs a statement in a transaction of another session, which stays open until `release`. */
  async hold(statement: string): Promise<void> {
    this.#holder ??= await this.database.session()
    if (!this.#isHolding) await this.#holder('BEGIN')
    this.#isHolding = true
    await this.#holder(statement)
  }

  async release(): Promise<void> {
    await this.#holder?.('ROLLBACK')
    this.#isHolding = false
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.database[Symbol.asyncDispose]()
  }

  async #columnsOf(table: string): Promise<StoredColumn[]> {
    return (await this.database.sql(this.#dialect.columnsOf(table))) as never
  }

  #statementOf(table: string, columns: readonly StoredColumn[], edit: Edit): string {
    const { quote, literal } = this.#dialect
    const where = `WHERE n = ${edit.n}`
    if (edit.op === 'delete') return `DELETE FROM ${table} ${where}`
    const type = columns.find(({ name }) => name === edit.column)?.type ?? ''
    const value = edit.value === null ? 'NULL' : literal(edit.value, type)
    if (edit.op === 'update') return `UPDATE ${table} SET ${quote(edit.column)} = ${value} ${where}`
    const ids = columns.map(({ name }) => quote(name))
    const values = ids.map((id) => (id === quote(edit.column) ? value : id))
    return `INSERT INTO ${table} (${ids}) SELECT ${values} FROM ${table} ${where}`
  }
}
