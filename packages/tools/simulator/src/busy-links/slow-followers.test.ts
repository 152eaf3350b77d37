import { describe, expect, it, onTestFinished } from 'vitest'
import { LinkCluster } from './link-cluster.ts'
import { PipeliningProducer } from './pipelining-producer.ts'

const topic = 'bulk'
const partitions = 8
const bytesPerSecond = 2e6
const maxQueueMs = 20

/** Broker 1 leads an endless load. After `healthyMs`, broker 3 becomes slower than broker 2. */
async function slowDownFollower(
  slowdown: number,
  healthyMs: number,
  batchBytes: number,
  inFlightBytes = 8e6,
) {
  const cluster = new LinkCluster(1, { bytesPerSecond, maxQueueMs, roundTripsMs: [2, 2, 2] })
  const producer = new PipeliningProducer(cluster, {
    topic,
    batchBytes,
    maxInFlight: inFlightBytes / batchBytes,
    sharesLinks: false,
  })
  onTestFinished(() => {
    producer.close()
    for (const node of cluster.nodes) cluster.kill(node)
  })
  const limit = (host: string, egressBytesPerSecond: number, ingressBytesPerSecond: number) =>
    cluster.network.links.setBandwidth(host, {
      egressBytesPerSecond,
      ingressBytesPerSecond,
      maxQueueMs,
    })
  const runFor = (ms: number) => cluster.runUntil(cluster.clock.monotonic() + ms)
  limit('n1', 2 * bytesPerSecond, bytesPerSecond)
  await cluster.setUp(new Map([[topic, Array.from({ length: partitions }, () => [1, 2, 3])]]))
  const isrs = () => cluster.partitionsOf(topic).map(({ isr }) => isr.join())
  const seenIsrs = new Set(isrs())
  cluster.committedMetadata.onRecord = () => {
    for (const isr of isrs()) seenIsrs.add(isr)
  }
  producer.produce(Number.POSITIVE_INFINITY)
  await runFor(healthyMs)
  limit('n3', bytesPerSecond, bytesPerSecond / slowdown)
  return { cluster, producer, runFor, isrs, seenIsrs }
}

describe.each([
  { healthyMs: 0, batchBytes: 50_000 },
  { healthyMs: 3_000, batchBytes: 50_000 },
  { healthyMs: 0, batchBytes: 1e6 },
  { healthyMs: 3_000, batchBytes: 1e6 },
])(
  'after $healthyMs ms of a load with batches of $batchBytes bytes',
  ({ healthyMs, batchBytes }) => {
    it('a follower that is 50 times slower than its peer leaves the ISR', async () => {
      const { cluster, isrs, seenIsrs } = await slowDownFollower(50, healthyMs, batchBytes)
      // `replica.lag.time.max.ms`, and two of the intervals at which a leader checks it.
      // With large batches, the last partition gets its next one only 3 s after the slowdown. The
      // peer needs 1.5 s for it, so rule D12 allows 6 s, which may take one more interval.
      await cluster.waitFor('it leaves every ISR', batchBytes < 1e6 ? 10_000 : 12_500, () =>
        isrs().every((isr) => isr === '1,2'),
      )
      expect([...seenIsrs]).toEqual(['1,2,3', '1,2'])
    })

    it('a follower that is 3 times slower than its peer stays, and sets the pace', async () => {
      const { producer, runFor, seenIsrs } = await slowDownFollower(3, healthyMs, batchBytes)
      const before = producer.writes.length
      await runFor(20_000)
      expect([...seenIsrs]).toEqual(['1,2,3'])
      const writtenPerSecond = ((producer.writes.length - before) * batchBytes) / 20
      expect(writtenPerSecond).toBeGreaterThan((0.7 * bytesPerSecond) / 3)
    })
  },
)

it('a far slower follower also leaves while its peer idles, because the producer waits', async () => {
  const { cluster, isrs } = await slowDownFollower(50, 0, 200_000, 1.6e6)
  const left = () => isrs().filter((isr) => isr === '1,2').length
  await cluster.waitFor(
    'it leaves the ISRs in which it lags',
    10_000,
    () => left() >= partitions - 1,
  )
})

it('followers stay while one batch takes longer than the lag time', async () => {
  const { cluster, producer, seenIsrs } = await slowDownFollower(1, 0, 6e6, 6e6)
  const limits = { egressBytesPerSecond: 1e6, ingressBytesPerSecond: 1e6, maxQueueMs }
  cluster.network.links.setBandwidth('n1', limits)
  await cluster.waitFor('two batches are written', 30_000, () => producer.writes.length >= 2)
  expect([...seenIsrs]).toEqual(['1,2,3'])
})
