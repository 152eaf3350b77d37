import { endOffsetOf } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { formatPartition } from '../partition-views.ts'
import { type Cursor, type Fetched, type FetchOptions, fetchAll } from './fetches.ts'
import { type ReadBudget, unlimitedBudget } from './read-budget.ts'

/** A cursor and the offset it is expected to have when the response is consumed. */
type FetchPosition = readonly [cursor: Cursor, offset: bigint]

/** A fetch that is in flight, or completed but not yet returned by `next`. */
interface PendingFetch {
  readonly positions: readonly FetchPosition[]
  readonly completion: Promise<CompletedFetch>
}

interface CompletedFetch {
  readonly broker: number
  readonly results: readonly (readonly [FetchPosition, Fetched])[]
  readonly memory: Disposable
}

/** A response of this size suggests a backlog and triggers a prefetch. */
const prefetchThresholdBytes = 256 << 10
/** The fetch wait after a non-empty response. */
const minWaitMs = 500

export interface FetcherOptions extends Omit<FetchOptions, 'connections' | 'maxWaitMs'> {
  /** The fetch wait doubles after each empty response, up to this limit. */
  readonly maxIdleWaitMs?: number
  readonly budget?: ReadBudget | undefined
}

/**
 * Fetches from several brokers concurrently, so that an idle broker does not block the others.
 * Prefetches from brokers with a backlog, buffering at most two responses per broker.
 */
export class Fetcher {
  readonly #cluster: Cluster
  readonly #options: FetcherOptions & Pick<FetchOptions, 'connections'>
  /** The next fetch wait for each broker whose last response was empty. */
  readonly #waits = new Map<number, number>()
  readonly #pending = new Map<number, PendingFetch>()
  readonly #budget: ReadBudget
  /** The memory reservation of the response that the caller is consuming. */
  #memory: Disposable | undefined

  constructor(cluster: Cluster, options: FetcherOptions) {
    this.#cluster = cluster
    this.#budget = options.budget ?? unlimitedBudget
    this.#options = { ...options, connections: cluster.dedicatedConnections() }
  }

  /**
   * Returns the first available response, which is empty if the fetch wait expired. The caller must
   * have consumed the previous response and advanced the cursors.
   */
  async next(cursors: readonly Cursor[]): Promise<readonly Fetched[]> {
    this.#memory?.[Symbol.dispose]()
    const waiting = new Set(
      [...this.#pending.values()].flatMap(({ positions }) => positions.map(([cursor]) => cursor)),
    )
    const idle = cursors.filter((cursor) => !waiting.has(cursor))
    const brokers = await Promise.all(idle.map((cursor) => this.#brokerOf(cursor)))
    for (const [broker, indexes] of Map.groupBy(idle.keys(), (index) => brokers[index] as number)) {
      if (this.#pending.has(broker)) continue
      const requested = indexes.map((index) => idle[index] as Cursor)
      this.#sendFetch(
        broker,
        requested.map((cursor) => [cursor, cursor.offset]),
      )
    }
    const responses = [...this.#pending.values()].map(({ completion }) => completion)
    const { broker, results, memory } = await Promise.race(responses)
    this.#memory = memory
    this.#pending.delete(broker)
    // Discard prefetched records if the cursor has moved to another offset.
    const fetched = results.flatMap(([[cursor, offset], [, records, aborted]]): Fetched[] =>
      cursor.offset === offset ? [[cursor, records, aborted]] : [],
    )
    this.#updateWait(broker, fetched)
    this.#maybePrefetch(broker, fetched)
    return fetched
  }

  close(): Promise<void> {
    this.#memory?.[Symbol.dispose]()
    for (const { completion } of this.#pending.values()) {
      completion.then(
        ({ memory }) => memory[Symbol.dispose](),
        () => {},
      )
    }
    return this.#options.connections.close()
  }

  #updateWait(broker: number, fetched: readonly Fetched[]): void {
    const { maxIdleWaitMs = minWaitMs } = this.#options
    const waitedMs = this.#waits.get(broker) ?? minWaitMs
    const isEmpty = fetched.every(([, { length }]) => length === 0)
    if (isEmpty) this.#waits.set(broker, Math.min(2 * waitedMs, maxIdleWaitMs))
    else this.#waits.delete(broker)
  }

  #maybePrefetch(broker: number, fetched: readonly Fetched[]): void {
    if (sizeOf(fetched) < prefetchThresholdBytes || !this.#budget.allowsPrefetch) return
    const positions = fetched.flatMap(([cursor, records]): FetchPosition[] => {
      const next = endOffsetOf(records) ?? cursor.offset
      return cursor.end === undefined || next < cursor.end ? [[cursor, next]] : []
    })
    if (positions.length > 0) this.#sendFetch(broker, positions)
  }

  #sendFetch(broker: number, positions: readonly FetchPosition[]): void {
    const { onOutOfRange } = this.#options
    const byCursor = new Map(
      positions.map((position) => [{ ...position[0], offset: position[1] }, position]),
    )
    const positionOf = (cursor: Cursor) => byCursor.get(cursor) as FetchPosition
    const options = {
      ...this.#options,
      maxWaitMs: this.#waits.get(broker) ?? minWaitMs,
      ...(onOutOfRange && {
        onOutOfRange: (cursor: Cursor) => onOutOfRange(positionOf(cursor)[0]),
      }),
    }
    const fetch = () => fetchAll(this.#cluster, [...byCursor.keys()], options)
    const completion = this.#budget.fetch(fetch, sizeOf).then(
      (response): CompletedFetch => ({
        broker,
        memory: response,
        results: response.value.map((fetched) => [positionOf(fetched[0]), fetched]),
      }),
      (error: unknown) => {
        this.#pending.delete(broker)
        throw error
      },
    )
    // Avoid an unhandled rejection if the caller has stopped consuming.
    completion.catch(() => {})
    this.#pending.set(broker, { positions, completion })
  }

  /** Returns -1 if the partition has no leader. */
  async #brokerOf(cursor: Cursor): Promise<number> {
    const { partitions } = await this.#cluster.topic(cursor.topic)
    const partitionInfo = partitions.find(({ partition }) => partition === cursor.partition)
    return this.#options.replicas.get(formatPartition(cursor)) ?? partitionInfo?.leader ?? -1
  }
}

function sizeOf(fetched: readonly Fetched[]): number {
  return fetched.reduce((sum, [, { length }]) => sum + length, 0)
}
