import { SerializationError, type Value } from '@naru/serdes'
import type { DataSchema, PrimitiveType } from '../schema.ts'
import { displayText } from '../values/display.ts'
import { reporting } from '../values/paths.ts'
import { hasType, typeMismatch } from '../values/validate.ts'
import type { SyncConverter } from './converter.ts'

/** The character encodings of `stringConverter`. */
export type TextEncoding = 'utf8' | 'latin1' | 'utf16le'

/** Writes any value as text, and reads strings. Malformed text is not rejected. */
export function stringConverter(encoding: TextEncoding = 'utf8'): SyncConverter {
  const schema: DataSchema = { type: 'string', optional: true }
  const display = reporting(displayText)
  return {
    serialize: (_topic, data) =>
      data.value === null ? null : Buffer.from(display(data), encoding),
    deserialize: (_topic, bytes) => ({ schema, value: bytes?.toString(encoding) ?? null }),
  }
}

function scalarConverter<T extends Value>(
  type: PrimitiveType,
  encode: (value: T) => Buffer,
  decode: (bytes: Buffer) => T,
): SyncConverter {
  const schema: DataSchema = { type, optional: true }
  return {
    serialize(_topic, data) {
      if (data.value === null) return null
      if (data.schema !== null && data.schema.type !== type) {
        throw new SerializationError(`expected a schema of type ${type}, got ${data.schema.type}`)
      }
      const isSmallLong = type === 'int64' && Number.isSafeInteger(data.value)
      const value = isSmallLong ? BigInt(data.value as number) : data.value
      if (hasType[type](value)) return encode(value as T)
      throw new SerializationError(typeMismatch(schema, value).message)
    },
    deserialize: (_topic, bytes) => ({ schema, value: bytes && decode(bytes) }),
  }
}

const unchanged = (bytes: Buffer) => bytes

/** Passes bytes through without copying. Another type fails with `SerializationError`. */
export const byteArrayConverter = scalarConverter('bytes', unchanged, unchanged)

function fixedSize<T extends Value>(
  type: PrimitiveType,
  size: number,
  write: (bytes: Buffer, value: T) => void,
  read: (bytes: Buffer) => T,
): SyncConverter {
  const encode = (value: T) => {
    const bytes = Buffer.allocUnsafe(size)
    write(bytes, value)
    return bytes
  }
  return scalarConverter(type, encode, (bytes) => {
    if (bytes.length === size) return read(bytes)
    throw new SerializationError(`expected ${size} bytes for ${type}, got ${bytes.length}`)
  })
}

const integer = (type: PrimitiveType, size: number) =>
  fixedSize<number>(
    type,
    size,
    (bytes, value) => bytes.writeIntBE(value, 0, size),
    (bytes) => bytes.readIntBE(0, size),
  )

const numberConverters = {
  int16: integer('int16', 2),
  int32: integer('int32', 4),
  int64: fixedSize<bigint>(
    'int64',
    8,
    (bytes, value) => bytes.writeBigInt64BE(value),
    (bytes) => bytes.readBigInt64BE(),
  ),
  float32: fixedSize<number>(
    'float32',
    4,
    (bytes, value) => bytes.writeFloatBE(value),
    (bytes) => bytes.readFloatBE(),
  ),
  float64: fixedSize<number>(
    'float64',
    8,
    (bytes, value) => bytes.writeDoubleBE(value),
    (bytes) => bytes.readDoubleBE(),
  ),
}

/**
 * Converts big-endian numbers, like Kafka's serializers. A schema or value of another type, or
 * bytes of the wrong length, fail with `SerializationError`.
 */
export function numberConverter(type: keyof typeof numberConverters): SyncConverter {
  return numberConverters[type]
}

/** Converts a boolean to one byte, 0 or 1. Any other data fails with `SerializationError`. */
export const booleanConverter = fixedSize<boolean>(
  'boolean',
  1,
  (bytes, value) => bytes.writeUInt8(Number(value)),
  ([byte]) => {
    if (byte === 0 || byte === 1) return byte === 1
    throw new SerializationError(`expected 0 or 1 for a boolean, got ${byte}`)
  },
)
