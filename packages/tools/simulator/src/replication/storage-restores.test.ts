// Restores brokers from backups in every start order. The simulator's invariants check each step.
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { ensureFixedTopic, fixedTopic } from './fixed-topic.ts'
import { ReplicationCluster } from './replication-cluster.ts'
import { randomFailoverOptions, randomReplicationOptions } from './replication-options.ts'
import { SimulatedProducer } from './simulated-producer.ts'
import { type Backup, backUp, restore } from './storage-restores.ts'

type Nodes = readonly [ClusterNode, ClusterNode, ClusterNode]

/** Three brokers and one partition, with a producer that has been acknowledged. */
async function start(seed: number, voters = 3) {
  /** Read at each startup. */
  const brokerSettings = { 'naru.storage.moved': false }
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
      brokerSettings,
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
  cluster.oracle.idempotent.add(options.id)
  const produce = async () => {
    producer.produce()
    await until(() => producer.isIdle)
  }
  const startAll = async () => {
    for (const node of cluster.nodes) cluster.start(node)
    await until(() => cluster.nodes.every(isRegistered) && state()?.isr.length === 3)
  }
  await produce()
  return {
    cluster,
    nodes: cluster.nodes as Nodes,
    state,
    run,
    produce,
    brokerSettings,
    /** Stops the brokers cleanly, and returns their backups. The first stops last, and has all. */
    async stopAndBackUp() {
      for (const node of cluster.nodes.toReversed()) {
        node.stop()
        await until(() => node.incarnation === undefined)
      }
      return cluster.nodes.map((node) => backUp(cluster, node))
    },
    kill(...nodes: ClusterNode[]) {
      for (const node of nodes) cluster.kill(node, { isPowerLost: false })
    },
    startAll,
    /** Waits until all brokers are back, and checks that every replica has every record. */
    async expectRecovery() {
      await startAll()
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

describe('two of three voters on copies from a clean stop', { timeout: 60_000 }, () => {
  type Scenario = Awaited<ReturnType<typeof start>>

  function install({ cluster }: Scenario, backups: readonly Backup[]): void {
    for (const backup of backups) restore(cluster, backup, { isSnapshot: false })
  }

  async function expectNoController({ cluster, run }: Scenario, nodes: readonly ClusterNode[]) {
    const { lastIndex } = cluster.committedMetadata
    for (const node of nodes) cluster.start(node)
    await run(8_000)
    expect(cluster.leader).toBeUndefined()
    expect(cluster.committedMetadata.lastIndex).toBe(lastIndex)
  }

  /** Returns the copies, after which the cluster has acknowledged more records. */
  async function copyAndRunOn(scenario: Scenario): Promise<Backup[]> {
    const backups = await scenario.stopAndBackUp()
    await scenario.startAll()
    await scenario.produce()
    await scenario.stopAndBackUp()
    return backups
  }

  it.each([
    ['at once', false],
    ['after they have waited', true],
  ])('resume without an unclean election if the move is declared %s', async (_, hasWaited) => {
    const scenario = await start(6)
    const { cluster, nodes, produce, kill, brokerSettings } = scenario
    const records: string[] = []
    cluster.committedMetadata.onRecord = ({ type }) => records.push(type)
    const pair = nodes.slice(0, 2)
    install(scenario, await scenario.stopAndBackUp())
    if (hasWaited) await expectNoController(scenario, pair)
    kill(...pair)
    brokerSettings['naru.storage.moved'] = true
    for (const node of pair) cluster.start(node)
    await produce()
    expect(pair.map(({ disk }) => disk.recoveryEpoch)).toEqual([0, 0])
    expect(records).not.toContain('uncleanElection')
    await scenario.expectRecovery()
  })

  it('wait for the third, which has later records, if no move is declared', async () => {
    const scenario = await start(6)
    install(scenario, (await copyAndRunOn(scenario)).slice(1))
    await expectNoController(scenario, scenario.nodes.slice(1))
    await scenario.expectRecovery()
  })

  it('wait for the third if the flag remains from an earlier move', async () => {
    const scenario = await start(7)
    install(scenario, await scenario.stopAndBackUp())
    scenario.brokerSettings['naru.storage.moved'] = true
    await scenario.startAll()
    install(scenario, (await copyAndRunOn(scenario)).slice(1))
    await expectNoController(scenario, scenario.nodes.slice(1))
    await scenario.expectRecovery()
  })

  it.each([true, false])(
    'disregard the flag once a peer has shown a later stamp (declared by then: %s)',
    async (isDeclared) => {
      const scenario = await start(8)
      const { nodes, kill, brokerSettings } = scenario
      const [latest, second, third] = nodes
      install(scenario, (await copyAndRunOn(scenario)).slice(1))
      brokerSettings['naru.storage.moved'] = isDeclared
      await expectNoController(scenario, [latest, second])
      kill(latest, second)
      brokerSettings['naru.storage.moved'] = true
      await expectNoController(scenario, [second, third])
      await scenario.expectRecovery()
    },
  )
})
