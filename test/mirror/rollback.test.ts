// Returns promoted topics to Apache Kafka.
import { type Client, connect } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { batchesIn, offsetOf, retryAfterDeletion } from '../../packages/apps/mirror/src/logs.ts'
import { ApacheKafka } from '../support/apache-kafka.ts'
import { eventually } from '../support/eventually.ts'
import {
  commitOffset,
  createMirror,
  fastCoordinators,
  recordsIn,
  runJobs,
  startWorker,
  untilCaughtUp,
  untilCommitted,
  untilStatus,
} from '../support/mirrors.ts'
import { callJson, type ServiceProcess } from '../support/service-process.ts'

const resources = new AsyncDisposableStack()
let kafkaBootstrap: string
let cluster: Awaited<ReturnType<typeof startCluster>>
let kafka: Client
let naru: Client
/** The workers of Naru and of Kafka. */
let forward: ServiceProcess
let backward: ServiceProcess

beforeAll(async () => {
  const settings = Object.entries({
    ...fastCoordinators,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
  })
  kafkaBootstrap = resources.use(
    await ApacheKafka.start(settings.map((e) => e.join('='))),
  ).bootstrap
  cluster = resources.use(
    await startCluster({ config: { ...fastCoordinators, 'log.cleaner.backoff.ms': 200 } }),
  )
  kafka = resources.use(await connect(kafkaBootstrap, { requestTimeoutMs: 60_000 }))
  naru = resources.use(await connect(cluster.bootstrap))
  forward = resources.use(await startWorker(cluster.bootstrap))
  backward = resources.use(await startWorker(kafkaBootstrap))
})
afterAll(() => resources.disposeAsync())

const recordOf = (topic: string, value: string) => ({ topic, partition: 0, key: value, value })

async function write(client: Client, topic: string, values: string): Promise<void> {
  await using producer = client.producer()
  await producer.sendAll([...values].map((value) => recordOf(topic, value)))
}

async function valuesIn(client: Client, topic: string): Promise<string> {
  return (await recordsIn(client, topic)).map(({ value }) => value).join('')
}

/** The values that a group has yet to consume. */
async function backlogOf(client: Client, group: string): Promise<string[]> {
  const [{ topic = '', offset = 0n } = {}] = await client.admin.groups.offsets(group)
  return (await recordsIn(client, topic)).filter((r) => r.offset >= offset).map((r) => r.value)
}

const attempt = (worker: ServiceProcess, path: string, body = {}) =>
  callJson(worker, `POST /mirrors/${path}`, { topics: [], ...body })

async function call(worker: ServiceProcess, path: string, body = {}) {
  const result = await attempt(worker, path, body)
  expect(result.message).toBeUndefined()
  return result
}

/** Creates topics with the records `abc` on Kafka, and mirrors all that start with `name`. */
async function mirrorToNaru(name: string, topics = [name], configs = {}): Promise<void> {
  for (const topic of topics) {
    await kafka.admin.createTopic(topic, { partitions: 1, configs })
    await write(kafka, topic, 'abc')
  }
  await createMirror(forward, { name, source: kafkaBootstrap, topics: [`${name}*`] })
  await untilCaughtUp(forward, name)
}

async function migrate(name: string, topics = [name], configs = {}): Promise<void> {
  await mirrorToNaru(name, topics, configs)
  await call(forward, `${name}/promote`)
}

const reverse = (name: string) => call(backward, `${name}/reverse`, { source: cluster.bootstrap })

async function rollBack(name: string, body = {}): Promise<string> {
  await untilCaughtUp(backward, name)
  return (await call(backward, `${name}/promote`, body)).warnings.join('\n')
}

async function deleteMirrors(name: string): Promise<void> {
  for (const worker of [forward, backward])
    expect(await callJson(worker, `DELETE /mirrors/${name}`)).toEqual({})
}

async function writeTransactions(topic: string, from: number, to: number): Promise<void> {
  await using producer = naru.producer({ transactionalId: topic })
  for (let index = from; index < to; index++) {
    const transaction = await producer.beginTransaction()
    await transaction.sendAll([...'xy'].map((suffix) => recordOf(topic, index + suffix)))
    await (index % 7 === 0 ? transaction.abort() : transaction.commit())
  }
}

it('names a quota that only Naru has, and does not copy it', async () => {
  await migrate('limited')
  await naru.admin.quotas.alter({ user: 'ada' }, { producer_byte_rate: 1000 })
  await reverse('limited')
  const warnings = await rollBack('limited')
  await naru.admin.quotas.alter({ user: 'ada' }, { producer_byte_rate: null })
  expect(warnings).toContain('these differ: producer_byte_rate of user ada')
  expect(await kafka.admin.quotas.list()).toEqual([])
  await deleteMirrors('limited')
})

