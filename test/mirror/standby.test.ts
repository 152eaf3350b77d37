// What a standby has besides records and offsets, and what it reports as missing.
import { connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  createMirror,
  fastCoordinators,
  runJobs,
  startWorker,
  untilCaughtUp,
  untilStartOffset,
  untilStatus,
} from '../support/mirrors.ts'
import { callJson, ServiceProcess } from '../support/service-process.ts'

type Site = Awaited<ReturnType<typeof startSite>>

const resources = new AsyncDisposableStack()
const polling = { timeout: 60_000, interval: 200 }
let primary: Site
let standby: Site

async function startSite() {
  const cluster = resources.use(await startCluster({ config: fastCoordinators }))
  const client = resources.use(await connect(cluster.bootstrap))
  const worker = resources.use(await startWorker(cluster.bootstrap))
  return { cluster, client, worker, admin: client.admin }
}

beforeAll(async () => {
  ;[primary, standby] = await Promise.all([startSite(), startSite()])
}, 180_000)
afterAll(() => resources.disposeAsync())

/** Mirrors the topics, and the groups whose names start with that of the mirror. */
async function protect(name: string, topics = [name]) {
  const source = primary.cluster.bootstrap
  await createMirror(standby.worker, { name, source, topics, groups: [`${name}*`] })
  await untilCaughtUp(standby.worker, name)
}

async function post({ worker }: Site, path: string, body: object = {}) {
  const response = await callJson(worker, `POST /mirrors/${path}`, { topics: [], ...body })
  expect(response.message).toBeUndefined()
  return response
}

const write = ({ client }: Site, topic: string, values: readonly string[]) =>
  client.producer().sendAll(values.map((value) => ({ topic, value })))

const untilWarning = (name: string, pattern: RegExp) =>
  untilStatus(standby.worker, name, ({ warnings }) => warnings.some((it) => pattern.test(it)))

async function overridesOf({ admin }: Site, kind: 'topic' | 'group', name: string) {
  const own = (await admin.configs.describe({ kind, name })).filter(({ source }) => source === kind)
  return Object.fromEntries(own.map((config) => [config.name, config.value as string]))
}

it('is not throttled by a default quota that it has copied', async () => {
  const topic = 'bulk'
  const everyone = { clientId: null }
  await primary.admin.createTopic(topic, { partitions: 1 })
  await primary.admin.quotas.alter({ clientId: 'loader' }, { producer_byte_rate: 1e9 })
  await primary.admin.quotas.alter(everyone, { producer_byte_rate: 10_000 })
  await protect(topic)
  await expect.poll(() => standby.admin.quotas.list(everyone), polling).toHaveLength(1)
  await using loader = await connect(primary.cluster.bootstrap, { clientId: 'loader' })
  // Under the quota, these would take a quarter of an hour.
  for (let count = 0; count < 10; count++) {
    await loader.producer().send({ topic, value: Buffer.alloc(900_000) })
    await untilCaughtUp(standby.worker, topic)
  }
  await primary.admin.quotas.alter(everyone, { producer_byte_rate: null })
  await expect.poll(() => standby.admin.quotas.list(everyone), polling).toEqual([])
  await post(standby, `${topic}/promote`)
}, 90_000)

it('follows settings until the first promotion, and then reports their differences', async () => {
  const group = { kind: 'group', name: 'staged' } as const
  const ordered = { 'naru.share.ordering': 'key' }
  const configs = () => overridesOf(standby, 'group', group.name)
  for (const topic of ['first', 'second']) await primary.admin.createTopic(topic, { partitions: 1 })
  await primary.admin.configs.alter(group, { ...ordered, 'naru.share.paused': 'true' })
  await protect('staged', ['first'])
  await expect.poll(configs, polling).toHaveProperty(['naru.share.paused'])
  await primary.admin.configs.alter(group, { 'naru.share.paused': undefined })
  await expect.poll(configs, polling).toEqual(ordered)

  await post(standby, 'staged/promote')
  await post(standby, 'staged/remove', { topics: ['first'] })
  await post(standby, 'staged/add', { topics: ['second'] })
  await primary.admin.configs.alter(group, { 'naru.share.paused': 'true' })
  await primary.admin.quotas.alter({ user: 'moved' }, { producer_byte_rate: 1 })
  await untilWarning('staged', /after a promotion.*naru.share.paused of staged/)
  await untilWarning('staged', /after a promotion.*producer_byte_rate of user moved/)
  expect(await configs()).toEqual(ordered)
  expect(await standby.admin.quotas.list({ user: 'moved' })).toEqual([])
  await post(standby, 'staged/promote')
}, 120_000)

