import { sleep } from '@naru/base'
import { NaruError } from '@naru/client'
import { foregroundClock } from '@naru/platform'

const pollIntervalMs = 500
const outageTimeoutMs = 120_000
/** How far the metadata of a live broker may trail the controller's. */
export const metadataDelayMs = 5_000

export function nextPoll(): Promise<void> {
  return sleep(foregroundClock, pollIntervalMs)
}

/** Repeats an idempotent step while brokers or the controller fail over. */
export async function withRetries<T>(step: () => Promise<T>): Promise<T> {
  const deadline = foregroundClock.monotonic() + outageTimeoutMs
  for (;;) {
    try {
      return await step()
    } catch (error) {
      if (!NaruError.is(error) || !error.isRetriable || foregroundClock.monotonic() > deadline)
        throw error
      await nextPoll()
    }
  }
}

/** Repeats a check until it finds nothing, since brokers apply metadata with a delay. */
export async function findPersistent<T>(
  find: () => Promise<T | undefined>,
  timeoutMs: number,
): Promise<T | undefined> {
  const deadline = foregroundClock.monotonic() + timeoutMs
  for (;;) {
    const isLastAttempt = foregroundClock.monotonic() > deadline
    const found = await withRetries(find)
    if (found === undefined || isLastAttempt) return found
    await nextPoll()
  }
}
