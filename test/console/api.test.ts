// The console's API with hostile users and records.
import { once } from 'node:events'
import { request } from 'node:http'
import { hostname } from 'node:os'
import type { Client } from '@naru/client'
import { webConsole } from '@naru/console'
import { systemClock } from '@naru/platform'
import { startService } from '@naru/service-kit'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { aclsOf } from '../../packages/apps/cli/src/security/service-acls.ts'
import type { LagTrend } from '../../packages/apps/console/src/trend-types.ts'
import { allow, basicAuth, connectAs, startAclBroker, superUser } from '../support/acl-broker.ts'
import { trendTopic } from '../support/console/trends.ts'

const resources = new AsyncDisposableStack()
const json = { 'content-type': 'application/json' }
let client: Client
let advertised: URL
let origin: string
let bootstrap: string
let clockSkewMs = 0
let elapsedMs = 0
/** The callbacks of the timers for more than half an hour. */
const longTimers: (() => void)[] = []

beforeAll(async () => {
  const { addresses } = resources.use(await startAclBroker(['alice', 'naru-console']))
  bootstrap = addresses.SASL_PLAINTEXT
  client = resources.use(await connectAs(superUser, addresses.SASL_PLAINTEXT))
  for (const topic of ['idle', 'headers', 'bomb', 'dense'])
    await client.admin.createTopic(topic, { partitions: 1 })
  await client.admin.acls.create([allow('alice', 'READ', 'TOPIC', 'idle')])
  const config = {
    'bootstrap.servers': addresses.SASL_PLAINTEXT,
    listeners: 'http://0.0.0.0:0',
    'security.protocol': 'sasl_plaintext',
    'sasl.mechanism': 'PLAIN',
    'sasl.username': superUser,
    'sasl.password': `${superUser}-secret`,
    'session.timeout.ms': 3_600_000,
    'history.topic': '',
  } as const
  const clock = {
    ...systemClock,
    now: () => systemClock.now() + clockSkewMs,
    monotonic: () => systemClock.monotonic() + elapsedMs,
    setTimer(delayMs: number, callback: () => void) {
      if (delayMs > 1_800_000) longTimers.push(callback)
      return systemClock.setTimer(delayMs, callback)
    },
  }
  advertised = new URL(resources.use(await startService(webConsole(), { config, clock })).url)
  origin = `http://127.0.0.1:${advertised.port}`
}, 120_000)
afterAll(() => resources.disposeAsync())

function search(topic: string, user: string, options: object, signal: AbortSignal | null = null) {
  return fetch(`${origin}/api/topics/${topic}/search`, {
    method: 'POST',
    headers: { ...json, ...basicAuth(user) },
    body: JSON.stringify({ from: 'oldest', ...options }),
    signal,
  })
}

it('reports the records that were deleted before a search resumed', async () => {
  const topic = 'expiring'
  await client.admin.createTopic(topic, { partitions: 1 })
  await using producer = client.producer()
  await producer.sendAll(['a', 'b', 'c', 'd'].map((value) => ({ topic, value })))
  await client.admin.deleteRecords(topic, new Map([[0, 3n]]))
  const read = async (options: object) => (await search(topic, superUser, options)).text()
  expect(await read({ position: { 0: '1' } })).toContain(
    'Offsets 1 to 2 of expiring:0 were deleted',
  )
  expect(await read({})).not.toContain('deleted')
})

it('accepts the host name that it advertises', async () => {
  expect(advertised.hostname).toBe(hostname().toLowerCase())
  const headers = { host: advertised.host, ...basicAuth('alice') }
  const [response] = await once(request(`${origin}/api/session`, { headers }).end(), 'response')
  expect(response.resume().statusCode).toBe(200)
})

it('keeps sample traffic from a user who may only read', async () => {
  const send = (method: string, user: string) =>
    fetch(`${origin}/api/sample-traffic`, { method, headers: basicAuth(user) })
  const status = async (user: string) => (await send('GET', user)).json()
  expect((await send('POST', 'alice')).status).toBe(403)
  expect(await client.admin.findTopic('sample-orders')).toBeUndefined()
  // The cluster is not empty.
  expect(await status(superUser)).toMatchObject({ isOffered: false })
  await send('POST', superUser)
  await expect.poll(() => status(superUser), { timeout: 60_000 }).not.toMatchObject({ consumed: 0 })
  expect(await status('alice')).toMatchObject({ isOffered: false, consumed: 0 })
  expect((await send('DELETE', 'alice')).status).toBe(403)
  expect(await (await send('DELETE', superUser)).json()).toMatchObject({ isRunning: false })
})

it('does not renew a cookie that expires during a login request', async () => {
  const url = `${origin}/api/session`
  const login = await fetch(url, { method: 'POST', headers: basicAuth('alice') })
  const cookie = login.headers.getSetCookie()[0]!.split(';')[0]!
  expect((await fetch(url, { headers: { cookie } })).status).toBe(200)
  const renewal = request(url, {
    method: 'POST',
    headers: { ...json, cookie, expect: '100-continue' },
  })
  const responded = once(renewal, 'response')
  await once(renewal, 'continue')
  clockSkewMs += 3_600_000
  renewal.end('{}')
  const [response] = await responded
  expect(response.resume().headers['set-cookie']).toBeUndefined()
  expect((await fetch(url, { headers: { cookie } })).status).toBe(401)
})