it('returns committed records once, and gives lagging groups their exact positions', async () => {
  await migrate('exact', ['exact'], { 'cleanup.policy': 'compact' })
  await writeTransactions('exact', 0, 120)
  expect(await reverse('exact')).toMatchObject([{ resumeOffsets: [4], warnings: [] }])
  await writeTransactions('exact', 120, 200)
  await backward.terminate('SIGKILL')
  backward = resources.use(await startWorker(kafkaBootstrap))
  await writeTransactions('exact', 200, 240)
  await reverse('exact')
  const offsets = [1n, 3n, 4n, 8n, 101n, 333n, 500n, 724n]
  for (const offset of offsets) await commitOffset(naru, `exact-${offset}`, 'exact', offset)
  expect(await rollBack('exact')).not.toContain('exact')

  const contentsOf = async (client: Client) =>
    (await recordsIn(client, 'exact')).map(({ offset: _, ...record }) => record)
  expect(await contentsOf(kafka)).toEqual(await contentsOf(naru))
  for (const group of offsets.map((offset) => `exact-${offset}`))
    expect(await backlogOf(kafka, group), group).toEqual(await backlogOf(naru, group))
  await write(kafka, 'exact', 'z')
  expect(await call(backward, 'exact/verify')).toMatchObject([{ records: 410, error: null }])
  expect(await call(forward, 'exact/verify')).toMatchObject([{ records: 3, error: null }])
  for (const worker of [forward, backward]) {
    const { topics, warnings } = await callJson(worker, 'GET /mirrors/exact')
    expect(warnings).toEqual([])
    expect(topics).toMatchObject([{ state: 'promoted', error: null }])
  }
  await deleteMirrors('exact')
})

it('reads a log from its start while its records are being deleted', async () => {
  const at = { topic: 'purging', partition: 0 }
  await naru.admin.createTopic(at.topic, { partitions: 1 })
  await write(naru, at.topic, 'a'.repeat(20))
  const read = async () => {
    const from = await offsetOf(naru, at, 'earliest')
    return Array.fromAsync(batchesIn(naru, at, { from, to: 20n }))
  }
  await using other = await connect(cluster.bootstrap)
  for (let offset = 1n; offset < 20n; offset++) {
    let isDeleting = true
    const deletion = other.admin.deleteRecords(at.topic, new Map([[0, offset]])).finally(() => {
      isDeleting = false
    })
    while (isDeleting) expect(await retryAfterDeletion(read)).not.toEqual([])
    await deletion
  }
})

it('keeps the timestamps of topics with LogAppendTime, or refuses to start', async () => {
  const configs = { 'message.timestamp.type': 'LogAppendTime' }
  await migrate('stamped', ['stamped'], configs)
  await naru.admin.createTopic('stamped-new', { partitions: 1, configs })
  for (const topic of ['stamped', 'stamped-new']) await write(naru, topic, 'd')
  const refused = await attempt(backward, 'stamped/reverse', { source: cluster.bootstrap })
  expect(refused.message).toMatch(/new timestamps: stamped\. Set message.timestamp.type=CreateTime/)
  await kafka.admin.alterTopicConfigs('stamped', { 'message.timestamp.type': 'CreateTime' })
  await eventually('Kafka has applied the config', async () => {
    return (await attempt(backward, 'stamped/reverse', { source: cluster.bootstrap }))[0]
  })
  await untilStatus(backward, 'stamped', ({ lag, topics }) => lag === 0 && topics.length === 2)
  const warnings = await rollBack('stamped')
  for (const topic of ['stamped', 'stamped-new']) {
    expect(warnings).toContain(`${topic} keeps message.timestamp.type=CreateTime on Kafka`)
    const timesIn = async (client: Client) =>
      (await recordsIn(client, topic)).map(({ timestamp }) => timestamp)
    expect(await timesIn(kafka)).toEqual(await timesIn(naru))
  }
  await deleteMirrors('stamped')
})

it('returns the position of a queue', async () => {
  await migrate('jobs')
  await write(naru, 'jobs', 'de')
  await runJobs(naru, 'jobs', 'jobs')
  await write(naru, 'jobs', 'fg')
  await reverse('jobs')
  const changes = { 'share.isolation.level': 'read_committed' }
  await naru[batchApi].groups().alterConfigs([{ name: 'jobs', changes }])
  expect(await rollBack('jobs')).toContain('share.isolation.level of jobs')
  expect(await runJobs(kafka, 'jobs', 'jobs')).toEqual(['f', 'g'])
  await deleteMirrors('jobs')
})

