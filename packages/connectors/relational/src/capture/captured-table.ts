import { isDeepStrictEqual } from 'node:util'
import {
  ConnectError,
  type ConnectHeader,
  type ConnectRecord,
  DataError,
  type SourceTaskContext,
} from '@naru/connect-api'
import type { DataSchema, SchemaAndValue, Value } from '@naru/data'
import type { CaptureConfig, captureKeys } from './capture-config.ts'
import type { ColumnType } from './column-types.ts'
import { type EventSource, envelopeSchema, zeroOf } from './envelope.ts'
import { nameFilter, parseKeyColumns } from './filters.ts'

export interface Column<Raw> {
  readonly name: string
  /** Undefined if the type is not supported. Such a column is omitted. */
  readonly type: ColumnType<Raw> | undefined
  readonly optional: boolean
  readonly default?: Value | undefined
  /** Replaces a value that the log omits because it did not change. */
  readonly unavailable?: Value | undefined
}

/** The values of all columns. `undefined` is an unchanged value that the log omits. */
export type Row<Raw> = readonly (Raw | null | undefined)[]

export interface TableDefinition<Raw> {
  /** `schema.table` or `database.table`. */
  readonly name: string
  readonly columns: readonly Column<Raw>[]
  readonly primaryKey: readonly string[]
  readonly sourceSchema: DataSchema
}

type Context = Pick<
  SourceTaskContext<typeof captureKeys>,
  'config' | 'clock' | 'logger' | 'reportError'
>
type Struct = Record<string, Value>

interface MappedColumn<Raw> extends Column<Raw> {
  readonly type: ColumnType<Raw>
  readonly index: number
  schema: DataSchema
}

const absent: SchemaAndValue = { schema: null, value: null }

/** Turns the rows of one version of a table into change events, which it appends to `out`. */
export class CapturedTable<Raw> {
  readonly #context: Context
  readonly #definition: TableDefinition<Raw>
  readonly #topic: string
  readonly #keyColumns: readonly MappedColumn<Raw>[]
  readonly #valueColumns: readonly MappedColumn<Raw>[]
  readonly #requiredColumns: readonly MappedColumn<Raw>[]
  #schemas: { key: DataSchema; value: DataSchema }
  #now = { ms: 0, ts_ms: 0n, ts_us: 0n, ts_ns: 0n }

