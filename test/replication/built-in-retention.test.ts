// Unless someone has set a retention, it also counts from the time at which records were appended.
import { readdirSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { TestCluster } from '../support/test-cluster.ts'

const dayMs = 86_400_000
const poll = { timeout: 45_000, interval: 100 }
let cluster: TestCluster
let client: Awaited<ReturnType<typeof connect>>

beforeAll(async () => {
  cluster = await TestCluster.start({ settings: { 'log.retention.check.interval.ms': '200' } })
  client = await connect(cluster.bootstrap)
})

afterAll(async () => {
  await client?.[Symbol.asyncDispose]()
  await cluster?.[Symbol.asyncDispose]()
})

/** Creates a topic on broker 1, with three records that are a month old. */
async function importInto(topic: string, configs: Record<string, string> = {}) {
  await client.admin.createTopic(topic, { assignments: [{ partition: 0, replicas: [1] }], configs })
  await using producer = client.producer()
  const timestamp = BigInt(Date.now() - 30 * dayMs)
  await producer.sendAll(['a', 'b', 'c'].map((value) => ({ topic, value, timestamp })))
}

const startOf = async (topic: string) => (await client.offsets(topic, 'earliest')).get(0)
const expectDeleted = (topic: string) => expect.poll(() => startOf(topic), poll).toBe(3n)

function segmentsOf(broker: ClusterBroker, topic: string): string[] {
  const directory = broker.directoryOf(`${topic}-0`)
  return readdirSync(directory).flatMap((name) =>
    name.endsWith('.log') ? join(directory, name) : [],
  )
}

/** Restarts broker 1 as if each topic had been appended to so many days ago. */
async function restartAfter(daysByTopic: Record<string, number>) {
  const broker = cluster.broker(1)
  await broker.stop()
  for (const [topic, days] of Object.entries(daysByTopic)) {
    const time = new Date(Date.now() - days * dayMs)
    for (const path of segmentsOf(broker, topic)) utimesSync(path, time, time)
  }
  await broker.start()
}

it('keeps old records for seven days after they arrive, unless a retention is set', async () => {
  for (const topic of ['recent', 'aged']) await importInto(topic)
  await importInto('chosen', { 'retention.ms': String(7 * dayMs) })
  await expectDeleted('chosen')
  expect([await startOf('recent'), await startOf('aged')]).toEqual([0n, 0n])

  await restartAfter({ recent: 6.9, aged: 7.1 })
  await expectDeleted('aged')
  expect(await startOf('recent')).toBe(0n)
  expect(segmentsOf(cluster.broker(1), 'recent')).toHaveLength(1)

  await client.admin.alterTopicConfigs('recent', { 'retention.ms': String(7 * dayMs) })
  await expectDeleted('recent')
})

it('does not start again when a partition moves', async () => {
  const topic = 'moved'
  await importInto(topic)
  await restartAfter({ [topic]: 6 })
  for (const id of [2, 3]) {
    await client.admin.partitions.reassign({ topic, partition: 0 }, [id])
    const state = async () => (await client.admin.describeTopic(topic)).partitions[0]
    await expect.poll(state, poll).toMatchObject({ leader: id, replicas: [id] })
    const ageInDays = (path: string) => Math.round((Date.now() - statSync(path).mtimeMs) / dayMs)
    await expect.poll(() => segmentsOf(cluster.broker(id), topic).map(ageInDays), poll).toEqual([6])
  }
  expect(await startOf(topic)).toBe(0n)
})
