/**
 * A worker fetches ahead as many jobs as it can finish in this time. That hides the round trip of a
 * fetch, which waits for a replicated write, but does not keep jobs from idle workers for long.
 */
const horizonMs = 40
/** Half of a partition's default locks, so that one worker leaves records for others. */
const maxRecords = 1_000
/** The weight of a new duration in the moving average. */
const smoothing = 1 / 16

/** A prefetched record that has not started after this long is given back. */
export const maxPrefetchWaitMs = 100

/** Decides how many records a worker holds beyond those that it runs. */
export class Prefetch {
  readonly #concurrency: number
  #meanMs = 0
  #samples = 0

  constructor(concurrency: number) {
    this.#concurrency = concurrency
  }

  /**
   * The number of records to prefetch. It never exceeds the number of measured jobs, so that a few
   * quick ones do not make the worker take a large backlog.
   */
  get count(): number {
    if (this.#samples === 0) return 0
    const finishing = Math.floor((this.#concurrency * horizonMs) / Math.max(this.#meanMs, 1e-3))
    return Math.min(finishing, this.#samples, maxRecords)
  }

  onFinished(durationMs: number): void {
    this.#meanMs += (durationMs - this.#meanMs) * Math.max(smoothing, 1 / ++this.#samples)
  }

  /** Forgets the measurements, for when the running jobs turn out slower than the finished ones. */
  reset(): void {
    this.#samples = 0
  }
}
