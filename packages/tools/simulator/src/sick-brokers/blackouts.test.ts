// acks=1 writes to a leader that loses contact with other nodes (rule D25). All times are virtual.
import { SimulatedDevice } from '@naru/fakes'
import type { Partitions } from '@naru/replicas'
import { describe, expect, it, vi } from 'vitest'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { type Script, ScriptedCluster } from './scripted-cluster.ts'

const fastDisk = { bytesPerSecond: 1e9, iops: 100_000 }

interface Write {
  readonly label: string
  readonly sentMs: number
  ack?: { readonly offset: bigint; readonly atMs: number }
}

/** Starts a cluster with one partition, moves the controller, and writes every 20 ms. */
async function start(replicas: number[], controller: number, script: Partial<Script> = {}) {
  const cluster = await ScriptedCluster.start({ replicas: [replicas], ...script })
  if (cluster.leader?.node.id !== controller)
    void cluster.leader?.runtime?.changeQuorum({
      kind: 'transfer',
      nodeId: controller,
      directoryId: '',
    })
  await cluster.until(() => cluster.leader?.node.id === controller)
  // Without a device, a disk has random stalls, which could be mistaken for a hold.
  for (const { id } of cluster.nodes)
    cluster.logDiskOf(id).disk.device = new SimulatedDevice(cluster.clock, fastDisk)
  await cluster.runFor(1_000)
  const writes: Write[] = []
  const now = () => cluster.clock.monotonic()
  const stop = cluster.repeat(20, () => {
    const write: Write = { label: `record ${writes.length};`, sentMs: now() }
    writes.push(write)
    cluster.write(0, Buffer.from(write.label), 1, (offset) => {
      write.ack ??= { offset, atMs: now() }
    })
  })
  await cluster.runFor(500)
  return {
    cluster,
    writes,
    /** Cuts `nodeIds` off from the other nodes, and returns the time. */
    cutOff(...nodeIds: number[]): number {
      for (const { host } of cluster.nodes.filter(({ id }) => !nodeIds.includes(id)))
        for (const nodeId of nodeIds) cluster.network.partition(cluster.node(nodeId).host, host)
      return now()
    },
    /** The longest wait of a write so far, including those without an acknowledgement. */
    maxLatencyMs: () => Math.max(...writes.map(({ sentMs, ack }) => (ack?.atMs ?? now()) - sentMs)),
    /** Ends the load and the blackout. Returns when each lost record was acknowledged. */
    async heal(): Promise<number[]> {
      stop()
      cluster.network.healAll()
      await cluster.runFor(3_000)
      const { batches } = cluster.invariants.committedOf(fixedTopic.topicId, 0)
      return writes.flatMap(({ label, ack }) =>
        ack === undefined || batches.some(({ bytes }) => bytes.includes(label)) ? [] : [ack.atMs],
      )
    },
    [Symbol.dispose]: () => cluster[Symbol.dispose](),
  }
}

/** More than a write to the leader's disk takes. */
const promptMs = 50

