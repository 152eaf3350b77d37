// Time retention stops at a queue's oldest unfinished job.
import { afterAll, beforeAll, expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { naru } from '../support/naru.ts'
import { numbered, QueueFixture } from '../support/queue-fixture.ts'
import { TestCluster } from '../support/test-cluster.ts'

let cluster: TestCluster

beforeAll(async () => {
  const settings = { ...smallInternalTopics, 'log.retention.check.interval.ms': '200' }
  cluster = await TestCluster.start({ settings })
})

afterAll(() => cluster?.[Symbol.asyncDispose]())

const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 45_000, interval: 100 })
const run = (...args: string[]) => naru([...args, '-b', cluster.bootstrap])

async function setUp(configs: Record<string, string> = {}) {
  const jobs = await QueueFixture.create(cluster.bootstrap, { replicas: 3, configs })
  const { client, topic, groupId } = jobs
  const { admin } = client
  const warning = `queue ${groupId} keeps topic ${topic} beyond retention.ms: it has unfinished jobs`
  const warnings = async () =>
    (await admin.cluster.describe({ symptoms: true })).retentionWarnings ?? []
  const records = () => Array.fromAsync(client.consume(topic, { from: 'earliest', untilEnd: true }))
  await admin.alterTopicConfigs(topic, { 'retention.ms': '1' })
  return {
    jobs,
    admin,
    topic,
    groupId,
    warning,
    seek: () => admin.queues.seek(groupId, { to: 'earliest', topics: [{ topic }] }),
    partitions: async () => (await admin.queues.describe(groupId)).partitions,
    expectKept: async (count: number) => {
      await poll(warnings).toContain(warning)
      expect(await records()).toHaveLength(count)
    },
    expectDeleted: async () => {
      await poll(records).toEqual([])
      await poll(warnings).not.toContain(warning)
    },
  }
}

/** A queue that has never had a worker, with five expired jobs. */
async function abandoned() {
  const test = await setUp({ 'naru.share.defaults': 'queue' })
  await test.seek()
  await test.jobs.send(numbered(5))
  await test.expectKept(5)
  return test
}

it('keeps the jobs of a paused queue until they have run, and health names it', async () => {
  const { jobs, admin, groupId, ...test } = await setUp({ 'naru.share.paused': 'true' })
  await jobs.work()
  await poll(test.partitions).toMatchObject([{ startOffset: 0n }])
  await jobs.send(numbered(5))
  await test.expectKept(5)
  const health = await run('cluster', 'health', '--until', 'healthy')
  expect(health).toMatchObject({ code: 0, stdout: expect.stringContaining(test.warning) })
  await admin.configs.alter({ kind: 'group', name: groupId }, { 'naru.share.paused': 'false' })
  await jobs.confirmed(5)
  await test.expectDeleted()
  expect(await test.partitions()).toMatchObject([{ lag: 0n, deleted: 0n }])
})

it('keeps the jobs of a topic that is created after the last worker has stopped', async () => {
  const { jobs, admin, topic, groupId, ...test } = await setUp()
  await admin.deleteTopic(topic)
  const { queue } = await jobs.work()
  await poll(() => admin.findTopic(`dlq.${groupId}`)).toBeDefined()
  await queue.close()
  await admin.createTopic(topic, { partitions: 1, configs: { 'retention.ms': '1' } })
  await jobs.send(numbered(5))
  await test.expectKept(5)
  await poll(test.partitions).toMatchObject([{ lag: 5n }])
})

it('counts the jobs that are deleted unfinished, although no worker has ever run', async () => {
  const { jobs, admin, topic, groupId, ...test } = await abandoned()
  await admin.deleteRecords(topic, new Map([[0, 2n]]), { force: true })
  await poll(test.partitions).toMatchObject([{ lag: 3n, deleted: 2n }])
  await admin.alterTopicConfigs(topic, { 'retention.bytes': '0' })
  await poll(test.partitions).toMatchObject([{ lag: 0n, deleted: 5n }])
  expect((await run('queue', 'describe', groupId)).stdout).toContain('5 deleted unfinished')
  await test.seek()
  expect(await test.partitions()).toMatchObject([{ deleted: 0n }])
})

it('deletes unfinished jobs only if the deletion of records is forced', async () => {
  const { jobs, admin, topic, groupId, seek } = await setUp({ 'naru.share.defaults': 'queue' })
  await admin.alterTopicConfigs(topic, { 'retention.ms': '-1' })
  await seek()
  await jobs.send(numbered(5))
  await admin.queues.seek(groupId, { to: 2n, topics: [{ topic }] })
  const start = async () => (await jobs.client.offsets(topic, 'earliest')).get(0)
  const reason = `queue ${groupId} has unfinished jobs from offset 2 of ${topic}:0 on`
  const refusal = { kafka: { name: 'POLICY_VIOLATION' }, message: expect.stringContaining(reason) }
  for (const offset of [3n, -1n]) {
    for (const validateOnly of [true, false]) {
      const deletion = admin.deleteRecords(topic, new Map([[0, offset]]), { validateOnly })
      await expect(deletion).rejects.toMatchObject(refusal)
    }
  }
  const remove = ['topic', 'delete-records', topic, '--before']
  for (const flag of ['--dry-run', '--yes']) {
    const stderr = expect.stringMatching(new RegExp(`${reason}.*--force`, 's'))
    expect(await run(...remove, '3', flag)).toMatchObject({ code: 2, stderr })
  }
  await admin.planRecordDeletion(topic, { before: 2n })
  expect(await start()).toBe(0n)
  await admin.deleteRecords(topic, new Map([[0, 2n]]))
  expect(await run(...remove, '3', '--yes', '--force')).toMatchObject({ code: 0 })
  expect(await start()).toBe(3n)
  // The queue's stored position is now below the start of the log.
  await expect(admin.deleteRecords(topic, new Map([[0, 4n]]))).rejects.toThrow('from offset 3')
  await admin.queues.seek(groupId, { to: 'latest', topics: [{ topic }] })
  expect(await admin.deleteRecords(topic, new Map([[0, -1n]]))).toEqual(new Map([[0, 5n]]))
})

it('takes no transaction marker or aborted record for an unfinished job', async () => {
  const { jobs, admin, topic } = await setUp()
  await admin.alterTopicConfigs(topic, { 'retention.ms': '-1' })
  await using producer = jobs.client.producer({ transactionalId: topic })
  for (const outcome of ['commit', 'abort'] as const) {
    const transaction = await producer.beginTransaction()
    await transaction.send({ topic, value: outcome })
    await transaction[outcome]()
  }
  await jobs.work()
  await jobs.confirmed(1)
  await poll(() => admin.deleteRecords(topic, new Map([[0, -1n]]))).toEqual(new Map([[0, 4n]]))
})

it.each(['queue', 'offsets'])('deleting the %s frees the topic', async (subject) => {
  const { admin, topic, groupId, expectDeleted } = await abandoned()
  if (subject === 'queue') await admin.queues.delete(groupId)
  else await admin.queues.deleteOffsets(groupId, [topic])
  await expectDeleted()
})

it("a share group with Kafka's defaults keeps no records", async () => {
  const { jobs, seek, expectDeleted } = await setUp()
  await seek()
  await jobs.send(numbered(5))
  await expectDeleted()
})
