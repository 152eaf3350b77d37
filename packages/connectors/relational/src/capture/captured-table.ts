/**
 * Builds Debezium's change events from the rows of one table. `Raw` is a value as the database's
 * driver delivers it. Every event has a header with the table's version (table-version.ts). The
 * table's shape lets the source detect a schema change.
 */
import {
  type ConnectHeader,
  type ConnectRecord,
  DataError,
  type SourceTaskContext,
  type TableProblem,
} from '@naru/connect-api'
import {
  type DataSchema,
  type Field,
  type SchemaAndValue,
  stringifyJson,
  type Value,
} from '@naru/data'
import { setOwn } from '@naru/data/internal'
import { type captureKeys, isSignalTable } from './capture-config.ts'
import { ColumnFilter } from './column-filter.ts'
import type { ColumnType } from './column-types.ts'
import { type EventSource, envelopeSchema, zeroOf } from './envelope.ts'
import type { Layout } from './hidden-columns.ts'
import {
  formatInitialValue,
  type InitialValue,
  initialValueOf,
  parseInitialValue,
  unknownValue,
  withInitialValue,
} from './initial-value.ts'
import { selectKey } from './key-columns.ts'
import { formatKeyTraits, KeySchema, keepsNull } from './key-schema.ts'
import { adjustName, changeTopic } from './names.ts'
import { rereadHeader } from './reread.ts'
import type { ShapeColumn, TableShape } from './table-state.ts'
import { unavailableHeader } from './unavailable.ts'

export interface Column<Raw> {
  readonly name: string
  /** Undefined if the type is not supported. Such a column is omitted. */
  readonly type: ColumnType<Raw> | undefined
  readonly optional: boolean
  readonly default?: Value | undefined
  /** The value of the rows that are older than the column. Default: `default`. */
  readonly initial?: InitialValue | undefined
  /** Whether `initial` is only what the current default suggests. */
  readonly isInitialGuessed?: boolean | undefined
  /** Replaces a value that the log omits because it did not change. */
  readonly unavailable?: Value | undefined
}

/** The values of all columns. `undefined` is a value that the log omits. */
export type Row<Raw> = readonly (Raw | null | undefined)[]

export interface TableDefinition<Raw> {
  /** `schema.table` or `database.table`. */
  readonly name: string
  readonly columns: readonly Column<Raw>[]
  readonly primaryKey: readonly string[]
  /** Whether the rows are a partition's, whose key is not that of the table `name`. */
  readonly isKeyLocal?: boolean | undefined
  /** The columns whose old values are in the log. Default: all. */
  readonly identity?: readonly string[] | undefined
  readonly sourceSchema: DataSchema
  /** Why the table can have no events, if the database's catalog shows a reason. */
  readonly problem?: TableProblem | undefined
  /** What the database knows of the columns besides their names. */
  readonly layout?: Partial<Layout>
}

/** A row for which no event can be sent. */
export interface InvalidRow {
  readonly table: string
  readonly error: DataError
  /** Undefined if the key itself is invalid. */
  readonly key: SchemaAndValue | undefined
  readonly column: string | undefined
}

type Context = Pick<
  SourceTaskContext<typeof captureKeys>,
  'config' | 'clock' | 'logger' | 'reportError'
>
type Struct = Record<string, Value>

interface MappedColumn<Raw> extends Column<Raw> {
  readonly type: ColumnType<Raw>
  readonly index: number
  /** The column's name in events. */
  readonly field: string
  schema: DataSchema
}

const absent: SchemaAndValue = { schema: null, value: null }

