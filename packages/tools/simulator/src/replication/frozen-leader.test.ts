// Stops a leader (SIGSTOP) in a cluster with production timeouts. Virtual time makes the failover
// bounds safe to assert on a loaded machine. `test/replication/pause.test.ts` covers
// the same scenario with real processes.
import { randomId } from '@naru/base'
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import type { MetadataImage } from '@naru/metadata'
import { expect, it } from 'vitest'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { ReplicationCluster } from './replication-cluster.ts'
import { randomFailoverOptions, randomReplicationOptions } from './replication-options.ts'
import { SimulatedProducer } from './simulated-producer.ts'

const topic = 'orders'
const createOptions = {
  cluster: (random: SeededRandom) => ({
    ...randomFailoverOptions(random),
    voters: 3,
    observers: 0,
    network: healthyNetwork,
    disk: healthyDisk,
    skewMs: 0,
    electionTimeoutMs: 600,
    liveness: {},
  }),
  data: (random: SeededRandom) => ({
    ...randomReplicationOptions(random),
    maxLagMs: 5_000,
    slowDiskChance: 0,
    lossChance: 0,
    maxClientLatencyMs: 1,
  }),
}

/** Three brokers with three partitions, all in sync. */
async function start(seed: number) {
  const cluster = new ReplicationCluster(seed, createOptions)
  const topicId = randomId(cluster.random)
  const partitions = () => cluster.committedMetadata.image.topicsById.get(topicId)?.partitions ?? []
  for (const node of cluster.nodes) cluster.start(node)
  const until = (isDone: () => boolean) =>
    cluster.runUntil(cluster.clock.monotonic() + 20_000, isDone)
  const isUnfenced = ({ isFenced }: { isFenced: boolean }) => !isFenced
  await until(
    () => [...cluster.committedMetadata.image.brokers.values()].filter(isUnfenced).length === 3,
  )
  const configs = [{ name: 'min.insync.replicas', value: '2' }]
  const created = { name: topic, partitions: 3, replicationFactor: 3, assignments: [], configs }
  cluster.submit(
    { type: 'createTopic', topic: created, topicId, validateOnly: false },
    cluster.random,
  )
  await until(() => partitions().length === 3 && partitions().every(({ isr }) => isr.length === 3))
  return { cluster, topicId, partitions, until }
}

it.each([
  ['a leader', false, 2_500],
  ['a leader that is the controller', true, 3_000],
])(
  'writes resume after %s stalls',
  async (_, isController, withinMs) => {
    for (let seed = 1; seed <= 3; seed++) {
      const { cluster, topicId, partitions, until } = await start(seed)
      const controller = cluster.leader?.node.id
      const target = partitions().find(({ leader }) => (leader === controller) === isController)
      const oldLeader = cluster.nodes.find(({ id }) => id === target?.leader)
      if (target === undefined || oldLeader === undefined)
        throw new Error(`Expected leaders on several brokers (seed ${seed})`)
      const { partition } = target
      const stoppedMs = cluster.clock.monotonic()
      cluster.network.stop(oldLeader.host)
      // Wait until no broker would direct the client to the old leader.
      const leaders = () =>
        cluster.ready.map(
          ({ runtime }) => runtime?.image.topicsById.get(topicId)?.partitions[partition]?.leader,
        )
      await until(() => !leaders().includes(oldLeader.id))
      const options = { id: 1, acks: -1, isIdempotent: true, maxInFlight: 1 } as const
      const name = { topic, topicId, partition }
      const producer = new SimulatedProducer(cluster, cluster.random.split(), { name, options })
      cluster.oracle.idempotent.add(options.id)
      producer.produce()
      await until(() => producer.acknowledged > 0)
      expect(cluster.clock.monotonic() - stoppedMs, `seed ${seed}`).toBeLessThan(withinMs)
      for (const node of cluster.nodes) cluster.kill(node, { isPowerLost: true })
    }
  },
  60_000,
)

it.each([
  ['a broker', false],
  ['the controller', true],
])('%s has no lease after a stall until it knows its successors', async (_, isController) => {
  for (let seed = 1; seed <= 3; seed++) {
    const { cluster, until } = await start(seed)
    const controller = cluster.leader?.node.id
    const { node, runtime } = cluster.ready.find(
      ({ node }) => (node.id === controller) === isController,
    ) as (typeof cluster.ready)[number]
    const hasLeaderships = (image: MetadataImage | undefined) =>
      image?.topics.get(topic)?.partitions.some(({ leader }) => leader === node.id)
    // With this latency, responses are always in flight, and then wait for the stopped process.
    cluster.network.faults = { ...healthyNetwork, delayMs: 150 }
    await cluster.runUntil(cluster.clock.monotonic() + 1_000)
    cluster.network.stop(node.host)
    await until(() => !hasLeaderships(cluster.committedMetadata.image))
    cluster.network.resume(node.host)
    let hadLease = false
    await until(() => {
      if (!hasLeaderships(runtime?.image)) return true
      hadLease ||= runtime?.membership.hasValidLease === true
      return false
    })
    expect(hadLease, `seed ${seed}`).toBe(false)
  }
})
