/** Packet loss appears to a broker as connections that stall while TCP backs off. */
import type { StreamService } from '@naru/base'
import { expect, it, onTestFinished } from 'vitest'
import { LinkCluster } from './link-cluster.ts'
import { PipeliningProducer } from './pipelining-producer.ts'

const topic = 'bulk'

/** Broker 1 leads an endless load. */
async function startLoad() {
  const links = { bytesPerSecond: 1e6, maxQueueMs: 50, roundTripsMs: [2, 2, 2] }
  const cluster = new LinkCluster(1, links)
  const load = { topic, batchBytes: 50_000, maxInFlight: 80, sharesLinks: false }
  const producer = new PipeliningProducer(cluster, load)
  onTestFinished(() => {
    producer.close()
    for (const node of cluster.nodes) cluster.kill(node)
  })
  await cluster.setUp(new Map([[topic, [[1, 2, 3]]]]))
  const isr = () => cluster.partitionsOf(topic)[0]?.isr.join()
  const seenIsrs = new Set([isr()])
  cluster.committedMetadata.onRecord = () => void seenIsrs.add(isr())
  const runFor = (ms: number) => cluster.runUntil(cluster.clock.monotonic() + ms)
  /** Stalls what a host sends on its current connections. */
  const stall = (service: StreamService, host: string, durationMs: number) => {
    for (const stream of cluster.network.streams)
      if (stream.service === service) stream.stall(host, durationMs)
  }
  const stallBriefly = async (...hosts: string[]) => {
    for (const host of [...hosts, ...hosts]) {
      stall('replication', host, 800)
      await runFor(1_200)
    }
  }
  producer.produce(Number.POSITIVE_INFINITY)
  await runFor(1_000)
  return { cluster, producer, isr, seenIsrs, runFor, stall, stallBriefly }
}

it.each(['n1', 'n2', 'n3'])(
  '%s is not fenced while its heartbeats are in backoff',
  async (host) => {
    const { seenIsrs, runFor, stall } = await startLoad()
    stall('peer', host, 8_000)
    await runFor(10_000)
    expect([...seenIsrs]).toEqual(['1,2,3'])
  },
)

it('a follower stays through a long stall if the other link stalls too', async () => {
  const { cluster, producer, seenIsrs, runFor, stall, stallBriefly } = await startLoad()
  await stallBriefly('n2', 'n3')
  cluster.network.delayConnects('n3', 3_000)
  stall('replication', 'n3', 16_000)
  await runFor(1_000)
  const written = producer.writes.length
  await runFor(19_000)
  expect([...seenIsrs]).toEqual(['1,2,3'])
  expect(producer.writes.length).toBeGreaterThan(written)
})

it.each([
  { stalling: ['n3'], withinMs: 8_000 },
  { stalling: ['n2', 'n3'], withinMs: 28_000 },
])('a stuck follower leaves within $withinMs ms after stalls of $stalling', async (options) => {
  const { cluster, isr, stall, stallBriefly } = await startLoad()
  await stallBriefly(...options.stalling)
  cluster.network.delayConnects('n3', 60_000)
  stall('replication', 'n3', 60_000)
  await cluster.waitFor('it leaves the ISR', options.withinMs, () => isr() === '1,2')
})

it('congestion does not delay the fencing of a frozen follower', async () => {
  const { cluster, isr, stallBriefly } = await startLoad()
  await stallBriefly('n2', 'n3')
  cluster.network.stop('n3')
  await cluster.waitFor('it leaves the ISR', 2_500, () => isr() === '1,2')
})
