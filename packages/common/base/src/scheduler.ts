/**
 * Shares the event loop among long-running tasks. Components use it through `TimeSlicer`.
 *
 * A *tick* is one iteration of the event loop, and its *slice* is the time that tasks may use in
 * it. A *turn* is one run of one task, which must stop by itself when `shouldYield` is true. A
 * queue's *virtual time* grows by the length of its turns, and the queue with the lowest goes next.
 */
import type { Clock } from './clock.ts'

type SchedulerClock = Pick<Clock, 'monotonic' | 'setImmediate'>

/** How long tasks run before the event loop polls for I/O again. A produce takes several ticks. */
const sliceMs = 10
/** How long one task runs before another gets a turn. */
const turnMs = 5
/** Bounds the callbacks that are scheduled needlessly when the first turns use up the slice. */
const maxTurnsPerTick = 256

interface Task {
  readonly run: () => void
  readonly onTurnEnd: ((elapsedMs: number) => void) | undefined
  next: Task | undefined
}

/** Tasks that run in FIFO order, and share one account of time. */
export class TaskQueue {
  first: Task | undefined
  last: Task | undefined
  /** The virtual time at which the queue's next turn starts. */
  virtualMs = 0
}

interface Turn {
  readonly queue: TaskQueue
  readonly task: Task
  readonly startMs: number
}

const schedulers = new WeakMap<SchedulerClock, Scheduler>()

/**
 * Divides the time of one event loop equally among the queues that have tasks, by start-time fair
 * queuing (Goyal et al., 1996). A queue that was idle gets no credit for that, but is served before
 * the busy ones get another turn. Each tick runs one slice of turns, so that timers and I/O,
 * including heartbeats, run in between.
 */
export class Scheduler {
  readonly #clock: SchedulerClock
  /** The queues that have tasks. Of those with equal virtual times, the first is next. */
  readonly #backlogged: TaskQueue[] = []
  #taskCount = 0
  /** The virtual time at which the latest turn started. */
  #virtualMs = 0
  #sliceEndMs: number | undefined
  #turn: Turn | undefined
  #isScheduled = false
  /** Set for the rest of a tick that is left to I/O. */
  #isSkippingTick = false
  #skipUntilMs = Number.NEGATIVE_INFINITY

  /** A clock stands for its event loop: a simulation has one for each process. */
  static of(clock: SchedulerClock): Scheduler {
    const scheduler = schedulers.get(clock) ?? new Scheduler(clock)
    schedulers.set(clock, scheduler)
    return scheduler
  }

  /** Declares that `view` stands for the same event loop as `clock`. */
  static share(clock: SchedulerClock, view: SchedulerClock): void {
    schedulers.set(view, Scheduler.of(clock))
  }

  /**
   * Forgets the scheduler of a simulated clock that has dropped its pending callbacks, as in a
   * crash. That scheduler would wait for them forever.
   */
  static discard(clock: SchedulerClock): void {
    schedulers.delete(clock)
  }

  private constructor(clock: SchedulerClock) {
    this.#clock = clock
  }

  /** Work outside of a turn is charged to no queue, so it may run only while no task waits. */
  shouldYield(): boolean {
    if (this.#turn !== undefined) return this.#clock.monotonic() >= this.#turn.startMs + turnMs
    return this.#taskCount > 0 || !this.#hasTimeLeft(this.#clock.monotonic())
  }

  enqueue(queue: TaskQueue, run: Task['run'], onTurnEnd: Task['onTurnEnd']): void {
    const task: Task = { run, onTurnEnd, next: undefined }
    if (queue.last === undefined) {
      queue.first = task
      queue.virtualMs = Math.max(queue.virtualMs, this.#virtualMs)
      this.#backlogged.push(queue)
    } else queue.last.next = task
    queue.last = task
    this.#taskCount++
    this.#schedule()
  }

  /**
   * Runs no more tasks in this tick, to speed up I/O that advances by only one step per tick, such
   * as accepting connections. So that tasks do not starve, `sliceMs` of skipped ticks are followed
   * by as much time in which this has no effect.
   */
  skipTick(): void {
    const nowMs = this.#clock.monotonic()
    if (nowMs >= this.#skipUntilMs + sliceMs) this.#skipUntilMs = nowMs + sliceMs
    if (nowMs >= this.#skipUntilMs || this.#isSkippingTick) return
    this.#isSkippingTick = true
    this.#clock.setImmediate(() => {
      this.#isSkippingTick = false
    })
  }

  /** The first call in a tick starts the slice. */
  #hasTimeLeft(nowMs: number): boolean {
    if (this.#isSkippingTick) return false
    if (this.#sliceEndMs !== undefined) return nowMs < this.#sliceEndMs
    this.#sliceEndMs = nowMs + sliceMs
    this.#clock.setImmediate(() => {
      this.#sliceEndMs = undefined
    })
    return true
  }

  #schedule(): void {
    if (this.#isScheduled || this.#taskCount === 0) return
    this.#isScheduled = true
    // One callback per turn, so that the promise continuations of a task are part of its turn.
    const count = this.#isSkippingTick ? 1 : Math.min(this.#taskCount, maxTurnsPerTick)
    for (let i = 0; i < count; i++) this.#clock.setImmediate(this.#nextTurn)
    this.#clock.setImmediate(() => {
      this.#endTurn(this.#clock.monotonic())
      this.#isScheduled = false
      this.#schedule()
    })
  }

  readonly #nextTurn = (): void => {
    const nowMs = this.#clock.monotonic()
    this.#endTurn(nowMs)
    if (!this.#hasTimeLeft(nowMs)) return
    const queue = this.#backlogged.reduce((a, b) => (b.virtualMs < a.virtualMs ? b : a))
    const task = this.#dequeue(queue)
    this.#virtualMs = queue.virtualMs
    this.#turn = { queue, task, startMs: nowMs }
    task.run()
  }

  #dequeue(queue: TaskQueue): Task {
    const task = queue.first as Task
    queue.first = task.next
    this.#taskCount--
    this.#backlogged.splice(this.#backlogged.indexOf(queue), 1)
    if (queue.first === undefined) queue.last = undefined
    else this.#backlogged.push(queue)
    return task
  }

  #endTurn(nowMs: number): void {
    if (this.#turn === undefined) return
    const { queue, task, startMs } = this.#turn
    this.#turn = undefined
    // A turn may include a garbage collection, or time without a CPU. If all of that were charged,
    // the queue would then wait until each of the others had run for as long.
    const elapsedMs = Math.min(nowMs - startMs, 2 * sliceMs)
    queue.virtualMs += elapsedMs
    task.onTurnEnd?.(elapsedMs)
  }
}
