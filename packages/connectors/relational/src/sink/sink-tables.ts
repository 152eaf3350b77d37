import { ConnectError, DataError } from '@naru/connect-api'
import type { Cell, RowChange } from './row-change.ts'
import type { SinkConfig } from './sink-config.ts'
import type { SinkDatabase, TableName } from './sink-database.ts'
import { sqlType } from './sql-values.ts'

/** Where a change is written. The names are quoted. */
export interface Target {
  readonly table: string
  readonly key: readonly string[]
  readonly columns: readonly string[]
}

interface Table {
  readonly name: TableName
  readonly columns: readonly string[]
}

/** Finds the table of a topic, and creates or extends it if that is enabled. */
export class SinkTables {
  readonly #database: SinkDatabase
  readonly #config: SinkConfig
  /** By topic. Consecutive records nearly always have the same fields, and share a target. */
  readonly #targets = new Map<string, { shape: string; target: Target }>()
  readonly #tables = new Map<string, Table>()

  constructor(database: SinkDatabase, config: SinkConfig) {
    this.#database = database
    this.#config = config
  }

  /** Returns undefined for a deletion from a table that is yet to be created. */
  async targetOf(topic: string, change: RowChange): Promise<Target | undefined> {
    const cells = [...change.key, ...change.cells]
    const shape = `${change.key.length}\0${cells.map(({ name }) => name).join('\0')}`
    const cached = this.#targets.get(topic)
    if (cached?.shape === shape) return cached.target
    let table = this.#tables.get(topic)
    if (table === undefined || missingCells(table, cells).length > 0)
      table = await this.#describe(topic)
    if (table.columns.length === 0 && change.op !== 'write' && this.#isEnabled('auto.create')) {
      return undefined
    }
    if (table.columns.length === 0 || missingCells(table, cells).length > 0) {
      table = await this.#alter(topic, table, change)
    }
    this.#tables.set(topic, table)
    const quote = ({ name }: Cell) => this.#database.quote(findColumn(table, name) ?? name)
    const target = {
      table: this.#quoteTable(table.name),
      key: change.key.map(quote),
      columns: change.cells.map(quote),
    }
    this.#targets.set(topic, { shape, target })
    return target
  }

  /** Like an unquoted name, the name also matches a table in the database's default case. */
  async #describe(topic: string): Promise<Table> {
    const format = this.#config['table.name.format']
    const text = format.replaceAll(`\${topic}`, topic.replaceAll('.', '_'))
    for (const name of [...new Set([this.#newName(text), this.#database.fold(text)])].map(
      parseName,
    )) {
      const columns = await this.#database.columnsOf(name)
      if (columns.length > 0) return { name, columns }
    }
    return { name: parseName(this.#newName(text)), columns: [] }
  }

  async #alter(topic: string, table: Table, change: RowChange): Promise<Table> {
    const cells = [...change.key, ...change.cells]
    const statement =
      table.columns.length === 0 ? this.#createTable(table, change) : this.#addColumns(table, cells)
    const failure = await this.#database.execute(statement).catch((error: Error) => error)
    // The statement fails if another task has just made the same change.
    const altered = await this.#describe(topic)
    if (failure instanceof Error && missingCells(altered, cells).length > 0) throw failure
    return altered
  }

  #createTable(table: Table, { key, cells }: RowChange): string {
    const name = this.#quoteTable(table.name)
    if (!this.#isEnabled('auto.create')) {
      const hint = 'Create the table, correct table.name.format, or set auto.create=true.'
      throw new ConnectError(`Table ${name} does not exist`, { hint })
    }
    const definitions = [
      ...key.map((cell) => this.#definition(cell, true)),
      ...cells.map((cell) => this.#definition(cell, false)),
    ]
    const keyNames = key.map((cell) => this.#database.quote(this.#newName(cell.name)))
    if (key.length > 0) definitions.push(`PRIMARY KEY (${keyNames.join(', ')})`)
    return `CREATE TABLE ${name} (${definitions.join(', ')})`
  }

  #addColumns(table: Table, cells: readonly Cell[]): string {
    const name = this.#quoteTable(table.name)
    const missing = missingCells(table, cells)
    if (!this.#isEnabled('auto.evolve')) {
      throw new DataError(
        `Table ${name} has no column ${missing.map((cell) => cell.name).join(', ')}`,
        {
          hint: 'Add the column, omit the field with field.exclude.list, or set auto.evolve=true.',
        },
      )
    }
    const clauses = missing.map((cell) => `ADD COLUMN ${this.#definition(cell, false)}`)
    return `ALTER TABLE ${name} ${clauses.join(', ')}`
  }

  /** Columns outside the key are nullable, so that the source can later drop or relax them. */
  #definition({ name, schema }: Cell, isKey: boolean): string {
    if (schema === null) {
      throw new DataError(`Cannot create column ${name}, because the record has no schema`, {
        hint: 'Create the table and its columns yourself, or use a converter with schemas.',
      })
    }
    const type = this.#database.columnType(sqlType(schema), isKey)
    return `${this.#database.quote(this.#newName(name))} ${type}`
  }

  #isEnabled(key: 'auto.create' | 'auto.evolve'): boolean {
    return this.#config[key] || this.#config['schema.evolution'] === 'basic'
  }

  #newName(name: string): string {
    const isQuoted = ['always', 'true'].includes(this.#config['quote.sql.identifiers'])
    return isQuoted ? name : this.#database.fold(name)
  }

  #quoteTable({ schema, name }: TableName): string {
    const parts = schema === undefined ? [name] : [schema, name]
    return parts.map((part) => this.#database.quote(part)).join('.')
  }
}

function parseName(text: string): TableName {
  const [name = '', schema] = text.split('.').reverse()
  return { schema, name }
}

function findColumn({ columns }: Table, name: string): string | undefined {
  if (columns.includes(name)) return name
  return columns.find((column) => column.toLowerCase() === name.toLowerCase())
}

function missingCells(table: Table, cells: readonly Cell[]): Cell[] {
  return cells.filter(({ name }) => findColumn(table, name) === undefined)
}