/** Turns the rows of one version of a table into change events, which it appends to `out`. */
export class CapturedTable<Raw> {
  readonly shape: TableShape
  /** Gets a row that is not tolerated. Returns whether the task may go on without its event. */
  onInvalidRow: ((row: InvalidRow) => boolean) | undefined
  /** Set while the table's state has a problem. The table then has no events. */
  isWithheld: boolean
  #invalidColumn: string | undefined
  readonly #context: Context
  readonly #definition: TableDefinition<Raw>
  readonly #zeroDateColumns = new Set<string>()
  readonly #topic: string
  readonly #keyColumns: readonly MappedColumn<Raw>[]
  readonly #valueColumns: readonly MappedColumn<Raw>[]
  readonly #skipped: readonly string[]
  #keySchema: KeySchema
  #valueSchema: DataSchema
  /** The headers that every record has. */
  #common: readonly ConnectHeader[] = []
  #now = { ms: 0, ts_ms: 0n, ts_us: 0n, ts_ns: 0n }

  constructor(context: Context, definition: TableDefinition<Raw>) {
    const { config, logger } = context
    this.#context = context
    this.#definition = definition
    this.#topic = changeTopic(config, definition.name)
    const filter = ColumnFilter.of(config)
    const columns = definition.columns.flatMap(({ type, ...column }, index) => {
      if (type === undefined) {
        logger.warn('column-type-unsupported', { table: definition.name, column: column.name })
        return []
      }
      const base = { ...type.schema, optional: column.optional, default: column.default }
      const schema = column.initial === undefined ? base : withInitialValue(base, column.initial)
      const field = adjustName(column.name, config['field.name.adjustment.mode'])
      return { ...column, type, index, field, schema }
    })
    const hasSignals = isSignalTable(config, definition.name)
    this.#valueColumns = columns.filter(
      ({ name }) => hasSignals || !filter.hides(definition.name, name, definition.layout?.parents),
    )
    this.#skipped = config['skipped.operations'].filter((op) => !hasSignals || op !== 'c')
    const { key, problem } = selectKey(config, definition, columns, this.#valueColumns)
    this.#keyColumns = key
    for (const { name } of this.#keyColumns) {
      if (definition.identity?.includes(name) !== false) continue
      logger.warn('key-outside-replica-identity', { table: definition.name, column: name })
    }
    this.#keySchema = this.#buildKeySchema([])
    this.#valueSchema = this.#buildValueSchema()
    this.shape = {
      columns: columns
        .filter(({ name }) => this.includes(name))
        .map((column) => shapeOf(column, this.#keyColumns.includes(column))),
      key: definition.isKeyLocal ? undefined : this.#keyColumns.map(({ name }) => name),
      primaryKey: definition.primaryKey,
      omitted: definition.columns.map(({ name }) => name).filter((name) => !this.includes(name)),
      isReadable: problem === undefined && this.primaryKeyFields !== undefined,
      ...(problem && { problem }),
      layout: { columns: definition.columns.map(({ name }) => ({ name })), ...definition.layout },
    }
    this.isWithheld = problem !== undefined
  }

  get name(): string {
    return this.#definition.name
  }

  /** The table version of the next records. */
  get header(): ConnectHeader | undefined {
    return this.#common[0]
  }

  /** Sets the table version, and what was known when columns were added or joined the key. */
  stamp(header: ConnectHeader, columns: readonly ShapeColumn[] = []): void {
    if (header === this.header) return
    this.#common = [header]
    for (const { name, initial } of columns) {
      const column = initial && this.#valueColumns.find((candidate) => candidate.name === name)
      if (!column) continue
      column.schema = withInitialValue(column.schema, parseInitialValue(column.schema, initial))
    }
    this.#keySchema = this.#buildKeySchema(columns)
    this.#valueSchema = this.#buildValueSchema()
  }

  get primaryKey(): readonly string[] {
    return this.#definition.primaryKey
  }

  /** The fields of the primary key. Undefined unless there is one, and events have all of it. */
  get primaryKeyFields(): string[] | undefined {
    const columns = [...this.#keyColumns, ...this.#valueColumns]
    const fields = this.primaryKey.flatMap(
      (name) => columns.find((column) => column.name === name)?.field ?? [],
    )
    return fields.length > 0 && fields.length === this.primaryKey.length ? fields : undefined
  }

  get keyFields(): Field[] {
    return this.#keyColumns.map(({ field, type }) => ({ name: field, schema: type.schema }))
  }

  /** Converts the value of a key column. */
  convert(column: string, raw: Raw): Value {
    return this.#keyColumns.find(({ name }) => name === column)?.type.convert(raw) ?? null
  }

  /** Whether events have the column, in their key or their value. */
  includes(column: string): boolean {
    return [...this.#keyColumns, ...this.#valueColumns].some(({ name }) => name === column)
  }

  /** A row of the snapshot. */
  read(out: ConnectRecord[], row: Row<Raw>, source: EventSource): void {
    if (!this.isWithheld) this.#append(out, 'r', null, row, source)
  }

  /** `before` is null for an insert and if the log omits it. `after` is null for a delete. */
  change(
    out: ConnectRecord[],
    op: 'c' | 'u' | 'd' | 't',
    before: Row<Raw> | null,
    after: Row<Raw> | null,
    source: EventSource,
  ): void {
    if (this.#skipped.includes(op) || this.isWithheld) return
    if (op === 't') out.push(this.#event(op, absent, null, null, source, this.#truncateHeaders()))
    else this.#append(out, op, before, after, source)
  }

  /**
   * Appends the delete of an arbitrary key. An empty table has no row whose record could announce a
   * new version, but a delete is true for any of its keys.
   */
  absence(out: ConnectRecord[], source: EventSource): void {
    if (this.#skipped.includes('d') || this.#keyColumns.length === 0) return
    const cells = this.#keyColumns.map(({ field, type }) => [field, unlikelyValue(type)] as const)
    const [value, byField] = [Object.fromEntries(cells), new Map(cells)]
    const before = Object.fromEntries(
      this.#valueColumns.map((it) => [it.field, byField.get(it.field) ?? absentValue(it)]),
    )
    const key = { schema: this.#keySchema.of(value), value }
    const headers = [...this.#common, rereadHeader('absent')]
    // No tombstone follows, because a consumer of an insert-only table may reject tombstones.
    out.push(this.#event('d', key, before, null, source, headers))
  }

  /**
   * A truncate event has no key, which a compacted topic rejects. An extra header therefore offers
   * a key of nulls. The worker removes that header, and uses the key if the topic needs one.
   */
  #truncateHeaders(): readonly ConnectHeader[] {
    if (this.#keyColumns.length === 0) return this.#common
    const value = Object.fromEntries(this.#keyColumns.map(({ field }) => [field, null]))
    return [
      ...this.#common,
      { key: '__naru.truncate.key', schema: this.#keySchema.of(value), value },
    ]
  }

  #append(
    out: ConnectRecord[],
    op: string,
    before: Row<Raw> | null,
    after: Row<Raw> | null,
    source: EventSource,
  ): void {
    let key: SchemaAndValue | undefined
    try {
      key = this.#key(after ?? before)
      const oldKey = after && before && this.#hasKey(before) ? this.#key(before) : key
      const newValue = after && this.#struct(this.#valueColumns, after, true)
      const oldValue = before && this.#struct(this.#valueColumns, before)
      if (op === 'd') {
        this.#appendDelete(out, key, oldValue, source, this.#headers(before))
      } else if (oldKey !== key && stringifyJson(oldKey.value) !== stringifyJson(key.value)) {
        // The two keys may belong to different partitions, so an update cannot describe this.
        const oldHeaders = this.#headers(before, { key: '__debezium.newkey', ...key })
        this.#appendDelete(out, oldKey, oldValue, source, oldHeaders)
        const headers = this.#headers(after, { key: '__debezium.oldkey', ...oldKey })
        out.push(this.#event('c', key, null, newValue, source, headers))
      } else {
        const known = before === null || this.#unknownFields(before).length > 0 ? null : oldValue
        out.push(this.#event(op, key, known, newValue, source, this.#headers(after)))
      }
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      const column = this.#invalidColumn
      try {
        this.#context.reportError(error)
      } catch (failure) {
        if (!this.onInvalidRow?.({ table: this.name, error, key, column })) throw failure
        if (before !== null && (after === null || this.#hasKey(after)))
          this.#appendKeyDelete(out, before, after && key, source)
      }
      this.#invalidColumn = undefined
    }
  }

  /**
   * Sends a delete with only the key, if an omitted invalid change has removed that key. The later
   * reload sends only the rows that exist, so consumers would otherwise keep the row.
   */
  #appendKeyDelete(
    out: ConnectRecord[],
    before: Row<Raw>,
    newKey: SchemaAndValue | null | undefined,
    source: EventSource,
  ): void {
    const isKey = (at: number) => this.#keyColumns.some(({ index }) => index === at)
    const row = before.map((raw, at) => (isKey(at) ? raw : undefined))
    try {
      const key = this.#key(row)
      if (key === absent || stringifyJson(key.value) === stringifyJson(newKey?.value ?? null))
        return
      this.#appendDelete(
        out,
        key,
        this.#struct(this.#valueColumns, row),
        source,
        this.#headers(row),
      )
    } catch (error) {
      // The old key itself is invalid or unknown.
      if (!(error instanceof DataError)) throw error
    }
  }

  #appendDelete(
    out: ConnectRecord[],
    key: SchemaAndValue,
    before: Struct | null,
    source: EventSource,
    headers: readonly ConnectHeader[],
  ): void {
    out.push(this.#event('d', key, before, null, source, headers))
    if (this.#context.config['tombstones.on.delete'] && key !== absent) {
      out.push({ topic: this.#topic, key, value: absent, headers })
    }
  }

  #event(
    op: string,
    key: SchemaAndValue,
    before: Struct | null,
    after: Struct | null,
    source: EventSource,
    headers: readonly ConnectHeader[],
  ): ConnectRecord {
    const ms = Math.floor(this.#context.clock.now())
    if (ms !== this.#now.ms) {
      const now = BigInt(ms)
      this.#now = { ms, ts_ms: now, ts_us: now * 1000n, ts_ns: now * 1_000_000n }
    }
    const { ts_ms, ts_us, ts_ns } = this.#now
    const value = { before, after, source, transaction: null, op, ts_ms, ts_us, ts_ns }
    return { topic: this.#topic, key, value: { schema: this.#valueSchema, value }, headers }
  }

  #headers(row: Row<Raw> | null, link?: ConnectHeader): readonly ConnectHeader[] {
    const headers = link ? [link, ...this.#common] : this.#common
    const unknown = row === null ? [] : this.#unknownFields(row)
    return unknown.length === 0 ? headers : [...headers, unavailableHeader(unknown)]
  }

  #unknownFields(row: Row<Raw>): string[] {
    if (!row.includes(undefined)) return []
    return this.#valueColumns.flatMap(({ index, field }) => (row[index] === undefined ? field : []))
  }

  #hasKey(row: Row<Raw>): boolean {
    return this.#keyColumns.every(({ index }) => row[index] !== undefined)
  }

  #key(row: Row<Raw> | null): SchemaAndValue {
    if (row === null || this.#keyColumns.length === 0) return absent
    if (!this.#hasKey(row)) {
      const { name } = this.#keyColumns.find(({ index }) => row[index] === undefined) ?? {}
      throw new DataError(`The log omits the key column ${this.#definition.name}.${name}`, {
        hint: 'Log whole rows (REPLICA IDENTITY FULL), or correct message.key.columns.',
      })
    }
    const value = this.#struct(this.#keyColumns, row)
    return { schema: this.#keySchema.of(value), value }
  }

  #struct(columns: readonly MappedColumn<Raw>[], row: Row<Raw>, isAfter = false): Struct {
    const struct: Struct = {}
    for (const column of columns) {
      const raw = row[column.index]
      try {
        if (raw === undefined) {
          const placeholder = isAfter ? column.unavailable : undefined
          setOwn(struct, column.field, placeholder ?? absentValue(column))
        } else {
          const value = raw === null ? null : (column.type.convert(raw) ?? this.#zeroDate(column))
          if (value === null && !keepsNull(column.schema)) this.#allowNull(column)
          setOwn(struct, column.field, value)
        }
      } catch (cause) {
        const { message, hint = 'Omit the column with column.exclude.list.' } = cause as DataError
        this.#invalidColumn = column.name
        const subject = `${this.#definition.name}.${column.name}`
        throw new DataError(`Cannot convert column ${subject}: ${message}`, { cause, hint })
      }
    }
    return struct
  }

  /** Replaces MySQL's 0000-00-00 with null, and logs the first of each column. */
  #zeroDate({ name: column }: MappedColumn<Raw>): null {
    if (!this.#zeroDateColumns.has(column)) {
      this.#zeroDateColumns.add(column)
      this.#context.logger.warn('zero-date-replaced', { table: this.name, column })
    }
    return null
  }

  /**
   * Constraints come from the current catalog, so the log can hold nulls that predate them. The
   * default goes too, because converters and transforms would put it in place of the null.
   */
  #allowNull(column: MappedColumn<Raw>): void {
    const schema = { ...column.type.schema, optional: true }
    column.schema = withInitialValue(schema, initialValueOf(column.schema))
    this.#valueSchema = this.#buildValueSchema()
  }

  get #schemaName(): string {
    const mode = this.#context.config['schema.name.adjustment.mode']
    return this.#topic.replace(/[^.]+/g, (part) => adjustName(part, mode))
  }

  #buildKeySchema(stored: readonly ShapeColumn[]): KeySchema {
    const fields = this.#keyColumns.map((column) => ({
      name: column.field,
      schema: keySchemaOf(column),
      traits: stored.find(({ name }) => name === column.name)?.keyTraits,
    }))
    return new KeySchema(`${this.#schemaName}.Key`, fields)
  }

  #buildValueSchema(): DataSchema {
    const fields = this.#valueColumns.map(({ field, schema }) => ({ name: field, schema }))
    return envelopeSchema(this.#schemaName, fields, this.#definition.sourceSchema)
  }
}

/** Unlike `column.schema`, it depends neither on initial values nor on the rows so far. */
function keySchemaOf<Raw>(column: MappedColumn<Raw>): DataSchema {
  return { ...column.type.schema, optional: column.optional, default: column.default }
}

function shapeOf<Raw>(column: MappedColumn<Raw>, isKey: boolean): ShapeColumn {
  const { name, field, initial, type } = column
  const isKnown = initial !== undefined && initial !== unknownValue && !column.isInitialGuessed
  return {
    name,
    type: typeText(type.schema) + (field === name ? '' : ` as ${field}`),
    initial: isKnown ? formatInitialValue(type.schema, initial) : undefined,
    keyTraits: isKey ? formatKeyTraits(keySchemaOf(column)) : undefined,
  }
}

/** Omits parameters, because an enum's labels can change without the log describing the table. */
function typeText(schema: DataSchema): string {
  if (schema.type === 'array') return `${typeText(schema.items)}[]`
  if (schema.type === 'decimal') return `decimal${schema.precision ?? ''},${schema.scale}`
  return schema.name ?? schema.type
}

/** What Debezium puts in a field without a value. The event's header names those omitted. */
function absentValue<Raw>({ schema, type }: MappedColumn<Raw>): Value {
  return schema.optional ? null : (schema.default ?? type.zero ?? zeroOf(schema))
}

/** A valid key that is unlikely to be in use, where a consumer merges several tables. */
function unlikelyValue<Raw>({ schema, zero }: ColumnType<Raw>): Value {
  if (schema.name === 'io.debezium.data.Uuid') return '00000000-0000-0000-0000-000000000000'
  const lowest: Record<string, Value> = { int16: -32_768, int32: -(2 ** 31), int64: -(2n ** 31n) }
  return (schema.name === undefined ? lowest[schema.type] : undefined) ?? zero ?? zeroOf(schema)
}
