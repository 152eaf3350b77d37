// Workers on three brokers, and the group configs that only Naru has.
import { once } from 'node:events'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { numbered, QueueFixture } from '../support/queue-fixture.ts'
import { TestCluster } from '../support/test-cluster.ts'

let cluster: TestCluster

beforeAll(async () => {
  const settings = {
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
  const jobs = await create({ hasDeadLetters: true })
  await configure(jobs, '--backoff', '200ms', '--max-backoff', '1s', '--attempts', '4')
  await jobs.send(['poison'])
  const times: number[] = []
  await jobs.work(() => {
    times.push(Date.now())
    throw new Error('failed')
  })
  expect(await jobs.deadLetters(1)).toEqual(['poison'])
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
  await configure(jobs, '--order', 'key')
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

it('a delayed record waits for its time, and does not hold back later ones', async () => {
  const jobs = await create({ configs: { 'naru.share.delivery.delay.max.ms': '3600000' } })
  const { topic } = jobs
  const deliverAtMs = Date.now() + 1_000
  await jobs.client.producer().sendAll([
    { topic, value: 'in an hour', deliverAtMs: Date.now() + 3_600_000 },
    { topic, value: 'soon', deliverAtMs },
    { topic, value: 'now' },
  ])
  const startedAtMs = new Map<string | null, number>()
  await jobs.work(({ value }) => startedAtMs.set(value, Date.now()))
  await jobs.confirmed(2)
  expect(jobs.deliveries.toSorted()).toEqual(['now#1', 'soon#1'])
  expect(startedAtMs.get('soon')).toBeGreaterThanOrEqual(deliverAtMs)
})

it('a worker resumes after its leader is killed, and after all brokers are', async () => {
  const jobs = await create({})
  // A failover can time out an acknowledgement, which then repeats its job or goes unconfirmed.
  const finishedBefore = (startOffset: bigint) =>
    expect
      .poll(() => jobs.client.admin.queues.describe(jobs.groupId), { timeout: 60_000 })
      .toMatchObject({ partitions: [{ startOffset }] })
  const startedSince = (index: number) => new Set(jobs.started.slice(index).map((job) => job.value))
  let isKilled = false
  await jobs.work(async ({ value }, { signal }) => {
    if (value === 'running' && !isKilled && !signal.aborted) await once(signal, 'abort')
  })
  await jobs.send(['done'])
  await finishedBefore(1n)
  await jobs.send(['running'])
  await jobs.until('the second job', () => jobs.started.at(-1)?.value === 'running')
  const { partitions } = await jobs.client.admin.describeTopic(jobs.topic)
  const beforeFailover = jobs.started.length
  isKilled = true
  await cluster.broker(Number(partitions[0]?.leader)).kill()
  await finishedBefore(2n)
  expect(startedSince(beforeFailover)).toEqual(new Set(['running']))
  expect(jobs.errorsOf('acknowledge').join()).toMatch(/Lost the lock of .* at offset 1/)

  const beforeRestart = jobs.started.length
  await cluster.killAll()
  await cluster.startAll()
  await jobs.send(['later'])
  await finishedBefore(3n)
  expect(startedSince(beforeRestart)).toEqual(new Set(['later']))
})
