/**
 * Lets stores call serdes synchronously. A serde may return a promise, as when it first fetches a
 * schema. The current unit of work is then rolled back, and repeated once the promise has resolved
 * (processor/step-runner.ts). `Binary` is bytes as a string, which binary.ts explains.
 */
import { decodeUtf8, encodeUtf8 } from '@naru/base'
import { type Serde, type SerdeContext, serdes } from '@naru/client'
import { type Binary, int64, readInt64, toBinary, toBuffer } from './binary.ts'
import { storedJson } from './stored-json.ts'

/** The atomic unit of work in which a store is accessed. */
export interface Journal {
  /** Registers how to revert a change if the work is rolled back. */
  onRollback(undo: () => void): void
  /** Throws if the changelog would reject this write of a store. */
  checkLogged?(topic: string, key: Binary, value: Binary | null, timestamp: number): void
  /** Abandons the work by throwing, and repeats it once `promise` has resolved. */
  retryAfter(promise: Promise<unknown>): never
}

/** A serde bound to its topic and made synchronous. */
export interface Codec<T> {
  encode(value: T): Binary
  decode(data: Binary): T
}

/** The serde of `count()`: a `number` encoded as Java's `Long`. */
export const countSerde: Serde<number> = {
  serialize: (value) => toBuffer(int64(value)),
  deserialize(data) {
    if (data.length !== 8) throw new RangeError(`A count must have 8 bytes, got ${data.length}`)
    return data.readInt32BE(0) * 2 ** 32 + data.readUInt32BE(4)
  },
}

export const binarySerde: Serde<Binary> = { serialize: toBuffer, deserialize: toBinary }

const nonAscii = /[\u0080-\uffff]/

function encodeString(value: string): Binary {
  if (typeof value !== 'string') {
    throw new TypeError(`The string serde expects a string, got ${typeof value}`)
  }
  return nonAscii.test(value) ? toBinary(encodeUtf8(value)) : value
}

const decodeString = (data: Binary) => (nonAscii.test(data) ? decodeUtf8(toBuffer(data)) : data)

/** Equivalents of common serdes that need no intermediate `Buffer`. */
const directCodecs = new WeakMap<object, Codec<unknown>>([
  [binarySerde, { encode: (value: Binary) => value, decode: (data) => data }],
  [countSerde, { encode: int64, decode: (data) => readInt64(data, 0) }],
  [serdes.string, { encode: encodeString, decode: decodeString }],
])

export interface TextFormat<T> {
  format(value: T): string
  parse(text: string): T
}

/** A serde of UTF-8 text, which stores apply without an intermediate `Buffer`. */
export function textSerde<T>({ format, parse }: TextFormat<T>): Serde<T> {
  const serde: Serde<T> = {
    serialize: (value) => encodeUtf8(format(value)),
    deserialize: (data) => parse(decodeUtf8(data)),
  }
  directCodecs.set(serde, {
    encode: (value: T) => encodeString(format(value)),
    decode: (data) => parse(decodeString(data)),
  })
  return serde
}

const json = serdes.json()
const storedJsonSerde = textSerde(storedJson)

/** The serde with which a store keeps the values of `serde`. */
export function storedSerdeOf<T>(serde: Serde<T>): Serde<T> {
  const isJson = serde.serialize === json.serialize && serde.deserialize === json.deserialize
  return isJson ? (storedJsonSerde as Serde<T>) : serde
}

export function codecOf<T>(given: Serde<T>, context: SerdeContext, journal: Journal): Codec<T> {
  // A key must have the bytes that it has in topics.
  const serde = context.isKey ? given : storedSerdeOf(given)
  const settled = <R>(result: R | Promise<R>): R =>
    result instanceof Promise ? journal.retryAfter(result) : result
  return (
    (directCodecs.get(serde) as Codec<T> | undefined) ?? {
      encode: (value) => toBinary(settled(serde.serialize(value, context))),
      decode: (data) => settled(serde.deserialize(toBuffer(data), context)),
    }
  )
}

export function encodeNullable<T>(codec: Codec<T>, value: T | null): Binary | null {
  return value === null || value === undefined ? null : codec.encode(value)
}

export function decodeNullable<T>(codec: Codec<T>, data: Binary | null): T | null {
  return data === null ? null : codec.decode(data)
}
