import { isUtf8 } from 'node:buffer'
import { parseJson, SerializationError, stringifyJson, type Value } from '@naru/serdes'
import { isStruct, memoize } from '@naru/serdes/internal'
import { LRUCache } from 'lru-cache'
import { fromEnvelopeSchema, toEnvelopeSchema } from '../json/envelope-schema.ts'
import { jsonReader } from '../json/reader.ts'
import { type JsonOptions, jsonWriter } from '../json/writer.ts'
import type { DataSchema, SchemaAndValue } from '../schema.ts'
import { reporting } from '../values/paths.ts'
import { nullData, type SyncConverter } from './converter.ts'

/** The options of `jsonConverter`. */
export interface JsonConverterOptions extends JsonOptions {
  /** Whether documents are `{"schema": ..., "payload": ...}` envelopes. Defaults to true. */
  readonly schemasEnable?: boolean | undefined
}

const schemaLabel = '{"schema":'
const payloadLabel = ',"payload":'

/**
 * Kafka's `JsonConverter`. Empty bytes are read as a tombstone. With `schemasEnable`, a document
 * that is not an envelope fails with `SerializationError`; without it, values are read schemaless.
 *
 * @example
 * ```ts
 * import { jsonConverter } from '@naru/data'
 *
 * const converter = jsonConverter({ schemasEnable: false })
 * const { value } = converter.deserialize('orders', Buffer.from('{"id":7}'))
 * ```
 */
export function jsonConverter(options: JsonConverterOptions = {}): SyncConverter {
  const { schemasEnable = true } = options
  const compile = (schema: DataSchema | null) => {
    const write = jsonWriter(schema, options)
    if (!schemasEnable) return (value: Value) => Buffer.from(write(value))
    const schemaText = JSON.stringify(schema && toEnvelopeSchema(schema, options))
    const prefix = Buffer.from(schemaLabel + schemaText + payloadLabel)
    return (value: Value) => append(prefix, `${write(value)}}`)
  }
  const encoderOf = memoize((schema: DataSchema) => compile(schema))
  const encodeSchemaless = compile(null)
  const decode = schemasEnable
    ? envelopeDecoder(options)
    : (text: string) => ({ schema: null, value: parse(text) })
  return {
    serialize(_topic, { schema, value }) {
      if (value === null) return null
      return schema === null ? encodeSchemaless(value) : encoderOf(schema)(value)
    },
    deserialize(_topic, bytes) {
      if (bytes === null || bytes.length === 0) return nullData
      if (!isUtf8(bytes)) throw new SerializationError('expected JSON, got invalid UTF-8')
      return decode(bytes.toString())
    },
  }
}

function append(prefix: Buffer, text: string): Buffer {
  const bytes = Buffer.allocUnsafe(prefix.length + Buffer.byteLength(text))
  bytes.set(prefix)
  bytes.write(text, prefix.length)
  return bytes
}

const parse = reporting(parseJson)
const print = reporting(stringifyJson)

function envelopeDecoder(options: JsonOptions): (text: string) => SchemaAndValue {
  const schemas = new LRUCache<string, DataSchema>({
    max: 1000,
    maxSize: 16 << 20,
    sizeCalculation: (_, text) => text.length,
  })
  const typed = (schema: DataSchema, payload: Value) => ({
    schema,
    value: payload === null ? null : jsonReader(schema, options)(payload),
  })

  /** Most of an envelope is its schema. If that text is known, only the payload is parsed. */
  function decodeKnown(text: string): SchemaAndValue | undefined {
    const end = text.startsWith(schemaLabel) && text.endsWith('}') ? text.indexOf(payloadLabel) : -1
    const schema = end < 0 ? undefined : schemas.get(text.slice(schemaLabel.length, end))
    try {
      return schema && typed(schema, parseJson(text.slice(end + payloadLabel.length, -1)))
    } catch {
      // Decoding the whole envelope gives the precise error.
      return undefined
    }
  }

  function decodeFully(text: string): SchemaAndValue {
    const envelope = parse(text)
    const { schema: json, payload, ...others } = (isStruct(envelope) ? envelope : {}) as Envelope
    if (json === undefined || payload === undefined || Object.keys(others).length > 0) {
      throw new SerializationError(
        'expected an object with only "schema" and "payload". For plain JSON, set schemas.enable=false',
      )
    }
    if (json === null) return { schema: null, value: payload }
    const key = print(json)
    const schema = schemas.get(key) ?? fromEnvelopeSchema(json)
    schemas.set(key, schema)
    return typed(schema, payload)
  }

  return (text) => decodeKnown(text) ?? decodeFully(text)
}

type Envelope = Partial<Record<'schema' | 'payload', Value>>
