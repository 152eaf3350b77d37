/** A quota shared by several replicas and granted in FIFO order. */
import type { Clock, Timer } from '@naru/base'
import { ByteQuota } from './byte-quota.ts'

/** The grant size at low rates, subject to the available tokens. */
const minGrantBytes = 1 << 20
/** Largest grant. At high rates a small grant would be used up before the next one arrives. */
const maxGrantBytes = 16 << 20

/** `follower` limits the replicas listed in a topic config, `reassignment` those being added. */
export type FollowerQuota = 'follower' | 'reassignment'
export type FollowerThrottles = Readonly<Record<FollowerQuota, Throttle>>

export interface ThrottleWaiter {
  /** Grants `bytes` of quota. The waiter must call `settle` afterwards. */
  granted(bytes: number): void
}

export class Throttle {
  readonly #clock: Clock
  readonly #quota = new ByteQuota()
  /** In FIFO order. */
  readonly #queue = new Set<ThrottleWaiter>()
  #timer: Timer | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Bytes per second, or Infinity if unlimited. */
  setRate(rate: number): void {
    this.#quota.setRate(rate, this.#clock.monotonic())
    this.#timer?.cancel()
    this.#timer = undefined
    this.#serve()
  }

  /** Queues a waiter for a grant, which may happen synchronously. */
  request(waiter: ThrottleWaiter): void {
    this.#queue.add(waiter)
    this.#serve()
  }

  cancel(waiter: ThrottleWaiter): void {
    this.#queue.delete(waiter)
  }

  /** Reconciles a grant with the bytes actually used, which a large batch may exceed. */
  settle(granted: number, used: number): void {
    this.#quota.spend(used - granted, this.#clock.monotonic())
    if (used < granted) this.#serve()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#queue.clear()
  }

  #serve(): void {
    const nowMs = this.#clock.monotonic()
    for (const waiter of this.#queue) {
      const available = this.#quota.available(nowMs)
      if (available === 0) break
      this.#queue.delete(waiter)
      const quantumBytes = Math.max(minGrantBytes, this.#quota.quantumBytes)
      const bytes = Math.min(available, quantumBytes, maxGrantBytes)
      this.#quota.spend(bytes, nowMs)
      waiter.granted(bytes)
    }
    if (this.#queue.size === 0 || this.#timer !== undefined) return
    this.#timer = this.#clock.setTimer(this.#quota.waitMs(nowMs), () => {
      this.#timer = undefined
      this.#serve()
    })
  }
}
