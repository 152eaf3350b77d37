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
  config: CaptureConfig,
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

const transactionSchema: DataSchema = {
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

export function heartbeat(config: CaptureConfig, nowMs: number): ConnectRecord {
  return {
    topic: `${config['topic.heartbeat.prefix']}.${config['topic.prefix']}`,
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
