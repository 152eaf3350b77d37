import { expect, it, onTestFinished } from 'vitest'
import { LinkCluster } from './link-cluster.ts'
import { PipeliningProducer } from './pipelining-producer.ts'

const bytesPerSecond = 2e6
const maxQueueMs = 20

/** Broker 1 leads an endless load for each topic, and broker 3 returns after missing 4 s of it. */
async function restartFollower(
  topics: readonly string[],
  batchBytes: number,
  { slowdown = 1, seed = 1 },
) {
  const cluster = new LinkCluster(seed, { bytesPerSecond, maxQueueMs, roundTripsMs: [2, 2, 2] })
  const options = { batchBytes, maxInFlight: 4e6 / batchBytes, sharesLinks: false }
  const producers = topics.map((topic) => new PipeliningProducer(cluster, { ...options, topic }))
  onTestFinished(() => {
    for (const producer of producers) producer.close()
    for (const node of cluster.nodes) cluster.kill(node)
  })
  const runFor = (ms: number) => cluster.runUntil(cluster.clock.monotonic() + ms)
  const partitions = Array.from({ length: 6 / topics.length }, () => [1, 2, 3])
  await cluster.setUp(new Map(topics.map((topic) => [topic, partitions])))
  const follower = cluster.nodes[2]!
  cluster.kill(follower)
  for (const producer of producers) producer.produce(Number.POSITIVE_INFINITY)
  await runFor(4_000)
  cluster.network.links.setBandwidth(follower.host, {
    egressBytesPerSecond: bytesPerSecond,
    ingressBytesPerSecond: bytesPerSecond / slowdown,
    maxQueueMs,
  })
  cluster.start(follower)
  const countJoined = () =>
    topics.flatMap((topic) => cluster.partitionsOf(topic)).filter(({ isr }) => isr.includes(3))
      .length
  expect(countJoined()).toBe(0)
  return { cluster, producers, runFor, countJoined }
}

it.each([
  ...[1, 2, 3, 4].map((seed) => ({ topics: ['a'], batchBytes: 1e6, seed })),
  { topics: ['a', 'b', 'c'], batchBytes: 100_000, seed: 1 },
])(
  'a follower rejoins for good under a saturating load: %j',
  async ({ topics, batchBytes, seed }) => {
    const { cluster, runFor, countJoined } = await restartFollower(topics, batchBytes, { seed })
    const counts: number[] = []
    cluster.committedMetadata.onRecord = () => void counts.push(countJoined())
    // The partitions rejoin one after another, and their producers then compete with the copy.
    await cluster.waitFor('it joins the first ISR', 8_000, () => countJoined() > 0)
    await cluster.waitFor('it joins every ISR', 45_000, () => countJoined() === 6)
    await runFor(10_000)
    expect(counts).toEqual(counts.toSorted((a, b) => a - b))
  },
)

it('a far slower follower does not slow producers down while it catches up', async () => {
  const { producers, runFor } = await restartFollower(['a'], 100_000, { slowdown: 10 })
  const { writes } = producers[0]!
  const before = writes.length
  await runFor(15_000)
  expect(((writes.length - before) * 100_000) / 15).toBeGreaterThan(0.75 * bytesPerSecond)
})
