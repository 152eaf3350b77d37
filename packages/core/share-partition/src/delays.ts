/** When a record that must wait is delivered, and which waits are refused. */
import { backoffMs } from '@naru/base'
import type { DeliverySettings } from './settings.ts'

/** A backoff is extended by up to this share. */
const maxJitter = 0.25
/** Far beyond any real time, and low enough for the stored differences of times to be exact. */
export const maxTimeMs = 2 ** 52

/**
 * The wait after the given failed attempt of a record. The jitter keeps the records that failed
 * together from returning together. It is a hash (Fibonacci hashing), so the core needs no
 * randomness, and neighboring offsets spread evenly.
 */
export function retryBackoffMs(settings: DeliverySettings, offset: bigint, attempt: number) {
  const policy = { initialMs: settings.retryBackoffMs, maxMs: settings.retryBackoffMaxMs }
  const seed = Number(BigInt.asIntN(32, offset)) + (attempt << 16)
  const fraction = (Math.imul(seed, 0x9e3779b9) >>> 0) / 2 ** 32
  return Math.floor(backoffMs(policy, attempt - 1) * (1 + maxJitter * fraction))
}

/**
 * Returns why a record cannot wait until `dueAtMs`, which is NaN for a malformed time. A rejection
 * needs a dead letter, or it would lose the record.
 */
export function validateDelay(
  { hasDeadLetterQueue, maxDelayMs }: DeliverySettings,
  dueAtMs: number,
  timestampMs: number,
): string | undefined {
  if (!hasDeadLetterQueue || dueAtMs <= timestampMs) return undefined
  if (Number.isNaN(dueAtMs)) return 'The header naru.deliver.at.ms must be epoch milliseconds'
  const delayMs = Math.ceil(dueAtMs - timestampMs)
  if (maxDelayMs > 0 && delayMs > maxDelayMs)
    return `The delay must be <= ${maxDelayMs} ms (naru.share.delivery.delay.max.ms), got ${delayMs}`
  return undefined
}
