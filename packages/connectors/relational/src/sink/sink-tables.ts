import { ConnectError, DataError, type Logger, RetriableError } from '@naru/connect-api'
import { initialValueOf, unknownValue } from '../capture/initial-value.ts'
import { type ColumnLimits, fits, widen } from './column-limits.ts'
import type { Cell, RecordField, RowChange } from './row-change.ts'
import { type Policy, policyOf, type SinkConfig } from './sink-config.ts'
import {
  type ColumnDefinition,
  quoteTable,
  type SinkColumn,
  type SinkDatabase,
  type TableDescription,
  type TableName,
  typeClause,
} from './sink-database.ts'
import { type SqlValue, sqlType, sqlValue } from './sql-values.ts'
import { isSinkTable } from './table-name.ts'

/** Where a change is written. The names are quoted. */
export interface Target {
  readonly table: string
  readonly key: readonly string[]
  readonly columns: readonly string[]
  /** The names of the cells whose columns parse JSON numbers. */
  readonly jsonFields: ReadonlySet<string>
  readonly integerFields: ReadonlySet<string>
  readonly keyLimits: readonly (ColumnLimits | undefined)[]
  /** The types of a copy's key columns that are `isInsensitive`, by their position in `key`. */
  readonly insensitiveKey: ReadonlyMap<number, string>
  /** Whether a unique key lets an upsert find the row. */
  readonly canUpsert: boolean
}

export interface Table extends TableDescription {
  readonly name: TableName
}

/** How the cells of a change map to a table. */
interface Binding {
  readonly table: Table
  readonly shape: string
  readonly columns: readonly (SinkColumn | undefined)[]
  readonly target: Target
}

/** Finds the table of a change, and creates, extends or widens it if that is enabled. */
export class SinkTables {
  readonly #database: SinkDatabase
  readonly #config: SinkConfig
  readonly #policy: Policy
  readonly #logger: Logger
  /** By table. Consecutive records nearly always have the same fields, and share a target. */
  readonly #bindings = new Map<string, Binding>()

  constructor(database: SinkDatabase, { config, logger }: { config: SinkConfig; logger: Logger }) {
    this.#database = database
    this.#config = config
    this.#policy = policyOf(config)
    this.#logger = logger
  }

  /** Returns undefined unless the table is already known to store the change exactly. */
  knownTarget(name: string, change: RowChange): Target | undefined {
    const cells = [...change.key, ...change.cells]
    let binding = this.#bindings.get(name)
    if (binding === undefined) return undefined
    if (binding.shape !== shapeOf(change)) {
      if (missingFields(binding.table, cells).length > 0) return undefined
      binding = this.#bind(name, binding.table, change)
    }
    const { columns, target } = binding
    const isExact = change.op !== 'write' || cells.every((cell, at) => holds(columns[at], cell))
    return isExact ? target : undefined
  }