it('continues a queue after a failover, and after the failback', async () => {
  const name = 'mail'
  const work = ({ client }: Site) => runJobs(client, name, name)
  await primary.admin.createTopic(name, { partitions: 1 })
  await write(primary, name, ['a', 'b'])
  expect(await work(primary)).toEqual(['a', 'b'])
  await write(primary, name, ['c'])
  await protect(name)
  await untilWarning(name, /dead-letter topics.*: dlq.mail/)
  await post(standby, `${name}/add`, { topics: ['dlq.mail'] })
  await untilCaughtUp(standby.worker, name)
  await untilStartOffset(standby.client, name, 2n)
  await expect
    .poll(() => overridesOf(standby, 'group', name), polling)
    .toEqual({
      'naru.share.defaults': 'queue',
      'errors.deadletterqueue.topic.name': 'dlq.mail',
    })
  await post(standby, `${name}/promote`, { force: true })
  expect(await work(standby)).toEqual(['c'])

  // The primary finishes offsets at which the standby has other jobs.
  await write(primary, name, ['w', 'x', 'y', 'z'])
  await work(primary)
  await write(standby, name, ['d', 'e'])
  const rate = { 'naru.share.max.records.per.second': '100' }
  await standby.admin.configs.alter({ kind: 'group', name }, rate)
  await post(primary, `${name}/reverse`, { source: standby.cluster.bootstrap })
  await untilStartOffset(primary.client, name, 4n)
  await post(primary, `${name}/promote`)
  expect(await overridesOf(primary, 'group', name)).toMatchObject(rate)
  expect(await work(primary)).toEqual(['d', 'e'])
}, 180_000)

it('undoes the trial run of a queue, and warns of finished jobs behind a delayed one', async () => {
  const name = 'trial'
  await primary.admin.createTopic(name, { partitions: 1 })
  const deliverAtMs = Date.now() + 3_600_000
  await primary.client.producer().send({ topic: name, value: 'later', deliverAtMs })
  await write(primary, name, ['done'])
  expect(await runJobs(primary.client, name, name, 1n)).toEqual(['done'])
  await write(primary, name, ['open'])
  await protect(name, [name, 'dlq.trial'])
  await untilStartOffset(standby.client, name, 0n)
  await runJobs(standby.client, name, name, 1n)
  await standby.admin.queues.seek('trial-only', { to: 'latest', topics: [{ topic: name }] })
  const { warnings } = await post(standby, `${name}/promote`)
  expect(warnings).toContainEqual(expect.stringMatching(/would repeat.*: trial \(up to 1\)/))
  expect((await standby.admin.queues.describe('trial-only')).partitions).toEqual([])
  expect(await runJobs(standby.client, name, name, 1n)).toEqual(['done', 'open'])
}, 180_000)

it('leaves no config and no unprotected topic after a failback', async () => {
  const [name, kept, gone] = ['cycle', 'cycle-kept', 'cycle-gone']
  for (const topic of [name, kept, gone]) await primary.admin.createTopic(topic, { partitions: 1 })
  await protect(name, [name, kept, gone])
  await post(standby, `${name}/promote`, { force: true })
  for (const topic of [kept, gone]) await standby.admin.deleteTopic(topic)
  const [reversal] = await post(primary, `${name}/reverse`, { source: standby.cluster.bootstrap })
  expect(reversal.warnings).toEqual([expect.stringMatching(/deleted.*: cycle-gone, cycle-kept$/)])
  await primary.admin.deleteTopic(gone)
  await post(primary, `${name}/promote`)
  expect(Object.keys(await overridesOf(primary, 'topic', name)).join()).not.toContain('naru.')

  await post(standby, `${name}/reverse`, { source: primary.cluster.bootstrap })
  const { topics } = await untilCaughtUp(standby.worker, name)
  expect(topics).toMatchObject([name, kept].map((topic) => ({ topic, state: 'mirroring' })))
  await primary.admin.quotas.alter({ user: name }, { producer_byte_rate: 1 })
  await expect.poll(() => standby.admin.quotas.list({ user: name }), polling).toHaveLength(1)
}, 120_000)

it('lists what only the source has, even after the source is lost', async () => {
  const topic = 'clicks'
  await using sql = await ServiceProcess.start('sql', primary.cluster.bootstrap, [])
  const connector = async ({ client }: Site, name: string, value: string | null = '{}') =>
    client.producer().send({ topic: 'connect-configs', key: `connector-${name}`, value })
  for (const site of [primary, standby]) {
    await site.admin.createTopic('connect-configs', { partitions: 1 })
    await connector(site, 'both')
  }
  await primary.admin.createTopic(topic, { partitions: 1 })
  await protect(topic)
  await primary.admin.alterTopicConfigs(topic, { 'unclean.leader.election.enable': 'true' })
  const config = 'Config unclean.leader.election.enable is not copied for these topics: clicks'
  expect((await untilWarning(topic, /unclean/)).warnings).toEqual([config])

  for (const name of ['archive', 'deleted']) await connector(primary, name)
  await connector(primary, 'deleted', null)
  const ksql = `CREATE STREAM clicks (url STRING) WITH (kafka_topic='clicks', value_format='JSON');`
  await callJson(sql, 'POST /ksql', { ksql })
  await untilWarning(topic, /connectors: archive$/)
  const { warnings } = await untilWarning(topic, /SQL streams, tables and queries: CLICKS$/)
  await sql.terminate('SIGKILL')
  await primary.cluster.kill(1)
  const failed = await untilStatus(standby.worker, topic, ({ error }) => error)
  expect(failed.warnings).toEqual(expect.arrayContaining([...warnings]))
}, 180_000)
