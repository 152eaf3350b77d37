/** Reads the tables of a SQL sink back. */
import {
  ConnectError,
  RetriableError,
  type RowKey,
  type SinkRecord,
  type SinkRow,
  type SinkTable,
  type SinkTables,
} from '@naru/connect-api'
import { type Cell, type RowChange, rowChange, withCounts } from '../sink/row-change.ts'
import { keyModeOf, type SinkConfig } from '../sink/sink-config.ts'
import type { SinkDatabase, TableName } from '../sink/sink-database.ts'
import { findColumn, namesFor } from '../sink/sink-tables.ts'
import { type SqlValue, sqlType } from '../sink/sql-values.ts'
import { tableNameOf } from '../sink/table-name.ts'
import { type Canonicalizer, canonicalizer, type Storage, storageOf } from './canonical.ts'
import { keysPerQuery, lookUp, slices } from './key-lookup.ts'

export interface CopyColumn {
  readonly name: string
  /** The type, as the database prints it. */
  readonly type: string
  /** For an array, that of its elements. */
  readonly storage: Storage
  /** Converts a value of the driver, or an element, that is not null. */
  decode?(raw: SqlValue): SqlValue
  /** For an array. Undefined if the text is not a simple list. */
  split?(text: string): (string | null)[] | undefined
}

/** A read-only connection. Methods throw a `ConnectError`, or for rejected values a `DataError`. */
export interface CopyDatabase extends Pick<SinkDatabase, 'quote' | 'fold'> {
  /** None if the table does not exist. */
  describe(table: TableName): Promise<readonly CopyColumn[]>
  /** Yields the exact values of the columns. `from` may have a WHERE clause. */
  select(columns: readonly CopyColumn[], from: string): AsyncIterable<SqlValue[][]>
  literal(value: string | bigint | Buffer): string
}

interface Description {
  readonly name: TableName
  readonly columns: readonly CopyColumn[]
}

/** A field, and its column if that exists. */
interface Binding {
  readonly field: string
  readonly column: CopyColumn | undefined
  readonly expected: Canonicalizer
  readonly actual: Canonicalizer
  /** Whether the database finds a row by the canonical text. */
  readonly isSearchable: boolean
}

export function sinkCopies(config: SinkConfig, database: CopyDatabase): SinkTables {
  return {
    tableOf(record) {
      const [mode, keyMode] = [config['insert.mode'], keyModeOf(config)]
      if (mode === 'insert' || keyMode === 'kafka') {
        const setting = mode === 'insert' ? 'insert.mode=insert' : 'pk.mode=kafka'
        throw new ConnectError(`With ${setting}, the sink adds a row for each change`)
      }
      return tableNameOf(config['table.name.format'], record)
    },
    async open(sample) {
      const name = tableNameOf(config['table.name.format'], sample)
      const change = rowChange(sample, config)
      if (name === undefined || typeof change === 'string' || change.op !== 'write') {
        throw new ConnectError("The sink does not write the table's rows")
      }
      return new SqlCopy(config, database, name, change, await describe(config, database, name))
    },
  }
}

async function describe(config: SinkConfig, database: CopyDatabase, text: string) {
  const names = namesFor(text, config, database)
  for (const name of names) {
    const columns = await database.describe(name)
    if (columns.length > 0) return { name, columns }
  }
  return { name: names[0] as TableName, columns: [] }
}

class SqlCopy implements SinkTable {
  readonly keyFields: readonly string[]
  readonly valueFields: readonly string[]
  readonly otherColumns: readonly string[]
  readonly missingColumns: readonly string[]
  readonly #config: SinkConfig
  readonly #database: CopyDatabase
  readonly #name: string
  readonly #table: Description
  readonly #key: readonly Binding[]
  readonly #values: readonly Binding[]
  readonly #numberFields: ReadonlySet<string>

