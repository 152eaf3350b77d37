// Mirrors from and to Apache Kafka.
import { type Client, connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { ApacheKafka } from '../support/apache-kafka.ts'
import { eventually } from '../support/eventually.ts'
import { javaTool } from '../support/java-tools.ts'
import {
  commitOffset,
  createMirror,
  fastCoordinators,
  recordsIn,
  runJobs,
  runMirrorGuides,
  startWorker,
  untilCaughtUp,
  untilCommitted,
  untilStartOffset,
} from '../support/mirrors.ts'
import { isExtended } from '../support/run-length.ts'
import { callJson } from '../support/service-process.ts'

const resources = new AsyncDisposableStack()
let bootstrap: string
let kafka: Client

beforeAll(async () => {
  const settings = {
    ...fastCoordinators,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'log.cleaner.backoff.ms': 100,
    'log.initial.task.delay.ms': 0,
  }
  const lines = Object.entries(settings).map((entry) => entry.join('='))
  bootstrap = resources.use(await ApacheKafka.start(lines)).bootstrap
  kafka = resources.use(await connect(bootstrap, { requestTimeoutMs: 60_000 }))
})
afterAll(() => resources.disposeAsync())

/** Returns `partition:offset` of each record that a Java member of the group consumes. */
async function consumeWithJava(servers: string, count: number): Promise<string[]> {
  const output = await javaTool('console-consumer', [
    ...['--bootstrap-server', servers, '--topic', 'ledger', '--group', 'java', '--from-beginning'],
    ...['--isolation-level', 'read_committed', '--max-messages', String(count)],
    ...[
      '--formatter-property',
      'print.partition=true',
      '--formatter-property',
      'print.offset=true',
    ],
  ])
  return Array.from(output.matchAll(/Partition:(\d+)\tOffset:(\d+)/g), ([, p, o]) => `${p}:${o}`)
}

it('the guides run as printed', async () => {
  await using naru = await startCluster({ config: fastCoordinators })
  await using worker = await startWorker(naru.bootstrap)
  await using kafkaWorker = await startWorker(bootstrap)
  await runMirrorGuides({ client: kafka, bootstrap, worker: kafkaWorker }, naru.bootstrap, worker)
})

it('migrates under load while workers and brokers are killed', async () => {
  const topics = ['accounts', 'ledger']
  const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '500' }
  await kafka.admin.createTopic('accounts', { partitions: 2, configs: compacted })
  await kafka.admin.createTopic('ledger', { partitions: 3 })
  let rounds = 0
  const load = new AbortController()
  const producing = (async () => {
    await using producer = kafka.producer({ transactionalId: 'bank', compression: 'lz4' })
    while (!load.signal.aborted) {
      const transaction = await producer.beginTransaction()
      const recordOf = (i: number) => ({ key: `k${i}`, value: `${rounds}/${i}` })
      const records = Array.from({ length: 12 }, (_, i) => recordOf(i))
      await transaction.sendAll(topics.flatMap((topic) => records.map((r) => ({ topic, ...r }))))
      await (++rounds % 3 === 0 ? transaction.abort() : transaction.commit())
      await new Promise((resolve) => setTimeout(resolve, isExtended ? 50 : 150))
    }
  })()
  resources.defer(() => load.abort())
  await eventually('Kafka has compacted', async () => {
    const [first] = await recordsIn(kafka, 'accounts')
    return (first !== undefined && first.offset > 0n) || undefined
  })
  await kafka.admin.deleteRecords('ledger', new Map([[0, 2n]]))

  await using naru = await startCluster({ brokers: 3, config: fastCoordinators })
  await using target = await connect(naru.bootstrap)
  await using workers = new AsyncDisposableStack()
  const start = async () => workers.use(await startWorker(naru.bootstrap))
  let [older, newer] = await Promise.all([start(), start()])
  await createMirror(older, { name: 'kafka', source: bootstrap, topics })
  const consumed = await consumeWithJava(bootstrap, 100)
  for (const nodeId of isExtended ? [1, 2, 3] : [1, 2]) {
    const ends = await kafka.offsets('ledger', 'latest')
    await eventually('the mirror advances', async () => {
      const copied = await target.offsets('ledger', 'latest')
      return [...ends].every(([key, end]) => (copied.get(key) ?? 0n) >= end) || undefined
    })
    await eventually('all replicas are in sync', async () => {
      const partitions = (await target.admin.listTopics()).flatMap((topic) => topic.partitions)
      return partitions.every(({ isr }) => isr.length === 3) || undefined
    })
    await Promise.all([naru.kill(nodeId), older.terminate('SIGKILL')])
    older = newer
    ;[newer] = await Promise.all([start(), naru.restart(nodeId)])
  }
  const promote = () => callJson(newer, 'POST /mirrors/kafka/promote', { topics: [] })
  expect(await promote()).toMatchObject({ error_code: 409 })

  load.abort()
  await producing
  await untilCaughtUp(newer, 'kafka')
  const verified = await callJson(newer, 'POST /mirrors/kafka/verify', { topics: [] })
  expect(verified).toMatchObject(Array(5).fill({ error: null }))
  expect((await promote()).topics).toMatchObject(topics.map((topic) => ({ topic })))
  for (const isolation of ['read_committed', 'read_uncommitted'] as const) {
    const originals = await recordsIn(kafka, 'ledger', isolation)
    expect(await recordsIn(target, 'ledger', isolation)).toEqual(originals)
  }
  const latest = async (client: Client) =>
    new Map((await recordsIn(client, 'accounts')).map((record) => [record.key, record]))
  expect(await latest(target)).toEqual(await latest(kafka))

  await target.producer().send({ topic: 'ledger', value: 'after the promotion' })
  const all = (await recordsIn(target, 'ledger')).map((r) => `${r.partition}:${r.offset}`)
  const resumed = await consumeWithJava(naru.bootstrap, all.length - consumed.length)
  expect([...consumed, ...resumed].sort()).toEqual(all.sort())
  console.log(`Migrated ${rounds} transactions; the group read ${all.length} records once each`)
}, 600_000)

