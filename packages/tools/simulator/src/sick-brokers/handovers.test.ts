// Planned leader changes under acks=1 load (rule D23). All times are virtual.
import { wholeBroker } from '@naru/metadata'
import type { DemotionReason } from '@naru/model'
import { BrokerOperations } from '@naru/rpc/operations'
import { expect, it, onTestFinished, vi } from 'vitest'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { type Script, ScriptedCluster } from './scripted-cluster.ts'

const { topicId } = fixedTopic
const targets = [0, 1].map((partition) => ({ topicId, partition }))
const recordBytes = 2_000
/** The first leader of both partitions. */
const old = 4

function start(script: Partial<Script> = {}): Promise<ScriptedCluster> {
  const replicas = targets.map(() => [old, 2, 3])
  return ScriptedCluster.start({ replicas, cluster: { observers: 1 }, ...script })
}

/** Writes numbered records with acks=1 to both partitions. */
function startLoad(cluster: ScriptedCluster) {
  const acknowledged: { partition: number; offset: bigint; label: string }[] = []
  let count = 0
  const stop = cluster.repeat(25, () => {
    const partition = count++ % targets.length
    const label = `record ${count};`
    const value = Buffer.from(label.padEnd(recordBytes))
    cluster.write(partition, value, 1, (offset) => acknowledged.push({ partition, offset, label }))
  })
  const resumed = (withinMs: number) => {
    const before = acknowledged.length
    return cluster.until(() => acknowledged.length >= before + 4, withinMs)
  }
  const countLost = async () => {
    await resumed(500)
    stop()
    await cluster.runFor(1_000)
    return acknowledged.filter(({ partition, offset, label }) => {
      const { batches } = cluster.invariants.committedOf(topicId, partition)
      return !batches.find(({ baseOffset }) => baseOffset === offset)?.bytes.includes(label)
    }).length
  }
  return { resumed, countLost }
}

/** Holds up the records that `leader` sends, but not its small messages, and lets a lag build. */
async function lag(cluster: ScriptedCluster, leader: number, followers = cluster.nodes) {
  for (const { host } of followers)
    cluster.network.blockLarge(cluster.node(leader).host, host, recordBytes)
  await cluster.runFor(300)
}

function replaced(cluster: ScriptedCluster, nodeId: number, withinMs: number): Promise<void> {
  return cluster.until(() => cluster.partitions.every(({ leader }) => leader !== nodeId), withinMs)
}

/** Makes a change while the followers of `leader` lag, and counts the records that it loses. */
async function lossOf(cluster: ScriptedCluster, change: Change, leader = old): Promise<number> {
  const load = startLoad(cluster)
  await lag(cluster, leader)
  change(cluster)
  await cluster.runFor(700)
  cluster.network.healAll()
  await replaced(cluster, leader, 500)
  return load.countLost()
}

type Change = (cluster: ScriptedCluster) => void

function demote(cluster: ScriptedCluster, reason: DemotionReason = 'operator', isDemoted = true) {
  const demotion = { ...wholeBroker, reason }
  cluster.send({ type: 'setDemotion', nodeId: old, demotion, isDemoted, cause: 'test' })
}

function reassign(cluster: ScriptedCluster, replicas: number[]) {
  const partitions = targets.map((target) => ({ ...target, replicas }))
  cluster.send({ type: 'reassignPartitions', allowReplicationFactorChange: true, partitions })
}

function electPreferred(cluster: ScriptedCluster) {
  const partitions = targets.map((target) => ({ ...target, candidates: [] }))
  cluster.send({ type: 'electLeaders', kind: 'preferred', isManual: true, partitions })
}

function prefer2(cluster: ScriptedCluster) {
  reassign(cluster, [2, 3, old])
  electPreferred(cluster)
}

const shutDown: Change = (cluster) => cluster.node(old).stop()
const smallBatches = { cluster: { observers: 1, changesPerBatch: 1 } }
const dedicated = {
  replicas: targets.map(() => [old, 5, 6]),
  cluster: { observers: 3 },
  data: { hasDedicatedControllers: true },
}

it.each<[string, Change, Partial<Script>]>([
  ['a demotion by an operator', demote, {}],
  ['a demotion for a slow disk', (cluster) => demote(cluster, 'disk-slow'), {}],
  ['a demotion in several batches', demote, smallBatches],
  ['a demotion by a dedicated controller', demote, dedicated],
  ['a preferred election', prefer2, {}],
  ['a reassignment that drops the leader', (cluster) => reassign(cluster, [2, 3]), {}],
  ['a reassignment to a new leader', (cluster) => reassign(cluster, [1, 2, 3]), {}],
  ['a controlled shutdown', shutDown, {}],
  ['a controlled shutdown in several batches', shutDown, smallBatches],
])('no acks=1 record is lost by %s', async (_, change, script) => {
  using cluster = await start(script)
  expect(await lossOf(cluster, change)).toBe(0)
  expect(cluster.logged).not.toContain('handover-incomplete')
})

