/** Sends the items of a bulk operation to their brokers, and retries only the items that fail. */
import { abortable } from '@naru/async'
import { kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'
import { brokerError, NaruError } from '../errors.ts'

/** A value, or the error that prevented it. */
export type Result<T> = T | Error

export interface BulkOptions {
  /** The time for which a failed item is retried. Default and maximum: that of the client. */
  readonly retryTimeoutMs?: number | undefined
  /** Fails the unfinished items with its reason. A change that was sent may still be applied. */
  readonly signal?: AbortSignal | undefined
}

/** Resolves with one result for each item, in their order. */
type Step<Item, T> = (items: readonly Item[]) => Promise<Result<T>[]>

/** Keeps requests and responses far below the size limits of Kafka and Naru. */
const maxItemsPerRequest = 2000

export class Dispatcher {
  readonly cluster: Cluster
  readonly #options: BulkOptions

  constructor(cluster: Cluster, options: BulkOptions) {
    this.cluster = cluster
    this.#options = options
  }

  /** Calls `send` concurrently for slices of the items. A rejection fails its whole slice. */
  async inSlices<Item, T>(
    items: readonly Item[],
    send: Step<Item, T>,
    length = maxItemsPerRequest,
  ): Promise<Result<T>[]> {
    const { signal } = this.#options
    const slices = Array.from({ length: Math.ceil(items.length / length) }, async (_, index) => {
      const slice = items.slice(index * length, (index + 1) * length)
      try {
        signal?.throwIfAborted()
        return await abortable(send(slice), signal && AbortSignal.any([signal]))
      } catch (error) {
        return slice.map(() => asError(error))
      }
    })
    return (await Promise.all(slices)).flat()
  }

  /** Repeats `attempt` for the items whose errors are retriable. */
  async retry<Item, T>(
    items: readonly Item[],
    attempt: (items: readonly Item[], isRetry: boolean) => Promise<Result<T>[]>,
  ): Promise<Result<T>[]> {
    const { cluster } = this
    const { signal, retryTimeoutMs = Infinity } = this.#options
    const startMs = cluster.clock.monotonic()
    const results = await attempt(items, false)
    for (let retries = 0; cluster.mayRetry(startMs + retryTimeoutMs); retries++) {
      const failed = [...results.keys().filter((at) => cluster.canRetry(results[at], startMs))]
      if (failed.length === 0) break
      await cluster.backOff(retries, signal)
      if (signal?.aborted || cluster.isAborted) break
      await update(results, items, failed, (remaining) => attempt(remaining, true))
    }
    return results
  }

  /** Sends each item to the node that `locate` returns for it, with retries. */
  route<Item, T>(
    items: readonly Item[],
    locate: (items: readonly Item[], isRetry: boolean) => Promise<Result<number>[]>,
    send: (connection: Connection, items: readonly Item[]) => Promise<Result<T>[]>,
  ): Promise<Result<T>[]> {
    return this.retry<Item, T>(items, async (pending, isRetry) => {
      const nodes = await this.inSlices<Item, number>(pending, (slice) => locate(slice, isRetry))
      const results: Result<T>[] = new Array(pending.length)
      const byNode = Map.groupBy(pending.keys(), (at) => nodes[at] as Result<number>)
      const requests = Array.from(byNode, ([node, indexes]) =>
        update(results, pending, indexes, async (routed) => {
          if (node instanceof Error) return routed.map(() => node)
          return this.inSlices<Item, T>(routed, async (slice) =>
            send(await this.cluster.broker(node), slice),
          )
        }),
      )
      await Promise.all(requests)
      return results
    })
  }
}

/** Replaces the results at `indexes` with those of `step`. */
async function update<Item, T>(
  results: Result<T>[],
  items: readonly Item[],
  indexes: readonly number[],
  step: Step<Item, T>,
): Promise<void> {
  const updated = await step(indexes.map((at) => items[at] as Item))
  for (const [position, at] of indexes.entries()) results[at] = updated[position] as Result<T>
}

/** Converts the entries of a response to the results of `keys`. `read` throws an entry's error. */
export function resultsOf<Entry, T>(
  keys: readonly string[],
  entries: readonly Entry[],
  keyOf: (entry: Entry) => string,
  read: (entry: Entry, key: string) => T,
): Result<T>[] {
  const byKey = new Map(entries.map((entry) => [keyOf(entry), entry]))
  return keys.map((key) => {
    const entry = byKey.get(key)
    if (entry === undefined)
      return brokerError(kafkaErrors.UNKNOWN_SERVER_ERROR, `find ${key} in the response`)
    try {
      return read(entry, key)
    } catch (error) {
      if (NaruError.is(error)) return error
      throw error
    }
  })
}

export function asError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error))
}
