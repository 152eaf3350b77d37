/**
 * The clock and run state of a simulated process. Its events are dropped once it is dead and
 * deferred while it is stopped (SIGSTOP). All events must arrive through its timers or the network,
 * so that it can be killed between any two of them.
 */
import type { Clock, Timer } from '@naru/base'

interface PendingTimer {
  readonly run: () => void
  readonly isImmediate: boolean
  timer: Timer | undefined
}

export class SimulatedProcess implements Clock {
  readonly #clock: Clock
  readonly #skewMs: () => number
  readonly #pending = new Set<PendingTimer>()
  /** Timers that expired while the process was stopped. */
  #due: PendingTimer[] = []
  #state: 'running' | 'stopped' | 'dead' = 'running'
  #eventCount = 0

  /** `skewMs` is the offset of the process's wall clock, which may vary. */
  constructor(clock: Clock, skewMs: number | (() => number) = 0) {
    this.#clock = clock
    this.#skewMs = typeof skewMs === 'number' ? () => skewMs : skewMs
  }

  get state(): 'running' | 'stopped' | 'dead' {
    return this.#state
  }

  /** The number of events processed. The process's state changes only during an event. */
  get eventCount(): number {
    return this.#eventCount
  }

  /** Counts a non-timer event, such as a message. */
  countEvent(): void {
    this.#eventCount++
  }

  get timerCount(): number {
    return this.#pending.size
  }

  now(): number {
    return this.#clock.now() + this.#skewMs()
  }

  monotonic(): number {
    return this.#clock.monotonic()
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.#schedule(delayMs, { run: callback, isImmediate: false, timer: undefined })
  }

  setImmediate(callback: () => void): void {
    this.#schedule(0, { run: callback, isImmediate: true, timer: undefined })
  }

  /** Resolves after a delay: later if the process is stopped, never if it is dead. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.setTimer(delayMs, resolve))
  }

  stop(): void {
    if (this.#state === 'running') this.#state = 'stopped'
  }

  /** Resumes the process. Expired timers fire after `afterMs`, in order. */
  resume(afterMs: number): void {
    if (this.#state !== 'stopped') return
    this.#state = 'running'
    for (const pending of this.#due.splice(0)) {
      // Node runs immediates in FIFO order, so later ones must not overtake these.
      const delayMs = pending.isImmediate ? 0 : afterMs
      pending.timer = this.#clock.setTimer(delayMs, () => this.#expire(pending))
    }
  }

  kill(): void {
    this.#state = 'dead'
    for (const { timer } of this.#pending) timer?.cancel()
    this.#pending.clear()
    this.#due = []
  }

  #schedule(delayMs: number, pending: PendingTimer): Timer {
    if (this.#state === 'dead') return { cancel() {} }
    this.#pending.add(pending)
    pending.timer = this.#clock.setTimer(delayMs, () => this.#expire(pending))
    return {
      cancel: () => {
        this.#pending.delete(pending)
        pending.timer?.cancel()
      },
    }
  }

  #expire(pending: PendingTimer): void {
    if (!this.#pending.has(pending)) return
    if (this.#state === 'stopped') {
      this.#due.push(pending)
      return
    }
    this.#pending.delete(pending)
    this.countEvent()
    pending.run()
  }
}
