import { type Clock, sleep } from '@naru/base'
import { partitionForKey } from '@naru/client'
import { checkPartition, StoreUnavailableError } from '../errors.ts'
import { type Binary, toBinary, toBuffer } from '../state/binary.ts'
import { storedSerdeOf } from '../state/codec.ts'
import { StateStore } from '../state/state-store.ts'
import type { PlannedStore } from '../state/store-definition.ts'
import { expectWindows } from '../state/store-view.ts'
import type { StoreEntry } from '../state/typed-store.ts'
import type { Windowed, WindowedSerde } from '../windowed.ts'
import { type QueryEndpoint, type Row, type Selection, select, selectKey } from './query.ts'
import { queryRemote } from './query-server.ts'

const retryDelayMs = 100
const requestTimeoutMs = 5000

/** The options of `KafkaStreams.store`. */
export interface QueryOptions<K> {
  /** How long to retry a partition that is moving or restoring. Default: 30 s. */
  readonly timeoutMs?: number
  /** The only partition that a lookup by key asks. By default, a miss asks all of them. */
  readonly partitioner?: (key: K, partitionCount: number) => number
}

export interface StoreRouting {
  readonly definition: PlannedStore
  readonly clock: Clock
  /** Whether the application itself has put each key into the partition of its murmur2 hash. */
  readonly isHashed: boolean
  partitionCount(): number
  /** Undefined while no instance is known to run the partition. */
  locate(partition: number): StateStore | QueryEndpoint | undefined
}

/**
 * Queries all partitions of a store, on whichever instances they run. With `exactly_once`, the
 * results have only committed writes. A scan is not a snapshot. Bounds are inclusive, and times are
 * epoch milliseconds. `fetch` and `fetchAll` are for window and session stores, and the other
 * methods for key-value stores; the wrong kind fails with a `TypeError`.
 *
 * Queries fail with `StoreUnavailableError` at the timeout, if a partition is lost during its scan,
 * or if this instance has not started or has stopped.
 *
 * @example
 * ```ts
 * import type { KafkaStreams } from '@naru/streams'
 *
 * declare const streams: KafkaStreams
 * const counts = streams.store<string, number>('counts')
 * console.log((await counts.get('ada')) ?? 0)
 * for await (const { key, value } of counts.range('a', 'c')) console.log(key, value)
 * ```
 */
export class DistributedStore<K = unknown, V = unknown> {
  readonly #routing: StoreRouting
  readonly #definition: PlannedStore
  readonly #options: QueryOptions<K>

  /** @internal */
  constructor(routing: StoreRouting, options: QueryOptions<K>) {
    this.#routing = routing
    this.#definition = routing.definition
    this.#options = options
  }

  /**
   * Resolves with the value of `key`, or null if it has none. Asks the partition of the key's
   * murmur2 hash first, and then the others, because a producer may have another partitioner.
   */
  async get(key: K): Promise<V | null> {
    return (await this.getEntry(key))?.value ?? null
  }

