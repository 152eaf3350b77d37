import { type BackoffPolicy, backoffMs, type Clock, sleep, type Timer } from '@naru/base'

/** Exponential backoff for a run of consecutive failures. Each wait counts as one failure. */
export class Backoff {
  readonly #clock: Clock
  readonly #policy: BackoffPolicy
  #failures = 0

  constructor(clock: Clock, policy: BackoffPolicy) {
    this.#clock = clock
    this.#policy = policy
  }

  /** Resolves after the next delay, or as soon as `signal` aborts. */
  wait(signal?: AbortSignal): Promise<void> {
    return sleep(this.#clock, this.#nextDelayMs(), signal)
  }

  /** Calls back after the next delay. */
  schedule(callback: () => void): Timer {
    return this.#clock.setTimer(this.#nextDelayMs(), callback)
  }

  /** Returns to the initial delay, typically after a success. */
  reset(): void {
    this.#failures = 0
  }

  #nextDelayMs(): number {
    return backoffMs(this.#policy, this.#failures++)
  }
}

/** When and how often {@link retry} repeats an operation. */
export interface RetryOptions {
  /** Times the delays. */
  readonly clock: Clock
  /** The delays between attempts. */
  readonly backoff: BackoffPolicy
  /** The maximum number of attempts after the first. */
  readonly maxRetries: number
  /** Ends the current delay. A failure after the abort is not retried. */
  readonly signal?: AbortSignal | undefined
  /** Whether an attempt that failed with `error` may be repeated. */
  isRetriable(error: unknown): boolean
  /** Returns a delay that replaces the backoff, such as that of a `Retry-After` header. */
  retryAfterMs?(error: unknown): number | undefined
  /** Called before each delay. */
  onRetry?(error: unknown, delayMs: number): void
}

/**
 * Calls `attempt` until it succeeds, with exponential backoff, and resolves with its result.
 *
 * @throws The error of the last attempt, if it is not retriable, the retries are exhausted or the
 *   signal has aborted. An abort during a delay starts that last attempt at once.
 */
export async function retry<T>(attempt: () => Promise<T>, options: RetryOptions): Promise<T> {
  const { clock, backoff, maxRetries, signal } = options
  for (let retries = 0; ; retries++) {
    try {
      return await attempt()
    } catch (error) {
      if (retries >= maxRetries || signal?.aborted || !options.isRetriable(error)) throw error
      const delayMs = options.retryAfterMs?.(error) ?? backoffMs(backoff, retries)
      options.onRetry?.(error, delayMs)
      await sleep(clock, delayMs, signal)
    }
  }
}
