import { runSliced, Semaphore } from '@naru/async'
import { type Clock, TimeSlicer } from '@naru/base'
import { isError, kafkaErrors, type Result } from '@naru/model'
import { type HandlerContext, RequestLimitError } from '@naru/network'
import type { ArrayBuilder } from '@naru/protocol'
import { encodeInSteps } from './response-steps.ts'

/** Enough for the controller and the coordinators to commit many changes with one flush. */
const maxConcurrentMutations = 128
/** Low, because a single query may read a batch or describe a large group. */
const maxConcurrentQueries = 8
/** Enough to search a thousand partitions of an object store within seconds. */
const maxConcurrentRemoteQueries = 64
const largeResponseBytes = 1 << 20
const maxResponseBytes = 128 << 20
const objectBytes = 96

/** Runs `task` for each item of a request. Results are in the order of the items. */
export type MapItems = <T, R>(items: Iterable<T>, task: (item: T) => R | Promise<R>) => Promise<R[]>

/** Counts a part of a response, and resolves with it once the response may grow. */
type Charge = <R>(part: R) => Promise<R>

/** Processes the topics, partitions or groups of a request concurrently, in time slices. */
export class BatchExecutor {
  readonly #slicer: TimeSlicer
  /** Held while a large response is being built. */
  readonly #largeResponses = new Semaphore(1)
  /** Separate, so that Metadata requests never wait for a query's disk reads. */
  readonly #largeBuilds = new Semaphore(1)

  constructor(clock: Pick<Clock, 'monotonic' | 'setImmediate'>) {
    this.#slicer = new TimeSlicer(clock)
  }

  /** Maps items with tasks that wait for a commit. */
  readonly mutate: MapItems = (items, task) => this.#map(items, task, maxConcurrentMutations)

  /**
   * For tasks whose results can be far larger than the request, which may name one item many times.
   * Large responses are built one at a time. Rejects with RequestLimitError if one is too large.
   */
  readonly query: MapItems = (items, task) =>
    this.#bounded((charge) =>
      this.#map(items, async (item) => charge(await task(item)), maxConcurrentQueries),
    )

  /** Maps items with tasks that wait for an object store, and whose results are small. */
  readonly queryRemote: MapItems = (items, task) =>
    this.#map(items, task, maxConcurrentRemoteQueries)

  /**
   * Like `query`, for a listing of stored state, of which `collect` passes each entry through
   * `charge`. The entries are then encoded with `builder`, in time slices. Resolves with
   * POLICY_VIOLATION if the listing is too large: after a closed connection, the client would have
   * it read again.
   */
  async list<R>(
    builder: ArrayBuilder<R>,
    collect: (charge: Charge) => Promise<Result<R[]>>,
  ): Promise<Result<R[]>> {
    try {
      return await this.#bounded(async (charge) => {
        const entries = await collect(charge)
        return isError(entries) ? entries : runSliced(encodeInSteps(builder, entries), this.#slicer)
      })
    } catch (error) {
      if (error instanceof RequestLimitError) return kafkaErrors.POLICY_VIOLATION
      throw error
    }
  }

  /**
   * Runs a generator that builds a response, and yields only if the response is large. Large
   * responses are built one at a time, in time slices. Resolves with undefined if the caller's
   * connection closes first, so that abandoned requests hold neither memory nor a turn.
   */
  async build<R>(
    steps: Generator<void, R>,
    caller: Pick<HandlerContext, 'onClose'>,
  ): Promise<R | undefined> {
    let step = steps.next()
    if (step.done) return step.value
    let isClosed = false
    const closed = new Promise<void>((resolve) =>
      caller.onClose(() => {
        isClosed = true
        resolve()
      }),
    )
    const permit = this.#largeBuilds.acquire()
    try {
      await Promise.race([permit, closed])
      while (!step.done && !isClosed) {
        if (this.#slicer.shouldYield()) await this.#slicer.yield()
        step = steps.next()
      }
      return step.done ? step.value : undefined
    } finally {
      void permit.then(() => this.#largeBuilds.release())
    }
  }

  /** Resolves in a later time slice. */
  yield(): Promise<void> {
    return this.#slicer.yield()
  }

  async #bounded<T>(build: (charge: Charge) => Promise<T>): Promise<T> {
    const finished = Promise.withResolvers<void>()
    let permit: Promise<void> | undefined
    let bytes = 0
    try {
      return await build(async (part) => {
        bytes += estimateBytes(part)
        if (bytes > maxResponseBytes)
          throw new RequestLimitError(
            `Response must take at most ${maxResponseBytes} bytes of memory`,
          )
        if (permit === undefined && bytes > largeResponseBytes) {
          permit = this.#largeResponses.acquire()
          void Promise.all([permit, finished.promise]).then(() => this.#largeResponses.release())
        }
        await permit
        return part
      })
    } finally {
      finished.resolve()
    }
  }

  async #map<T, R>(
    items: Iterable<T>,
    task: (item: T) => R | Promise<R>,
    concurrency: number,
  ): Promise<R[]> {
    const results: R[] = []
    const inFlight: Promise<R>[] = []
    for (const item of items) {
      if (inFlight.length === concurrency) results.push(await (inFlight.shift() as Promise<R>))
      if (this.#slicer.shouldYield()) await this.#slicer.yield()
      const result = Promise.resolve(task(item))
      // Avoids an unhandled rejection while an earlier task is awaited.
      result.catch(() => {})
      inFlight.push(result)
    }
    return results.concat(await Promise.all(inFlight))
  }
}

/** Maps the partitions of all topics as one batch, and groups the results by topic again. */
export async function mapPartitions<P, R>(
  map: MapItems,
  topics: readonly { readonly name: string; readonly partitions: readonly P[] }[],
  task: (topic: string, partition: P) => R | Promise<R>,
): Promise<{ name: string; partitions: R[] }[]> {
  const items = topics
    .values()
    .flatMap(({ name, partitions }) => partitions.map((partition) => ({ name, partition })))
  const results = await map(items, ({ name, partition }) => task(name, partition))
  let next = 0
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(() => results[next++] as R),
  }))
}

function estimateBytes(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length
  if (typeof value !== 'object' || value === null) return 0
  const isArray = Array.isArray(value)
  let bytes = isArray ? 8 * value.length : objectBytes
  for (const field of isArray ? value : Object.values(value)) bytes += estimateBytes(field)
  return bytes
}
