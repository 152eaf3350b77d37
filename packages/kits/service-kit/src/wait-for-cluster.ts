import { retry } from '@naru/async'
import type { Clock } from '@naru/base'
import { NaruError } from '@naru/client'
import { isError, kafkaErrors } from '@naru/model'

export interface WaitOptions {
  readonly clock: Clock
  /** Called with each failure that is followed by another attempt. */
  onWaiting(error: NaruError): void
}

const backoff = { initialMs: 250, maxMs: 5000 }

/**
 * Repeats `start` for as long as it fails because the cluster is unreachable, slow or short of
 * brokers. A failed `startService` releases all that it has acquired, so repeating it as a whole
 * covers every step of every service.
 *
 * @throws Any other error at once, such as an invalid config, a rejected login or a missing ACL.
 */
export function waitForCluster<T>(start: () => Promise<T>, options: WaitOptions): Promise<T> {
  return retry(start, {
    clock: options.clock,
    backoff,
    maxRetries: Number.POSITIVE_INFINITY,
    isRetriable: (error) => outageOf(error) !== undefined,
    onRetry: (error) => options.onWaiting(outageOf(error) as NaruError),
  })
}

function outageOf(error: unknown): NaruError | undefined {
  // The cleanup after a failure may fail too. The first failure decides.
  if (error instanceof SuppressedError) return outageOf(error.suppressed)
  if (!NaruError.is(error)) return error instanceof Error ? outageOf(error.cause) : undefined
  const lacksBrokers = isError(error.kafka, kafkaErrors.INVALID_REPLICATION_FACTOR)
  return error.isRetriable || lacksBrokers ? error : undefined
}