it('ends a stream after session.timeout.ms', async () => {
  const login = await fetch(`${origin}/api/session`, {
    method: 'POST',
    headers: basicAuth('alice'),
  })
  const cookie = login.headers.getSetCookie()[0]!.split(';')[0]!
  longTimers.length = 0
  const tail = await fetch(`${origin}/api/topics/idle/search`, {
    method: 'POST',
    headers: { ...json, cookie },
    body: JSON.stringify({ from: 'oldest', follow: true }),
  })
  expect(longTimers).toHaveLength(1)
  longTimers[0]!()
  await expect(tail.text()).rejects.toThrow('terminated')
})

it('logs out without verifying the credentials', async () => {
  const response = await fetch(`${origin}/api/session`, { method: 'DELETE' })
  expect(response.headers.get('set-cookie')).toContain('Max-Age=0')
})

it('shows what a user may not read as unknown, and changes nothing for that user', async () => {
  await client.admin.createTopic('guarded', { partitions: 1 })
  await using producer = client.producer()
  await producer.send({ topic: 'guarded', value: 'secret' })
  await client.admin.groups.resetOffsets('audit', { to: 0n, topics: [{ topic: 'guarded' }] })
  await client.admin.acls.create([
    allow('alice', 'DESCRIBE', 'TOPIC', 'guarded'),
    allow('alice', 'DESCRIBE', 'GROUP', 'audit'),
  ])
  const call = (path: string, body?: object) =>
    fetch(`${origin}/api/topics/${path}`, {
      headers: { ...json, ...basicAuth('alice') },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    })
  const one = { value: 1, isExact: true }
  expect(await (await call('guarded')).json()).toMatchObject({ records: one, sizeBytes: null })
  expect(await (await call('guarded/consumers')).json()).toMatchObject({
    groups: [{ groupId: 'audit', lag: one, lagMs: null }],
  })
  const all = { from: 'earliest', limit: 1 }
  for (const [path, body] of Object.entries({
    'guarded/partitions': { total: 2 },
    'guarded/deletion-plan': { before: 'latest' },
    'guarded/delete-records': { topicId: '', partitions: [] },
    'guarded/download': { ...all, format: 'jsonl' },
    'guarded/replay': { ...all, target: { topic: 'idle' } },
    'idle/replay': { ...all, target: { topic: 'guarded' } },
  }))
    expect((await call(path, body)).status, path).toBe(403)
})

it("lists and redrives failed jobs only with the user's own permissions", async () => {
  const { admin } = client
  const [topic, group, letters] = ['jobs', 'workers', 'dlq.workers']
  const configs = { 'errors.deadletterqueue.group.enable': 'true' }
  for (const name of [topic, letters]) await admin.createTopic(name, { partitions: 1, configs })
  const resource = { kind: 'group', name: group } as const
  await admin.configs.alter(resource, { 'errors.deadletterqueue.topic.name': letters })
  await admin.queues.seek(group, { to: 'latest', topics: [{ topic }] })
  const context = Object.entries({ group, topic, partition: '0', offset: '0' })
  const headers = Object.fromEntries(context.map(([key, text]) => [`__dlq.errors.${key}`, text]))
  await client.producer().send({ topic: letters, value: 'job', headers })
  const statusOf = async (action: string, body = {}) => {
    const response = await fetch(`${origin}/api/queues/${group}/${action}`, {
      headers: { ...json, ...basicAuth('alice') },
      ...(action !== 'failed' && { method: 'POST', body: JSON.stringify(body) }),
    })
    return response.status
  }
  await admin.acls.create([
    allow('alice', 'DESCRIBE', 'GROUP', group),
    allow('alice', 'DESCRIBE_CONFIGS', 'GROUP', group),
    allow('alice', 'DESCRIBE', 'TOPIC', letters),
    allow('alice', 'READ', 'TOPIC', topic),
    allow('alice', 'ALL', 'TOPIC', `${letters}.redriven`),
    allow('alice', 'WRITE', 'TRANSACTIONAL_ID', `naru-redrive-${group}`),
  ])
  for (const action of ['failed', 'redrive', 'pause'])
    expect(await statusOf(action), action).toBe(403)
  await admin.acls.create([allow('alice', 'READ', 'TOPIC', letters)])
  expect([await statusOf('failed'), await statusOf('redrive')]).toEqual([200, 403])
  expect((await admin.queues.failed(group)).jobs).toHaveLength(1)
  await admin.acls.create([allow('alice', 'WRITE', 'TOPIC', topic)])
  expect(await statusOf('redrive', { job: 'jobs:0@1' })).toBe(400)
  expect(await statusOf('redrive', { job: 'jobs:0@0' })).toBe(200)
  expect((await admin.queues.failed(group)).jobs).toEqual([])
})