it('loses no acks=1 record when the replica that completes a reassignment is ahead', async () => {
  using cluster = await start()
  const load = startLoad(cluster)
  await lag(cluster, old, [cluster.node(2)])
  reassign(cluster, [2, 3, 1])
  await cluster.runFor(1_000)
  cluster.network.healAll()
  await replaced(cluster, old, 500)
  expect(await load.countLost()).toBe(0)
})

it('loses no acks=1 record when leadership returns after a demotion', async () => {
  using cluster = await start()
  demote(cluster)
  await replaced(cluster, old, 100)
  demote(cluster, 'operator', false)
  await cluster.runFor(1_000)
  expect(await lossOf(cluster, electPreferred, 2)).toBe(0)
})

it('loses no acks=1 record below min.insync.replicas', async () => {
  using cluster = await start({ configs: { 'min.insync.replicas': '3' } })
  cluster.node(3).stop()
  await cluster.runFor(2_000)
  const change = () => {
    demote(cluster)
    // Records are committed again only after the handover is due.
    cluster.clock.setTimer(1_200, () => cluster.start(cluster.node(3)))
  }
  expect(await lossOf(cluster, change)).toBe(0)
})

it('loses no acks=1 record that arrives while the change is being committed', async () => {
  using cluster = await start()
  const load = startLoad(cluster)
  await cluster.runFor(100)
  for (const id of [1, 2, 3])
    cluster.metadataDiskOf(cluster.node(id)).stallMs = (isDurable) => (isDurable ? 200 : 0)
  demote(cluster)
  await cluster.runFor(50)
  await lag(cluster, old)
  await replaced(cluster, old, 500)
  expect(await load.countLost()).toBe(0)
})

it('does not wait for a follower that is not the successor', async () => {
  using cluster = await start()
  const load = startLoad(cluster)
  await lag(cluster, old, [cluster.node(3)])
  demote(cluster)
  await replaced(cluster, old, 100)
  expect(await load.countLost()).toBe(0)
})

it('keeps the leader if the preferred replica never catches up', async () => {
  using cluster = await start()
  const load = startLoad(cluster)
  await lag(cluster, old, [cluster.node(2)])
  prefer2(cluster)
  await cluster.until(() => cluster.partitions.every(({ isr }) => !isr.includes(2)))
  expect(await load.countLost()).toBe(0)
  expect(cluster.partitions.map(({ leader }) => leader)).toEqual([old, old])
})

it('chooses another successor if the first one dies', async () => {
  using cluster = await start(dedicated)
  const change = () => {
    demote(cluster)
    cluster.clock.setTimer(200, () => cluster.kill(cluster.node(5), { isPowerLost: false }))
  }
  expect(await lossOf(cluster, change)).toBe(0)
})

it('stops waiting for the successor of an abandoned handover', async () => {
  using cluster = await start()
  for (const { partition } of targets)
    cluster.leaderOf(partition)?.leaderReplica?.prepareHandover(2)
  await cluster.runFor(18_000)
  const load = startLoad(cluster)
  await lag(cluster, old)
  await load.resumed(200)
})

it.each([
  ['network', 100],
  ['disk-hung', 100],
  ['operator', 2_300],
] as const)('a leader that cannot replicate is demoted (%s) within %d ms', async (reason, ms) => {
  using cluster = await start()
  startLoad(cluster)
  await lag(cluster, old)
  demote(cluster, reason)
  await replaced(cluster, old, ms)
})

it('replaces a leader that freezes during its shutdown within the session timeout', async () => {
  using cluster = await start()
  startLoad(cluster)
  await lag(cluster, old)
  shutDown(cluster)
  await cluster.runFor(200)
  cluster.network.stop(cluster.node(old).host)
  await replaced(cluster, old, 2_000)
})

it('replaces a leader of an older version at once, and warns of the loss', async () => {
  const { register } = BrokerOperations.prototype
  const spy = vi.spyOn(BrokerOperations.prototype, 'register')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(function (this: BrokerOperations, operation, handle) {
    if (operation.name !== 'prepareHandovers') register.call(this, operation, handle)
  })
  using cluster = await start()
  const load = startLoad(cluster)
  await lag(cluster, old)
  demote(cluster)
  await replaced(cluster, old, 100)
  expect(await load.countLost()).toBeGreaterThan(0)
  expect(cluster.logged).toContain('handover-incomplete')
})
