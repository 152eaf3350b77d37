// Workers on three brokers, and the group configs that only Naru has.
import type { QueueContext } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { naru } from '../support/naru.ts'
import { type Job, numbered, QueueFixture } from '../support/queue-fixture.ts'
import { TestCluster } from '../support/test-cluster.ts'

let cluster: TestCluster

beforeAll(async () => {
  const settings = {
    ...smallInternalTopics,
    'group.share.assignment.interval.ms': '0',
    'group.share.min.heartbeat.interval.ms': '100',
    'group.share.heartbeat.interval.ms': '200',
  }
  cluster = await TestCluster.start({ settings })
})

afterAll(() => cluster?.[Symbol.asyncDispose]())

const create = (options: Parameters<typeof QueueFixture.create>[1]) =>
  QueueFixture.create(cluster.bootstrap, { replicas: 3, ...options })

it('a worker with one handler serves all partitions of all brokers in turn', async () => {
  const jobs = await create({ partitions: 6 })
  let running = 0
  let maxRunning = 0
  // Each partition always has a backlog, so one that is preferred would starve another.
  await jobs.work(
    async ({ partition }) => {
      maxRunning = Math.max(maxRunning, ++running)
      await jobs.send(['next'], partition)
      running--
    },
    { concurrency: 1 },
  )
  const partitions = [0, 1, 2, 3, 4, 5]
  for (const partition of partitions) await jobs.send(['first', 'second'], partition)
  const countOf = (partition: number) => jobs.started.filter((job) => job.partition === partition)
  await jobs.until('five jobs of each', () => partitions.every((id) => countOf(id).length >= 5))
  expect(maxRunning).toBe(1)
  expect(jobs.started.filter(({ deliveryCount }) => deliveryCount > 1)).toEqual([])
})

it('an idle worker sends no fetches, and wakes for jobs, delays, a resume and a shutdown', async () => {
  const jobs = await create({ partitions: 6 })
  const { topic, groupId, client } = jobs
  // No wait ends by itself, so a lost wakeup fails the test.
  const queue = (await jobs.connect()).queue(groupId, { fetchMaxWaitMs: 600_000 })
  const done = queue.process(topic, () => {}, { concurrency: 1 })
  const requests = (api: string) =>
    jobs.events.filter((it) => it.type === 'request' && it.api === api).length
  const idle = () =>
    eventually('three heartbeats without a fetch', async () => {
      const [fetches, heartbeats] = [requests('ShareFetch'), requests('ShareGroupHeartbeat')]
      await jobs.until('heartbeats', () => requests('ShareGroupHeartbeat') >= heartbeats + 3)
      return requests('ShareFetch') === fetches || undefined
    })
  for (let partition = 0; partition < 6; partition++) {
    await jobs.send(['job'], partition)
    await jobs.confirmed(partition + 1)
  }
  await idle()
  await client.producer().send({ topic, value: 'delayed', deliverAtMs: Date.now() + 500 })
  await jobs.confirmed(7)
  const group = { kind: 'group', name: groupId } as const
  await client.admin.configs.alter(group, { 'naru.share.paused': 'true' })
  await idle()
  await jobs.send(['paused'])
  await idle()
  await client.admin.configs.alter(group, { 'naru.share.paused': 'false' })
  await jobs.confirmed(8)
  await idle()
  await Promise.all([queue.close(), done])
  expect(jobs.errors).toEqual([])
})

it('an idle worker finds the next leader when the one that it waits at freezes', async () => {
  const jobs = await create({})
  await jobs.work()
  await jobs.send(['before'])
  await jobs.confirmed(1)
  const describe = async () => (await jobs.client.admin.describeTopic(jobs.topic)).partitions[0]!
  const broker = cluster.broker(Number((await describe()).leader))
  await broker.pause()
  try {
    await jobs.send(['after'])
    await jobs.confirmed(2)
  } finally {
    await broker.resume()
  }
  await eventually('a full ISR', async () => (await describe()).isr.length === 3 || undefined)
})

