// What applications commonly ask of a queue, on brokers with the default bounds.
import { defineTopic, RejectError, RetryError, serdes } from '@naru/client'
import { afterAll, beforeAll, expect, expectTypeOf, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { naru } from '../support/naru.ts'
import { numbered, QueueFixture } from '../support/queue-fixture.ts'
import { TestCluster } from '../support/test-cluster.ts'

const poll = { timeout: 60_000, interval: 100 }
const dayMs = 86_400_000
const attemptsKey = 'share.delivery.count.limit'
let cluster: TestCluster

beforeAll(async () => {
  cluster = await TestCluster.start({ settings: smallInternalTopics })
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

const create = (configs: Record<string, string> = {}) =>
  QueueFixture.create(cluster.bootstrap, { replicas: 3, configs })
const run = (...args: string[]) =>
  naru(['queue', ...args], { env: { NARU_BOOTSTRAP: cluster.bootstrap } })

function fail(): never {
  throw new Error('The bank is down')
}

it.each([1, 12])('a job of a new queue with attempts: %i runs that often', async (attempts) => {
  const jobs = await create({ 'naru.share.retry.backoff.ms': '0' })
  await jobs.send(['job'])
  await jobs.work(fail, { attempts })
  expect(await jobs.deadLetters(1)).toEqual(['job'])
  expect(jobs.started).toHaveLength(attempts)
  expect(jobs.errorsOf('membership')).toEqual([])
})

it("a worker's options replace the group's configs with a report, and outlast it", async () => {
  const jobs = await create({ [attemptsKey]: '3' })
  const options = { attempts: 4, lockDurationMs: 300_000 }
  for (const [index, given] of [options, options, {}].entries()) {
    await jobs.send(['job'])
    const { queue } = await jobs.work(undefined, given)
    await jobs.confirmed(index + 1)
    await queue.close()
  }
  expect(jobs.errors.map(String)).toEqual([expect.stringContaining('from 3 to 4')])
  const keys = [attemptsKey, 'share.record.lock.duration.ms']
  const configs = jobs.client.admin.configs.describe({ kind: 'group', name: jobs.groupId }, keys)
  expect(await configs).toMatchObject([{ value: '4' }, { value: '300000' }])
})

it.each([
  ['queue', 101, 'at most 100'],
  ['kafka', 1, 'at least 2'],
])('a worker of a %s group runs no job with attempts: %i', async (defaults, attempts, bound) => {
  const jobs = await create({ 'naru.share.defaults': defaults })
  await jobs.send(['job'])
  const { done } = await jobs.work(undefined, { attempts })
  await expect(done).rejects.toThrow(bound)
  expect(jobs.started).toEqual([])
})

it('a delay is either rejected when it is sent, or kept', async () => {
  const jobs = await create()
  const { topic, client } = jobs
  const send = (days: number) =>
    client.producer().send({ topic, value: `${days}`, deliverAtMs: Date.now() + days * dayMs })
  await expect(send(366)).rejects.toThrow(/deliverAtMs must be <= \d+ \(in 365 days\)/)
  for (const days of [90, 365, 0]) await send(days)
  await jobs.work(fail, { attempts: 1 })
  // Dead letters are written in the order of their offsets.
  expect(await jobs.deadLetters(1)).toEqual(['0'])
  expect(jobs.deliveries).toEqual(['0#1'])
})

it('a redrive takes the record of a recreated topic only if it predates the failure', async () => {
  const jobs = await create({ 'errors.deadletterqueue.copy.record.enable': 'false' })
  const { client, topic, groupId } = jobs
  const { admin } = client
  await jobs.send(['job'])
  const { queue } = await jobs.work(fail, { attempts: 1 })
  await jobs.deadLetters(1)
  await queue.close()
  const [failed] = (await admin.queues.failed(groupId)).jobs
  const { topicId } = await admin.describeTopic(topic)
  expect(failed).toMatchObject({ value: null, sourceTopicId: topicId })

  async function redriveAfterRecreation(timestampMs: number) {
    await admin.deleteTopic(topic)
    await admin.createTopic(topic, { partitions: 1 })
    const fresh = await jobs.connect()
    await fresh.producer().send({ topic, value: 'job', timestamp: BigInt(timestampMs) })
    await admin.queues.seek(groupId, { to: 'latest', topics: [{ topic }] })
    return fresh.admin.queues.redrive(groupId, { dryRun: true })
  }
  await expect(redriveAfterRecreation(failed!.failedAtMs + 1)).rejects.toThrow(
    `it has no copy, and topic ${topic} has been recreated`,
  )
  // As in a mirrored or restored topic.
  expect((await redriveAfterRecreation(failed!.failedAtMs)).sent).toEqual(new Map([[topic, 1]]))
})

it('the error of a handler and that of a timeout name their jobs', async () => {
  const jobs = await create()
  await jobs.send(['throws', 'hangs'])
  const options = { attempts: 1, jobTimeoutMs: 10 }
  await jobs.work(({ offset }) => (offset === 0n ? fail() : new Promise(() => {})), options)
  await jobs.deadLetters(2)
  const [first, second] = numbered(2, `${jobs.topic}:0@`)
  expect(jobs.events.filter(({ type }) => type === 'background-error')).toMatchObject([
    { job: first, error: { message: 'The bank is down' } },
    { job: second, error: { message: expect.stringContaining(`Job ${second} did not finish`) } },
  ])
})

it('a handler of a typed topic receives no null value or required key', async () => {
  const jobs = await create()
  const { topic } = jobs
  const typed = defineTopic(topic, { key: serdes.string, value: serdes.json<{ cents: number }>() })
  const client = await jobs.connect()
  await client.producer().sendAll([
    { topic, key: 'ada', value: null },
    { topic, value: '{"cents":1}' },
    { topic, key: 'bob', value: '{"cents":2}' },
  ])
  const seen: string[] = []
  await using queue = client.queue(jobs.groupId)
  void queue.process(typed, ({ key, value }) => {
    expectTypeOf(key).toEqualTypeOf<string>()
    seen.push(`${key} ${value.cents}`)
  })
  expect(await jobs.failedJobs(2)).toMatchObject([
    { error: expect.stringMatching(/the value of .* got null/) },
    { error: expect.stringMatching(/the key of .* got null/) },
  ])
  await jobs.confirmed(1)
  expect(seen).toEqual(['bob 2'])
})

it('a job that is redriven alone is sent once, also if a full redrive follows', async () => {
  const jobs = await create()
  const { topic, groupId, client, deadLetterTopic } = jobs
  const { queues } = client.admin
  const read = (name: string) =>
    Array.fromAsync(client.consume(name, { from: 'earliest', untilEnd: true }))
  const failed = async () => (await queues.failed(groupId)).jobs.map(({ value }) => `${value}`)
  await jobs.send(['a', 'b', 'c', 'd'])
  await jobs.work(({ offset }) => offset < 4n && Promise.reject(new RejectError('No')))
  await jobs.deadLetters(4)
  // As after a failover, the second job has two letters.
  await client.producer().sendAll((await read(deadLetterTopic)).slice(1, 2))
  const job = `${topic}:0@1`
  const one = { sent: new Map([[topic, 1]]), isComplete: true }
  expect(await queues.redrive(groupId, { job, dryRun: true })).toMatchObject(one)
  expect(await queues.redrive(groupId, { job })).toMatchObject(one)
  await expect(queues.redrive(groupId, { job })).rejects.toThrow(`redriven, got "${job}"`)
  expect(await run('redrive', groupId, '--job', `${topic}:0@3`, '--yes')).toMatchObject({ code: 0 })
  expect(await failed()).toEqual(['a', 'c'])
  await queues.redrive(groupId, { limit: 2 })
  expect(await failed()).toEqual(['c'])
  await queues.redrive(groupId)
  expect(await failed()).toEqual([])
  await jobs.confirmed(4)
  expect((await read(topic)).map(({ value }) => value).join('')).toBe('abcdbdac')
  const progress = await read(`${deadLetterTopic}.redriven`)
  const compacted = new Map(progress.map(({ key, value }) => [`${key}`, value]))
  expect([...compacted.values()].filter(Boolean).map(String)).toEqual(['5'])
})

it('delayed jobs are counted apart from the depth, whether or not a fetch has reached them', async () => {
  const jobs = await create({ 'naru.share.retry.backoff.ms': '300000' })
  const { topic, groupId, client } = jobs
  const describe = async () => (await client.admin.queues.describe(groupId)).partitions
  const counts = (depth: bigint, delayed: bigint, isDelayedExact = true) => [
    { depth, delayed, isDelayedExact, lag: depth + delayed },
  ]
  const delay = (count: number, delayMs = dayMs) => {
    const firstMs = Date.now() + delayMs
    const records = numbered(count).map((value, i) => ({ topic, value, deliverAtMs: firstMs + i }))
    return client.producer().sendAll(records)
  }
  // More pages than the coordinator decodes in one step, and a job that waits for its retry.
  await delay(12_000)
  await jobs.send(['fails'])
  const { queue } = await jobs.work(fail)
  await jobs.confirmed(1, 'release')
  await queue.close()
  await expect.poll(describe, poll).toMatchObject(counts(0n, 12_001n))

  await delay(2)
  await delay(3, -dayMs)
  await expect.poll(describe, poll).toMatchObject(counts(3n, 12_003n))
  expect((await run('describe', groupId)).stdout).toContain('depth 3 · 12003 delayed')

  await delay(10_000)
  await expect.poll(describe, poll).toMatchObject(counts(10_005n, 12_001n, false))
  expect((await run('list')).stdout).toMatch(/ 10,?005 +12001\+ /)

  await client.admin.deleteRecords(topic, new Map([[0, 22_000n]]), { force: true })
  await expect.poll(describe, poll).toMatchObject(counts(0n, 6n))
})

it('the depth counts neither transaction markers nor aborted jobs', async () => {
  const { topic, groupId, client } = await create({ 'naru.share.defaults': 'queue' })
  const { queues } = client.admin
  await queues.seek(groupId, { to: 'earliest', topics: [{ topic }] })
  const producer = client.producer({ transactionalId: groupId })
  const job = { topic, value: 'job' }
  await producer.transaction((transaction) =>
    transaction.sendAll([job, { ...job, deliverAtMs: Date.now() + dayMs }]),
  )
  const aborted = producer.transaction((transaction) => transaction.send(job).then(fail))
  await expect(aborted).rejects.toThrow('The bank is down')
  await expect
    .poll(async () => (await queues.describe(groupId)).partitions, poll)
    .toMatchObject([{ lag: 5n, depth: 1n, delayed: 1n, isDelayedExact: true }])
})

it('a duration or epoch seconds are rejected as the time of a job or a retry', async () => {
  const { topic, client } = await create()
  const send = (deliverAtMs: number) => client.producer().send({ topic, value: '', deliverAtMs })
  for (const time of [5_000, 365 * dayMs, Date.now() / 1000]) {
    const message = `must be epoch milliseconds (not a duration or seconds), got ${time}`
    await expect(send(time)).rejects.toThrow(message)
    expect(() => new RetryError({ retryAtMs: time })).toThrow(message)
  }
  for (const time of [0, Date.now() - 3_650 * dayMs]) {
    await send(time)
    expect(new RetryError({ retryAtMs: time }).retryAtMs).toBe(time)
  }
})

it('a worker reports that its dead-letter topic was deleted, and the failed jobs wait', async () => {
  const jobs = await create()
  const { groupId, client, deadLetterTopic } = jobs
  await jobs.send(['before'])
  await jobs.work(fail, { attempts: 1 })
  await jobs.deadLetters(1)
  await client.admin.deleteTopic(deadLetterTopic)
  await expect
    .poll(() => jobs.errorsOf('membership').map(String), poll)
    .toEqual([expect.stringContaining('dead-letter topic does not exist')])
  await jobs.send(['after'])
  await jobs.confirmed(2, 'release')
  expect(await run('set', groupId, '--dead-letters', deadLetterTopic)).toMatchObject({ code: 0 })
  await expect.poll(async () => (await run('failed', groupId)).stdout, poll).toContain('after')
})

it('a seek warns that the group which it has created keeps no jobs yet', async () => {
  const { topic, groupId } = await create()
  const seek = () => run('seek', groupId, '--to', 'earliest', '--topic', topic)
  const stderr = expect.stringContaining(`naru queue set ${groupId} naru.share.defaults=queue`)
  expect(await seek()).toMatchObject({ code: 0, stderr })
  await run('set', groupId, 'naru.share.defaults=queue')
  await expect.poll(seek, poll).toMatchObject({ code: 0, stderr: '' })
})
