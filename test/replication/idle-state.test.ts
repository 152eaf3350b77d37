// Idle groups and transactional ids exceed the memory limits several times, on real brokers.
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { scrape, startScrapedCluster } from '../support/scraped-cluster.ts'
import type { TestCluster } from '../support/test-cluster.ts'

const limitBytes = 256 << 10
/** Each counts as 2 KB or more, so a broker's part is at least twice its limit. */
const ids = Array.from({ length: 600 }, (_, index) => `${index}`.padStart(1_000, '0'))
const offsetsOf = (id: string) => [
  { topic: 'orders', partition: 0, offset: BigInt(id), leaderEpoch: -1, metadata: '' },
]
const storeOf = (broker: ClusterBroker) => `${broker.dataDirectory}/__cluster_metadata/coordinators`

let cluster: TestCluster
let client: Client
let producerIds: bigint[]

async function forEachId<T>(task: (id: string) => Promise<T>): Promise<T[]> {
  const results: T[] = []
  for (let from = 0; from < ids.length; from += 20)
    results.push(...(await Promise.all(ids.slice(from, from + 20).map(task))))
  return results
}

async function expectAllState(): Promise<void> {
  const { groups, transactions } = client.admin
  expect(await forEachId((id) => groups.offsets(id))).toMatchObject(ids.map(offsetsOf))
  const described = await forEachId((id) => transactions.describe(id))
  expect(described.map(({ producerId }) => producerId)).toEqual(producerIds)
  // A listing omits the partitions that are moving.
  await eventually('complete listings', async () => {
    const listings = [await groups.list(), await transactions.list()]
    return listings.every(({ length }) => length === ids.length) || undefined
  })
}

beforeAll(async () => {
  cluster = await startScrapedCluster({
    settings: {
      'naru.group.state.max.bytes': `${limitBytes}`,
      'naru.transaction.state.max.bytes': `${limitBytes}`,
      'offsets.topic.num.partitions': '3',
      'transaction.state.log.num.partitions': '3',
    },
  })
  client = await connect(cluster.bootstrap)
  await client.admin.createTopic('orders', { partitions: 1 })
})

afterAll(async () => {
  await client?.[Symbol.asyncDispose]()
  await cluster?.[Symbol.asyncDispose]()
})

it('accepts and keeps more idle groups and ids than memory holds', async () => {
  const { groups, transactions } = client.admin
  await forEachId((id) => groups.commit(id, offsetsOf(id)))
  await forEachId((id) => transactions.fenceProducers([id]))
  producerIds = await forEachId(async (id) => (await transactions.describe(id)).producerId)
  expect(new Set(producerIds).size).toBe(ids.length)
  await expectAllState()
})

it('a new coordinator serves idle state without replaying the log', async () => {
  const victim = cluster.broker(1)
  const survivors = cluster.others(victim)
  const logLengths = survivors.map(({ log }) => log.length)
  await victim.kill()
  await expectAllState()
  const replayed = survivors
    .flatMap(({ log }, index) => log.slice(logLengths[index]).split('\n'))
    .filter((line) => line.includes('"coordinator-loaded"'))
    .map((line) => (JSON.parse(line) as { records: number }).records)
  expect(replayed).not.toEqual([])
  // Each partition has about 200 records.
  expect(Math.max(...replayed)).toBeLessThan(100)
})

it('rebuilds a deleted store from the logs', async () => {
  await cluster.killAll()
  for (const broker of cluster.brokers) rmSync(storeOf(broker), { recursive: true })
  await cluster.startAll()
  await expectAllState()
  await eventually('stores', () => cluster.brokers.map(storeOf).every(existsSync) || undefined)
})

it('reports the coordinators that cannot load without their store', async () => {
  await cluster.killAll()
  for (const store of cluster.brokers.map(storeOf)) {
    rmSync(store, { recursive: true })
    writeFileSync(store, '')
  }
  await cluster.startAll()
  const nodeId = await eventually('a symptom', async () => {
    const { symptoms = [] } = await client.admin.cluster.describe({ symptoms: true })
    return /broker (\d) cannot serve \d partitions? of the group /.exec(symptoms.join())?.[1]
  })
  expect(await scrape(cluster.broker(Number(nodeId)))).toMatch(
    /^naru_coordinator_partitions\{coordinator="group",state="failed"\} [1-3]$/m,
  )
  await expect
    .poll(() => scrape(cluster.broker(Number(nodeId))))
    .toMatch(/^naru_coordinator_failed_checkpoints\{coordinator="group"\} [1-9]/m)
})
