// What `naru mirror promote` reports, and what happens when either of its ends fails.

import { once } from 'node:events'
import { type AddressInfo, createConnection, createServer } from 'node:net'
import { type Client, connect } from '@naru/client'
import type { PromotionStep } from '@naru/mirror'
import { type Cluster, startCluster } from '@naru/testing'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import {
  commitOffset,
  createMirror,
  fastCoordinators,
  joinGroup,
  recordsIn,
  startWorker,
  untilCaughtUp,
  untilCommitted,
} from '../support/mirrors.ts'
import { naru, startNaru, startNaruOnTerminal } from '../support/naru.ts'
import { callJson, type ServiceProcess } from '../support/service-process.ts'

const resources = new AsyncDisposableStack()
let sourceCluster: Cluster
let targetCluster: BrokerProcess
let source: Client
let target: Client
let worker: ServiceProcess

/** A mirror gets one pass, so a promotion cannot rely on the periodic ones. */
async function replaceWorker(): Promise<void> {
  worker = resources.use(await startWorker(targetCluster.bootstrap, ['sync.interval.ms=3600000']))
}

beforeAll(async () => {
  const settings = Object.entries(fastCoordinators).map(([key, value]) => `${key}=${value}`)
  sourceCluster = resources.use(await startCluster({ config: fastCoordinators }))
  targetCluster = resources.use(await BrokerProcess.start(settings))
  source = resources.use(await connect(sourceCluster.bootstrap))
  target = resources.use(await connect(targetCluster.bootstrap))
  await replaceWorker()
}, 120_000)
const resumeTarget = () => void process.kill(targetCluster.pid, 'SIGCONT')
afterEach(resumeTarget)
afterAll(() => resources.disposeAsync())

const run = (...args: string[]) => naru(['mirror', ...args, '--url', worker.url])
const promote = (name: string, body: object = {}) =>
  callJson(worker, `POST /mirrors/${name}/promote`, { topics: [], ...body })

async function createFilled(topic: string): Promise<void> {
  await source.admin.createTopic(topic, { partitions: 1 })
  await source.producer().sendAll(['a', 'b'].map((value) => ({ topic, value })))
}

/** Mirrors `NAME-1` and `NAME-2`. The last commit of the group `NAME` is not copied yet. */
async function setUp(name: string): Promise<void> {
  await Promise.all([1, 2].map((i) => createFilled(`${name}-${i}`)))
  await commitOffset(source, name, `${name}-1`, 0n)
  await createMirror(worker, { name, source: sourceCluster.bootstrap, topics: [`${name}-*`] })
  await untilCaughtUp(worker, name)
  await commitOffset(source, name, `${name}-1`, 2n)
}

function statesOf(name: string) {
  return Array.fromAsync([1, 2], async (i) => {
    const configs = await target.admin.describeTopicConfigs(`${name}-${i}`)
    return configs.find((config) => config.name === 'naru.mirror.state')?.value
  })
}

async function expectPromoted(name: string): Promise<void> {
  expect(await statesOf(name)).toEqual(['none', 'none'])
  expect(await target.admin.groups.offsets(name)).toMatchObject([{ offset: 2n }])
  await target.producer().send({ topic: `${name}-1`, value: 'c' })
  expect((await recordsIn(target, `${name}-1`)).map(({ value }) => value)).toEqual(['a', 'b', 'c'])
  expect(await callJson(worker, `DELETE /mirrors/${name}`)).toEqual({})
}

/**
 * Runs the command through a relay that pauses the target's broker when the worker reports `step`.
 * Resolves at the next report of that step, in which the worker is then stuck.
 */