it('names a group whose offset cannot be translated, and promotes nothing', async () => {
  await migrate('expired')
  await writeTransactions('expired', 0, 90)
  await reverse('expired')
  await untilCaughtUp(backward, 'expired')
  await kafka.admin.deleteRecords(
    '_mirror-offsets',
    await kafka.offsets('_mirror-offsets', 'latest'),
  )
  await commitOffset(naru, 'sleeper', 'expired', 20n)
  expect(await attempt(backward, 'expired/promote')).toMatchObject({
    error_code: 409,
    message: expect.stringContaining('sleeper'),
  })
  await rollBack('expired', { keepGroups: ['sleeper'] })
  await deleteMirrors('expired')
})

it('keeps and reports the records that other producers write on Kafka', async () => {
  await migrate('shared')
  await write(kafka, 'shared', '1')
  await write(naru, 'shared', 'd')
  expect((await reverse('shared'))[0].warnings.join()).toContain('1 record at offset 3')
  await untilCaughtUp(backward, 'shared')
  await using straggler = kafka.producer({ transactionalId: 'straggler' })
  const aborted = await straggler.beginTransaction()
  await aborted.send(recordOf('shared', '!'))
  await aborted.abort()
  const open = await straggler.beginTransaction()
  await open.send(recordOf('shared', '2'))
  await backward.terminate('SIGKILL')
  backward = resources.use(await startWorker(kafkaBootstrap))
  await write(naru, 'shared', 'e')
  await untilCaughtUp(backward, 'shared')
  await open.commit()
  await write(kafka, 'shared', '3')
  await commitOffset(naru, 'behind', 'shared', 4n)
  await commitOffset(naru, 'ahead', 'shared', 6n)
  await untilStatus(backward, 'shared', ({ warnings }) => warnings.join().includes('3 records'))
  await eventually('the metric counts them', async () => {
    const metrics = await (await fetch(`${backward.url}/metrics`)).text()
    return metrics.includes('naru_mirror_late_writes{mirror="shared"} 3') || undefined
  })
  const verified = await call(backward, 'shared/verify')
  expect(verified).toMatchObject([{ records: 2, error: expect.stringContaining('3 records') }])
  const warnings = await rollBack('shared')
  expect(warnings).toContain('group behind will read them')
  expect(warnings).toMatch(/group ahead will skip those below offset \d+/)
  expect(await valuesIn(kafka, 'shared')).toBe('abc1d2e3')
  expect(await backlogOf(kafka, 'behind')).toEqual([...'1d2e3'])
  expect(await backlogOf(kafka, 'ahead')).toEqual(['3'])
  await deleteMirrors('shared')
})

it('deletes nothing on Kafka, and reports deleted records unless they were consumed', async () => {
  const topics = ['trim-lost', 'trim-purged']
  await migrate('trim', topics)
  const configs = await kafka.admin.describeTopicConfigs('trim-lost')
  await naru.admin.alterTopicConfigs('trim-lost', { 'retention.bytes': '1000000' })
  await commitOffset(naru, 'slow', 'trim-lost', 5n)
  await commitOffset(naru, 'streams', 'trim-purged', 6n)
  await commitOffset(kafka, 'stayed', 'trim-purged', 1n)
  for (const topic of topics) {
    await write(naru, topic, 'def')
    await naru.admin.deleteRecords(topic, new Map([[0, 6n]]))
  }
  await reverse('trim')
  const warnings = await rollBack('trim')
  expect(warnings).toMatch(/deleted 2 offsets of trim-lost/)
  expect(warnings).toMatch(/trim-lost.*retention.bytes/)
  expect(warnings).not.toContain('trim-purged')
  for (const topic of topics) expect(await valuesIn(kafka, topic)).toBe('abcf')
  expect(await kafka.admin.describeTopicConfigs('trim-lost')).toEqual(configs)
  expect(await backlogOf(kafka, 'streams')).toEqual(['f'])
  expect(await backlogOf(kafka, 'stayed')).toEqual([...'bcf'])
  await deleteMirrors('trim')
})

