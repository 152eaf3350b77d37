/**
 * A `Consume` stream drops the rest of a fetch that its client has no room for, and goes on to the
 * next partition. For a client that has stalled, the broker thus fetches and decodes megabytes to
 * send a few records, and a few hundred such clients would take all its memory and time. The fetch
 * after a drop therefore waits for one of a few slots, which no other fetch needs.
 */
import { Semaphore } from '@naru/async'
import type { Clock } from '@naru/base'
import type { ReadBudget } from '@naru/client/internal'

const slotCount = 2
/**
 * A long poll, or a request to a failed broker, gives up its slot after this time. A wait for
 * memory does not, so that healthy streams find that queue short.
 */
const maxHoldMs = 20

/** The budget of one stream. */
export interface PacedBudget extends ReadBudget {
  /** Reports that the stream has dropped fetched records. */
  onDropped(): void
}

export class RefetchPacer {
  readonly #clock: Pick<Clock, 'setTimer'>
  readonly #slots = new Semaphore(slotCount)

  constructor(clock: Pick<Clock, 'setTimer'>) {
    this.#clock = clock
  }

  pace(budget: ReadBudget): PacedBudget {
    let hasDropped = false
    return {
      get allowsPrefetch() {
        return !hasDropped && budget.allowsPrefetch
      },
      maxBatchBytes: budget.maxBatchBytes,
      decode: (run, sizeOf) => budget.decode(run, sizeOf),
      fetch: (run, sizeOf) => {
        if (!hasDropped) return budget.fetch(run, sizeOf)
        hasDropped = false
        return this.#inSlot((limited) => budget.fetch(() => limited(run), sizeOf))
      },
      onDropped: () => {
        hasDropped = true
      },
    }
  }

  /** `task` passes its requests through `limited`. */
  async #inSlot<T>(
    task: (limited: <R>(request: () => Promise<R>) => Promise<R>) => Promise<T>,
  ): Promise<T> {
    await this.#slots.acquire()
    const { promise: freed, resolve: free } = Promise.withResolvers<void>()
    void freed.then(() => this.#slots.release())
    return await task((request) => {
      const timer = this.#clock.setTimer(maxHoldMs, free)
      return request().finally(() => timer.cancel())
    }).finally(free)
  }
}
