import type { Windowed } from '../windowed.ts'
import { type Binary, successor, toBinary, toBuffer } from './binary.ts'
import { storedSerdeOf } from './codec.ts'
import type { Entry } from './entry.ts'
import { keyOfId, keyValueEnd, keyValueId, parseTimedId, segmentPrefix } from './key-layout.ts'
import type { StateStore } from './state-store.ts'
import type { StoreDefinition, StoreOptions } from './store-definition.ts'
import { type StoreEntry, windowOfId } from './typed-store.ts'

/**
 * Read-only queries of one store partition. They need no index, and may run while the task is
 * processing; a scan is not a snapshot. Bounds are inclusive, and times are epoch milliseconds.
 * `fetch` and `fetchAll` are for window and session stores, and the other methods for key-value
 * stores; the wrong kind fails with a `TypeError`.
 *
 * @example
 * ```ts
 * import type { TopologyTestDriver } from '@naru/streams'
 *
 * declare const driver: TopologyTestDriver
 * const entries = await Array.fromAsync(driver.store<string, number>('counts').range())
 * ```
 */
export class StoreView<K = unknown, V = unknown> {
  readonly #store: StateStore
  readonly #serdes: StoreOptions<K, V>

  /**
   * @param serdes Replaces the store's serdes, for example to relay bytes to another instance.
   *
   * @internal
   */
  constructor(store: StateStore, serdes?: Pick<StoreOptions<K, V>, 'keySerde' | 'valueSerde'>) {
    this.#store = store
    this.#serdes = serdes ?? (store.definition as StoreOptions<K, V>)
  }

  /** Resolves with the value of `key`, or null if it has none. */
  async get(key: K): Promise<V | null> {
    return (await this.getEntry(key))?.value ?? null
  }

  /** Like `get`, with the timestamp of the write. */
  async getEntry(key: K): Promise<StoreEntry<K, V> | null> {
    expectWindows(this.#store.definition, false)
    const entry = this.#store.visibleEntry(keyValueId(await this.#encode(key)))
    return (await this.#decode(key, entry)) ?? null
  }

  /** The entries in the byte order of their keys. An undefined bound is open. */
  async *range(from?: K, to?: K): AsyncGenerator<StoreEntry<K, V>> {
    expectWindows(this.#store.definition, false)
    const start = keyValueId(from === undefined ? '' : await this.#encode(from))
    const end = to === undefined ? keyValueEnd : successor(keyValueId(await this.#encode(to)))
    for await (const entry of this.#store.scanVisible(start, end)) {
      const result = await this.#decode(await this.#decodeKey(keyOfId(entry.id)), entry)
      if (result !== undefined) yield result
    }
  }

  /** The windows of `key` that start in `[from, to]`, or its sessions that overlap it, by time. */
  async *fetch(key: K, from = 0, to = Infinity): AsyncGenerator<StoreEntry<Windowed<K>, V>> {
    expectWindows(this.#store.definition, true)
    const bytes = await this.#encode(key)
    const ranges = this.#store.keyRanges(
      bytes,
      from,
      this.#maxTime(to),
      this.#store.visibleTimes.min,
    )
    for (const { start, end } of ranges) yield* this.#windows(start, end, from, to)
  }

  /** Like `fetch` for all keys, in no particular order. */
  async *fetchAll(from = 0, to = Infinity): AsyncGenerator<StoreEntry<Windowed<K>, V>> {
    expectWindows(this.#store.definition, true)
    for (const segment of this.#store.segmentsBetween(from, this.#maxTime(to))) {
      const prefix = segmentPrefix(segment)
      yield* this.#windows(prefix + keyValueId(''), prefix + keyValueEnd, from, to)
    }
  }

  async *#windows(start: Binary, end: Binary, from: number, to: number) {
    // Read once, because the scan can have an older value of a window that closes meanwhile.
    const maxTime = this.#store.visibleTimes.max
    for await (const entry of this.#store.scanVisible(start, end)) {
      const { key, time } = parseTimedId(entry.id)
      const window = windowOfId(this.#store.definition, entry.id)
      const minTime = Math.max(from, this.#store.visibleTimes.min)
      if (time < minTime || time > maxTime || window.start > to) continue
      const result = await this.#decode({ key: await this.#decodeKey(key), window }, entry)
      if (result !== undefined) yield result
    }
  }

  /** Sessions are stored by their end, which the latest start does not bound. */
  #maxTime(latestStart: number): number {
    return this.#store.definition.kind === 'session' ? Infinity : latestStart
  }

  async #encode(key: K): Promise<Binary> {
    return toBinary(await this.#serdes.keySerde.serialize(key, this.#context(true)))
  }

  async #decodeKey(key: Binary): Promise<K> {
    return this.#serdes.keySerde.deserialize(toBuffer(key), this.#context(true))
  }

  async #decode<Key>(key: Key, { data, timestamp }: Pick<Entry, 'data' | 'timestamp'>) {
    if (data === null) return undefined
    const serde = storedSerdeOf(this.#serdes.valueSerde)
    const value = await serde.deserialize(toBuffer(data), this.#context(false))
    return { key, value, timestamp }
  }

  #context(isKey: boolean) {
    return { topic: this.#store.definition.topic, isKey }
  }
}

export function expectWindows({ name, kind }: StoreDefinition, hasWindows: boolean): void {
  if ((kind !== 'keyValue') === hasWindows) return
  const methods = hasWindows ? 'get or range' : 'fetch or fetchAll'
  throw new TypeError(`Store ${name} is a ${kind} store: query it with ${methods}`)
}