it('follows a staged migration, new topics and new partitions without a loop', async () => {
  await mirrorToNaru('stage', ['stage-1', 'stage-2'])
  await call(forward, 'stage/promote', { topics: ['stage-1'] })
  expect(await reverse('stage')).toMatchObject([{ topic: 'stage-1' }])
  await naru.admin.createPartitions('stage-1', 2)
  await naru.admin.describeTopic('stage-1')
  await naru.producer().send({ topic: 'stage-1', partition: 1, value: 'p' })
  await naru.admin.createTopic('stage-new', {
    partitions: 1,
    configs: { 'retention.bytes': '9999' },
  })
  await write(naru, 'stage-new', 'n')
  await write(kafka, 'stage-2', 'd')
  await untilStatus(backward, 'stage', ({ lag, topics }) => lag === 0 && topics.length === 2)
  await call(forward, 'stage/promote')
  await write(naru, 'stage-2', 'e')
  expect((await attempt(backward, 'stage/promote')).message).toMatch(/stage-2.*naru mirror reverse/)
  await reverse('stage')
  await untilCaughtUp(backward, 'stage')
  const { topics } = await callJson(forward, 'GET /mirrors/stage')
  expect(topics).toMatchObject(Array(2).fill({ state: 'promoted', error: null }))
  await rollBack('stage')
  for (const client of [kafka, naru]) {
    const values = ['stage-1', 'stage-2', 'stage-new'].map((topic) => valuesIn(client, topic))
    expect(await Promise.all(values)).toEqual(['abcp', 'abcde', 'n'])
  }
  const created = await kafka.admin.describeTopicConfigs('stage-new')
  expect(created).toContainEqual({ name: 'retention.bytes', value: '9999', source: 'topic' })
  await deleteMirrors('stage')
})

it('fences the copy, and supports a second migration and rollback', async () => {
  await migrate('twice')
  await write(naru, 'twice', 'd')
  await reverse('twice')
  await untilCaughtUp(backward, 'twice')
  // Stands in for a worker that is paused in a transaction.
  const ids = (await kafka.admin.transactions.list()).map(({ transactionalId }) => transactionalId)
  const transactionalId = ids.find((id) => id.startsWith('naru-mirror-twice-')) as string
  const zombie = await kafka.producer({ transactionalId }).beginTransaction()
  await zombie.send(recordOf('twice', '!'))
  await rollBack('twice')
  await expect(zombie.commit()).rejects.toThrow()
  await write(naru, 'twice', '?')
  expect((await call(backward, 'twice/verify'))[0].error).toContain('offset 5 was not copied')
  const repeated = await attempt(backward, 'twice/reverse', { source: cluster.bootstrap })
  expect(repeated.message).toContain('already been rolled back')
  await write(kafka, 'twice', 'e')
  await deleteMirrors('twice')

  await naru.admin.deleteTopic('twice')
  await migrate('twice', [])
  await naru.admin.describeTopic('twice')
  await write(naru, 'twice', 'f')
  await reverse('twice')
  expect(await rollBack('twice')).not.toContain('Other producers')
  expect(await valuesIn(kafka, 'twice')).toBe('abcdef')
  await deleteMirrors('twice')
})

it('stops a second migration at a topic that the first has left on Naru', async () => {
  await migrate('stale')
  await reverse('stale')
  await rollBack('stale')
  await write(kafka, 'stale', 'd')
  await deleteMirrors('stale')
  await kafka.admin.createTopic('stale-new', { partitions: 1 })
  await createMirror(forward, { name: 'stale', source: kafkaBootstrap, topics: ['stale*'] })
  await untilStatus(forward, 'stale', ({ topics }) => topics.some(({ lag }) => lag === 0))
  expect((await attempt(forward, 'stale/promote')).message).toContain('stale already exists')
  await naru.admin.deleteTopic('stale')
  await untilCaughtUp(forward, 'stale')
  await call(forward, 'stale/promote')
  expect(await valuesIn(naru, 'stale')).toBe('abcd')
  await callJson(forward, 'DELETE /mirrors/stale')
})

it('migrates again once a rollback that was never promoted is deleted', async () => {
  await migrate('undone')
  await reverse('undone')
  await callJson(forward, 'DELETE /mirrors/undone')
  await naru.admin.deleteTopic('undone')
  await createMirror(forward, { name: 'undone', source: kafkaBootstrap, topics: ['undone*'] })
  const { warnings } = await callJson(forward, 'GET /mirrors/undone')
  expect(warnings.join()).toContain('Topic undone is not copied')
  await callJson(backward, 'DELETE /mirrors/undone')
  await untilCaughtUp(forward, 'undone')
  await call(forward, 'undone/promote')
  await naru.admin.describeTopic('undone')
  await write(naru, 'undone', 'd')
  await reverse('undone')
  await rollBack('undone')
  expect(await valuesIn(kafka, 'undone')).toBe('abcd')
  await deleteMirrors('undone')
})

