// A whole cluster on older copies of its disks, with a store that has continued since.
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Client, connect } from '@naru/client'
import { afterEach, beforeEach, expect, it, onTestFailed } from 'vitest'
import { TestCluster } from '../support/test-cluster.ts'

const polling = { timeout: 90_000, interval: 100 }
const tiered = { 'remote.storage.enable': 'true' }
let cluster: TestCluster
let bucket: string

beforeEach(async () => {
  const settings = {
    'remote.log.storage.system.enable': 'true',
    'remote.log.manager.task.interval.ms': '50',
    'naru.remote.upload.interval.ms': '100',
    'log.retention.check.interval.ms': '50',
  }
  cluster = await TestCluster.prepare({ size: 3, settings })
  onTestFailed(() => console.error(cluster.report))
  bucket = mkdtempSync(join(cluster.directory, 'bucket-'))
  for (const broker of cluster.brokers)
    broker.settings.set('naru.remote.storage.url', pathToFileURL(bucket).href)
  await cluster.enableGrpc()
  await cluster.startAll()
})
afterEach(() => cluster[Symbol.asyncDispose]())

/** Clients do not outlive a restore. */
async function withClient<T>(use: (client: Client) => Promise<T>): Promise<T> {
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
  return await use(client)
}

function read(topic: string): Promise<string[]> {
  return withClient((client) => {
    const records = client.consume(topic, { from: 'earliest', untilEnd: true })
    return Array.fromAsync(records, ({ value }) => String(value))
  })
}

async function awaitUploads(client: Client, topic: string, uploadedEnd: bigint): Promise<void> {
  const status = () => client.admin.storage.status(topic)
  await expect.poll(status, polling).toMatchObject({ partitions: [{ state: 'ok', uploadedEnd }] })
}

/** Copies all disks while the brokers are down. Resolves with the function that restores them. */
async function copyDisks(end: 'stop' | 'kill'): Promise<() => Promise<void>> {
  const directories = cluster.brokers.map(({ dataDirectory }) => dataDirectory)
  await Promise.all(cluster.brokers.map((broker) => broker[end]()))
  for (const path of directories) cpSync(path, `${path}-copy`, { recursive: true })
  await cluster.startAll()
  return async () => {
    await cluster.killAll()
    for (const path of directories) {
      rmSync(path, { recursive: true })
      cpSync(`${path}-copy`, path, { recursive: true })
    }
    await cluster.startAll()
  }
}

it.each(['stop', 'kill'] as const)(
  'tiered partitions continue after their remote logs, from copies taken after a %s',
  async (end) => {
    const topics = { replicated: 3, single: 1 }
    const written: string[] = []
    const upload = (value: string) =>
      withClient(async (client) => {
        written.push(value)
        for (const topic of Object.keys(topics)) {
          await client.producer().send({ topic, value })
          await awaitUploads(client, topic, BigInt(written.length))
        }
      })
    await withClient(async ({ admin }) => {
      for (const [topic, replicas] of Object.entries(topics))
        await admin.createTopic(topic, { partitions: 1, replicas, configs: tiered })
    })
    await upload('before the copy')
    const restore = await copyDisks(end)
    await upload('after the copy')
    await restore()
    await upload('after the restore')
    for (const topic of Object.keys(topics)) expect(await read(topic)).toEqual(written)
  },
)

it('an outdated retention deletes no remote records until the operator has decided', async () => {
  const topic = 'orders'
  const backup = join(bucket, 'backups', 'metadata')
  const unlimited = { 'retention.ms': String(Number.MAX_SAFE_INTEGER) }
  await withClient(({ admin }) => admin.createTopic(topic, { partitions: 1, configs: tiered }))
  const restore = await copyDisks('stop')
  await withClient(async (client) => {
    await client.admin.alterTopicConfigs(topic, unlimited)
    await expect
      .poll(() => readFileSync(backup, 'latin1'), polling)
      .toContain(unlimited['retention.ms'])
    await client.producer().send({ topic, value: 'old', timestamp: 1n })
    await awaitUploads(client, topic, 1n)
  })
  await restore()

  await withClient(async (client) => {
    const { admin } = client
    const problems = [expect.stringMatching(/^backups diverged on 3 brokers.*include orders/)]
    await expect.poll(() => admin.storage.status(), polling).toMatchObject({ problems })
    // The restored metadata log overtakes the lost one.
    for (let count = 0; count < 50; count++)
      await admin.alterTopicConfigs(topic, { 'max.message.bytes': String(10_000 + count) })
    await client.producer().send({ topic, value: 'new' })
    await awaitUploads(client, topic, 2n)
    expect((await admin.storage.verify()).at(-1)).toMatchObject({ topic: '', corrupt: 1 })
    await admin.alterTopicConfigs(topic, unlimited)
    expect(await admin.storage.status()).toMatchObject({ problems })
    rmSync(backup)
    await expect.poll(() => admin.storage.status(), polling).toMatchObject({ problems: [] })
  })
  expect(await read(topic)).toEqual(['old', 'new'])
})
