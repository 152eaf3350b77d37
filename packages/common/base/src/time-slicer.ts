import type { Clock } from './clock.ts'
import { Scheduler, TaskQueue } from './scheduler.ts'

/**
 * Lets one kind of work share the event loop with all others. The slicers of a clock that have work
 * get equal shares of its time, however many tasks each has, and the tasks of one slicer run in
 * FIFO order. A component therefore needs one slicer, not one for each of its tasks.
 */
export class TimeSlicer {
  readonly #scheduler: Scheduler
  readonly #queue = new TaskQueue()

  constructor(clock: Pick<Clock, 'monotonic' | 'setImmediate'>) {
    this.#scheduler = Scheduler.of(clock)
  }

  /** Whether the caller must wait for a turn before it continues. False at the start of a turn. */
  shouldYield(): boolean {
    return this.#scheduler.shouldYield()
  }

  /**
   * Runs `task` in a turn of its own, after the tasks that this slicer deferred earlier.
   * `onTurnEnd` receives the time that was charged for the task and its promise continuations.
   */
  defer(task: () => void, onTurnEnd?: (elapsedMs: number) => void): void {
    this.#scheduler.enqueue(this.#queue, task, onTurnEnd)
  }

  /** {@link defer} for async functions. */
  yield(): Promise<void> {
    return new Promise((resolve) => this.defer(resolve))
  }
}
