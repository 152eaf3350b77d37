import type { Random } from './random.ts'

/** The delays of an exponential backoff. */
export interface BackoffPolicy {
  /** The first delay, in milliseconds. It doubles with each failure. */
  readonly initialMs: number
  /** The longest delay, in milliseconds. */
  readonly maxMs: number
  /** If set, each delay is scaled by a uniform factor in [0.5, 1) ("equal jitter"). */
  readonly random?: Pick<Random, 'uint32'> | undefined
}

/** A larger exponent would overflow to Infinity, and an initial delay of 0 would become NaN. */
const maxExponent = 1023

/** Returns the delay after a failure that follows `earlierFailures` consecutive ones. */
export function backoffMs(policy: BackoffPolicy, earlierFailures: number): number {
  const { initialMs, maxMs, random } = policy
  const delayMs = Math.min(initialMs * 2 ** Math.min(earlierFailures, maxExponent), maxMs)
  return random === undefined ? delayMs : delayMs * (0.5 + random.uint32() / 2 ** 33)
}