it('rejects a record whose text UTF-8 would change', async () => {
  const response = await fetch(`${origin}/api/topics/idle/records`, {
    method: 'POST',
    headers: { ...json, ...basicAuth(superUser) },
    body: JSON.stringify({ key: { text: 'a' }, value: { text: '\ud800' } }),
  })
  expect([response.status, await response.text()]).toEqual([
    422,
    expect.stringContaining('lone surrogates'),
  ])
})

it('returns only the first headers of a record', async () => {
  const headers = Array.from({ length: 2000 }, () => ({ key: 'a', value: Buffer.from('b') }))
  headers[0]!.value = Buffer.alloc(20_000, 'b')
  await using producer = client.producer()
  await producer.send({ topic: 'headers', value: '', headers })
  const response = await fetch(`${origin}/api/topics/headers/records/0/0`, {
    headers: basicAuth(superUser),
  })
  expect(await response.json()).toMatchObject({
    headerCount: 2000,
    headers: { length: 1000, 0: { value: { isTruncated: true } } },
  })
})

it('shows the records before a batch that is too large to decompress', async () => {
  await using producer = client.producer({ compression: 'zstd', bufferMemory: 64 << 20 })
  await producer.send({ topic: 'bomb', value: 'readable' })
  await producer.send({ topic: 'bomb', value: Buffer.alloc(33 << 20) })
  const events = await (await search('bomb', superUser, {})).text()
  expect(events).toMatch(/"readable".*event: error.*the next batch starts at offset 2/s)
})

it('takes the record memory from a client that has stopped reading', async () => {
  // One batch that takes more than all the memory when decoded, and overflows the socket buffers.
  const headers = Array.from({ length: 40 }, () => ({ key: '', value: null }))
  const text = 'x'.repeat(300)
  const record = { topic: 'dense', key: text, value: text, headers }
  await using producer = client.producer({ compression: 'zstd', batchSize: 16 << 20 })
  await producer.sendAll(Array(16_000).fill(record))
  const stalled = (await search('dense', superUser, {})).body!.getReader()
  for (let bytes = 0; bytes < 1000;) bytes += (await stalled.read()).value.length
  elapsedMs += 5000
  expect(await (await search('dense', superUser, { limit: 1 })).text()).toContain('event: end')
  await stalled.cancel().catch(() => {})
})

async function startConsoleAs(user: string) {
  const config = {
    'bootstrap.servers': bootstrap,
    listeners: 'http://127.0.0.1:0',
    'security.protocol': 'sasl_plaintext',
    'sasl.mechanism': 'PLAIN',
    'sasl.username': user,
    'sasl.password': `${user}-secret`,
  } as const
  const service = await startService(webConsole(), { config })
  const get = (path: string, caller: string) =>
    fetch(`${service.url}/api/${path}?range=15m`, { headers: basicAuth(caller) })
  const read = async (path: string, caller: string) => (await get(path, caller)).json()
  return Object.assign(service, { get, read })
}

const polling = { timeout: 60_000 }

it('works without rights of its own, and says why it has no trends', async () => {
  await using service = await startConsoleAs('naru-console')
  await expect
    .poll(() => service.read('trends/cluster', superUser), polling)
    .toMatchObject({ notes: [expect.stringContaining('naru security services')], health: [] })
  expect(await service.read('cluster', superUser)).toMatchObject({ health: 'healthy' })
  expect(await service.read('cluster', 'alice')).toMatchObject({ health: 'unknown' })
})

it('records with the rights of its service user, and shows each user only its own series', async () => {
  const { admin } = client
  await admin.acls.create([...aclsOf('console'), allow('alice', 'DESCRIBE', 'GROUP', 'shared')])
  await admin.createTopic('trimmed', { partitions: 1 })
  await using producer = client.producer()
  for (const value of 'abcde') await producer.send({ topic: 'trimmed', value })
  const topics = [{ topic: 'idle' }, { topic: 'trimmed' }]
  for (const group of ['shared', 'private'])
    await admin.groups.resetOffsets(group, { to: 'earliest', topics })
  await admin.queues.seek('jobs', { to: 'earliest', topics })
  await admin.applyRecordDeletion(await admin.planRecordDeletion('trimmed', { before: 2n }))
  await using service = await startConsoleAs('naru-console')
  const latest = async (group: string, caller: string) => {
    const { lags } = (await service.read(`trends/groups/${group}`, caller)) as LagTrend
    return lags.map((line) => `${line.label} ${line.values.at(-1)}`)
  }
  for (const group of ['shared', 'jobs'])
    await expect.poll(() => latest(group, superUser), polling).toEqual(['idle 0', 'trimmed 3'])
  await expect.poll(() => latest('shared', 'alice'), polling).toEqual(['idle 0'])
  for (const path of ['trends/groups/private', 'trends/topics/trimmed'])
    expect((await service.get(path, 'alice')).status, path).toBe(403)
  const totals = await service.read('trends/cluster', 'alice')
  expect(totals).toMatchObject({ records: [{ label: 'Your topics' }] })
  expect(totals).not.toHaveProperty('health')
  const saved = async () => (await client.offsets(trendTopic, 'latest').catch(() => {}))?.get(0)
  await expect.poll(saved, polling).toBeTruthy()
})
