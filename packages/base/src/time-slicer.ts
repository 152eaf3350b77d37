import type { Clock } from './clock.ts'

/** Far below the election and session timeouts, even when several slicers are busy. */
const sliceMs = 20
/** Bounds the callbacks that are scheduled in vain when the first task uses up the slice. */
const maxResumedPerTurn = 256

/**
 * Shares a slice of each event loop turn among tasks. Once the slice is used up, tasks wait for a
 * later turn in FIFO order, so that timers and I/O, and with them heartbeats, run in between.
 */
export class TimeSlicer {
  readonly #clock: Pick<Clock, 'monotonic' | 'afterTurn'>
  #deadlineMs: number | undefined
  readonly #waiting = new Set<{ readonly task: () => void }>()
  #isScheduled = false

  constructor(clock: Pick<Clock, 'monotonic' | 'afterTurn'>) {
    this.#clock = clock
  }

  /** Whether this turn's slice is used up. The first call in a turn starts the slice. */
  shouldYield(): boolean {
    const nowMs = this.#clock.monotonic()
    if (this.#deadlineMs !== undefined) return nowMs >= this.#deadlineMs
    this.#deadlineMs = nowMs + sliceMs
    this.#clock.afterTurn(() => {
      this.#deadlineMs = undefined
    })
    return false
  }

  /** Runs `task` in a later turn, after the tasks that were deferred before it. */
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
    const count = Math.min(this.#waiting.size, maxResumedPerTurn)
    for (let i = 0; i < count; i++) this.#clock.afterTurn(() => this.#resume())
    this.#clock.afterTurn(() => {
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
