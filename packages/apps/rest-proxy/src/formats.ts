/** Embedded formats: how the bytes of a key or value appear in JSON. */

import { isUtf8 } from 'node:buffer'
import type { SerdeContext } from '@naru/client'
import { type SchemaType, SerializationError } from '@naru/serdes'
import { fromBase64, withPrefix, writerSchemaOf } from '@naru/serdes/internal'
import type { Codec } from '@naru/serdes/internal/isolated'
import type { Schemas } from './schemas/schemas.ts'

export const formats = ['binary', 'string', 'json', 'avro', 'jsonschema', 'protobuf'] as const
export type Format = (typeof formats)[number]

export const schemaTypes: Readonly<Partial<Record<Format, SchemaType>>> = {
  avro: 'AVRO',
  jsonschema: 'JSON',
  protobuf: 'PROTOBUF',
}

/** Null is an absent key or a tombstone in every format. Throws `SerializationError`. */
export function encode(data: unknown, format: Format): Buffer | null {
  if (data === undefined || data === null) return null
  if (format === 'json') return Buffer.from(JSON.stringify(data))
  if (typeof data !== 'string')
    throw new SerializationError(`${format} data must be a string; use the json format for others`)
  if (format === 'string') return Buffer.from(wellFormed('string data', data))
  try {
    return fromBase64(data)
  } catch {
    throw new SerializationError('binary data must be base64')
  }
}

/** UTF-8 would replace a lone surrogate by U+FFFD. Throws `SerializationError`. */
export function wellFormed(subject: string, text: string): string {
  if (text.isWellFormed()) return text
  throw new SerializationError(`${subject} must not have lone surrogates`)
}

/** Accounts for the bytes by which encoded data exceeds its JSON. Throws if they do not fit. */
export type ChargeExpansion = (bytes: number) => void

export async function encodeWithSchema(
  data: unknown,
  codec: Codec,
  charge: ChargeExpansion,
): Promise<Buffer | null> {
  if (data === undefined || data === null) return null
  const text = JSON.stringify(data)
  const bytes = await codec.fromJson(text)
  const expansion = bytes.length - Buffer.byteLength(text)
  if (expansion > 0) charge(expansion)
  return bytes
}

/**
 * Returns one line of JSON; a promise only in the schema formats. Topics with structured values
 * often have plain strings as keys, so a key that is not in the format is returned as a string.
 */
export function decode(
  data: Buffer | null,
  format: Format,
  schemas: Schemas,
  context: SerdeContext,
): string | Promise<string> {
  if (data === null) return 'null'
  if (format === 'binary') return `"${data.toString('base64')}"`
  if (format === 'string') return JSON.stringify(textOf(data))
  if (format === 'json') return jsonLineOf(textOf(data), context)
  const schema = writerSchemaOf(data, context)
  if (schema === undefined) {
    if (context.isKey) return JSON.stringify(textOf(data))
    throw new SerializationError('the data has no schema id')
  }
  const render = (codec: Codec) => codec.toJson(withPrefix(data, codec.id, schema.header))
  const codec = schemas.writerCodec(schema)
  return codec instanceof Promise ? codec.then(render) : render(codec)
}

function textOf(data: Buffer): string {
  if (!isUtf8(data)) throw new SerializationError('the data is not UTF-8')
  return data.toString()
}

/** Keeps the stored text, and so every digit. In valid JSON, a line break is only whitespace. */
function jsonLineOf(text: string, { isKey }: SerdeContext): string {
  try {
    JSON.parse(text)
  } catch {
    if (isKey) return JSON.stringify(text)
    throw new SerializationError('the data is not JSON')
  }
  return text.replace(/[\r\n]/g, '')
}