it('a group that starts at the latest offset reads a recreated topic from its first record', async () => {
  const jobs = await create({})
  await jobs.send(['skipped'])
  const { queue } = await jobs.work(undefined, { autoOffsetReset: 'latest' })
  await eventually('the first delivery', async () => {
    await jobs.send(['probe'])
    return jobs.started[0]
  })
  // Without a worker, the jobs are certain to precede the first fetch.
  await queue.close()
  await jobs.client.admin.deleteTopic(jobs.topic)
  await jobs.client.admin.createTopic(jobs.topic, { partitions: 2, replicas: 3 })
  const records = numbered(10).map((value, i) => ({ topic: jobs.topic, partition: i % 2, value }))
  await (await jobs.connect()).producer().sendAll(records)
  await jobs.work(undefined, { autoOffsetReset: 'latest' })
  const values = () => new Set(jobs.started.map(({ value }) => value))
  await jobs.until('the new jobs', () => numbered(10).every((value) => values().has(value)))
  expect(values()).not.toContain('skipped')
})

async function configure({ groupId }: QueueFixture, ...flags: string[]): Promise<void> {
  const command = ['queue', 'set', groupId, ...flags, '-b', cluster.bootstrap, '--timeout', '1m']
  const { code, stderr } = await naru(command, { timeoutMs: 120_000 })
  expect(code, stderr).toBe(0)
}

it('retries back off exponentially, and end in the dead-letter topic', async () => {
  const jobs = await create({})
  await configure(jobs, '--backoff', '200ms', '--max-backoff', '1s', '--attempts', '4')
  await jobs.send(['poison'])
  const times: number[] = []
  await jobs.work(() => {
    times.push(Date.now())
    throw new TypeError(`Attempt ${times.length} failed`, { cause: 'no reason' })
  })
  const error = expect.stringMatching(/^TypeError: Attempt 4 failed\nCaused by no reason\n +at /)
  expect(await jobs.failedJobs(1)).toEqual([{ value: 'poison', error }])
  expect(jobs.deliveries).toEqual(['poison#1', 'poison#2', 'poison#3', 'poison#4'])
  // Lower bounds, which a slow machine cannot break.
  for (const [index, backoffMs] of [200, 400, 800].entries())
    expect(Number(times[index + 1]) - Number(times[index])).toBeGreaterThanOrEqual(backoffMs)
})

it('a slow record does not stall its partition', async () => {
  const jobs = await create({ configs: { 'share.partition.max.record.locks': '100' } })
  await jobs.send(['slow', ...numbered(500)])
  const slow = Promise.withResolvers<void>()
  await jobs.work(({ value }) => value === 'slow' && slow.promise, { concurrency: 50 })
  await jobs.confirmed(500)
  slow.resolve()
  await jobs.confirmed(501)
  expect(jobs.started).toHaveLength(501)
})

it('the records of a key run in order across workers, also through retries', async () => {
  const jobs = await create({})
  await configure(jobs, '--order', 'key', '--backoff', '1ms')
  const keys = numbered(6, 'key')
  const finished = new Map(keys.map((key) => [key, [] as string[]]))
  const running = new Set<string | null>()
  const overlaps: unknown[] = []
  const workers = new Set<number>()
  const bothWorking = Promise.withResolvers<void>()
  for (const worker of [1, 2]) {
    await jobs.work(
      async ({ key, value, offset, deliveryCount }) => {
        if (running.has(key)) overlaps.push(offset)
        running.add(key)
        if (workers.add(worker).size === 2) bothWorking.resolve()
        await bothWorking.promise
        await new Promise(setImmediate)
        running.delete(key)
        if (offset % 7n === 0n && deliveryCount === 1) throw new Error('failed')
        finished.get(String(key))?.push(String(value))
      },
      { concurrency: 3 },
    )
  }
  const { topic } = jobs
  const values = numbered(15)
  await jobs.client
    .producer()
    .sendAll(values.flatMap((value) => keys.map((key) => ({ topic, key, value }))))
  await jobs.confirmed(keys.length * values.length)
  expect(overlaps).toEqual([])
  expect([...finished.values()]).toEqual(keys.map(() => values))
})

it('a delay beyond the retention of its topic is accepted, and one beyond the limit is refused', async () => {
  const jobs = await create({
    configs: { 'naru.share.delivery.delay.max.ms': `${31 * 86_400_000}` },
  })
  const { topic, client } = jobs
  await jobs.work()
  const dayMs = 86_400_000
  await client.producer().sendAll([
    { topic, value: 'in a month', deliverAtMs: Date.now() + 30 * dayMs },
    { topic, value: 'in a year', deliverAtMs: Date.now() + 365 * dayMs },
    { topic, value: 'now' },
  ])
  await jobs.confirmed(1)
  expect(await jobs.failedJobs(1)).toEqual([
    { value: 'in a year', error: expect.stringContaining('naru.share.delivery.delay.max.ms') },
  ])
  expect(jobs.deliveries).toEqual(['now#1'])
})

