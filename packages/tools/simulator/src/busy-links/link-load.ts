/** The network and the load of a run, derived from its seed. */
import type { SeededRandom } from '@naru/fakes'
import { type LinkOptions, logUniform, randomLinks } from '../cluster/link-options.ts'
import type { ProducerOptions } from './pipelining-producer.ts'

export interface LinkLoad {
  readonly links: LinkOptions
  /** Leads the quiet topic, the catch-up and, unless leaders are spread, the bulk topics. */
  readonly leader: number
  readonly hasSpreadLeaders: boolean
  readonly partitionsPerTopic: number
  readonly producers: readonly (ProducerOptions & { readonly batches: number })[]
  readonly catchUp: {
    readonly target: number
    readonly batchBytes: number
    readonly batches: number
    /** From the start of the bulk load. */
    readonly delayMs: number
  }
}

export const quietTopic = 'quiet'
export const historyTopic = 'history'

/** A run's CPU time grows with its bytes and batches, so few runs have many. */
const smallSize = { bytes: 3e6, batches: 100, partitions: 12 }
const mediumSize = { bytes: 10e6, batches: 200, partitions: 24 }
const largeSize = { bytes: 60e6, batches: 1_500, partitions: 120 }
/** Up to this bandwidth, a medium load outlasts `replica.lag.time.max.ms`. */
const slowBytesPerSecond = 4e6
/** Longer than a request's timeout. */
const maxLoadSeconds = 45

export function randomLoad(random: SeededRandom): LinkLoad {
  const brokers = random.pick([3, 3, 3, 4, 5])
  const links = randomLinks(random, brokers)
  const usualSize = links.bytesPerSecond <= slowBytesPerSecond ? mediumSize : smallSize
  const size = random.chance(0.03) ? largeSize : usualSize
  // A leader sends each byte twice.
  const producedPerSecond = links.bytesPerSecond / 2
  const bytes = Math.min(size.bytes, maxLoadSeconds * producedPerSecond)
  const leader = 1 + random.below(brokers)
  const topics = random.pick([1, 1, 2, 4])
  const count = random.pick([1, 2, 4, 4, 10])
  const sharesLinks = random.chance(0.5)
  const producers = Array.from({ length: count }, (_, index) => {
    // The first producer's batches are large enough to saturate a link.
    const batchBytes = randomBatchBytes(random, index === 0 ? bytes / size.batches : 1_000)
    const batches = Math.ceil(Math.min(bytes / batchBytes, size.batches) / count)
    const maxInFlight = Math.max(5, Math.ceil(batches / random.pick([1, 1, 4])))
    return { topic: `bulk${index % topics}`, batchBytes, batches, maxInFlight, sharesLinks }
  })
  const batchBytes = randomBatchBytes(random, 20_000)
  return {
    links,
    leader,
    hasSpreadLeaders: random.chance(0.4),
    partitionsPerTopic: Math.ceil(size.partitions / random.pick([1, 2, 4, 32]) / topics),
    producers,
    catchUp: {
      target: 1 + ((leader + random.below(brokers - 1)) % brokers),
      batchBytes,
      batches: Math.ceil(bytes / 4 / batchBytes),
      delayMs: Math.round((random.below(200) * bytes) / producedPerSecond),
    },
  }
}

/** By topic, the replicas of each partition. */
export function assignmentsOf(load: LinkLoad): Map<string, number[][]> {
  const brokers = load.links.roundTripsMs.length
  const replicasFrom = (first: number) => [0, 1, 2].map((n) => 1 + ((first - 1 + n) % brokers))
  const topics = new Map([
    [quietTopic, [replicasFrom(load.leader)]],
    [historyTopic, [[load.leader]]],
  ])
  let leader = load.leader
  const next = () => replicasFrom(load.hasSpreadLeaders ? leader++ : leader)
  for (const topic of new Set(load.producers.map(({ topic }) => topic)))
    topics.set(topic, Array.from({ length: load.partitionsPerTopic }, next))
  return topics
}

function randomBatchBytes(random: SeededRandom, minBytes: number): number {
  if (random.chance(0.04)) return logUniform(random, 2e6, 6e6)
  return random.chance(0.2) ? 1e6 : logUniform(random, minBytes, 1e6)
}
