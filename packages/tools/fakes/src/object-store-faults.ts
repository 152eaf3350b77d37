/** Fault rates of a simulated object store. Probabilities apply per request. */
import type { SeededRandom } from './seeded-random.ts'

export interface ObjectStoreFaults {
  /** Mean delay of a request, and again of its response, exponentially distributed. */
  readonly delayMs: number
  /** When a caller gives up. A request that is slower than this still takes effect. */
  readonly timeoutMs: number
  /** Chance that a request fails without effect. */
  readonly failBeforeChance: number
  /** Chance that a request fails after its effect. */
  readonly failAfterChance: number
  /** Chance that the request or its response is lost, so that the call times out. */
  readonly timeoutChance: number
  /** Chance that a write or deletion times out, and takes effect up to `maxLateMs` later. */
  readonly lateChance: number
  readonly maxLateMs: number
  /** Chance that a conditional write is sent twice, so that CONFLICT follows its success. */
  readonly retryChance: number
  /** The most keys in a listing. */
  readonly pageSize: number
}

export const healthyObjectStore: ObjectStoreFaults = {
  delayMs: 1,
  timeoutMs: 3_000,
  failBeforeChance: 0,
  failAfterChance: 0,
  timeoutChance: 0,
  lateChance: 0,
  maxLateMs: 0,
  retryChance: 0,
  pageSize: 1_000,
}

/** Enables a random subset of faults at random rates. */
export function randomObjectStoreFaults(random: SeededRandom): ObjectStoreFaults {
  const rate = (...choices: readonly number[]) => (random.chance(0.4) ? 0 : random.pick(choices))
  return {
    delayMs: random.pick([0.5, 5, 30, 150]),
    timeoutMs: random.pick([500, 1_000, 3_000]),
    failBeforeChance: rate(0.01, 0.1),
    failAfterChance: rate(0.01, 0.1),
    timeoutChance: rate(0.005, 0.03),
    lateChance: rate(0.01, 0.1),
    maxLateMs: random.pick([100, 2_000, 20_000]),
    retryChance: rate(0.02, 0.1),
    pageSize: random.pick([1, 3, 10, 1_000]),
  }
}