it('a worker gives back the jobs that it has fetched ahead of a slow one', async () => {
  const jobs = await create({})
  await jobs.send([...numbered(300), 'slow', ...numbered(300, 'later')])
  const slow = Promise.withResolvers<void>()
  await jobs.work(({ value }) => value === 'slow' && slow.promise, { concurrency: 1 })
  await jobs.until('the slow job', () => jobs.started.length === 301)
  await jobs.work()
  await jobs.confirmed(600)
  slow.resolve()
  await jobs.confirmed(601)
  expect(jobs.deliveries.filter((entry) => entry.endsWith('#1'))).toHaveLength(601)
  expect(jobs.started).toHaveLength(601)
})

it('a paused queue runs nothing, and a rate limit spans all partitions', async () => {
  const jobs = await create({ partitions: 3, configs: { 'naru.share.paused': 'true' } })
  for (const partition of [0, 1, 2]) await jobs.send(numbered(20), partition)
  await jobs.work()
  const fetches = () => jobs.events.filter((it) => it.type === 'request' && it.api === 'ShareFetch')
  await jobs.until('idle fetches', () => fetches().length >= 6)
  expect(jobs.started).toEqual([])
  const startMs = performance.now()
  const configs = { 'naru.share.paused': 'false', 'naru.share.max.records.per.second': '30' }
  await jobs.client.admin.configs.alter({ kind: 'group', name: jobs.groupId }, configs)
  await jobs.confirmed(60)
  // A lower bound, which a slow machine cannot break.
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(1_800)
})

it('a running job keeps its lock through a reassignment, a stop and a kill of its leader', async () => {
  const jobs = await create({ configs: { 'naru.share.ordering': 'key' } })
  const { topic, client } = jobs
  const running = Promise.withResolvers<void>()
  let signal: AbortSignal | undefined
  const handle = ({ value }: Job, context: QueueContext) => {
    if (value !== 'running') return undefined
    signal = context.signal
    return running.promise
  }
  await client.producer().sendAll(['running', 'next'].map((value) => ({ topic, key: 'a', value })))
  await jobs.work(handle)
  await jobs.until('the job', () => signal !== undefined)
  await jobs.work(handle)
  const describe = async () => (await client.admin.describeTopic(topic)).partitions[0]!
  /** A job that passes the running one shows that the new leader has loaded the state. */
  const probe = async () => {
    const count = jobs.started.length
    await jobs.send(['probe'])
    await jobs.until('the probe', () => jobs.started.length > count)
  }
  const { leader, replicas } = await describe()
  const reordered = [...replicas.filter((id) => id !== leader), leader as number]
  await client.admin.partitions.reassign({ topic, partition: 0 }, reordered)
  await eventually('another leader', async () => {
    await client.admin.partitions.elect('preferred', [{ topic, partition: 0 }])
    return (await describe()).leader !== leader || undefined
  })
  await probe()
  for (const end of ['stop', 'kill'] as const) {
    const broker = cluster.broker(Number((await describe()).leader))
    await broker[end]()
    await probe()
    await broker.start()
    await eventually('a full ISR', async () => (await describe()).isr.length === 3 || undefined)
  }
  expect(signal?.aborted).toBe(false)
  running.resolve()
  await jobs.until('the next job', () => jobs.deliveries.includes('next#1'))
  expect(jobs.deliveries.filter((entry) => !entry.startsWith('probe'))).toEqual([
    'running#1',
    'next#1',
  ])
})

it('a worker resumes after all brokers are killed, and thousands of delayed jobs are kept', async () => {
  const jobs = await create({})
  const { topic, client, groupId } = jobs
  const hourMs = 3_600_000
  const records = numbered(3_000).map((value, index) => ({
    topic,
    value,
    deliverAtMs: Date.now() + hourMs + index,
  }))
  await client.producer().sendAll([...records, { topic, value: 'done' }])
  await jobs.work()
  await jobs.confirmed(1)
  await cluster.killAll()
  await cluster.startAll()
  await jobs.send(['later'])
  await expect
    .poll(() => client.admin.queues.describe(groupId), { timeout: 60_000 })
    .toMatchObject({ partitions: [{ startOffset: 0n, endOffset: 3_002n, lag: 3_000n }] })
  expect(new Set(jobs.started.map(({ value }) => value))).toEqual(new Set(['done', 'later']))
})
