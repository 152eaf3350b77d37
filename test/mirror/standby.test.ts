// What a standby has besides records and offsets, and what it reports as missing.
import { connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  createMirror,
  fastCoordinators,
  startWorker,
  untilCaughtUp,
  untilStatus,
} from '../support/mirrors.ts'
import { callJson, ServiceProcess } from '../support/service-process.ts'

type Site = Awaited<ReturnType<typeof startSite>>

const resources = new AsyncDisposableStack()
const patience = { timeout: 60_000, interval: 200 }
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
  await expect.poll(() => standby.admin.quotas.list(everyone), patience).toHaveLength(1)
  await using loader = await connect(primary.cluster.bootstrap, { clientId: 'loader' })
  // Under the quota, these would take a quarter of an hour.
  for (let count = 0; count < 10; count++) {
    await loader.producer().send({ topic, value: Buffer.alloc(900_000) })
    await untilCaughtUp(standby.worker, topic)
  }
  await primary.admin.quotas.alter(everyone, { producer_byte_rate: null })
  await expect.poll(() => standby.admin.quotas.list(everyone), patience).toEqual([])
  await post(standby, `${topic}/promote`)
}, 90_000)

it('follows settings until the first promotion, and then reports their differences', async () => {
  const group = { kind: 'group', name: 'staged' } as const
  const ordered = { 'naru.share.ordering': 'key' }
  const configs = () => overridesOf(standby, 'group', group.name)
  for (const topic of ['first', 'second']) await primary.admin.createTopic(topic, { partitions: 1 })
  await primary.admin.configs.alter(group, { ...ordered, 'naru.share.paused': 'true' })
  await protect('staged', ['first'])
  await expect.poll(configs, patience).toHaveProperty(['naru.share.paused'])
  await primary.admin.configs.alter(group, { 'naru.share.paused': undefined })
  await expect.poll(configs, patience).toEqual(ordered)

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
