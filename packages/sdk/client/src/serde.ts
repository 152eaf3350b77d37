import { decodeUtf8, encodeUtf8 } from '@naru/base'
import type { RecordHeader } from '@naru/records'

/** Describes the record whose key or value is being converted. */
export interface SerdeContext {
  readonly topic: string
  readonly isKey: boolean
  readonly headers?: readonly RecordHeader[] | undefined
}

/** Encodes keys or values. A null key or value bypasses it. */
export interface Serializer<T> {
  /**
   * Returns the bytes of a value. An error fails the record's send. Return a promise only when
   * necessary, such as on a schema cache miss.
   */
  serialize(value: T, context: SerdeContext): Buffer | Promise<Buffer>
}

/** Decodes keys or values. A null key or value bypasses it. */
export interface Deserializer<T> {
  /**
   * Returns the value of `data`, which is a view of a fetch response. A consumer wraps an error in
   * a `DeserializationError`. An error with `retriable: true` stands for an outage, and never makes
   * a consumer skip the record. Return a promise only when necessary, such as on a cache miss.
   */
  deserialize(data: Buffer, context: SerdeContext): T | Promise<T>
}

/** A serializer and a deserializer of the same type. */
export type Serde<T> = Serializer<T> & Deserializer<T>

/** A serde that never returns a promise and needs no context. */
export interface SyncSerde<T> {
  /** Returns the bytes of a value, or throws if it cannot be encoded. */
  serialize(value: T): Buffer
  /** Returns the value of `data`, or throws if it is malformed. */
  deserialize(data: Buffer): T
}

function fixedSize<T>(
  name: string,
  size: number,
  write: (data: Buffer, value: T) => void,
  read: (data: Buffer) => T,
): SyncSerde<T> {
  return {
    serialize(value) {
      const data = Buffer.allocUnsafe(size)
      write(data, value)
      return data
    },
    deserialize(data) {
      if (data.length === size) return read(data)
      throw new RangeError(`${name} data must have ${size} bytes, got ${data.length}`)
    },
  }
}

const string: SyncSerde<string> = {
  serialize(value) {
    if (typeof value === 'string') return encodeUtf8(value)
    throw new TypeError(`string data must be a string, got ${typeof value}`)
  },
  deserialize: decodeUtf8,
}

const formatJson = (value: unknown) => Buffer.from(JSON.stringify(value))
const parseJson = (data: Buffer) => JSON.parse(decodeUtf8(data))

const bytes: SyncSerde<Buffer> = { serialize: (value) => value, deserialize: (data) => data }

/**
 * Built-in serdes with the Java client's encodings: UTF-8 text and big-endian numbers. The numeric
 * serdes throw a `RangeError` for data of the wrong length, or an integer that does not fit.
 * `string` and `json` throw a `TypeError` for data that is not UTF-8, and `string` for a lone
 * surrogate.
 *
 * @example
 * ```ts
 * import { connect, serdes } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const valueSerializer = serdes.json<{ total: number }>()
 * const producer = client.producer({ keySerializer: serdes.int64, valueSerializer })
 * await producer.send({ topic: 'orders', key: 7n, value: { total: 5 } })
 * ```
 */
export const serdes = {
  string,
  bytes,
  /** Throws a `SyntaxError` for malformed JSON. The parsed value is not validated against `T`. */
  json: <T>(): SyncSerde<T> => ({ serialize: formatJson, deserialize: parseJson }),
  int32: fixedSize<number>(
    'int32',
    4,
    (data, value) => {
      if (!Number.isInteger(value)) throw new RangeError(`int32 must be an integer, got ${value}`)
      data.writeInt32BE(value)
    },
    (data) => data.readInt32BE(),
  ),
  int64: fixedSize<bigint>(
    'int64',
    8,
    (data, value) => data.writeBigInt64BE(value),
    (data) => data.readBigInt64BE(),
  ),
  double: fixedSize<number>(
    'double',
    8,
    (data, value) => data.writeDoubleBE(value),
    (data) => data.readDoubleBE(),
  ),
} as const
