import { type Clock, sleep } from '@naru/base'
import type { Absence } from '../flow-types.ts'

/** How long a result is reused. A denial is kept longer, because a service may audit each one. */
const reuseMs = { value: 2000, unavailable: 2000, forbidden: 60_000 }
/** Requests wait for a refresh until this long after its start, and then get the old result. */
const maxWaitMs = 2000
/** A result that expired longer ago than this is not shown even as a fallback. */
const maxOverdueMs = 30_000

type Result<T> = T | Exclude<Absence, 'pending'>

/**
 * Caches the latest response of one source of the flow page, such as Connect, and refreshes it on
 * demand. The wait for a refresh is bounded, so a slow source does not block the page.
 */
export class Latest<T extends object> {
  readonly #read: () => Promise<Result<T>>
  readonly #clock: Clock
  #last: { readonly result: Result<T>; readonly dueAtMs: number } | undefined
  #refresh: Promise<unknown> | undefined

  /** If `read` rejects, the result is `unavailable`. The error could name hidden resources. */
  constructor(clock: Clock, read: () => Promise<Result<T>>) {
    this.#clock = clock
    this.#read = read
  }

  async get(): Promise<T | Absence> {
    const overdueMs = this.#clock.monotonic() - (this.#last?.dueAtMs ?? -Infinity)
    if (overdueMs > maxOverdueMs) this.#last = undefined
    if (overdueMs >= 0) {
      this.#refresh ??= this.#startRefresh()
      if (this.#last?.result !== 'unavailable') await this.#refresh
    }
    return this.#last?.result ?? 'pending'
  }

  /** Resolves when the refresh ends, or is no longer waited for. */
  #startRefresh(): Promise<unknown> {
    const done = new AbortController()
    const store = (result: Result<T>) => {
      const kind = typeof result === 'string' ? result : 'value'
      this.#last = { result, dueAtMs: this.#clock.monotonic() + reuseMs[kind] }
      this.#refresh = undefined
      done.abort()
    }
    this.#read().then(store, () => store('unavailable'))
    return sleep(this.#clock, maxWaitMs, done.signal)
  }
}