  /**
   * Reads the table, and changes it as necessary. The caller holds the table's lock. Returns
   * undefined for a deletion from a table that is yet to be created.
   * @throws DataError if the table cannot store the change exactly.
   */
  async targetOf(name: string, change: RowChange): Promise<Target | undefined> {
    const cells = [...change.key, ...change.cells]
    this.forget(name)
    let table = await this.describe(name)
    if (table.columns.length === 0 && change.op !== 'write' && this.#policy.creates) return
    if (table.columns.length === 0 || missingFields(table, cells).length > 0) {
      if (table.columns.length === 0) await this.create(table, change.key, change.cells)
      else await this.#addColumns(table, cells)
      table = await this.describe(name)
    }
    const isUnfit = (cell: Cell) => !holds(findColumn(table, cell.name), cell)
    if (change.op === 'write' && this.#policy.evolves && cells.some(isUnfit)) {
      await this.#widen(name, cells)
      table = await this.describe(name)
    }
    const unfit = change.op === 'write' ? cells.find(isUnfit) : undefined
    if (unfit === undefined) return this.#bind(name, table, change).target
    const { evolves, keepsCopies } = this.#policy
    const column = findColumn(table, unfit.name)
    const subject = `Column ${column?.name} of ${this.#quoteTable(table.name)}`
    // A source that has widened a column has not sent bad data.
    const Failure =
      keepsCopies && !evolves && change.version !== undefined ? ConnectError : DataError
    throw new Failure(`${subject} has type ${column?.type}, which cannot store the value exactly`, {
      hint: `Widen the column${evolves ? '' : ', set auto.evolve=true'}, or convert the field with a transform.`,
    })
  }

  /** Discards what is known of a table that may have changed. */
  forget(name: string): void {
    this.#bindings.delete(name)
  }

  /** Like an unquoted name, the name also matches a table in the database's default case. */
  async describe(text: string): Promise<Table> {
    for (const name of namesFor(text, this.#config, this.#database)) {
      const description = await this.#database.describe(name)
      if (description.columns.length > 0) return { ...description, name }
    }
    return { name: parseName(this.#newName(text)), columns: [], uniqueKeys: [] }
  }

  async create(table: Table, key: readonly RecordField[], others: readonly RecordField[]) {
    const name = this.#quoteTable(table.name)
    if (!this.#policy.creates || isSinkTable(table.name.name)) {
      const hint = 'Create the table, correct table.name.format, or set auto.create=true.'
      throw new ConnectError(`Table ${name} does not exist`, { hint })
    }
    const keyColumns = await Promise.all(key.map((field) => this.definition(field, true)))
    const fitted = this.#policy.evolves ? this.#database.fitKey?.(keyColumns) : undefined
    const definitions = (fitted ?? keyColumns).map(
      (column) => `${this.#database.quote(column.name)} ${column.type}`,
    )
    for (const field of others) definitions.push(await this.#definitionText(field))
    const keyNames = key.map((field) => this.#database.quote(this.#newName(field.name)))
    if (key.length > 0) definitions.push(`PRIMARY KEY (${keyNames.join(', ')})`)
    await this.#database.execute(`CREATE TABLE ${name} (${definitions.join(', ')})`)
  }

  /**
   * Columns outside the key are nullable, so that the source can later drop or relax them. The
   * default serves the rows that are older than the column, whose records may be yet to come.
   */
  async definition(field: RecordField, isKey: boolean): Promise<ColumnDefinition> {
    const { name, schema } = field
    if (schema === null) {
      throw new DataError(`Cannot create column ${name}, because the record has no schema`, {
        hint: 'Create the table and its columns yourself, or use a converter with schemas.',
      })
    }
    const type = this.#database.columnType(sqlType(schema), isKey)
    const value = isKey ? null : (initialSqlValue(field) ?? null)
    const initial = value === null ? undefined : await this.#database.defaultExpression(value, type)
    return { name: this.#newName(name), type, isKey, initial }
  }

  async #definitionText(field: RecordField): Promise<string> {
    const definition = await this.definition(field, false)
    return `${this.#database.quote(definition.name)} ${typeClause(definition)}`
  }

  #bind(name: string, table: Table, change: RowChange): Binding {
    const { key, cells } = change
    requireDistinctColumns(table, cells)
    const nameOf = (cell: Cell) => findColumn(table, cell.name)?.name ?? cell.name
    const quote = (cell: Cell) => this.#database.quote(nameOf(cell))
    const keyNames = key.map(nameOf)
    const fieldsOf = (kind: string, candidates: readonly Cell[]) => {
      const hasKind = (cell: Cell) => findColumn(table, cell.name)?.limits.kind === kind
      return new Set(candidates.filter(hasKind).map((cell) => cell.name))
    }
    const columns = [...key, ...cells].map((cell) => findColumn(table, cell.name))
    const insensitiveKey = new Map<number, string>()
    for (const [at, column] of columns.slice(0, key.length).entries()) {
      if (this.#policy.keepsCopies && column?.isInsensitive) insensitiveKey.set(at, column.type)
    }
    const target = {
      table: this.#quoteTable(table.name),
      key: key.map(quote),
      columns: cells.map(quote),
      jsonFields: fieldsOf('json', cells),
      integerFields: fieldsOf('integer', [...key, ...cells]),
      keyLimits: key.map((_, at) => columns[at]?.limits),
      insensitiveKey,
      canUpsert:
        this.#database.checksUpsertKey ||
        table.uniqueKeys.some(({ columns }) => columns.every((it) => keyNames.includes(it))),
    }
    const binding = { table, shape: shapeOf(change), columns, target }
    this.#bindings.set(name, binding)
    return binding
  }

  async #addColumns(table: Table, cells: readonly Cell[]): Promise<void> {
    const name = this.#quoteTable(table.name)
    const missing = missingFields(table, cells)
    const added = missing.map((cell) => cell.name).join(', ')
    if (!this.#policy.evolves) {
      throw new DataError(`Table ${name} has no column ${added}`, {
        hint: 'Add the column, omit the field with field.exclude.list, or set auto.evolve=true.',
      })
    }
    const clauses: string[] = []
    for (const cell of missing) {
      clauses.push(`ADD COLUMN ${await this.#definitionText(cell)}`)
      if (initialSqlValue(cell) === undefined) {
        this.#logger.warn('column-not-backfilled', { table: name, column: cell.name })
      }
    }
    const written = new Set(cells.map((cell) => findColumn(table, cell.name)))
    const unused = table.columns.flatMap((column) => (written.has(column) ? [] : column.name))
    if (unused.length > 0) {
      // Events cannot tell a renamed column from a new one, whose existing rows have no values.
      this.#logger.warn('column-possibly-renamed', {
        table: name,
        added,
        unused: unused.join(', '),
      })
    }
    await this.#database.execute(`ALTER TABLE ${name} ${clauses.join(', ')}`)
  }

  /** Reads the table before each change, so that a column never gets narrower. */
  async #widen(name: string, cells: readonly Cell[]): Promise<void> {
    let table = await this.describe(name)
    for (const cell of cells) {
      let column = findColumn(table, cell.name)
      while (column !== undefined && !holds(column, cell)) {
        const from = column.type
        await this.#widenColumn(this.#quoteTable(table.name), column, cell)
        table = await this.describe(name)
        column = findColumn(table, cell.name)
        if (column?.type === from) return
        this.#logger.info('column-widened', { table: name, column: cell.name, to: column?.type })
      }
    }
  }

  async #widenColumn(table: string, column: SinkColumn, { value, schema }: Cell): Promise<void> {
    let failure: ConnectError | undefined
    for (const limits of widen(column.limits, value, schema)) {
      const statement = await this.#database.widening(table, column, limits)
      try {
        if (statement !== undefined) return void (await this.#database.execute(statement))
      } catch (error) {
        if (!(error instanceof ConnectError) || error instanceof RetriableError) throw error
        failure ??= error
      }
    }
    if (failure === undefined) return
    throw new DataError(`Cannot widen column ${column.name} of ${table}: ${failure.message}`, {
      cause: failure,
      hint: 'Widen the column yourself.',
    })
  }

  #newName(name: string): string {
    return isQuoted(this.#config) ? name : this.#database.fold(name)
  }

  #quoteTable(name: TableName): string {
    return quoteTable(this.#database, name)
  }
}

/** MySQL's UPDATE would silently give a column the value of the last of its fields. */
function requireDistinctColumns(table: Table, cells: readonly Cell[]): void {
  for (const [column, group] of Map.groupBy(cells, ({ name }) => findColumn(table, name))) {
    if (column === undefined || group.length === 1) continue
    const fields = group.map(({ name }) => name).join(' and ')
    throw new ConnectError(`The fields ${fields} belong to the same column of ${table.name.name}`, {
      hint: 'Names match regardless of case. Omit a field with field.exclude.list, or in PostgreSQL add a column with its exact name.',
    })
  }
}

function shapeOf({ key, cells }: RowChange): string {
  return `${key.length}\0${[...key, ...cells].map((cell) => cell.name).join('\0')}`
}

function holds(column: SinkColumn | undefined, { value, schema, isUnavailable }: Cell): boolean {
  return column === undefined || isUnavailable || fits(column.limits, value, schema)
}

/** The value of the rows that are older than the field's column. Undefined if it is unknown. */
function initialSqlValue({ name, schema }: RecordField): SqlValue | undefined {
  try {
    const initial = schema && initialValueOf(schema)
    return initial === unknownValue ? undefined : sqlValue(schema, initial)
  } catch (cause) {
    const reason = (cause as Error).message
    throw new DataError(`Cannot convert the default of field ${name}: ${reason}`, { cause })
  }
}

const isQuoted = (config: SinkConfig) =>
  ['always', 'true'].includes(config['quote.sql.identifiers'])

/** The tables that a name can stand for, in order. */
export function namesFor(text: string, config: SinkConfig, { fold }: Pick<SinkDatabase, 'fold'>) {
  return [...new Set([isQuoted(config) ? text : fold(text), fold(text)])].map(parseName)
}

function parseName(text: string): TableName {
  const [name = '', schema] = text.split('.').reverse()
  return { schema, name }
}

export function findColumn<Column extends { readonly name: string }>(
  { columns }: { readonly columns: readonly Column[] },
  name: string,
): Column | undefined {
  return (
    columns.find((column) => column.name === name) ??
    columns.find((column) => column.name.toLowerCase() === name.toLowerCase())
  )
}

function missingFields<T extends RecordField>(table: Table, fields: readonly T[]): T[] {
  return fields.filter(({ name }) => findColumn(table, name) === undefined)
}
