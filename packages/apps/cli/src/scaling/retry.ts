import { setTimeout as sleep } from 'node:timers/promises'
import { NaruError } from '@naru/client'

const pollIntervalMs = 500
const outageTimeoutMs = 120_000
/** How far the metadata of a live broker may trail the controller's. */
export const metadataDelayMs = 5_000

export function nextPoll(): Promise<void> {
  return sleep(pollIntervalMs)
}

/** Repeats an idempotent step while brokers or the controller fail over. */
export async function withRetries<T>(step: () => Promise<T>): Promise<T> {
  const deadline = performance.now() + outageTimeoutMs
  for (;;) {
    try {
      return await step()
    } catch (error) {
      if (!NaruError.is(error) || !error.isRetriable || performance.now() > deadline) throw error
      await nextPoll()
    }
  }
}

/** Repeats a check until it finds nothing, since brokers apply metadata with a delay. */
export async function findPersistent<T>(
  find: () => Promise<T | undefined>,
  timeoutMs: number,
): Promise<T | undefined> {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    const isLastAttempt = performance.now() > deadline
    const found = await withRetries(find)
    if (found === undefined || isLastAttempt) return found
    await nextPoll()
  }
}