describe.each([
  ['a leader', 2],
  ['a leader that is the controller', 1],
])('%s', (_, controller) => {
  it.each([1_400, 1_800, 2_100, 2_600, 4_000, 8_000])(
    'loses only the first writes of a blackout of %i ms',
    async (durationMs) => {
      using test = await start([1, 2, 3], controller)
      const startMs = test.cutOff(1)
      await test.cluster.runFor(durationMs)
      if (durationMs > 3_000) expect(test.cluster.partitions[0]?.leader).not.toBe(1)
      expect((await test.heal()).filter((atMs) => atMs > startMs + 350)).toEqual([])
      expect(test.cluster.logged).toContain('acks-held')
    },
  )

  it('acknowledges the held writes when one node is reachable again', async () => {
    using test = await start([1, 2, 3], controller)
    test.cutOff(1)
    await test.cluster.runFor(500)
    const held = test.writes.filter(({ ack }) => ack === undefined)
    expect(held.length).toBeGreaterThan(5)
    test.cluster.network.heal(test.cluster.node(1).host, test.cluster.node(3).host)
    await test.cluster.until(() => held.every(({ ack }) => ack !== undefined), promptMs)
    expect(await test.heal()).toEqual([])
  })

  it('is not delayed by long round trips and rare heartbeats', async () => {
    const brokerSettings = { 'broker.heartbeat.interval.ms': 2_000 }
    const script = { cluster: { electionTimeoutMs: 3_000 }, data: { brokerSettings } }
    using test = await start([1, 2, 3], controller, script)
    const { network } = test.cluster
    network.faults = { ...network.faults, delayMs: 50 }
    await test.cluster.runFor(5_000)
    expect(test.maxLatencyMs()).toBeLessThan(promptMs)
  })

  it('continues at once after a pause of its process', async () => {
    using test = await start([1, 2, 3], controller)
    const { cluster, writes } = test
    cluster.network.stop(cluster.node(1).host)
    await cluster.runFor(400)
    cluster.network.resume(cluster.node(1).host)
    await cluster.until(() => writes.every(({ ack }) => ack !== undefined), promptMs)
    await cluster.runFor(500)
    expect(cluster.logged).not.toContain('acks-held')
  })
})

it('releases no writes of a replica that has yet to apply the change of leader', async () => {
  using test = await start([1, 2, 3], 2)
  const partitions = test.cluster.brokerOf(1)?.partitions as Partitions
  const startMs = test.cutOff(1)
  await test.cluster.runFor(3_000)
  vi.spyOn(partitions, 'applyRecords').mockImplementationOnce(async (records) => {
    await test.cluster.clock.sleep(1_000)
    await partitions.applyRecords(records)
  })
  expect((await test.heal()).filter((atMs) => atMs > startMs + 350)).toEqual([])
})

it('does not count another shard of the same host as contact', async () => {
  // Broker 4 shares a host with broker 1, which is the controller.
  using test = await start([1, 2, 3], 1, { cluster: { observers: 1 }, data: { hosts: 3 } })
  const startMs = test.cutOff(1, 4)
  await test.cluster.runFor(4_000)
  expect((await test.heal()).filter((atMs) => atMs > startMs + 350)).toEqual([])
})

it.each<[string, number[], number, Partial<Script>]>([
  ['a follower', [1, 2, 3], 3, {}],
  ['the only follower', [1, 2], 3, {}],
  ['the only follower of the controller', [1, 2], 1, {}],
  ['the only follower, which is the controller', [1, 2], 2, {}],
  ['the same follower of an observer', [4, 2], 2, { cluster: { observers: 1 } }],
  ['the other of two voters', [1, 2], 2, { cluster: { voters: 2 } }],
  ['the follower of the only voter', [1, 2], 1, { cluster: { voters: 1, observers: 1 } }],
])('is not delayed by the silence of %s', async (_, replicas, controller, script) => {
  using test = await start(replicas, controller, script)
  test.cutOff(2)
  await test.cluster.runFor(1_000)
  expect(test.maxLatencyMs()).toBeLessThan(promptMs)
})

it('is not delayed by the exit of a follower that is the only voter', async () => {
  using test = await start([2, 1], 1, { cluster: { voters: 1, observers: 1 } })
  test.cluster.kill(test.cluster.node(1), { isPowerLost: false })
  await test.cluster.runFor(1_000)
  expect(test.maxLatencyMs()).toBeLessThan(promptMs)
})

it('does not hold the writes of a partition that no other replica can take over', async () => {
  using test = await start([1, 3], 2, { configs: { 'min.insync.replicas': '1' } })
  test.cutOff(3)
  await test.cluster.until(() => test.cluster.leaderOf(0)?.leader?.isr.maximal.length === 1)
  test.cutOff(1)
  await test.cluster.runFor(1_000)
  expect(test.maxLatencyMs()).toBeLessThan(promptMs)
})
