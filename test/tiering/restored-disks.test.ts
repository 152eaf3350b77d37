// A whole cluster on older copies of its disks, with a store that has continued since.

import { cpSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Client, connect } from '@naru/client'
import { afterEach, expect, it, onTestFailed } from 'vitest'
import { naru } from '../support/naru.ts'
import { isExtended } from '../support/run-length.ts'
import { hasBackup } from '../support/stored-backups.ts'
import { TestCluster } from '../support/test-cluster.ts'

const polling = { timeout: 90_000, interval: 100 }
const tiered = { 'remote.storage.enable': 'true' }
let cluster: TestCluster
let bucket: string

async function startCluster(size: number): Promise<void> {
  const settings = {
    'remote.log.storage.system.enable': 'true',
    'remote.log.manager.task.interval.ms': '50',
    'naru.remote.upload.interval.ms': '100',
    'log.retention.check.interval.ms': '50',
  }
  cluster = await TestCluster.prepare({ size, settings })
  onTestFailed(() => console.error(cluster.report))
  bucket = mkdtempSync(join(cluster.directory, 'bucket-'))
  for (const broker of cluster.brokers)
    broker.settings.set('naru.remote.storage.url', pathToFileURL(bucket).href)
  await cluster.enableGrpc()
  await cluster.startAll()
}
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

const restoreCommand = (...flags: string[]) =>
  naru(['cluster', 'restore', '-b', cluster.bootstrap, ...flags], { timeoutMs: polling.timeout })

async function awaitProblems(problems: readonly unknown[]): Promise<void> {
  await withClient(({ admin }) =>
    expect.poll(() => admin.storage.status(), polling).toMatchObject({ problems }),
  )
}

const held = [
  expect.stringContaining('serves no records'),
  expect.stringContaining('The store is ahead of the disks'),
]

/** Writes a record to each of `topics`, and waits until the store has those that it takes. */
function write(value: string, topics: readonly string[]): Promise<void> {
  return withClient(async (client) => {
    for (const topic of topics) {
      const { offset } = await client.producer().send({ topic, key: value, value })
      if (topic === 'prices') await awaitBackup(client, topic, offset + 1n)
      else if (topic !== 'plain') await awaitUploads(client, topic, offset + 1n)
    }
  })
}

async function awaitBackup({ admin }: Client, topic: string, endOffset: bigint): Promise<void> {
  const { topicId } = await admin.describeTopic(topic)
  await expect.poll(() => hasBackup(bucket, topicId, endOffset), polling).toBe(true)
}

const topics = {
  replicated: { configs: tiered },
  single: { replicas: 1, configs: tiered },
  prices: { configs: { 'cleanup.policy': 'compact' } },
  plain: {},
}
const names = Object.keys(topics)

/** Restores copies that lack a record of each topic, and the topic `later`. */
async function fallBehind(end: 'stop' | 'kill'): Promise<void> {
  const replicas = cluster.brokers.length
  await withClient(async ({ admin }) => {
    for (const [topic, options] of Object.entries(topics))
      await admin.createTopic(topic, { partitions: 1, replicas, ...options })
  })
  await write('before', names)
  const restore = await copyDisks(end)
  await withClient(({ admin }) => admin.createTopic('later', { partitions: 1, configs: tiered }))
  await write('lost', [...names, 'later'])
  const backup = () => readFileSync(join(bucket, 'backups', 'metadata'), 'latin1')
  await expect.poll(backup, polling).toContain('later')
  await restore()
  await awaitProblems(held)
}

it('a cluster that is behind its store serves no writes, and then takes what it lacks', async () => {
  await startCluster(3)
  await fallBehind('kill')
  await using impatient = await connect(cluster.bootstrap, { retryTimeoutMs: 500 })
  await expect(impatient.producer().send({ topic: 'plain', value: 'early' })).rejects.toThrow()
  const undecided = await restoreCommand('--yes')
  expect(undecided.code).not.toBe(0)
  expect(undecided.stderr).toMatch(
    /--from disks loses.*later: the topic.*prices:0: offsets 1 to 1.*--from store loses\s+nothing/s,
  )

  expect(await restoreCommand('--from', 'store', '--yes')).toMatchObject({ code: 0 })
  await write('after', [...names, 'later'])
  for (const topic of ['replicated', 'single', 'prices'])
    expect(await read(topic), topic).toEqual(['before', 'lost', 'after'])
  expect(await read('later')).toEqual(['lost', 'after'])
  expect(await read('plain')).toEqual(['before', 'after'])
  await awaitProblems([])
})

it('choosing the disks cuts the store back, and a later move needs no command', async () => {
  await startCluster(isExtended ? 3 : 1)
  await fallBehind('stop')
  expect(await restoreCommand('--from', 'disks', '--yes')).toMatchObject({ code: 0 })
  await write('after', names)
  await awaitProblems([])

  await Promise.all(cluster.brokers.map((broker) => broker.stop()))
  for (const { dataDirectory: path } of cluster.brokers) {
    cpSync(path, `${path}-moved`, { recursive: true })
    rmSync(path, { recursive: true })
    renameSync(`${path}-moved`, path)
  }
  await cluster.startAll()
  await write('moved', names)
  for (const topic of names) expect(await read(topic), topic).toEqual(['before', 'after', 'moved'])
  await awaitProblems([])
  const events = await naru(['events', '-b', cluster.bootstrap])
  expect(events.stdout).toContain('restored-disks')
  expect(events.stdout).not.toMatch(/unclean/i)
})
