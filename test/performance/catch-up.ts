/**
 * Measures follower catch-up throughput and its effect on produce latency. The baselines are an
 * idle cluster and a plain sequential write of the same size to the same disk. On one machine the
 * follower's I/O delays all brokers, unless its directory is on another disk.
 * Usage: node test/performance/catch-up.ts [megabytes] [directory]
 */
import { mkdtempDisposable, open } from 'node:fs/promises'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { cpuSeconds } from '@naru/bench'
import { apis } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { leaderOf, partitionsOf } from '../support/replicated-topic.ts'
import { create, newTopic } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'
import { printLatencies, sleep, writeLatencies, writeTo } from '../support/write-latency.ts'

const megabytes = Number(process.argv[2] ?? 5_000)
const otherDisk = process.argv[3] ?? tmpdir()
const recordBytes = 1_024
const recordsPerBatch = 500
const baselineMs = 15_000
const timeoutMs = 600_000

await using directory = await mkdtempDisposable(join(otherDisk, 'naru-catch-up-'))
await using cluster = await TestCluster.prepare()
const follower = cluster.broker(3)
follower.settings.set('log.dirs', directory.path)
await cluster.startAll()
await createOn('big', [1, 2, 3])
await createOn('probe', [1, 2])
await eventually(
  'the preferred leader',
  async () => (await leaderOf(cluster, 'big')).id === 1 || undefined,
)
printLatencies('before', await probe(sleep(baselineMs)))
await follower.stop()
await write()
printLatencies('with a follower down', await probe(sleep(baselineMs)))
const startedMs = performance.now()
await follower.start()
const readyMs = performance.now()
const cpuBefore = await cpuOfBrokers()
printLatencies('during catch-up', await probe(inSync()))
const seconds = (performance.now() - readyMs) / 1_000
const busyCores = ((await cpuOfBrokers()) - cpuBefore) / seconds
const rate = Math.round(megabytes / seconds)
const start = Math.round(readyMs - startedMs)
console.log(`started in ${start} ms, then ${megabytes} MB in ${seconds.toFixed(1)} s: ${rate} MB/s`)
console.log(`the brokers used ${busyCores.toFixed(2)} of ${availableParallelism()} cores`)
await follower.stop()
printLatencies('during a plain write of the same size', await probe(writeOnly()))

async function cpuOfBrokers(): Promise<number> {
  const seconds = await Promise.all(cluster.brokers.map(({ process }) => cpuSeconds(process.pid)))
  return seconds.reduce((sum, value) => sum + value, 0)
}

async function createOn(name: string, brokerIds: number[]): Promise<void> {
  const topic = newTopic(name, {
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds }],
    configs: { 'min.insync.replicas': '2' },
  })
  const response = await cluster.broker(1).request(apis.createTopics, 7, create([topic]))
  if (response?.topics[0]?.errorCode !== 0) throw new Error(`Failed to create topic ${name}`)
}

async function write(): Promise<void> {
  const record = { key: null, headers: [], value: Buffer.alloc(recordBytes, 'x'), timestamp: 0n }
  const records = encodeBatch(Array.from({ length: recordsPerBatch }, () => ({ ...record })))
  const batches = Math.ceil((megabytes * 1e6) / records.length)
  let next = 0
  const writer = async () => {
    await using client = new WireClient(cluster.broker(1).bootstrap)
    while (next++ < batches) await writeTo(client, 'big', records)
  }
  await Promise.all(Array.from({ length: 4 }, writer))
}

/** The minimum I/O of any follower: the same bytes at the same rate, with an fsync every 4 MB. */
async function writeOnly(): Promise<void> {
  await using file = await open(join(directory.path, 'bytes'), 'w')
  const bytes = Buffer.alloc(4 << 20, 'x')
  const fromMs = performance.now()
  for (let written = 0; written < megabytes * 1e6; written += bytes.length) {
    await file.write(bytes)
    await file.datasync()
    await sleep(Math.max(0, fromMs + written / (rate * 1e3) - performance.now()))
  }
}

async function probe(end: Promise<unknown>): Promise<number[]> {
  const leader: ClusterBroker = await leaderOf(cluster, 'probe')
  return writeLatencies(leader.bootstrap, 'probe', end)
}

function inSync(): Promise<unknown> {
  const check = async () => {
    const [state] = (await partitionsOf(cluster, 'big')) ?? []
    return state?.isrNodes.length === 3 || undefined
  }
  return eventually('the follower is in sync', check, timeoutMs)
}
