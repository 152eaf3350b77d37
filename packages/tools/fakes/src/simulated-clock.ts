/**
 * Virtual time. Events run in (time, insertion) order and microtasks are drained after each one, so
 * a run depends only on the seed.
 */
import { type Clock, Scheduler, type Timer } from '@naru/base'
import { EventQueue } from './event-queue.ts'

const epochMs = 1_700_000_000_000
const settlesPerYield = 1_000

export class SimulatedClock implements Clock {
  readonly #events = new EventQueue()
  #settleCount = 0

  now(): number {
    return epochMs + Math.floor(this.#events.nowMs)
  }

  monotonic(): number {
    return this.#events.nowMs
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.#events.schedule(delayMs, callback)
  }

  setImmediate(callback: () => void): void {
    this.setTimer(0, callback)
  }

  /** Resolves in virtual time. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.setTimer(delayMs, resolve))
  }

  /** Drops all pending events, as in a process crash. */
  clear(): void {
    this.#events.clear()
    Scheduler.discard(this)
  }

  /** Runs the next event and drains microtasks. Returns false if there are no events. */
  async step(): Promise<boolean> {
    const hasRun = this.run()
    await this.settle()
    return hasRun || this.#events.size > 0
  }

  /** Runs only the next event. Call {@link settle} before running another. */
  run(): boolean {
    return this.#events.step()
  }

  /**
   * Drains the microtask queue. `nextTick` fires once that queue is empty and is cheaper than a
   * full event-loop iteration. An occasional `setImmediate` lets the caller's real timers fire.
   */
  settle(): Promise<void> {
    const shouldYield = ++this.#settleCount % settlesPerYield === 0
    return new Promise((resolve) => {
      if (shouldYield) setImmediate(resolve)
      else process.nextTick(resolve)
    })
  }

  /** Steps until `promise` is settled, and returns its result. */
  async drive<T>(promise: Promise<T>, maxSteps = 100_000): Promise<T> {
    let isDone = false
    const watched = promise.finally(() => {
      isDone = true
    })
    watched.catch(() => {})
    await this.settle()
    for (let i = 0; i < maxSteps && !isDone; i++) await this.step()
    if (!isDone) throw new Error(`Promise did not settle within ${maxSteps} steps`)
    return watched
  }
}
