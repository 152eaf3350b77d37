/** The synchronous stores of the Processor API. Bounds are inclusive; keys sort by their bytes. */
import { type Windowed, windowOf } from '../windowed.ts'
import { type Binary, prefixEnd, successor } from './binary.ts'
import type { Entry } from './entry.ts'
import { keyOfId, keyValueEnd, keyValueId } from './key-layout.ts'
import type { StoreEntry, Timestamped, TypedStore } from './typed-store.ts'

/** A lazy scan. The store may be written while it is open. */
export type StoreIterator<K, V> = IteratorObject<StoreEntry<K, V>>

/**
 * A store with one value per key, for processors. Bounds are inclusive, and keys sort by their
 * serialized bytes. Writing to a global store throws.
 */
export interface KeyValueStore<K, V> {
  /** Returns the value of `key`, or null if it has none. */
  get(key: K): V | null
  /** Like `get`, with the timestamp of the write. */
  getTimestamped(key: K): Timestamped<V> | null
  /**
   * Replaces the value of `key`; null deletes it. `timestamp` defaults to that of the input record
   * or punctuation.
   */
  put(key: K, value: V | null, timestamp?: number): void
  /** Deletes the value of `key`, if it has one. */
  delete(key: K): void
  /**
   * The entries from `from` to `to`, in key order. An undefined bound is open. Like every scan by
   * key, it throws if the store has `keyIndex: false`.
   */
  range(from?: K, to?: K): StoreIterator<K, V>
  /** The entries whose serialized key starts with the serialized `prefix`. */
  prefixScan(prefix: K): StoreIterator<K, V>
  /** All entries, in key order. Throws if the store has `keyIndex: false`. */
  all(): StoreIterator<K, V>
}

/**
 * A store with a value per key and window start, for processors. Bounds are inclusive, and times
 * are epoch milliseconds.
 */
export interface WindowStore<K, V> {
  /**
   * Returns the value of a window, or null if it has none or has expired. With `retainDuplicates`,
   * use `fetch` instead.
   */
  get(key: K, windowStart: number): V | null
  /**
   * Writes the value of a window. Null deletes it, except with `retainDuplicates`. A write to an
   * expired window counts as late.
   */
  put(key: K, value: V | null, windowStart: number): void
  /** The windows of `key` that start in `[from, to]`, by start. */
  fetch(key: K, from?: number, to?: number): StoreIterator<Windowed<K>, V>
  /** The unexpired windows of all keys that start in `[from, to]`. Requires the `timeIndex`. */
  fetchAll(from?: number, to?: number): StoreIterator<Windowed<K>, V>
}

/**
 * A store with a value per key and session, for processors. Bounds are inclusive, and times are
 * epoch milliseconds.
 */
export interface SessionStore<K, V> {
  /**
   * Writes the value of a session; null deletes it. A write to an expired session counts as late.
   */
  put(session: Windowed<K>, value: V | null): void
  /** The sessions of `key` that overlap `[from, to]`, by end. */
  findSessions(key: K, from?: number, to?: number): StoreIterator<Windowed<K>, V>
  /** The sessions that end in `[from, to]`, by end. */
  fetchAll(from?: number, to?: number): StoreIterator<Windowed<K>, V>
}

export interface StoresByKind<K, V> {
  keyValue: KeyValueStore<K, V>
  window: WindowStore<K, V>
  session: SessionStore<K, V>
}

interface WriteContext {
  /** The default timestamp of a write. Throws if the store is read-only. */
  beginWrite(): number
  countLate(): void
}

function keyValue<K, V>(store: TypedStore<K, V>, context: WriteContext): KeyValueStore<K, V> {
  const scan = (from: Binary, to: string) =>
    store.raw.scan(from, to).map((entry) => ({
      key: store.keys.decode(keyOfId(entry.id)),
      value: store.decode(entry),
      timestamp: entry.timestamp,
    }))
  const range = (from?: K, to?: K) =>
    scan(
      from === undefined ? keyValueId('') : store.idOf(from),
      to === undefined ? keyValueEnd : successor(store.idOf(to)),
    )
  return {
    get: (key) => store.get(store.idOf(key))?.value ?? null,
    getTimestamped: (key) => store.get(store.idOf(key)),
    put(key, value, timestamp) {
      const current = context.beginWrite()
      store.put(store.idOf(key), value, timestamp ?? current)
    },
    delete: (key) => store.delete(store.idOf(key), context.beginWrite()),
    range,
    prefixScan: (prefix) => scan(store.idOf(prefix), prefixEnd(store.idOf(prefix))),
    all: () => range(),
  }
}

function windowedScans<K, V>(store: TypedStore<K, V>) {
  const decode = (entry: Entry) => ({
    key: store.windowedKeyOf(entry.id),
    value: store.decode(entry),
    timestamp: entry.timestamp,
  })
  return {
    fetch: (key: K, from = 0, to = Infinity) =>
      store.raw.scanKey(store.keys.encode(key), from, to).map(decode),
    fetchAll: (from = 0, to = Infinity) =>
      store.raw.scanTime(Math.max(from, store.raw.minLiveTime), to).map(decode),
  }
}

function window<K, V>(store: TypedStore<K, V>, context: WriteContext): WindowStore<K, V> {
  const { windowSizeMs = 0, retainDuplicates } = store.raw.definition
  return {
    ...windowedScans(store),
    get(key, start) {
      const window = windowOf(start, windowSizeMs)
      return store.get(store.windowId(store.keys.encode(key), window), window)?.value ?? null
    },
    put(key, value, start) {
      const timestamp = context.beginWrite()
      const data = store.keys.encode(key)
      const window = windowOf(start, windowSizeMs)
      const isLive = retainDuplicates
        ? value === null || store.append(data, start, value, timestamp) !== undefined
        : store.put(store.windowId(data, window), value, timestamp, window)
      if (!isLive) context.countLate()
    },
  }
}

function session<K, V>(store: TypedStore<K, V>, context: WriteContext): SessionStore<K, V> {
  const { fetch, fetchAll } = windowedScans(store)
  return {
    fetchAll,
    findSessions: (key, from, to = Infinity) =>
      fetch(key, from).filter((entry) => entry.key.window.start <= to),
    put({ key, window }, value) {
      const id = store.windowId(store.keys.encode(key), window)
      if (!store.put(id, value, context.beginWrite(), window)) context.countLate()
    },
  }
}

export const processorStores = { keyValue, window, session }
