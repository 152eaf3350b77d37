import type { Serde } from '@naru/client'
import { type Binary, int64, readInt64, toBinary, toBuffer } from './state/binary.ts'

/** Epoch milliseconds. `end` is exclusive for tumbling and hopping windows, otherwise inclusive. */
export interface Window {
  readonly start: number
  readonly end: number
}

/** The key of a windowed aggregate: the record's key and its window. */
export interface Windowed<K> {
  readonly key: K
  readonly window: Window
}

export function windowOf(start: number, sizeMs: number): Window {
  return { start, end: Math.min(start + sizeMs, Number.MAX_SAFE_INTEGER) }
}

export interface WindowedSerde<K> extends Serde<Windowed<K>> {
  /** The length of the window that follows the key. Sinks partition by the key alone. */
  readonly windowBytes: number
}

function mapResult<T, R>(result: T | Promise<T>, map: (value: T) => R): R | Promise<R> {
  return result instanceof Promise ? result.then(map) : map(result)
}

function windowedSerde<K>(
  inner: Serde<K>,
  windowBytes: number,
  encode: (window: Window) => Binary,
  decode: (data: Binary) => Window,
): WindowedSerde<K> {
  return {
    windowBytes,
    serialize: ({ key, window }, context) =>
      mapResult(inner.serialize(key, context), (data) =>
        Buffer.concat([data, toBuffer(encode(window))]),
      ),
    deserialize(data, context) {
      if (data.length < windowBytes) {
        throw new RangeError(`A windowed key must have >= ${windowBytes} bytes, got ${data.length}`)
      }
      const window = decode(toBinary(data.subarray(-windowBytes)))
      return mapResult(inner.deserialize(data.subarray(0, -windowBytes), context), (key) => ({
        key,
        window,
      }))
    },
  }
}

/** Serdes of windowed keys, with the bytes of Java's `WindowedSerdes`. */
export const windowedSerdes = {
  /** For all windows but sessions. Only the start is stored, so `sizeMs` must be the window's. */
  time: <K>(inner: Serde<K>, sizeMs: number): WindowedSerde<K> =>
    windowedSerde(
      inner,
      8,
      ({ start }) => int64(start),
      (data) => windowOf(readInt64(data, 0), sizeMs),
    ),
  /** The serde of session windows. It stores both the end and the start. */
  session: <K>(inner: Serde<K>): WindowedSerde<K> =>
    windowedSerde(
      inner,
      16,
      ({ start, end }) => int64(end) + int64(start),
      (data) => ({ start: readInt64(data, 8), end: readInt64(data, 0) }),
    ),
}
