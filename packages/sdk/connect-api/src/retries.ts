import { type RetryOptions, retry } from '@naru/async'
import type { TaskContext } from './connector.ts'
import { RetriableError } from './errors.ts'

/** What {@link retryInTask} needs from a task's context. */
export type RetryContext = Pick<TaskContext<unknown>, 'clock' | 'signal' | 'reportRetry'>

/** When and how often {@link retryInTask} repeats an operation. */
export interface TaskRetryOptions extends Pick<RetryOptions, 'backoff' | 'maxRetries'> {
  /** Whether an attempt that failed with `error` may be repeated. Default: a `RetriableError`. */
  isRetriable?(error: unknown): boolean
  /** Returns a delay that replaces the backoff, such as that of a `Retry-After` header. */
  retryAfterMs?(error: unknown): number | undefined
  /** Called before each delay. */
  onRetry?(error: unknown, delayMs: number): void
}

/**
 * Calls `attempt` until it succeeds, with exponential backoff, and resolves with its result. The
 * task's status shows the retries meanwhile.
 *
 * @throws The error of the last attempt, if it is not retriable, the retries are exhausted or the
 *   task must stop.
 */
export async function retryInTask<T>(
  context: RetryContext,
  attempt: () => Promise<T>,
  options: TaskRetryOptions,
): Promise<T> {
  const operation = {}
  try {
    return await retry(attempt, {
      isRetriable: (error) => error instanceof RetriableError,
      ...options,
      clock: context.clock,
      signal: context.signal,
      onRetry(error, delayMs) {
        context.reportRetry?.(operation, error)
        options.onRetry?.(error, delayMs)
      },
    })
  } finally {
    context.reportRetry?.(operation, undefined)
  }
}
