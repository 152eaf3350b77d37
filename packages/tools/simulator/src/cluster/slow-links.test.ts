// Runs clusters with production timeouts and message sizes on slow links with a 100 ms round trip.

import { randomId } from '@naru/base'
import { healthyNetwork } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import type { ClusterNode, Incarnation } from './cluster-node.ts'
import { healthyDisk, randomClusterOptions } from './cluster-options.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

const value = Array.from({ length: 4_000 }, (_, partition) => `${partition}:1`).join()
const topicCount = 60
const metadataBytes = topicCount * value.length

class SlowCluster extends SimulatedCluster {
  /** Changes of a Raft role and lapses of a lease, on the watched nodes. */
  readonly disruptions = new Set<string>()
  watched: readonly ClusterNode[] = []

  static async start(trailingEntries: number): Promise<SlowCluster> {
    const cluster = new SlowCluster(1, (random) => ({
      ...randomClusterOptions(random),
      voters: 3,
      observers: 1,
      electionTimeoutMs: 600,
      logLimits: { snapshotEntries: trailingEntries + 10, trailingEntries },
      imageCheckInterval: 1_000,
      network: healthyNetwork,
      disk: healthyDisk,
    }))
    for (const node of cluster.nodes) cluster.start(node)
    await cluster.runFor(5_000)
    return cluster
  }

  get follower(): ClusterNode {
    return this.nodes.find((node) => node !== this.leader?.node) as ClusterNode
  }

  override onEvent(...[incarnation, event, fields]: Parameters<SimulatedCluster['onEvent']>): void {
    super.onEvent(incarnation, event, fields)
    if (event === 'metadata-role' && this.watched.includes(incarnation.node))
      this.disruptions.add(`${incarnation.node.id} became ${fields['role']}`)
  }

  override check(): void {
    super.check()
    for (const { id, incarnation } of this.watched)
      if (!incarnation?.runtime?.membership.hasValidLease)
        this.disruptions.add(`${id} lost its lease`)
  }

  runFor(maxMs: number, isDone?: () => boolean): Promise<void> {
    return this.runUntil(this.clock.monotonic() + maxMs, isDone)
  }

  slowDown(rate: number): void {
    const bandwidth = { egressBytesPerSecond: rate, ingressBytesPerSecond: rate, maxQueueMs: 100 }
    for (const { host } of this.nodes) {
      this.network.links.setBandwidth(host, bandwidth)
      for (const other of this.nodes) this.network.links.setRoundTrip(host, other.host, 100)
    }
    this.watched = this.incarnations.map(({ node }) => node)
  }

  createTopics({ runtime }: Incarnation): void {
    const configs = [{ name: 'leader.replication.throttled.replicas', value }]
    for (let index = 0; index < topicCount; index++) {
      void runtime?.submit({
        type: 'createTopic',
        topic: { name: `t${index}`, partitions: 1, replicationFactor: 1, assignments: [], configs },
        topicId: randomId(this.random),
        validateOnly: false,
      })
    }
  }

  /** Expects all nodes to have the topics within `maxMs`, without a disruption. */
  async expectTopics(maxMs: number): Promise<void> {
    const isDone = () =>
      this.nodes.every(({ incarnation }) => incarnation?.runtime?.image.topics.size === topicCount)
    await this.runFor(maxMs, isDone)
    expect([isDone(), ...this.disruptions]).toEqual([true])
  }
}

describe.each([1, 10])('at %d Mbit/s', { timeout: 120_000 }, (megabits) => {
  const rate = megabits * 125_000
  const copyMs = (1_000 * metadataBytes) / rate

  it('large commands and entries cause no election and end no lease', async () => {
    const cluster = await SlowCluster.start(1_000)
    cluster.slowDown(rate)
    cluster.createTopics(cluster.follower.incarnation as Incarnation)
    await cluster.expectTopics(4 * copyMs + 3_000)
  })

  it.each([
    ['the log', 1_000],
    ['a snapshot', 0],
  ])('a voter catches up from %s, and receives it once', async (_, trailingEntries) => {
    const cluster = await SlowCluster.start(trailingEntries)
    const { follower } = cluster
    cluster.kill(follower, { isPowerLost: false })
    cluster.createTopics(cluster.leader as Incarnation)
    await cluster.runFor(5_000)
    cluster.slowDown(rate)
    cluster.start(follower)
    await cluster.expectTopics(1.3 * copyMs + 3_000)
    expect(follower.incarnation?.restoredIndex !== 0n).toBe(trailingEntries === 0)
    await cluster.runFor(5_000)
    const { receivedBytes } = cluster.network.links.trafficOf(follower.host)
    expect(receivedBytes).toBeLessThan(1.2 * metadataBytes)
  })
})