  /** Like `get`, with the timestamp of the write. */
  async getEntry(key: K): Promise<StoreEntry<K, V> | null> {
    const bytes = await this.#encode(key)
    const likely = this.#partitionOf(key, bytes)
    const read = (partition: number) => this.#lookUp(partition, bytes)
    let [row] = await read(likely)
    row ??= (await Promise.all(this.#otherThan(likely).map(read))).flat()[0]
    return row === undefined ? null : this.#decode(row)
  }

  /** The entries in the byte order of their keys. An undefined bound is open. */
  async *range(from?: K, to?: K): AsyncGenerator<StoreEntry<K, V>> {
    const bound = (key: K | undefined) => (key === undefined ? undefined : this.#encode(key))
    const scans = this.#queryAll({ type: 'range', from: await bound(from), to: await bound(to) })
    for await (const row of mergeByKey(scans)) yield this.#decode<K>(row)
  }

  /** The windows of `key` that start in `[from, to]`, or its sessions that overlap it, by time. */
  async *fetch(key: K, from = 0, to = Infinity): AsyncGenerator<StoreEntry<Windowed<K>, V>> {
    const bytes = await this.#encode(key)
    const likely = this.#partitionOf(key, bytes)
    for (const partition of [likely, ...this.#otherThan(likely)]) {
      let isFound = false
      for await (const row of this.#query(partition, { ...windowsIn(from, to), key: bytes })) {
        isFound = true
        yield this.#decode<Windowed<K>>(row)
      }
      if (isFound) return
    }
  }

  /** Like `fetch` for all keys, in no particular order. */
  async *fetchAll(from = 0, to = Infinity): AsyncGenerator<StoreEntry<Windowed<K>, V>> {
    for (const rows of this.#queryAll(windowsIn(from, to))) {
      for await (const row of rows) yield this.#decode<Windowed<K>>(row)
    }
  }

  /** A local partition needs none of the iterators of `#query`, which cost more than the read. */
  #lookUp(partition: number, key: Binary): Row[] | Promise<Row[]> {
    expectWindows(this.#definition, false)
    const location = this.#routing.locate(partition)
    return location instanceof StateStore
      ? selectKey(location, key)
      : Array.fromAsync(this.#query(partition, { type: 'key', key }))
  }

  #queryAll(selection: Selection): AsyncGenerator<Row>[] {
    const length = this.#routing.partitionCount()
    return Array.from({ length }, (_, partition) => this.#query(partition, selection))
  }

  async *#query(partition: number, selection: Selection): AsyncGenerator<Row> {
    expectWindows(this.#definition, selection.type === 'windows')
    const { clock } = this.#routing
    const store = this.#definition.name
    const deadline = clock.monotonic() + (this.#options.timeoutMs ?? 30_000)
    for (let hasRows = false; ; await sleep(clock, retryDelayMs)) {
      const location = this.#routing.locate(partition)
      try {
        if (location === undefined) throw new Error('its task is not running')
        const rows =
          location instanceof StateStore
            ? select(location, selection)
            : queryRemote(location, { store, partition, selection }, clock, requestTimeoutMs)
        for await (const row of rows) {
          hasRows = true
          yield row
        }
        return
      } catch (cause) {
        if (!hasRows && clock.monotonic() < deadline) continue
        const message = `Cannot query partition ${partition} of ${store}: ${(cause as Error).message}`
        throw new StoreUnavailableError(message, { cause })
      }
    }
  }

  #partitionOf(key: K, bytes: Binary): number {
    const { name, keySerde } = this.#definition
    const { partitioner } = this.#options
    const count = this.#routing.partitionCount()
    if (partitioner !== undefined) return checkPartition(name, partitioner(key, count), count)
    const { windowBytes = 0 } = keySerde as Partial<WindowedSerde<unknown>>
    return partitionForKey(toBuffer(bytes.slice(0, bytes.length - windowBytes)), count)
  }

  /** Where a key can be that `partition` lacks. */
  #otherThan(partition: number): number[] {
    if (this.#routing.isHashed || this.#options.partitioner !== undefined) return []
    const length = this.#routing.partitionCount()
    return Array.from({ length }, (_, other) => other).toSpliced(partition, 1)
  }

  async #encode(key: K): Promise<Binary> {
    const { topic, keySerde } = this.#definition
    return toBinary(await keySerde.serialize(key, { topic, isKey: true }))
  }

  async #decode<Key>({ window, timestamp, ...row }: Row): Promise<StoreEntry<Key, V>> {
    const { topic, keySerde, valueSerde } = this.#definition
    const key = await keySerde.deserialize(toBuffer(row.key), { topic, isKey: true })
    const serde = storedSerdeOf(valueSerde)
    const value = await serde.deserialize(toBuffer(row.value), { topic, isKey: false })
    return { key: window === undefined ? key : { key, window }, value, timestamp } as StoreEntry<
      Key,
      V
    >
  }
}

/** Clamps the bounds, because JSON has no infinity. */
function windowsIn(from: number, to: number) {
  return {
    type: 'windows',
    from: Math.max(0, from),
    to: Math.min(to, Number.MAX_SAFE_INTEGER),
  } as const
}

async function* mergeByKey(scans: readonly AsyncGenerator<Row>[]): AsyncGenerator<Row> {
  const heads = new Map<AsyncGenerator<Row>, Row>()
  const advance = async (scan: AsyncGenerator<Row>) => {
    const { done, value } = await scan.next()
    if (done) heads.delete(scan)
    else heads.set(scan, value)
  }
  try {
    await Promise.all(scans.map(advance))
    while (heads.size > 0) {
      const [scan, row] = heads.entries().reduce((a, b) => (b[1].key < a[1].key ? b : a))
      yield row
      await advance(scan)
    }
  } finally {
    await Promise.allSettled(scans.map((scan) => scan.return(undefined)))
  }
}
