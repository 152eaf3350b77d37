/** Encodes the inputs of a case and decodes its outputs, without the engine's serdes. */
import { compileDataCodec } from '@naru/data'
import { type SchemaRegistryClient, schemaIdOf } from '@naru/serdes'
import { generateSchema, type Payload, payloadsOf, type Source } from '@naru/sql'
import { toJson, toValue } from './case-values.ts'
import { type CaseRecord, type Json, Numeral, parseExact } from './cases.ts'
import { matches } from './matching.ts'

export interface RawRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestamp: number
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
}

/** The stream or table on a topic, which decides the formats. */
export interface TopicFormat {
  readonly source: Source
  readonly registry: SchemaRegistryClient
}

async function codecOf(payload: Payload, { source, registry }: TopicFormat, data?: Buffer) {
  const { format, isKey } = payload
  if (format.name === 'PROTOBUF_NOSR') {
    return compileDataCodec({ schemaType: 'PROTOBUF', schema: generateSchema(payload).schema })
  }
  const schemaId =
    (data && schemaIdOf(data)) ??
    (await registry.getVersion(`${source.topic}-${isKey ? 'key' : 'value'}`)).id
  const messageName = format.name === 'PROTOBUF' ? format.schemaName : undefined
  return compileDataCodec(await registry.resolve(await registry.getSchema(schemaId)), {
    schemaId,
    messageName,
  })
}

function int64(value: Json): Buffer {
  const data = Buffer.alloc(8)
  data.writeBigInt64BE(BigInt(String(value)))
  return data
}

async function encode(json: Json, payload: Payload, topic: TopicFormat): Promise<Buffer | null> {
  if (json === null) return null
  const { name } = payload.format
  const kind = payload.columns[0]?.type.kind
  if (name === 'JSON') return Buffer.from(JSON.stringify(json))
  if (name === 'DELIMITED' || kind === undefined) return Buffer.from(String(json))
  if (name !== 'KAFKA') {
    const codec = await codecOf(payload, topic)
    return codec.encode(toValue(json, codec.schema))
  }
  if (kind === 'STRING' || kind === 'BYTES')
    return Buffer.from(String(json), kind === 'BYTES' ? 'base64' : 'utf8')
  if (kind !== 'DOUBLE') return int64(json).subarray(kind === 'INTEGER' ? 4 : 0)
  return Buffer.from(new Float64Array([Number(json)]).buffer).reverse()
}

async function decode(data: Buffer | null, payload: Payload, topic: TopicFormat): Promise<Json> {
  if (data === null) return null
  const { name } = payload.format
  const kind = payload.columns[0]?.type.kind
  if (name === 'JSON') return parseExact(data.toString())
  if (name === 'DELIMITED' || kind === undefined) return data.toString()
  if (name !== 'KAFKA') {
    const { schema, value } = (await codecOf(payload, topic, data)).read(data)
    const json = toJson(value, schema ?? { type: 'string' })
    const bytesFields =
      schema?.type === 'struct'
        ? schema.fields.filter((field) => field.schema.type === 'bytes')
        : []
    for (const field of bytesFields) (json as Record<string, Json>)[field.name] ||= null
    return json
  }
  if (kind === 'STRING' || kind === 'BYTES')
    return data.toString(kind === 'BYTES' ? 'base64' : 'utf8')
  if (kind === 'DOUBLE') return new Numeral(String(data.readDoubleBE()), 'double')
  return new Numeral(String(kind === 'INTEGER' ? data.readInt32BE() : data.readBigInt64BE()))
}

function windowBytes({ window }: CaseRecord): Buffer {
  if (window === undefined) return Buffer.alloc(0)
  const bounds =
    window.type.toLowerCase() === 'session' ? [window.end, window.start] : [window.start]
  return Buffer.concat(bounds.map(int64))
}

function headersOf({ headers = [] }: CaseRecord): RawRecord['headers'] {
  return headers.map(({ KEY, VALUE }) => ({
    key: KEY,
    value: VALUE === null ? null : Buffer.from(VALUE, 'base64'),
  }))
}

export async function encodeRecord(record: CaseRecord, topic: TopicFormat): Promise<RawRecord> {
  const [keyPayload, valuePayload] = payloadsOf(topic.source)
  const key = await encode(record.key ?? null, keyPayload, topic)
  return {
    key: key && Buffer.concat([key, windowBytes(record)]),
    value: await encode(record.value ?? null, valuePayload, topic),
    timestamp: Number(record.timestamp ?? 0),
    headers: headersOf(record),
  }
}

/** A record as a case would write it. */
export async function decodeRecord(record: RawRecord, topic: TopicFormat) {
  const [keyPayload, valuePayload] = payloadsOf(topic.source)
  const { window } = topic.source
  const suffix = window === undefined ? 0 : window.sizeMs === undefined ? 16 : 8
  const { key, value, timestamp, headers } = record
  const bound = (offset: number) => Number(key?.readBigInt64BE(key.length - offset))
  return {
    key: await decode(key?.subarray(0, key.length - suffix) ?? null, keyPayload, topic),
    value: await decode(value, valuePayload, topic),
    timestamp,
    window: window &&
      key && {
        start: bound(8),
        end: window.sizeMs === undefined ? bound(16) : bound(8) + window.sizeMs,
      },
    headers: headers.map((header) => ({
      KEY: header.key,
      VALUE: header.value?.toString('base64') ?? null,
    })),
  }
}

export function recordMatches(
  expected: CaseRecord,
  actual: Awaited<ReturnType<typeof decodeRecord>>,
  isExact = true,
): boolean {
  const boundsOf = (window?: { start: unknown; end: unknown } | null) =>
    `${window?.start} ${window?.end}`
  const headerText = (headers: CaseRecord['headers'] = []) =>
    JSON.stringify(headers.map(({ KEY, VALUE }) => [KEY, VALUE]))
  return (
    matches(expected.key ?? null, actual.key, isExact) &&
    matches(expected.value ?? null, actual.value, isExact) &&
    boundsOf(expected.window) === boundsOf(actual.window) &&
    headerText(expected.headers) === headerText(actual.headers) &&
    Number(expected.timestamp ?? actual.timestamp) === actual.timestamp
  )
}
