/** Reads copied tables back for `naru connect verify`. */
import {
  ConnectError,
  DataError,
  RetriableError,
  type SinkRecord,
  type SinkRow,
  type SinkTable,
  type SinkTables,
} from '@naru/connect-api'
import { type SchemaAndValue, stringifyJson, type Value } from '@naru/data'
import { keyTextOf } from '@naru/relational'
import { MissingFileError, Table, type TableContext } from '../commit/table.ts'
import { type EventOptions, eventOf, fieldsOf, type Struct } from '../copy/events.ts'
import { type IcebergConfig, keepsCopies, tableSettings } from '../keys.ts'
import { initialSchema } from '../records/evolution.ts'
import { nameMatcher } from '../records/names.ts'
import { type RowConverter, rowConverter } from '../records/rows.ts'
import { currentSchema, type TableMetadata } from '../spec/metadata.ts'
import type { Row } from '../spec/partitioning.ts'
import { type Field, fileNamesOf, parsePrimitive, type Type } from '../spec/schema.ts'
import { evolutionOptions } from '../task/layout.ts'
import { type Router, routerOf } from '../task/routing.ts'
import { scanTable } from './scan.ts'

type Context = TableContext & { readonly config: IcebergConfig }

/** A field, and the type of its column or of the one that it would get. */
interface Binding {
  readonly field: string
  readonly type: Type
  /** The member of a stored row. Undefined if the column does not exist. */
  readonly stored: string | undefined
  /** The member of a converted record. */
  readonly converted: string
}

/** A batch of the reader can have 30,000 rows. */
const maxRows = 1024
/** Starts the text of a value that its column cannot hold. No column has it. */
const unknownText = '\ud800'

export function icebergCopies(context: Context): SinkTables {
  const { config, catalog } = context
  const route = routerOf(config)
  const tableOf = ({ value }: SinkRecord) => {
    const names = route(value.value)
    if (names.length > 1)
      throw new ConnectError(`The sink writes each row to ${names.join(' and ')}`)
    if (names.length === 0 || keepsCopies(config)) return names[0]
    throw new ConnectError(
      'Without iceberg.tables.upsert-mode-enabled, the sink adds a row for each change',
    )
  }
  return {
    tableOf,
    async open(sample) {
      const name = tableOf(sample) ?? ''
      return new IcebergCopy(context, { name, metadata: await catalog.load(name), route }, sample)
    },
  }
}

interface Target {
  readonly name: string
  readonly metadata: TableMetadata | undefined
  readonly route: Router
}

class IcebergCopy implements SinkTable {
  readonly keyFields: readonly string[]
  readonly valueFields: readonly string[]
  readonly otherColumns: readonly string[]
  readonly missingColumns: readonly string[]
  readonly #context: Context
  readonly #target: Target
  readonly #options: EventOptions
  readonly #key: readonly Binding[]
  readonly #values: readonly Binding[]
  readonly #columns: readonly string[]
  readonly #convert: RowConverter