it('stops a rollback that lacks a topic which was added by name and promoted later', async () => {
  await migrate('early')
  await reverse('early')
  await kafka.admin.createTopic('later', { partitions: 1 })
  await call(forward, 'early/add', { topics: ['later'] })
  await untilCaughtUp(forward, 'early')
  await call(forward, 'early/promote')
  await write(naru, 'later', 'a')
  expect((await untilCaughtUp(backward, 'early')).warnings.join()).toContain('reverse again: later')
  expect((await attempt(backward, 'early/promote')).message).toMatch(/later.*naru mirror reverse/)
  await rollBack('early', { topics: ['early'], dryRun: true })
  await reverse('early')
  await rollBack('early')
  expect(await valuesIn(kafka, 'later')).toBe('a')
  await deleteMirrors('early')
})

it('returns partitions that were empty at the promotion', async () => {
  await kafka.admin.createTopic('empty', { partitions: 2 })
  await migrate('empty', [])
  await write(naru, 'empty', 'ab')
  await commitOffset(naru, 'empty', 'empty', 1n)
  expect(await reverse('empty')).toMatchObject([{ resumeOffsets: [0, 0], warnings: [] }])
  await rollBack('empty')
  expect(await valuesIn(kafka, 'empty')).toBe('ab')
  expect(await backlogOf(kafka, 'empty')).toEqual(['b'])
  await deleteMirrors('empty')
})

it('lists the schemas that were registered on Naru, and copies them on request', async () => {
  await migrate('typed')
  const configs = { 'cleanup.policy': 'compact' }
  await naru.admin.createTopic('_schemas', { partitions: 1, configs })
  const version = { subject: 'typed-value', version: 1 }
  const key = JSON.stringify({ keytype: 'SCHEMA', ...version, magic: 1 })
  const value = JSON.stringify({ ...version, id: 7, schema: '"string"' })
  await naru.producer().send({ topic: '_schemas', key, value })
  await reverse('typed')
  expect(await rollBack('typed', { dryRun: true })).toContain('typed-value version 1')
  await call(backward, 'typed/add', { topics: ['_schemas'] })
  expect(await rollBack('typed')).not.toContain('typed-value')
  expect(await valuesIn(kafka, '_schemas')).toContain(value)
  await deleteMirrors('typed')
})

it('starts at the marker of a promotion that has stored no offsets', async () => {
  await mirrorToNaru('manual')
  for (const state of ['promoting', 'none'])
    await naru.admin.alterTopicConfigs('manual', { 'naru.mirror.state': state })
  await call(forward, 'manual/promote')
  await write(naru, 'manual', 'd')
  await reverse('manual')
  expect(await rollBack('manual')).not.toContain('manual')
  expect(await valuesIn(kafka, 'manual')).toBe('abcd')
  await deleteMirrors('manual')
})

it('stops a promotion that would revive a key whose tombstone Naru has removed', async () => {
  await migrate('erased', ['erased'], { 'cleanup.policy': 'compact' })
  const eager = {
    'segment.ms': '100',
    'delete.retention.ms': '0',
    'min.cleanable.dirty.ratio': '0',
  }
  await naru.admin.alterTopicConfigs('erased', eager)
  await naru.producer().send({ topic: 'erased', key: 'a', value: null })
  await eventually('Naru has removed the tombstone', async () => {
    await write(naru, 'erased', 'z')
    return (await recordsIn(naru, 'erased')).every(({ key }) => key !== 'a') || undefined
  })
  await reverse('erased')
  await untilCaughtUp(backward, 'erased')
  const { message } = await attempt(backward, 'erased/promote')
  expect(message).toContain('Kafka has 1 key that Naru lacks, the first at offset 0')
  await deleteMirrors('erased')
})

it('promotes by force what has returned when Naru is lost', async () => {
  await migrate('lost')
  await write(naru, 'lost', 'de')
  await commitOffset(naru, 'survivor', 'lost', 5n)
  await reverse('lost')
  await untilCommitted(kafka, 'survivor', 'lost', 4n)
  await cluster.kill(1)
  const { warnings } = await call(backward, 'lost/promote', { force: true })
  expect(warnings.join()).toContain('survivor')
  expect(await backlogOf(kafka, 'survivor')).toEqual(['e'])
})