  constructor(context: Context, definition: TableDefinition<Raw>) {
    const { config, logger } = context
    this.#context = context
    this.#definition = definition
    this.#topic = `${config['topic.prefix']}.${definition.name}`.replace(/[^\w.-]/g, '_')
    const isIncluded = nameFilter(config['column.include.list'], config['column.exclude.list'])
    const columns = definition.columns.flatMap(({ type, ...column }, index) => {
      if (type === undefined) {
        logger.warn('column-type-unsupported', { table: definition.name, column: column.name })
        return []
      }
      const schema = { ...type.schema, optional: column.optional, default: column.default }
      return { ...column, type, index, schema }
    })
    this.#keyColumns = keyNames(config, definition).map((name) => {
      const column = columns.find((candidate) => candidate.name === name)
      if (column !== undefined) return column
      throw new ConnectError(`Key column ${name} of ${definition.name} has an unsupported type`, {
        hint: 'Choose another key with message.key.columns, or exclude the table.',
      })
    })
    this.#valueColumns = columns.filter(({ name }) => isIncluded(`${definition.name}.${name}`))
    this.#requiredColumns = columns.filter(({ optional }) => !optional)
    this.#schemas = this.#buildSchemas()
  }

  /** A row of the snapshot. */
  read(out: ConnectRecord[], row: Row<Raw>, source: EventSource): void {
    this.#append(out, 'r', null, row, source)
  }

  /** `before` is null for an insert and if the log omits it. `after` is null for a delete. */
  change(
    out: ConnectRecord[],
    op: 'c' | 'u' | 'd' | 't',
    before: Row<Raw> | null,
    after: Row<Raw> | null,
    source: EventSource,
  ): void {
    if (this.#context.config['skipped.operations'].includes(op)) return
    this.#append(out, op, before, after, source)
  }

  #append(
    out: ConnectRecord[],
    op: string,
    before: Row<Raw> | null,
    after: Row<Raw> | null,
    source: EventSource,
  ): void {
    try {
      if (after !== null) this.#allowNulls(after)
      const oldValue = before && this.#struct(this.#valueColumns, before)
      const newValue = after && this.#struct(this.#valueColumns, after)
      const oldKey = this.#key(before)
      const key = after === null ? oldKey : this.#key(after)
      if (op === 'd') {
        this.#appendDelete(out, key, oldValue, source)
      } else if (before !== null && !isDeepStrictEqual(oldKey.value, key.value)) {
        // The two keys may belong to different partitions, so an update cannot describe this.
        this.#appendDelete(out, oldKey, oldValue, source, [{ key: '__debezium.newkey', ...key }])
        const headers = [{ key: '__debezium.oldkey', ...oldKey }]
        out.push(this.#event('c', key, null, newValue, source, headers))
      } else {
        out.push(this.#event(op, key, oldValue, newValue, source))
      }
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      this.#context.reportError(error)
    }
  }

  #appendDelete(
    out: ConnectRecord[],
    key: SchemaAndValue,
    before: Struct | null,
    source: EventSource,
    headers?: ConnectHeader[],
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
    headers?: ConnectHeader[],
  ): ConnectRecord {
    const ms = Math.floor(this.#context.clock.now())
    if (ms !== this.#now.ms) {
      const now = BigInt(ms)
      this.#now = { ms, ts_ms: now, ts_us: now * 1000n, ts_ns: now * 1_000_000n }
    }
    const { ts_ms, ts_us, ts_ns } = this.#now
    const value = { before, after, source, transaction: null, op, ts_ms, ts_us, ts_ns }
    return { topic: this.#topic, key, value: { schema: this.#schemas.value, value }, headers }
  }

  #key(row: Row<Raw> | null): SchemaAndValue {
    if (row === null || this.#keyColumns.length === 0) return absent
    return { schema: this.#schemas.key, value: this.#struct(this.#keyColumns, row) }
  }

  #struct(columns: readonly MappedColumn<Raw>[], row: Row<Raw>): Struct {
    const struct: Struct = {}
    for (const column of columns) {
      const raw = row[column.index]
      try {
        const value =
          raw === undefined ? column.unavailable : raw === null ? null : column.type.convert(raw)
        struct[column.name] = value ?? absentValue(column)
      } catch (cause) {
        const { message, hint = 'Omit the column with column.exclude.list.' } = cause as DataError
        const subject = `${this.#definition.name}.${column.name}`
        throw new DataError(`Cannot convert column ${subject}: ${message}`, { cause, hint })
      }
    }
    return struct
  }

  /** Constraints come from the current catalog, so the log can hold nulls that predate them. */
  #allowNulls(row: Row<Raw>): void {
    for (const column of this.#requiredColumns) {
      if (row[column.index] !== null || column.schema.optional) continue
      column.schema = { ...column.type.schema, optional: true }
      this.#schemas = this.#buildSchemas()
    }
  }

  #buildSchemas(): { key: DataSchema; value: DataSchema } {
    const isAvro = this.#context.config['schema.name.adjustment.mode'] === 'avro'
    const name = isAvro ? this.#topic.replace(/-|(?<=^|\.)(?=\d)/g, '_') : this.#topic
    const fields = (columns: readonly MappedColumn<Raw>[]) =>
      columns.map((column) => ({ name: column.name, schema: column.schema }))
    return {
      key: { type: 'struct', name: `${name}.Key`, fields: fields(this.#keyColumns) },
      value: envelopeSchema(name, fields(this.#valueColumns), this.#definition.sourceSchema),
    }
  }
}

/** What stands for a column that the log omits, such as a non-key column of a deleted row. */
function absentValue<Raw>({ schema, type }: MappedColumn<Raw>): Value {
  return schema.optional ? null : (schema.default ?? type.zero ?? zeroOf(schema))
}

function keyNames<Raw>(config: CaptureConfig, table: TableDefinition<Raw>): readonly string[] {
  const overrides = parseKeyColumns(config['message.key.columns'])
  const override = overrides.find((entry) => entry.table.test(table.name))
  if (override === undefined) return table.primaryKey
  return override.columns.flatMap((pattern) => {
    const names = table.columns.map(({ name }) => name).filter((name) => pattern.test(name))
    if (names.length > 0) return names
    throw new ConnectError(`No column of ${table.name} matches ${pattern.source}`, {
      hint: 'Correct message.key.columns.',
    })
  })
}