  constructor(context: Context, target: Target, sample: SinkRecord) {
    const { config } = context
    const { name, metadata } = target
    const schema = metadata && currentSchema(metadata)
    const columns = schema?.fields ?? []
    this.#context = context
    this.#target = target
    this.#options = {
      cdcField: config['iceberg.tables.cdc-field'],
      idColumns: tableSettings(config, name).idColumns,
      identifiers: columns.flatMap((it) =>
        schema?.['identifier-field-ids']?.includes(it.id) ? it.name : [],
      ),
    }
    const event = eventOf(sample, this.#options)
    if (typeof event === 'string' || event.op !== 'write') {
      throw new ConnectError("The sink does not write the table's rows")
    }
    const keyFields = (fieldsOf(event.key) ?? []).filter((it) => event.keyNames.includes(it.name))
    const valueFields = (fieldsOf(event.row) ?? []).filter(
      (it) => !event.keyNames.includes(it.name),
    )
    const options = evolutionOptions(metadata?.properties ?? {}, config)
    const indexOf = options.matcher(columns)
    const storedNames = fileNamesOf(columns)
    const fields = [...keyFields, ...valueFields].map(({ name, schema }, id): Field => {
      const struct = {
        type: 'struct',
        fields: [{ name, schema: schema ?? { type: 'string' } }],
      } as const
      const inferred = () =>
        initialSchema({ schema: struct, value: {} }, options, []).fields[0]?.type
      return {
        id,
        name,
        required: false,
        type: columns[indexOf(name) ?? -1]?.type ?? inferred() ?? 'string',
      }
    })
    const convertedNames = fileNamesOf(fields)
    const bindings = fields.map(({ name: field, type }, at) => {
      const stored = storedNames[indexOf(field) ?? -1]
      return { field, type, stored, converted: convertedNames[at] as string }
    })
    this.#key = bindings.slice(0, keyFields.length)
    this.#values = bindings.slice(keyFields.length)
    this.keyFields = this.#key.map(({ field }) => field)
    this.valueFields = this.#values.map(({ field }) => field)
    this.#columns = fields.flatMap((field) => columns[indexOf(field.name) ?? -1]?.name ?? [])
    this.otherColumns = columns.flatMap((it) => (this.#columns.includes(it.name) ? [] : it.name))
    this.missingColumns = bindings.flatMap(({ field, stored }) => (stored ? [] : field))
    this.#convert = rowConverter(
      { type: 'struct', fields },
      {
        matcher: nameMatcher({}, config['iceberg.tables.schema-case-insensitive']),
        ignoresUnknownFields: true,
        replacesNullWithDefault: false,
      },
    )
  }

  rowOf(record: SinkRecord): SinkRow | undefined {
    if (!this.#target.route(record.value.value).includes(this.#target.name)) return undefined
    const event = eventOf(record, this.#options)
    if (typeof event === 'string' || (event.op !== 'write' && event.op !== 'delete'))
      return undefined
    const keyRow = this.#convert(event.key, { bytes: 0 })
    const key = this.#key.map(({ type, converted }) => keyText(type, keyRow[converted]))
    if (event.op === 'delete') return { key, values: undefined }
    const whole = this.#tryConvert(event.row)
    const values = this.#values.map(({ field, converted }) => {
      const value = (event.row.value as Struct)[field] ?? null
      const row = whole ?? this.#tryConvert({ schema: event.row.schema, value: { [field]: value } })
      // Unequal samples must stay unequal, or a field that describes the change is compared.
      return row === undefined ? unknownText + stringifyJson(value) : valueText(row[converted])
    })
    return { key, values }
  }

  async *scan(): AsyncGenerator<SinkRow[]> {
    const { catalog, config } = this.#context
    const { name, metadata: described } = this.#target
    const metadata = await catalog.load(name)
    const [before, now] = [described, metadata].map((it) => JSON.stringify(it && currentSchema(it)))
    if (before !== now)
      throw new RetriableError(`Table ${name} was altered during the verification`)
    if (metadata === undefined) return
    const table = new Table(name, metadata, this.#context)
    const toRow = (row: Row): SinkRow => ({
      key: this.#key.map(({ type, stored }) => (stored ? keyText(type, row[stored]) : null)),
      values: this.#values.map(({ stored }) => stored !== undefined && valueText(row[stored])),
    })
    try {
      for await (const rows of scanTable(
        table,
        tableSettings(config, name).branch,
        this.#columns,
      )) {
        for (let at = 0; at < rows.length; at += maxRows)
          yield rows.slice(at, at + maxRows).map(toRow)
      }
    } catch (cause) {
      throw cause instanceof MissingFileError ? new RetriableError(cause.message, { cause }) : cause
    }
  }

  #tryConvert(data: SchemaAndValue): Row | undefined {
    try {
      return this.#convert(data, { bytes: 0 })
    } catch (error) {
      if (error instanceof DataError) return undefined
      throw error
    }
  }
}

function valueText(value: unknown): string | null {
  if (value === null || value === undefined) return null
  if (typeof value !== 'object') return Object.is(value, -0) ? '-0' : String(value)
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex')
  if (Array.isArray(value)) return JSON.stringify(value.map(valueText))
  const members = Object.entries(value).map(([name, it]) => JSON.stringify([name, valueText(it)]))
  return `{${members.sort()}}`
}

const timeSchemas = {
  date: { type: 'int32', name: 'io.debezium.time.Date' },
  time: { type: 'int64', name: 'io.debezium.time.MicroTime' },
  timestamp: { type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
  timestamptz: { type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
} as const

/** As `RowKey` specifies, so that the source can find the row. */
function keyText(type: Type, value: unknown): string | null {
  const text = valueText(value)
  if (text === null || typeof type !== 'string') return text
  if (type === 'uuid') return text.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  if (Object.hasOwn(timeSchemas, type)) {
    return keyTextOf(timeSchemas[type as keyof typeof timeSchemas], value as Value)
  }
  const primitive = type.startsWith('decimal') ? parsePrimitive(type) : undefined
  if (primitive?.kind !== 'decimal') return text
  return keyTextOf({ type: 'decimal', scale: primitive.scale }, `${text}e${-primitive.scale}`)
}
