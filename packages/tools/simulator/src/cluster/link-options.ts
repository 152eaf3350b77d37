/** The bandwidths and round trips of a simulated cluster. */
import { SeededRandom } from '@naru/fakes'
import type { SimulatedCluster } from './simulated-cluster.ts'

export interface LinkOptions {
  /** The bandwidth of each host, in each direction. */
  readonly bytesPerSecond: number
  readonly maxQueueMs: number
  /** By node. The round trip between two nodes is the larger of their values. */
  readonly roundTripsMs: readonly number[]
}

/** 10 Mbit/s to 10 Gbit/s, and round trips of up to 100 ms, which differ in half of the draws. */
export function randomLinks(random: SeededRandom, nodes: number): LinkOptions {
  const roundTripMs = () => random.pick([0, 2, random.below(30), random.below(100), 100])
  const commonMs = random.chance(0.5) ? roundTripMs() : undefined
  return {
    bytesPerSecond: logUniform(random, 1.25e6, 1.25e9),
    maxQueueMs: random.pick([5, 20, 50]),
    roundTripsMs: Array.from({ length: nodes }, () => commonMs ?? roundTripMs()),
  }
}

export function limitLinks({ nodes, network }: SimulatedCluster, options: LinkOptions): void {
  const { bytesPerSecond, maxQueueMs, roundTripsMs } = options
  for (const [index, { host }] of nodes.entries()) {
    network.links.setBandwidth(host, {
      egressBytesPerSecond: bytesPerSecond,
      ingressBytesPerSecond: bytesPerSecond,
      maxQueueMs,
    })
    for (const [otherIndex, other] of nodes.slice(0, index).entries()) {
      const roundTripMs = Math.max(roundTripsMs[index] ?? 0, roundTripsMs[otherIndex] ?? 0)
      network.links.setRoundTrip(host, other.host, roundTripMs)
    }
  }
}

/**
 * Gives random links to 3 of 11 seeds, and draws nothing from the cluster's own generator. The
 * modulus is coprime to those by which simulations pick their variants.
 */
export function maybeLimitLinks(cluster: SimulatedCluster, seed: number): void {
  if (![3, 7, 10].includes(seed % 11)) return
  limitLinks(cluster, randomLinks(new SeededRandom(-seed).split(), cluster.nodes.length))
}

/** An integer in [min, max], with every order of magnitude equally likely. */
export function logUniform(random: SeededRandom, min: number, max: number): number {
  return Math.round(min * (max / min) ** (random.uint32() / 2 ** 32))
}
