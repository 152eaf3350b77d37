/** Fault rates of a simulated network. Probabilities apply per message or connection attempt. */
import type { SeededRandom } from './seeded-random.ts'

export interface NetworkFaults {
  /** Mean additional delay of a message, exponentially distributed. */
  readonly delayMs: number
  /** Chance of a further delay of up to `tailMs`. */
  readonly tailChance: number
  readonly tailMs: number
  /** Chance that a message resets its stream at both ends. */
  readonly resetChance: number
  /** Chance that a stream is reset at only one end. */
  readonly halfOpenChance: number
  /** Chance that the link stalls in the message's direction for up to `maxStallMs`. */
  readonly stallChance: number
  readonly maxStallMs: number
  /** Chance that a connection attempt gets no response. */
  readonly hangChance: number
  /** Chance that a stream blocked by a network partition is reset when the partition heals. */
  readonly resetOnHealChance: number
}

/** A fault-free local network. */
export const healthyNetwork: NetworkFaults = {
  delayMs: 0.1,
  tailChance: 0,
  tailMs: 0,
  resetChance: 0,
  halfOpenChance: 0,
  stallChance: 0,
  maxStallMs: 0,
  hangChance: 0,
  resetOnHealChance: 0,
}

/**
 * Enables a random subset of faults at random rates. Different combinations find different bugs.
 */
export function randomNetworkFaults(random: SeededRandom): NetworkFaults {
  const rate = (...choices: readonly number[]) => (random.chance(0.5) ? 0 : random.pick(choices))
  return {
    delayMs: random.pick([0.1, 0.5, 2, 10, 40]),
    tailChance: rate(0.01, 0.05),
    tailMs: random.pick([20, 200, 1_000]),
    resetChance: rate(0.001, 0.01, 0.05),
    halfOpenChance: rate(0.001, 0.005),
    stallChance: rate(0.001, 0.005),
    maxStallMs: random.pick([100, 1_000, 5_000]),
    hangChance: rate(0.02, 0.2),
    resetOnHealChance: random.pick([0, 0.3, 1]),
  }
}
