import { type Clock, sleep } from '@naru/base'
import type { Absence } from '../flow-types.ts'

/** How long a result is reused. A service may write each denial to its audit log. */
const reuseMs = { value: 2000, unavailable: 2000, forbidden: 60_000 }
/** A refresh delays requests for this long. Later ones get the previous result. */
const maxWaitMs = 2000
/** A result that has been due for longer is not shown. */
const maxOverdueMs = 30_000

type Result<T> = T | Exclude<Absence, 'pending'>

/** Reads a source on demand, so that a slow one delays neither a page nor the other sources. */
export class Latest<T extends object> {
  readonly #read: () => Promise<Result<T>>
  readonly #clock: Clock
  #last: { readonly result: Result<T>; readonly dueAtMs: number } | undefined
  #refresh: Promise<unknown> | undefined

  /** A rejection of `read` counts as `unavailable`. Its message could name what is hidden. */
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