async function stallAt(name: string, step: PromotionStep) {
  const [stalled, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const { hostname, port } = new URL(worker.url)
  let isPaused = false
  const relay = createServer((client) => {
    const upstream = createConnection(Number(port), hostname)
    client.on('error', () => upstream.end()).pipe(upstream)
    upstream.on('error', () => client.destroy()).pipe(client)
    client.on('close', () => upstream.resume())
    upstream.on('data', (bytes) => {
      if (!bytes.includes(`"step":"${step}"`)) return
      if (isPaused) return stalled.resolve()
      isPaused = true
      process.kill(targetCluster.pid, 'SIGSTOP')
      upstream.on('close', () => closed.resolve())
    })
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(relay.address() as AddressInfo).port}`
  const command = startNaru(['mirror', 'promote', name, '--yes', '--url', url])
  await Promise.race([stalled.promise, command.exited.then(({ stderr }) => expect.fail(stderr))])
  relay.close()
  return { ...command, disconnected: closed.promise }
}

describe('an interrupted promotion', { timeout: 120_000 }, () => {
  const notPromoted = 'no topic was promoted'
  const unknown = 'unknown outcome'

  it.each([
    ['SIGINT', 'comparing', 'mirroring', 130, notPromoted],
    ['SIGINT', 'preparing', 'mirroring', 130, unknown],
    ['SIGINT', 'promoting', 'none', 0, 'can no longer be cancelled'],
    ['SIGKILL', 'comparing', 'mirroring', null, ''],
    ['SIGKILL', 'preparing', 'mirroring', null, ''],
    ['SIGKILL', 'promoting', 'none', null, ''],
  ] as const)('promotes all topics or none if the command gets %s while %s', async (...row) => {
    const [signal, step, state, code, text] = row
    const name = `${signal}${step}`
    await setUp(name)
    const command = await stallAt(name, step)
    command.child.kill(signal)
    await (code === 0 ? command.until(text) : command.disconnected)
    resumeTarget()
    expect(await command.exited).toMatchObject({ code, stderr: expect.stringContaining(text) })
    // This request is queued behind the interrupted one.
    const { fingerprint } = await promote(name, { dryRun: true })
    expect(await statesOf(name)).toEqual([state, state])
    expect((await promote(name, { fingerprint })).topics).toHaveLength(2)
    await expectPromoted(name)
  })

  it.each([
    ['comparing', notPromoted],
    ['preparing', unknown],
    ['promoting', unknown],
  ] as const)('completes on another worker if the first is killed while %s', async (step, text) => {
    await setUp(step)
    const command = await stallAt(step, step)
    await worker.terminate('SIGKILL')
    resumeTarget()
    expect(await command.exited).toMatchObject({ code: 3, stderr: expect.stringContaining(text) })
    await replaceWorker()
    if (step !== 'promoting') expect(await statesOf(step)).toEqual(['mirroring', 'mirroring'])
    expect(await run('promote', step, '--yes')).toMatchObject({ code: 0 })
    await expectPromoted(step)
  })

  it('checks the source again for a topic that is no longer copied', async () => {
    await setUp('half')
    await target.admin.alterTopicConfigs('half-1', { 'naru.mirror.state': 'promoting' })
    await source.producer().send({ topic: 'half-1', value: 'stranded' })
    expect((await run('status', 'half')).stdout).toMatch(/half-1 +promoting/)
    expect((await promote('half')).message).toContain('half-1:0 ends at offset 2, but at 3')
    expect((await promote('half', { force: true })).warnings).toContainEqual(
      expect.stringContaining('half-1:0 ends at offset 2, but at 3'),
    )
    await expectPromoted('half')
  })
})

describe('the check of a promotion', { timeout: 120_000 }, () => {
  it('names live groups and deleted topics, copies new topics, and promotes nothing', async () => {
    await setUp('live')
    await using _member = await joinGroup(source, 'live')
    await source.admin.deleteTopic('live-2')
    await createFilled('live-3')
    const verified = await callJson(worker, 'POST /mirrors/live/verify', { topics: [] })
    expect(verified).toContainEqual({
      topic: 'live-3',
      partition: null,
      records: 0,
      error: expect.any(String),
    })
    const { code, stderr } = await run('promote', 'live', '--yes')
    expect(code).toBe(1)
    for (const text of ['Group live has 1 member on the source', 'naru mirror remove live live-2'])
      expect(stderr).toContain(text)
    expect(await target.admin.findTopic('live-3')).toBeDefined()
    expect(await statesOf('live')).toEqual(['mirroring', 'mirroring'])
  })

  it('lists what stays behind before it asks, and fails if the source grows meanwhile', async () => {
    await createFilled('abandoned')
    await setUp('asked')
    const command = startNaruOnTerminal(['mirror', 'promote', 'asked', '--url', worker.url])
    await command.until('(y/n)')
    expect(command.output.stdout).toMatch(/would.*promote asked-1.*does not select.*abandoned/s)
    await source.producer().send({ topic: 'asked-2', value: 'late' })
    await untilCaughtUp(worker, 'asked')
    command.child.stdin.write('y\n')
    expect(await command.exited).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('changed since the check'),
    })
    expect(await statesOf('asked')).toEqual(['mirroring', 'mirroring'])
  })

  it('rejects the requests beyond the limit of a worker', async () => {
    await setUp('many')
    const requests = new AbortController()
    const send = () =>
      fetch(`${worker.url}/mirrors/many/promote`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', accept: 'application/x-ndjson' },
        body: JSON.stringify({ topics: [], dryRun: true }),
        signal: requests.signal,
      })
    const responses = await Promise.all(Array.from({ length: 40 }, send))
    requests.abort()
    expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([200, 429]))
    await expect.poll(() => promote('many'), { timeout: 60_000 }).toHaveProperty('topics')
  })
})

it('copies the topics of every --topics, and rejects a regular expression', {
  timeout: 120_000,
}, async () => {
  for (const topic of ['first', 'second', '_third']) await createFilled(topic)
  const create = ['create', 'lists', '--source', sourceCluster.bootstrap, '--topics']
  expect((await run(...create, 'fir.*')).stderr).toContain('use fir*')
  await run(...create, 'first', '--topics', 'second, _th*,typo-*')
  const { stdout, stderr } = await run('status', 'lists', '--wait', '--format', 'name')
  expect(stdout).toBe('_third\nfirst\nsecond\n')
  expect(stderr).toContain('Pattern typo-* matches no source topic')
})

it('waits and verifies while records are written and deleted', { timeout: 120_000 }, async () => {
  await setUp('busy')
  const topic = 'busy-1'
  await using producer = source.producer()
  const load = new AbortController()
  const write = async () => {
    while (!load.signal.aborted) {
      await producer.send({ topic, value: 'v' })
      const copied = (await target.offsets(topic, 'latest')).get(0) as bigint
      await source.admin.deleteRecords(topic, new Map([[0, copied - 2n]]))
    }
  }
  const writing = write()
  try {
    expect(await run('status', 'busy', '--wait')).toMatchObject({ code: 0 })
    for (let round = 0; round < 20; round++)
      expect(
        await callJson(worker, 'POST /mirrors/busy/verify', { topics: [topic] }),
      ).toMatchObject([{ error: null }])
    expect((await promote('busy')).message).toMatch(/still receiving records.*busy-1/)
  } finally {
    load.abort()
    await writing
  }
})

it('names each group with the age of its offsets if the source is lost', {
  timeout: 120_000,
}, async () => {
  await setUp('lost')
  await callJson(worker, 'POST /mirrors/lost/add', { topics: ['lost-1'] })
  await untilCommitted(target, 'lost', 'lost-1', 2n)
  await sourceCluster.kill(1)
  const { code, stderr } = await run('promote', 'lost', '--force', '--yes')
  expect(code).toBe(0)
  expect(stderr.match(/Group lost resumes at offsets that are \d+ s old/g)).toHaveLength(1)
  await expectPromoted('lost')
})