  constructor(
    config: SinkConfig,
    database: CopyDatabase,
    name: string,
    sample: RowChange,
    table: Description,
  ) {
    this.#config = config
    this.#database = database
    this.#name = name
    this.#table = table
    this.#key = sample.key.map((cell) => bind(cell, findColumn(table, cell.name)))
    this.#values = sample.cells.map((cell) => bind(cell, findColumn(table, cell.name)))
    this.keyFields = this.#key.map(({ field }) => field)
    this.valueFields = this.#values.map(({ field }) => field)
    const bindings = [...this.#key, ...this.#values]
    this.missingColumns = bindings.flatMap(({ field, column }) => (column ? [] : field))
    const numbers = bindings.filter((it) => it.column?.storage === 'number')
    this.#numberFields = new Set(numbers.map(({ field }) => field))
    const bound = new Set(bindings.map(({ column }) => column))
    this.otherColumns = table.columns.flatMap((column) => (bound.has(column) ? [] : column.name))
  }

  rowOf(record: SinkRecord): SinkRow | undefined {
    if (tableNameOf(this.#config['table.name.format'], record) !== this.#name) return undefined
    if (record.key.value === null && keyModeOf(this.#config) === 'record_key') return undefined
    const change = rowChange(record, this.#config)
    if (typeof change === 'string' || change.op === 'truncate') return undefined
    const { op, key, cells } = withCounts(change, this.#numberFields)
    const values = op === 'delete' ? undefined : textsOf(this.#values, cells)
    return { key: textsOf(this.#key, key), values }
  }

  async *scan(keys?: readonly RowKey[]): AsyncGenerator<SinkRow[]> {
    await this.#requireUnaltered()
    if (this.#table.columns.length === 0) return
    // DDL just before a statement makes that fail, or return values of another type.
    try {
      yield* this.#read(keys)
    } catch (error) {
      const isRejected = error instanceof ConnectError && !(error instanceof RetriableError)
      if (isRejected) await this.#requireUnaltered()
      throw error
    }
    await this.#requireUnaltered()
  }

  async #requireUnaltered(): Promise<void> {
    const current = await describe(this.#config, this.#database, this.#name)
    if (JSON.stringify(current) !== JSON.stringify(this.#table)) {
      throw new RetriableError(`Table ${this.#name} was altered during the verification`)
    }
  }

  async *#read(keys: readonly RowKey[] | undefined): AsyncGenerator<SinkRow[]> {
    const conditions = keys && this.#conditionsOf(keys)
    if (conditions === undefined) return yield* this.#select('')
    const queries = conditions.map((condition) => () => this.#select(` WHERE ${condition}`))
    yield* lookUp(queries, () => this.#select(''))
  }

  #conditionsOf(keys: readonly RowKey[]): string[] | undefined {
    const { quote, literal } = this.#database
    const toLiteral = (text: string | null, at: number) => {
      const { column, isSearchable } = this.#key[at] as Binding
      if (!isSearchable || text === null || text.includes('\0')) return undefined
      if (column?.storage === 'bytes') return literal(Buffer.from(text, 'hex'))
      if (column?.storage !== 'number') return literal(text)
      // MySQL would compare a quoted number as a double.
      return /^-?\d+$/.test(text) ? literal(BigInt(text)) : undefined
    }
    const tuples = keys.map((key) => key.map(toLiteral))
    if (tuples.some((tuple) => tuple.includes(undefined))) return undefined
    const names = this.#key.map(({ column }) => quote(column?.name ?? ''))
    return slices(tuples, keysPerQuery).map(
      (part) => `(${names}) IN (${part.map((it) => `(${it})`)})`,
    )
  }

  async *#select(where: string): AsyncGenerator<SinkRow[]> {
    const { name: table, columns: all } = this.#table
    const parts = table.schema === undefined ? [table.name] : [table.schema, table.name]
    const bound = [...this.#key, ...this.#values].flatMap(({ column }) => column ?? [])
    const columns = bound.length > 0 ? bound : all.slice(0, 1)
    const from = parts.map((part) => this.#database.quote(part)).join('.') + where
    for await (const rows of this.#database.select(columns, from)) {
      yield rows.map((row) => {
        let at = 0
        const next = ({ actual }: Binding) => actual(row[at++] ?? null)
        const key = this.#key.map((binding) => (binding.column ? next(binding) : null))
        return { key, values: this.#values.map((binding) => !!binding.column && next(binding)) }
      })
    }
  }
}

/** An unavailable value, or a field of another version, gets a text that no column can have. */
function textsOf(bindings: readonly Binding[], cells: readonly Cell[]): (string | null)[] {
  return bindings.map(({ field, expected }, at) => {
    const cell = cells[at]?.name === field ? cells[at] : cells.find(({ name }) => name === field)
    const isUnknown = cell === undefined || (cell.isUnavailable && cell.value === null)
    return isUnknown ? '\ud800' : expected(cell.value)
  })
}

export function bind(
  { name: field, schema }: Pick<Cell, 'name' | 'schema'>,
  column: CopyColumn | undefined,
): Binding {
  const type = schema === null ? ({ kind: 'string' } as const) : sqlType(schema)
  const natural = storageOf(type)
  const { storage = natural, decode, split } = column ?? {}
  const decoding = (format: Canonicalizer): Canonicalizer =>
    decode === undefined ? format : (raw) => (raw === null ? null : format(decode(raw)))
  if (split === undefined) {
    const expected = canonicalizer(type, storage)
    const isText = ['text', 'uuid'].includes(natural) && ['text', 'char', 'uuid'].includes(storage)
    const isExact =
      storage === natural && ['number', 'bytes', 'date', 'timestamp'].includes(storage)
    const isSearchable = column !== undefined && (isText || isExact)
    return { field, column, expected, actual: decoding(expected), isSearchable }
  }
  const item = canonicalizer(type.kind === 'array' ? type.items : type, storage)
  const list = (format: Canonicalizer) => (value: SqlValue) => {
    const items = typeof value === 'string' ? split(value) : value
    if (value === null) return null
    return Array.isArray(items) ? JSON.stringify(items.map(format)) : `!${value}`
  }
  return { field, column, expected: list(item), actual: list(decoding(item)), isSearchable: false }
}
