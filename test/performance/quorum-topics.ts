/**
 * Measures a three-broker cluster with many topics: creation rate, resource usage, and the duration
 * of controller failover, restarts and snapshots.
 * Usage: node test/performance/quorum-topics.ts [topics]
 */
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { cpuSeconds } from '@naru/bench'
import { decodeMetadataRecords, emptyImage, restoreImage } from '@naru/metadata'
import { apis } from '@naru/protocol'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { CreateTopicsWorkload } from '../support/create-topics-workload.ts'
import { histogram } from '../support/creation-audit.ts'
import { eventually } from '../support/eventually.ts'
import { memory } from '../support/process-memory.ts'
import { alter, create, newTopic, operations } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'

const topics = Number(process.argv[2] ?? 10_000)
const connections = 24
const failovers = 10
const idleMs = 30_000
/** Slightly more entries than the snapshot threshold. */
const snapshotEntries = 6_000

await using cluster = await TestCluster.start()
report('before', ...(await usage()))
const names = Array.from({ length: topics }, (_, index) => `topic-${index}`)
await timed(`${topics} creations`, () => forEachTopic(names, createOne), topics)
await eventually('all brokers show all topics', async () => {
  const listings = await Promise.all(cluster.brokers.map((broker) => cluster.topicsSeenBy(broker)))
  return listings.every((list) => (list?.length ?? 0) >= topics) || undefined
})
report('after', ...(await usage()))
await idle()
await failover()
await restarts()
await snapshots()

function report(label: string, ...lines: string[]): void {
  console.log([label, ...lines].join('\n  '))
}

async function timed(label: string, work: () => Promise<void>, count?: number): Promise<void> {
  const startMs = performance.now()
  await work()
  const ms = performance.now() - startMs
  const rate = count === undefined ? '' : `, ${Math.round((count / ms) * 1_000)}/s`
  console.log(`${label}: ${Math.round(ms)} ms${rate}`)
}

/** Runs `work` for every name, over connections spread across the brokers. */
async function forEachTopic(
  all: readonly string[],
  work: (client: WireClient, name: string) => Promise<void>,
): Promise<void> {
  let next = 0
  const loop = async (index: number) => {
    const broker = cluster.brokers[index % cluster.brokers.length] as ClusterBroker
    await using client = new WireClient(broker.bootstrap)
    for (let position = next++; position < all.length; position = next++)
      await work(client, all[position] as string)
  }
  await Promise.all(Array.from({ length: connections }, (_, index) => loop(index)))
}

async function createOne(client: WireClient, name: string): Promise<void> {
  const response = await client.request(apis.createTopics, 7, create([newTopic(name)]))
  const code = typeof response === 'string' ? response : response.topics[0]?.errorCode
  if (code !== 0) throw new Error(`Failed to create topic ${name}: ${code}`)
}

function usage(): Promise<string[]> {
  const lines = cluster.brokers.map(async ({ id, process: { pid } }) => {
    const { residentMb, peakMb } = await memory(pid)
    return `broker ${id}: ${residentMb} MB, peak ${peakMb} MB, ${(await cpuSeconds(pid)).toFixed(1)} s of CPU`
  })
  return Promise.all(lines)
}

async function idle(): Promise<void> {
  const { id: leader } = await cluster.controller()
  const before = await Promise.all(cluster.brokers.map(({ process: { pid } }) => cpuSeconds(pid)))
  await new Promise((resolve) => setTimeout(resolve, idleMs))
  const lines = cluster.brokers.map(async ({ id, process: { pid } }, index) => {
    const cpuPercent = (((await cpuSeconds(pid)) - (before[index] ?? 0)) / idleMs) * 100_000
    return `broker ${id}${id === leader ? ' (leader)' : ''}: ${cpuPercent.toFixed(2)} % of a core`
  })
  report('idle', ...(await Promise.all(lines)))
}

async function failover(): Promise<void> {
  const gaps: number[] = []
  const starts: number[] = []
  await using creators = new CreateTopicsWorkload(cluster.brokers, { prefix: 'while-killed' })
  for (let round = 0; round < failovers; round++) {
    await creators.waitForMore(20)
    const controller = await cluster.controller()
    const killedMs = performance.now()
    await controller.kill()
    gaps.push(await creators.acknowledgedAfter(killedMs))
    await creators.waitForMore(10)
    const startedMs = performance.now()
    await controller.start()
    starts.push(performance.now() - startedMs)
  }
  report(histogram('controller kill to next topic creation', gaps))
  report(histogram('broker startup after kill -9', starts))
}

async function restarts(): Promise<void> {
  const all = cluster.brokers
  await cluster.killAll()
  await timed('cluster startup after kill -9', () => cluster.startAll())
  await timed('clean cluster shutdown', async () => {
    await Promise.all(all.map((broker) => broker.stop()))
  })
  await timed('cluster startup after a clean shutdown', () => cluster.startAll())
  const first = all[0] as ClusterBroker
  await timed('clean broker shutdown', async () => void (await first.stop()))
  await timed('broker startup after a clean shutdown', async () => void (await first.start()))
}

async function snapshots(): Promise<void> {
  const rounds = Array.from({ length: Math.ceil(snapshotEntries / topics) }, (_, index) => index)
  await timed('config changes to trigger a snapshot', async () => {
    for (const round of rounds) {
      await forEachTopic(names, async (client, name) => {
        const change = alter(name, [['retention.ms', operations.set, String(1_000_000 + round)]])
        await client.request(apis.incrementalAlterConfigs, 1, change)
      })
    }
  })
  for (const broker of cluster.brokers) {
    const path = await eventually('a snapshot exists', () => newestSnapshot(broker))
    const file = readFileSync(path)
    const state = file.subarray(4 + file.readUInt32BE(0))
    const startMs = performance.now()
    const records = decodeMetadataRecords(state)
    restoreImage(emptyImage(), records)
    const ms = Math.round(performance.now() - startMs)
    console.log(
      `snapshot of broker ${broker.id}: ${Math.round(file.length / 1024)} KB, ${records.length} records, restored in ${ms} ms`,
    )
  }
  report('after the snapshot', ...(await usage()))
  const [first] = cluster.brokers as [ClusterBroker]
  await first.kill()
  await timed('broker startup from a snapshot', async () => void (await first.start()))
  await first.kill()
  first.wipe()
  await timed('broker startup with an empty disk', async () => void (await first.start()))
}

function newestSnapshot({ dataDirectory }: ClusterBroker): string | undefined {
  const paths = readdirSync(dataDirectory, { recursive: true, encoding: 'utf8' })
    .filter((name) => /snapshot-\d+-\d+$/.test(name))
    .map((name) => join(dataDirectory, name))
  return paths.sort((a, b) => statSync(a).mtimeMs - statSync(b).mtimeMs).at(-1)
}
