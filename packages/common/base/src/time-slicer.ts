import type { Clock } from './clock.ts'

/** Far below the election and session timeouts, even when several slicers are busy. */
const sliceMs = 20
/** Bounds the callbacks that are scheduled needlessly when the first task uses up the slice. */
const maxResumedPerTick = 256

/**
 * Shares a slice of each event-loop tick among tasks. Once the slice is used up, tasks wait for a
 * later tick in FIFO order, so that timers and I/O, including heartbeats, run in between.
 */
export class TimeSlicer {
  readonly #clock: Pick<Clock, 'monotonic' | 'setImmediate'>
  #deadlineMs: number | undefined
  readonly #waiting = new Set<{ readonly task: () => void }>()
  #isScheduled = false

  constructor(clock: Pick<Clock, 'monotonic' | 'setImmediate'>) {
    this.#clock = clock
  }

  /** Whether this tick's slice is used up. The first call in a tick starts the slice. */
  shouldYield(): boolean {
    const nowMs = this.#clock.monotonic()
    if (this.#deadlineMs !== undefined) return nowMs >= this.#deadlineMs
    this.#deadlineMs = nowMs + sliceMs
    this.#clock.setImmediate(() => {
      this.#deadlineMs = undefined
    })
    return false
  }

  /** Runs `task` in a later tick, after previously deferred tasks. */
  defer(task: () => void): void {
    this.#waiting.add({ task })
    this.#schedule()
  }

  /** {@link defer} for async functions. */
  yield(): Promise<void> {
    return new Promise((resolve) => this.defer(resolve))
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return
    this.#isScheduled = true
    // One callback per task, so that its promise continuations count against the slice too.
    const count = Math.min(this.#waiting.size, maxResumedPerTick)
    for (let i = 0; i < count; i++) this.#clock.setImmediate(() => this.#resume())
    this.#clock.setImmediate(() => {
      this.#isScheduled = false
      this.#schedule()
    })
  }

  #resume(): void {
    const [first] = this.#waiting
    if (first === undefined || this.shouldYield()) return
    this.#waiting.delete(first)
    first.task()
  }
}
