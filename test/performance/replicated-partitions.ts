/**
 * Measures a three-broker cluster with many partitions of three replicas: idle cost, and the time
 * after a broker kill until each partition it led accepts an acks=all write again.
 * Usage: node test/performance/replicated-partitions.ts [partitions] [kills]
 */

import { cpuSeconds } from '@naru/bench'
import { apis } from '@naru/protocol'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { memory } from '../support/process-memory.ts'
import { batch, create, metadata, newTopic, produce } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'

const partitions = Number(process.argv[2] ?? 3_000)
const kills = Number(process.argv[3] ?? 6)
const perTopic = 100
const settleMs = 15_000
const idleMs = 30_000
const timeoutMs = 60_000

interface PartitionInfo {
  readonly topic: string
  readonly partition: number
  readonly leader: number
  readonly isr: number
}

await using cluster = await TestCluster.start()
const topics = Array.from({ length: Math.ceil(partitions / perTopic) }, (_, index) => `t${index}`)
for (const name of topics) await createOne(name)
await waitForFullIsr()
const writtenMs = await writeAll(await describePartitions())
console.log(`${partitions} partitions, a write to each: ${Math.round(writtenMs)} ms`)
await pause(settleMs)
await idle()
for (let kill = 0; kill < kills; kill++) await failover(cluster.brokers[kill % 3] as ClusterBroker)

async function createOne(name: string): Promise<void> {
  const broker = cluster.brokers[0] as ClusterBroker
  const topic = newTopic(name, {
    numPartitions: perTopic,
    replicationFactor: 3,
    configs: { 'min.insync.replicas': '2' },
  })
  const response = await broker.request(apis.createTopics, 7, create([topic]))
  if (response?.topics[0]?.errorCode !== 0)
    throw new Error(`Failed to create topic ${name}: ${response?.topics[0]?.errorCode}`)
}

async function describePartitions(): Promise<PartitionInfo[]> {
  const broker = cluster.active[0] as ClusterBroker
  const response = await broker.request(apis.metadata, 12, metadata(null))
  return (response?.topics ?? []).flatMap(({ name, partitions: states }) =>
    states.map(({ partitionIndex: partition, leaderId: leader, isrNodes }) => {
      return { topic: name ?? '', partition, leader, isr: isrNodes.length }
    }),
  )
}

/** Waits until all replicas are in sync. */
function waitForFullIsr(): Promise<unknown> {
  const check = async () => {
    const all = await describePartitions()
    return (all.length >= partitions && all.every(({ isr }) => isr === 3)) || undefined
  }
  return eventually('all replicas are in sync again', check, timeoutMs)
}

/** Restores the initial leader balance. */
async function electPreferredLeaders(): Promise<void> {
  const request = { electionType: 0, topicPartitions: null, timeoutMs: 30_000 }
  const response = await (cluster.brokers[0] as ClusterBroker).request(
    apis.electLeaders,
    2,
    request,
  )
  if (response?.errorCode !== 0)
    throw new Error(`Preferred leader election failed: ${response?.errorCode}`)
}

/** Writes one record to each partition, retrying until all succeed. Returns the elapsed ms. */
async function writeAll(targets: readonly PartitionInfo[]): Promise<number> {
  const startMs = performance.now()
  const pending = new Set(targets.map(keyOf))
  const records = batch(['one'])
  const clients = new Map(
    cluster.active.map(({ id, bootstrap }) => [id, new WireClient(bootstrap)]),
  )
  while (pending.size > 0) {
    if (performance.now() - startMs > timeoutMs)
      throw new Error(`${pending.size} partitions are still not writable after ${timeoutMs} ms`)
    const remaining = (await describePartitions()).filter((info) => pending.has(keyOf(info)))
    await Promise.all(
      [...clients].map(async ([id, client]) => {
        const hosted = remaining.filter(({ leader }) => leader === id)
        if (hosted.length === 0) return
        const request = produce(hosted.map((info) => ({ ...info, records })))
        const response = await client.request(apis.produce, 9, request)
        if (typeof response === 'string') return
        for (const { name, partitionResponses } of response.responses) {
          for (const { index, errorCode } of partitionResponses) {
            if (errorCode === 0) pending.delete(`${name}-${index}`)
          }
        }
      }),
    )
  }
  for (const client of clients.values()) await client[Symbol.asyncDispose]()
  return performance.now() - startMs
}

function keyOf({ topic, partition }: PartitionInfo): string {
  return `${topic}-${partition}`
}

async function failover(broker: ClusterBroker): Promise<void> {
  const leaderPartitions = (await describePartitions()).filter(({ leader }) => leader === broker.id)
  const { id: controller } = await cluster.controller()
  await broker.kill()
  const ms = await writeAll(leaderPartitions)
  const role = controller === broker.id ? ' (controller)' : ''
  const written = `${leaderPartitions.length} partitions writable after ${Math.round(ms)} ms`
  await broker.start()
  const restartedMs = performance.now()
  await waitForFullIsr()
  const fullIsrMs = Math.round(performance.now() - restartedMs)
  await electPreferredLeaders()
  console.log(
    `kill of broker ${broker.id}${role}: ${written}; full ISR ${fullIsrMs} ms after restart`,
  )
}

async function idle(): Promise<void> {
  const { id: controller } = await cluster.controller()
  const before = await Promise.all(cluster.brokers.map(({ process: { pid } }) => cpuSeconds(pid)))
  await pause(idleMs)
  for (const [index, { id, process: child }] of cluster.brokers.entries()) {
    const cpuPercent = (((await cpuSeconds(child.pid)) - (before[index] ?? 0)) / idleMs) * 100_000
    const { residentMb, peakMb } = await memory(child.pid)
    const role = id === controller ? ' (controller)' : ''
    const usage = `${cpuPercent.toFixed(2)} % of a core, ${residentMb} MB, peak ${peakMb} MB`
    console.log(`idle broker ${id}${role}: ${usage}`)
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
