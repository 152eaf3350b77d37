import { type Window, type Windowed, windowOf } from '../windowed.ts'
import { type Binary, int32, int64, readInt64 } from './binary.ts'
import { type Codec, codecOf, encodeNullable, type Journal } from './codec.ts'
import type { Entry } from './entry.ts'
import { keyValueId, parseTimedId } from './key-layout.ts'
import type { StateStore } from './state-store.ts'
import type { StoreDefinition } from './store-definition.ts'

/** A value of a store, with the timestamp of its write in epoch milliseconds. */
export interface Timestamped<V> {
  readonly value: V
  readonly timestamp: number
}

/** A key of a store, with its value and the timestamp of its write. */
export interface StoreEntry<K, V> extends Timestamped<V> {
  readonly key: K
}

const noSequence = int32(0)

/** The window of an entry of a window or session store. */
export function windowOfId({ kind, windowSizeMs = 0 }: StoreDefinition, id: Binary): Window {
  const { time, suffix } = parseTimedId(id)
  return kind === 'session'
    ? { start: readInt64(suffix, 0), end: time }
    : windowOf(time, windowSizeMs)
}

/** Applies a store's serdes. Entries are addressed by ID, so that a key is serialized only once. */
export class TypedStore<K = unknown, V = unknown> {
  readonly raw: StateStore
  readonly keys: Codec<K>
  readonly values: Codec<V>
  readonly #journal: Journal
  readonly #isImmutable: boolean
  readonly #isSession: boolean

  constructor(raw: StateStore, journal: Journal) {
    const { keySerde, valueSerde, topic, kind, immutableValues = false } = raw.definition
    this.raw = raw
    this.keys = codecOf(keySerde, { topic, isKey: true }, journal) as Codec<K>
    this.values = codecOf(valueSerde, { topic, isKey: false }, journal) as Codec<V>
    this.#journal = journal
    this.#isImmutable = immutableValues
    this.#isSession = kind === 'session'
  }

  idOf(key: K): Binary {
    return keyValueId(this.keys.encode(key))
  }

  windowId(key: Binary, { start, end }: Window): Binary {
    return this.#isSession
      ? this.raw.timedId(key, end, int64(start))
      : this.raw.timedId(key, start, noSequence)
  }

  windowOf(id: Binary): Window {
    return windowOfId(this.raw.definition, id)
  }

  windowedKeyOf(id: Binary): Windowed<K> {
    return { key: this.keys.decode(parseTimedId(id).key), window: this.windowOf(id) }
  }

  /** @param window The entry's window, if the store has windows. */
  get(id: Binary, window?: Window): Timestamped<V> | null {
    if (window !== undefined && this.#timeOf(window) < this.raw.minLiveTime) return null
    const entry = this.raw.entry(id)
    return entry.data === null ? null : { value: this.decode(entry), timestamp: entry.timestamp }
  }

  /** The value of a present entry. Callers may mutate an object, so each gets its own. */
  decode(entry: Entry): V {
    if (entry.value !== undefined) return entry.value as V
    const value = this.values.decode(entry.data as Binary)
    if (this.#isImmutable || typeof value !== 'object') entry.value = value
    return value
  }

  /** Null deletes. Returns false, without writing, if `window` has expired. */
  put(id: Binary, value: V | null, timestamp: number, window?: Window): boolean {
    if (window !== undefined && !this.raw.admit(this.#timeOf(window), this.#journal)) return false
    const data = encodeNullable(this.values, value)
    const entry = this.raw.entry(id)
    this.raw.write(entry, data, timestamp, this.#journal)
    if (this.#isImmutable) entry.value = value
    return true
  }

  /** Deletes an entry, even an expired one. */
  delete(id: Binary, timestamp: number): void {
    this.put(id, null, timestamp)
  }

  /** Adds a value to a store that retains duplicates. Returns its ID, unless `time` has expired. */
  append(key: Binary, time: number, value: V, timestamp: number): Binary | undefined {
    if (!this.raw.admit(time, this.#journal)) return undefined
    const data = this.values.encode(value)
    const id = this.raw.timedId(key, time, this.raw.nextSequence())
    this.raw.write(this.raw.entry(id, true), data, timestamp, this.#journal)
    return id
  }

  #timeOf(window: Window): number {
    return this.#isSession ? window.end : window.start
  }
}
