import { isUtf8 } from 'node:buffer'
import type { BatchRecord, SerdeContext } from '@naru/client'
import {
  type DataSchema,
  RegistryConverter,
  type SchemaAndValue,
  SerializationError,
} from '@naru/data'
import { type SchemaRegistryClient, SchemaRegistryError } from '@naru/serdes'
import { detectWriterSchema, hasSchemaIdHeader } from '@naru/serdes/internal'
import { blobText, toJson } from './column-types.ts'

/** How the type of a value is found: from its schema, or by inference over all similar values. */
export type Shape = DataSchema | 'json-object' | 'json-value' | 'undecodable' | 'empty'

export interface Decoded {
  readonly shape: Shape
  /** One line of JSON. */
  readonly json: string
}

const schemaNotFound = 40403

/** Any other error of the registry says nothing about the record. */
export const isUnknownSchema = (error: unknown) =>
  error instanceof SchemaRegistryError && error.errorCode === schemaNotFound

const empty: Decoded = { shape: 'empty', json: 'null' }

/** Detects the format of each key and value. Returns a promise only until a schema is cached. */
export class RecordDecoder {
  readonly #keys: RegistryConverter | undefined
  readonly #values: RegistryConverter | undefined

  constructor(registry: SchemaRegistryClient | undefined) {
    const options = { schemaType: 'AVRO', lossless: true, exactTypes: true } as const
    this.#keys = registry && new RegistryConverter(registry, { ...options, isKey: true })
    this.#values = registry && new RegistryConverter(registry, { ...options, isKey: false })
  }

  /** Throws if the registry is unavailable, or if a schema is unusable. */
  value(topic: string, { value, headers }: BatchRecord): Decoded | Promise<Decoded> {
    if (value === null) return empty
    return this.#decodeWithSchema(value, { topic, isKey: false, headers }) ?? decodeJson(value)
  }

  /** A JSON string: the text of the key, or its JSON if it has a schema. */
  key(topic: string, { key, headers }: BatchRecord): string | Promise<string> {
    if (key === null) return 'null'
    const decoded = this.#decodeWithSchema(key, { topic, isKey: true, headers }) ?? undecodable(key)
    return decoded instanceof Promise ? decoded.then(asText) : asText(decoded)
  }

  #decodeWithSchema(bytes: Buffer, context: SerdeContext): Decoded | Promise<Decoded> | undefined {
    if (!hasSchemaIdHeader(context) && !detectWriterSchema(bytes, context)) return undefined
    const converter = context.isKey ? this.#keys : this.#values
    if (converter === undefined) return undecodable(bytes)
    const recover = (error: unknown) => {
      if (isUnknownSchema(error) || error instanceof SerializationError) return undecodable(bytes)
      throw error
    }
    try {
      const data = converter.deserialize(context.topic, bytes, context.headers)
      return data instanceof Promise ? data.then(withShape).catch(recover) : withShape(data)
    } catch (error) {
      return recover(error)
    }
  }
}

function withShape({ schema, value }: SchemaAndValue): Decoded {
  return { shape: schema ?? 'json-value', json: toJson(value) }
}

function asText({ json }: Decoded): string {
  return json.startsWith('"') ? json : JSON.stringify(json)
}

/** Keeps the original text, so that numbers stay exact. */
function decodeJson(bytes: Buffer): Decoded {
  if (!isUtf8(bytes)) return undecodable(bytes)
  const text = bytes.toString()
  try {
    const value = JSON.parse(text)
    if (value === null || /^\s*\{\s*\}/.test(text)) return empty
    const shape = typeof value === 'object' && !Array.isArray(value) ? 'json-object' : 'json-value'
    // In valid JSON, a line break can only be whitespace.
    return { shape, json: text.replaceAll('\n', ' ') }
  } catch {
    return undecodable(bytes)
  }
}

function undecodable(bytes: Buffer): Decoded {
  const text = isUtf8(bytes) && !bytes.includes(0) ? bytes.toString() : blobText(bytes)
  return { shape: 'undecodable', json: JSON.stringify(text) }
}
