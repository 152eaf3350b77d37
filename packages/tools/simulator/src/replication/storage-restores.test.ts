// Restores brokers from backups in every start order. The simulator's invariants check each step.
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { ensureFixedTopic, fixedTopic } from './fixed-topic.ts'
import { ReplicationCluster } from './replication-cluster.ts'
import { randomFailoverOptions, randomReplicationOptions } from './replication-options.ts'
import { SimulatedProducer } from './simulated-producer.ts'
import { backUp, restore } from './storage-restores.ts'

type Nodes = readonly [ClusterNode, ClusterNode, ClusterNode]

/** Three brokers and one partition, with a producer that has been acknowledged. */
async function start(seed: number, voters = 3) {
  const cluster = new ReplicationCluster(seed, {
    cluster: (random: SeededRandom) => ({
      ...randomFailoverOptions(random),
      voters,
      observers: 3 - voters,
      network: healthyNetwork,
      disk: healthyDisk,
      skewMs: 0,
    }),
    data: (random: SeededRandom) => ({
      ...randomReplicationOptions(random),
      directories: 1,
      slowDiskChance: 0,
      lossChance: 0,
    }),
  })
  const { name: topic, topicId } = fixedTopic
  const state = () => cluster.committedMetadata.image.topicsById.get(topicId)?.partitions[0]
  const run = (durationMs: number, isDone?: () => boolean) =>
    cluster.runUntil(cluster.clock.monotonic() + durationMs, isDone)
  const until = async (isDone: () => boolean) => {
    await run(30_000, isDone)
    expect(isDone(), `seed ${seed}: ${JSON.stringify(state())}`).toBe(true)
  }
  const isRegistered = ({ incarnation, id }: ClusterNode) =>
    incarnation?.runtime?.isRegistered === true &&
    cluster.committedMetadata.image.brokers.get(id)?.isFenced === false
  for (const node of cluster.nodes) cluster.start(node)
  await until(() => cluster.nodes.every(isRegistered))
  while (!ensureFixedTopic(cluster, cluster.random, 1)) await run(100)
  const options = { id: 1, acks: -1, isIdempotent: true, maxInFlight: 1 } as const
  const name = { topic, topicId, partition: 0 }
  const producer = new SimulatedProducer(cluster, cluster.random.split(), { name, options })
  cluster.history.idempotent.add(options.id)
  const produce = async () => {
    producer.produce()
    await until(() => producer.isIdle)
  }
  await produce()
  return {
    cluster,
    nodes: cluster.nodes as Nodes,
    state,
    run,
    produce,
    kill(...nodes: ClusterNode[]) {
      for (const node of nodes) cluster.kill(node, { isPowerLost: false })
    },
    /** Waits until all brokers are back, and checks that every replica has every record. */
    async expectRecovery() {
      for (const node of cluster.nodes) cluster.start(node)
      await until(() => cluster.nodes.every(isRegistered) && state()?.isr.length === 3)
      await until(() => cluster.nodes.every(({ disk }) => !disk.isRecovering))
      await produce()
      const ends = [...cluster.invariants.replicasOf(topicId, 0)].map(
        ([, it]) => it.shadow.endOffset,
      )
      expect(ends).toEqual(Array(3).fill(BigInt(producer.acknowledged)))
      for (const node of cluster.nodes) cluster.kill(node, { isPowerLost: true })
    },
  }
}

describe.each([
  ['a copy of the files', false],
  ['a snapshot of the volumes', true],
])('a broker restored from %s', { timeout: 60_000 }, (_, isSnapshot) => {
  it.each(['everything', 'its log directory', 'its metadata log'])(
    'does not lead without the only other complete replica, with %s restored',
    async (part) => {
      const { cluster, nodes, state, run, produce, kill, expectRecovery } = await start(1)
      const [stale, complete, restored] = nodes
      const backup = backUp(cluster, restored)
      await produce()
      await run(2_500)
      kill(stale)
      await produce()
      kill(complete)
      const [metadata, logs] = [[cluster.metadataDiskOf(restored)], cluster.disksOf(restored)]
      const disks = { everything: [...metadata, ...logs], 'its log directory': logs }[part]
      restore(cluster, backup, { disks: disks ?? metadata, isSnapshot })
      cluster.start(stale)
      cluster.start(restored)
      await run(8_000)
      if (part === 'its log directory') expect(state()).toMatchObject({ leader: -1, elr: [2] })
      else expect(cluster.leader).toBeUndefined()
      await expectRecovery()
    },
  )

  it('rejoins a running cluster, also when the same backup is restored again', async () => {
    const { cluster, nodes, run, produce, expectRecovery } = await start(2)
    const follower = nodes.find((node) => node !== cluster.leader?.node) as ClusterNode
    const backup = backUp(cluster, follower)
    for (let round = 0; round < 2; round++) {
      await produce()
      await run(2_500)
      restore(cluster, backup, { isSnapshot })
      cluster.start(follower)
      await run(3_000)
    }
    await expectRecovery()
  })

  it('does not lead as an observer that was the last to stop', async () => {
    const { cluster, nodes, state, run, produce, kill, expectRecovery } = await start(3, 1)
    const [voter, complete, restored] = nodes
    const backup = backUp(cluster, restored)
    await produce()
    await run(2_500)
    kill(voter, complete)
    restore(cluster, backup, { isSnapshot })
    cluster.start(voter)
    cluster.start(restored)
    await run(8_000)
    expect(state()?.leader).not.toBe(restored.id)
    await expectRecovery()
  })

  it.each([1, 2, 3])('continues from the latest of three backups (seed %i)', async (seed) => {
    const { cluster, nodes, run, produce, expectRecovery } = await start(seed)
    const backups = []
    for (const node of [...nodes.slice(seed), ...nodes.slice(0, seed)]) {
      await produce()
      await run(2_500)
      backups.push(backUp(cluster, node))
    }
    for (const backup of backups) restore(cluster, backup, { isSnapshot })
    await expectRecovery()
  })
})

it('a copy from when a broker was the sole voter follows the quorum that has grown since', async () => {
  const { cluster, nodes, run, produce, expectRecovery } = await start(5, 1)
  const [first, ...added] = nodes
  const backup = backUp(cluster, first)
  for (const { disk } of added) {
    cluster.changeQuorum('add', disk.key, cluster.random)
    await run(1_000)
  }
  cluster.changeQuorum('transfer', added[0].disk.key, cluster.random)
  await produce()
  await run(1_000)
  restore(cluster, backup, { isSnapshot: false })
  await expectRecovery()
}, 60_000)

it('two of three brokers resume after a power failure, which is not a restore', async () => {
  const { cluster, nodes, produce, expectRecovery } = await start(4)
  for (const node of nodes) cluster.kill(node, { isPowerLost: true })
  cluster.start(nodes[0])
  cluster.start(nodes[2])
  await produce()
  await expectRecovery()
}, 60_000)
