/** The schemas of Debezium's change events. */
import type { ConnectRecord } from '@naru/connect-api'
import { type DataSchema, Decimal, type Field, Temporal, type Value } from '@naru/data'
import type { CaptureConfig } from './capture-config.ts'
import { enumType } from './column-types.ts'

/** The `source` block of an event. */
export type EventSource = Record<string, Value>

/** The Debezium release whose event format is produced. */
const formatVersion = '3.7.1.Final'

const string = { type: 'string' } as const
const int64 = { type: 'int64' } as const
const optionalInt64 = { type: 'int64', optional: true } as const
const snapshotMarks = [
  'true',
  'first',
  'first_in_data_collection',
  'last_in_data_collection',
  'last',
  'false',
  'incremental',
]

function fieldsOf(schemas: Readonly<Record<string, DataSchema>>): Field[] {
  return Object.entries(schemas).map(([name, schema]) => ({ name, schema }))
}

/** The schema of the `source` block: the common fields, followed by the connector's own. */
export function sourceSchema(
  connector: string,
  ownFields: Readonly<Record<string, DataSchema>>,
): DataSchema {
  const fields = fieldsOf({
    version: string,
    connector: string,
    name: string,
    ts_ms: int64,
    snapshot: { ...enumType(snapshotMarks).schema, optional: true, default: 'false' },
    db: string,
    sequence: { type: 'string', optional: true },
    ts_us: optionalInt64,
    ts_ns: optionalInt64,
    ...ownFields,
  })
  return { type: 'struct', name: `io.debezium.connector.${connector}.Source`, version: 1, fields }
}

/** The common fields of the `source` block. `micros` is the time of the change. */
export function sourceFields(
  connector: string,
  config: Pick<CaptureConfig, 'topic.prefix'>,
  db: string,
  micros: bigint,
): EventSource {
  return {
    version: formatVersion,
    connector,
    name: config['topic.prefix'],
    ts_ms: micros / 1000n,
    snapshot: 'false',
    db,
    sequence: null,
    ts_us: micros,
    ts_ns: micros * 1000n,
  }
}

export const transactionSchema: DataSchema = {
  type: 'struct',
  name: 'event.block',
  version: 1,
  optional: true,
  fields: fieldsOf({ id: string, total_order: int64, data_collection_order: int64 }),
}

export function envelopeSchema(name: string, columns: Field[], source: DataSchema): DataSchema {
  const row = { type: 'struct', name: `${name}.Value`, optional: true, fields: columns } as const
  const fields = fieldsOf({
    before: row,
    after: row,
    source,
    transaction: transactionSchema,
    op: string,
    ts_ms: optionalInt64,
    ts_us: optionalInt64,
    ts_ns: optionalInt64,
  })
  return { type: 'struct', name: `${name}.Envelope`, version: 2, fields }
}

/** The value of a change event. */
export interface ChangeEvent {
  readonly op: string
  readonly before: Record<string, Value> | null
  readonly after: Record<string, Value> | null
  readonly source: EventSource
  transaction: Value
}

/** Undefined for any other record, such as a tombstone. */
export function changeEventOf({ value: { value } }: ConnectRecord): ChangeEvent | undefined {
  const event = value as unknown as ChangeEvent | null
  return event?.op === undefined ? undefined : event
}

/** `schema.table`, or in MySQL `database.table`. */
export function tableNameOf(source: EventSource): string {
  return `${source['schema'] ?? source['db']}.${source['table']}`
}

const transactionKey: DataSchema = {
  type: 'struct',
  name: 'io.debezium.connector.common.TransactionMetadataKey',
  version: 1,
  fields: fieldsOf({ id: string }),
}
const tableCount: DataSchema = {
  type: 'struct',
  name: 'event.collection',
  version: 1,
  optional: true,
  fields: fieldsOf({ data_collection: string, event_count: int64 }),
}
const transactionValue: DataSchema = {
  type: 'struct',
  name: 'io.debezium.connector.common.TransactionMetadataValue',
  version: 1,
  fields: fieldsOf({
    status: string,
    id: string,
    event_count: optionalInt64,
    data_collections: { type: 'array', items: tableCount, optional: true },
    ts_ms: int64,
  }),
}

export function transactionEvent(
  config: CaptureConfig,
  status: 'BEGIN' | 'END',
  transaction: { id: string; timestampMs: number; total: number; counts: Map<string, number> },
): ConnectRecord {
  const { id, timestampMs, total, counts } = transaction
  const tables = [...counts].map(([name, count]) => ({
    data_collection: name,
    event_count: BigInt(count),
  }))
  const value = {
    status,
    id,
    event_count: status === 'END' ? BigInt(total) : null,
    data_collections: status === 'END' ? tables : null,
    ts_ms: BigInt(timestampMs),
  }
  return {
    topic: [config['topic.prefix'], config['topic.transaction']].join(config['topic.delimiter']),
    key: { schema: transactionKey, value: { id } },
    value: { schema: transactionValue, value },
  }
}

const heartbeatKey: DataSchema = {
  type: 'struct',
  name: 'io.debezium.connector.common.ServerNameKey',
  version: 1,
  fields: fieldsOf({ serverName: string }),
}
const heartbeatValue: DataSchema = {
  type: 'struct',
  name: 'io.debezium.connector.common.Heartbeat',
  version: 1,
  fields: fieldsOf({ ts_ms: int64 }),
}

export function heartbeat(
  config: Pick<CaptureConfig, 'topic.prefix' | 'topic.delimiter' | 'topic.heartbeat.prefix'>,
  nowMs: number,
): ConnectRecord {
  return {
    topic: [config['topic.heartbeat.prefix'], config['topic.prefix']].join(
      config['topic.delimiter'],
    ),
    key: { schema: heartbeatKey, value: { serverName: config['topic.prefix'] } },
    value: { schema: heartbeatValue, value: { ts_ms: BigInt(Math.floor(nowMs)) } },
  }
}

const zeroValues: Record<Exclude<DataSchema['type'], 'struct'>, Value> = {
  boolean: false,
  int8: 0,
  int16: 0,
  int32: 0,
  int64: 0n,
  float32: 0,
  float64: 0,
  string: '',
  bytes: Buffer.alloc(0),
  decimal: new Decimal(0),
  date: new Temporal.PlainDate(1970, 1, 1),
  time: new Temporal.PlainTime(),
  timestamp: new Temporal.Instant(0n),
  array: [],
  map: {},
}

export function zeroOf(schema: DataSchema): Value {
  if (schema.optional) return null
  if (schema.type !== 'struct') return zeroValues[schema.type]
  return Object.fromEntries(schema.fields.map((field) => [field.name, zeroOf(field.schema)]))
}