it('moves a drained share group with its position and configs', async () => {
  const [topic, name] = ['jobs', 'workers']
  const group = { kind: 'group', name } as const
  const limit = 'share.record.lock.duration.ms'
  await kafka.admin.createTopic(topic, { partitions: 1 })
  await kafka.admin.configs.alter(group, { [limit]: '45000' })
  await kafka.producer().send({ topic, value: 'done' })
  expect(await runJobs(kafka, name, topic)).toEqual(['done'])
  await using naru = await startCluster({ config: fastCoordinators })
  await using target = await connect(naru.bootstrap)
  await using worker = await startWorker(naru.bootstrap)
  await createMirror(worker, { name: topic, source: bootstrap, topics: [topic] })
  await untilStartOffset(target, name, 1n)
  const promotion = await callJson(worker, 'POST /mirrors/jobs/promote', { topics: [] })
  expect(promotion).toMatchObject({ topics: [{ topic }] })
  expect(promotion.warnings.join()).not.toMatch(/would repeat|configs/)
  expect(await target.admin.configs.describe(group, [limit])).toMatchObject([{ value: '45000' }])
  await target.producer().send({ topic, value: 'open' })
  expect(await runJobs(target, name, topic)).toEqual(['open'])
})

it('copies to Kafka with a prefix, and without naru.* configs', async () => {
  await using naru = await startCluster({ config: fastCoordinators })
  await using source = await connect(naru.bootstrap)
  const configs = { 'naru.flush': 'async', 'retention.ms': '-1' }
  await source.admin.createTopic('events', { partitions: 1, configs })
  await source.producer().sendAll([...'abcd'].map((value) => ({ topic: 'events', value })))
  await source.admin.deleteRecords('events', new Map([[0, 1n]]))
  await commitOffset(source, 'reports', 'events', 3n)
  await using worker = await startWorker(bootstrap)
  const request = { name: 'naru', source: naru.bootstrap, topics: ['events'] }
  expect((await callJson(worker, 'POST /mirrors', request)).message).toContain('Only a Naru target')
  await createMirror(worker, { ...request, mode: 'prefixed' })
  await untilCommitted(kafka, 'reports', 'naru.events', 2n)
  const verified = await callJson(worker, 'POST /mirrors/naru/verify', { topics: [] })
  expect(verified).toMatchObject([{ records: 3, error: null }])
  const copied = await kafka.admin.describeTopicConfigs('naru.events')
  expect(copied).toContainEqual({ name: 'retention.ms', value: '-1', source: 'topic' })
})
