/** Delayed requests that wait for a partition to reach an offset, like Kafka's purgatory. */
import type { Clock, Timer } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'

/** Called exactly once, with no error if the offset was reached. */
export type WaitCallback = (error: KafkaError | undefined) => void

interface Waiter {
  readonly endOffset: bigint
  readonly deadlineMs: number
  readonly done: WaitCallback
}

export class OffsetWaiters {
  readonly #clock: Clock
  /** In arrival order, which is offset order except for retried requests. */
  #waiters: Waiter[] = []
  #timer: Timer | undefined
  #timerMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isEmpty(): boolean {
    return this.#waiters.length === 0
  }

  wait(endOffset: bigint, timeoutMs: number, done: WaitCallback): void {
    const deadlineMs = this.#clock.monotonic() + timeoutMs
    this.#waiters.push({ endOffset, deadlineMs, done })
    // A single shared timer may fire early, but is cheaper than one timer per request.
    if (this.#timer === undefined || deadlineMs < this.#timerMs) this.#arm(deadlineMs)
  }

  completeUpTo(offset: bigint): void {
    let count = 0
    for (; count < this.#waiters.length; count++) {
      const waiter = this.#waiters[count] as Waiter
      if (waiter.endOffset > offset) break
      waiter.done(undefined)
    }
    if (count > 0) this.#waiters.splice(0, count)
  }

  /** Fails all waiters. */
  fail(error: KafkaError): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const { done } of this.#waiters.splice(0)) done(error)
  }

  #arm(deadlineMs: number): void {
    this.#timer?.cancel()
    this.#timerMs = deadlineMs
    const delayMs = Math.max(0, deadlineMs - this.#clock.monotonic())
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = undefined
      this.#expire()
    })
  }

  #expire(): void {
    const nowMs = this.#clock.monotonic()
    const expired = this.#waiters.filter(({ deadlineMs }) => deadlineMs <= nowMs)
    this.#waiters = this.#waiters.filter(({ deadlineMs }) => deadlineMs > nowMs)
    const next = this.#waiters.map(({ deadlineMs }) => deadlineMs)
    if (next.length > 0) this.#arm(next.reduce((a, b) => Math.min(a, b)))
    for (const { done } of expired) done(kafkaErrors.REQUEST_TIMED_OUT)
  }
}
