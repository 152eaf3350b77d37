import type { LoadWorker } from './load.ts'

/**
 * Tracks the scheduled times of batches that were produced but not yet consumed. Each partition has
 * a single producer, so its batches are consumed in send order.
 */
export class UnreadBatches implements LoadWorker {
  readonly #scheduledMs = new Map<number, number[]>()
  readonly #settled = Promise.withResolvers<void>()
  #count = 0
  #isClosed = false

  start(): void {}

  recordSent(partition: number, scheduledMs: number): void {
    const pending = this.#scheduledMs.get(partition)
    if (pending === undefined) this.#scheduledMs.set(partition, [scheduledMs])
    else pending.push(scheduledMs)
    this.#count++
  }

  /**
   * Marks the next `count` batches of a partition as consumed and returns their scheduled times.
   */
  recordConsumed(partition: number, count: number): number[] {
    const read = this.#scheduledMs.get(partition)?.splice(0, count) ?? []
    this.#count -= read.length
    this.#maybeComplete()
    return read
  }

  /** Resolves when all batches have been consumed. */
  finish(): Promise<void> {
    this.#isClosed = true
    this.#maybeComplete()
    return this.#settled.promise
  }

  #maybeComplete(): void {
    if (this.#isClosed && this.#count === 0) this.#settled.resolve()
  }
}
