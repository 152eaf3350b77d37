// The deletion of a tiered topic, and the ways to undo it or to make it final.
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Client, connect } from '@naru/client'
import { webConsole } from '@naru/console'
import { startService } from '@naru/service-kit'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { naru } from '../support/naru.ts'
import { TestCluster } from '../support/test-cluster.ts'

const polling = { timeout: 90_000, interval: 100 }
const configs = { 'remote.storage.enable': 'true', 'max.message.bytes': '54321' }
let cluster: TestCluster
let client: Client
let bucket: string

beforeAll(async () => {
  const settings = {
    'remote.log.storage.system.enable': 'true',
    'remote.log.manager.task.interval.ms': '100',
    'naru.remote.upload.interval.ms': '200',
  }
  cluster = await TestCluster.prepare({ size: 3, settings })
  bucket = mkdtempSync(join(cluster.directory, 'bucket-'))
  for (const broker of cluster.brokers)
    broker.settings.set('naru.remote.storage.url', pathToFileURL(bucket).href)
  await cluster.enableGrpc()
  await cluster.startAll()
  client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
}, polling.timeout)

afterAll(async () => {
  await client.close()
  await cluster[Symbol.asyncDispose]()
})

const run = (line: string) =>
  naru([...line.split(' '), '-b', cluster.bootstrap], { timeoutMs: polling.timeout })
const deleted = async (topic: string) => (await client.admin.storage.listDeleted(topic)).topics

async function ok(line: string): Promise<string> {
  const { code, stdout, stderr } = await run(line)
  expect(code, stderr).toBe(0)
  return stdout
}

/** Creates a topic, and resolves with its id once `values` are uploaded. */
async function upload(topic: string, values: readonly string[]): Promise<string> {
  await client.admin.createTopic(topic, { partitions: 1, replicas: 3, configs })
  for (const value of values) await client.producer().send({ topic, value })
  const partitions = [{ uploadedEnd: BigInt(values.length) }]
  await expect.poll(() => client.admin.storage.status(topic), polling).toMatchObject({ partitions })
  return (await client.admin.describeTopic(topic)).topicId
}

function read(topic: string): Promise<string[]> {
  const records = client.consume(topic, { from: 'earliest', untilEnd: true })
  return Array.fromAsync(records, ({ offset, value }) => `${offset}:${value}`)
}

function hasObjects(topicId: string): boolean {
  const paths = readdirSync(join(bucket, 'logs'), { recursive: true, encoding: 'utf8' })
  return paths.some((path) => path.startsWith(topicId) && /(manifest|segment)$/.test(path))
}

it('a deleted topic returns after a restart, up to its last upload, and outlives the erasure', async () => {
  const topicId = await upload('orders', ['a', 'b'])
  await upload('other', ['x'])
  await client.admin.alterTopicConfigs('orders', { 'remote.log.copy.disable': 'true' })
  const paused = { partitions: [{ state: 'paused' }] }
  await expect.poll(() => client.admin.storage.status('orders'), polling).toMatchObject(paused)
  await client.producer().send({ topic: 'orders', value: 'never uploaded' })
  expect(await ok('topic delete orders --yes')).toMatch(
    /stay in the store until .*naru topic restore orders\n.*naru storage erase orders\n/s,
  )
  await client.producer().send({ topic: 'other', value: 'y' })
  const before = await deleted('orders')
  expect(before.map((it) => it.expiresAtMs - it.deletedAtMs)).toEqual([86_400_000])

  await cluster.killAll()
  await cluster.startAll()
  await ok('cluster health --until healthy')
  expect(await deleted('orders')).toEqual(before)
  expect((await run('storage status')).stdout).toContain(topicId)
  expect(await ok('topic restore orders')).toMatch(/orders +0 +0 +2\n.*not uploaded, and are lost/s)
  expect(await client.admin.describeTopicConfigs('orders')).toContainEqual(
    expect.objectContaining({ name: 'max.message.bytes', value: '54321' }),
  )

  await ok('storage erase orders --yes')
  await expect.poll(() => hasObjects(topicId), polling).toBe(false)
  expect(await read('orders')).toEqual(['0:a', '1:b'])
  expect(await read('other')).toEqual(['0:x', '1:y'])
})

it('a name that has been reused needs an id, and another name while it is taken', async () => {
  const first = await upload('reused', ['first'])
  await client.admin.deleteTopic('reused')
  const second = await upload('reused', ['second'])
  await client.admin.deleteTopic('reused')
  const third = await upload('reused', ['third'])
  expect((await run('topic restore reused')).stderr).toContain(`--id ${second} (deleted`)
  expect((await run(`topic restore reused --id=${first}`)).stderr).toContain('--as')
  await ok(`topic restore reused --id=${first} --as oldest`)
  expect([await read('oldest'), await read('reused')]).toEqual([['0:first'], ['0:third']])

  // The permission to erase belongs to a name, so an id must not work under another.
  await expect(client.admin.storage.erase('other', first)).rejects.toThrow('retains no deleted')
  await ok('topic delete reused --erase --yes')
  await expect
    .poll(() => [first, second, third].map(hasObjects), polling)
    .toEqual([true, true, false])
})

it.for([
  ['table', 'stdout'],
  ['json', 'stderr'],
] as const)('a prune in %s format says on %s which objects stay', async ([format, stream]) => {
  const unmanagedTopics = ['orders', 'other', 'oldest']
  const file = join(cluster.directory, 'resources.yaml')
  writeFileSync(file, JSON.stringify({ apiVersion: 'naru/v1', topics: {}, unmanagedTopics }))
  await upload(format, ['a'])
  await client.admin.createTopic(`local-${format}`)
  const result = await run(`apply -f ${file} --prune --allow-data-loss --yes --format ${format}`)
  expect(result.code, result.stderr).toBe(0)
  expect(result[stream].match(/stay in the store until|naru (topic|storage) .*/g)).toEqual([
    'stay in the store until',
    `naru topic restore ${format}`,
    `naru storage erase ${format}`,
  ])
})

it('the console knows whether a deletion can be undone', async () => {
  await upload('tiered', ['a'])
  await client.admin.createTopic('plain')
  const config = {
    'bootstrap.servers': cluster.bootstrap,
    listeners: 'http://127.0.0.1:0',
    'history.topic': '',
  }
  await using service = await startService(webConsole(), { config })
  const deletionOf = async (topic: string) =>
    (await fetch(`${service.url}/api/topics/${topic}/deletion`)).json()
  expect(await deletionOf('tiered')).toEqual({ deleteDelayMs: 86_400_000 })
  expect(await deletionOf('plain')).toEqual({ deleteDelayMs: 0 })
})

it('the objects of a deleted topic expire', async () => {
  const delay = { 'naru.remote.storage.delete.delay.ms': '1000' }
  await client.admin.configs.alter({ kind: 'broker', name: '' }, delay)
  const topicId = await upload('brief', ['a'])
  await client.admin.deleteTopic('brief')
  await expect.poll(() => hasObjects(topicId), polling).toBe(false)
  expect((await run('topic restore brief')).stderr).toContain('retains no deleted topic brief')
})
