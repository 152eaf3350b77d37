// A follower that resets its log (D16) rejoins, although retention runs during the reset.
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import { encodeBatch } from '@naru/records'
import { appendFromCoordinator } from '@naru/replicas'
import { assert, describe, expect, it, onTestFinished, vi } from 'vitest'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import {
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'

const { name, topicId } = fixedTopic
const retentionConfigs = {
  tiered: {
    'remote.storage.enable': 'true',
    'local.retention.ms': '1',
    'naru.remote.upload.interval.ms': '100',
  },
  local: { 'retention.ms': '1' },
}
/** A reset has several durable operations, so it takes about two seconds. */
const durableDelayMs = 300
const produceIntervalMs = 100

/** Broker 1 leads. Broker 2 returns with a slow disk, behind the leader's local log start. */
async function start(storage: keyof typeof retentionConfigs, checkIntervalMs: number) {
  const cluster = new ReplicationCluster(1, {
    cluster: (random: SeededRandom) => ({
      ...randomFailoverOptions(random),
      voters: 3,
      observers: 0,
      network: healthyNetwork,
      disk: healthyDisk,
      skewMs: 0,
    }),
    data: (random: SeededRandom) => ({
      ...randomReplicationOptions(random),
      directories: 1,
      slowDiskChance: 0,
      maxLagMs: 5_000,
      revokesCommits: true,
      tiering: { segmentBytes: 1_000, chunkBytes: 1_000, pageSize: 4 },
      brokerSettings: {
        'remote.log.storage.system.enable': true,
        'naru.remote.storage.url': 's3://simulated',
        'remote.log.manager.task.interval.ms': 100,
        'log.retention.check.interval.ms': checkIntervalMs,
      },
    }),
  })
  const { clock, committedMetadata, nodes } = cluster
  const isr = () => committedMetadata.image.topicsById.get(topicId)?.partitions[0]?.isr
  const replicaOn = (nodeId: number) => cluster.brokerOf(nodeId)?.partitions?.get(name, 0)
  const until = async (isDone: () => boolean) => {
    await cluster.runUntil(clock.monotonic() + 30_000, isDone)
    expect(isDone()).toBe(true)
  }
  for (const node of nodes) cluster.start(node)
  onTestFinished(() => {
    for (const node of nodes) cluster.kill(node, { isPowerLost: false })
  })
  await until(() => {
    const { brokers, remoteStoreId } = committedMetadata.image
    return nodes.every(({ id }) => brokers.get(id)?.isFenced === false) && Boolean(remoteStoreId)
  })
  const topicConfigs = {
    ...retentionConfigs[storage],
    'segment.ms': '500',
    'min.insync.replicas': '1',
  }
  const configs = Object.entries(topicConfigs).map(([key, value]) => ({ name: key, value }))
  const assignments = [{ partition: 0, replicas: [1, 2] }]
  const topic = { name, partitions: -1, replicationFactor: -1, assignments, configs }
  cluster.submit({ type: 'createTopic', topic, topicId, validateOnly: false }, cluster.random)
  await until(() => replicaOn(1)?.leader !== undefined && replicaOn(2) !== undefined)
  const node = nodes.find(({ id }) => id === 2)
  const leader = replicaOn(1)
  assert(node !== undefined && leader !== undefined)
  const produceFor = async (durationMs: number) => {
    for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += produceIntervalMs) {
      const timestamp = BigInt(Math.floor(clock.now()))
      const batch = encodeBatch([{ key: null, value: null, headers: [], timestamp }])
      appendFromCoordinator(leader, batch)
      await cluster.runUntil(clock.monotonic() + produceIntervalMs, () => false)
    }
  }
  cluster.kill(node, { isPowerLost: false })
  await until(() => isr()?.length === 1)
  await produceFor(1_000)
  await until(() => leader.log.logStartOffset > 0n)
  for (const { disk } of cluster.disksOf(node))
    disk.delay = (_, path, isDurable) => (isDurable && path.includes(name) ? durableDelayMs : 0)
  cluster.start(node)
  await until(() => replicaOn(2) !== undefined)
  const follower = replicaOn(2)
  assert(follower !== undefined)
  const resets = vi.spyOn(follower.directory, 'truncateFullyAndStartAt')
  return { leader, resets, isr, produceFor }
}

describe.each(['tiered', 'local'] as const)('a slow follower of a %s topic', (storage) => {
  it.each([200, 15_000])('rejoins under load with a retention check every %d ms', async (ms) => {
    const { leader, resets, isr, produceFor } = await start(storage, ms)
    await produceFor(15_000)
    const { logStartOffset } = leader.log
    await produceFor(16_000)
    expect(leader.log.logStartOffset).toBeGreaterThan(logStartOffset)
    expect(resets).toHaveBeenCalledOnce()
    expect([isr(), leader.isUnderReplicated]).toEqual([[1, 2], false])
  })
})
