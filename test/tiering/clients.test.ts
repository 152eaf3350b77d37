// What clients see of a tiered topic. test/mirror/failback.test.ts covers mirrors.
import { mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect, RejectError } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFailed } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { GrpcStub } from '../support/grpc-stub.ts'
import { isInstalled } from '../support/installed.ts'
import { hasJavaTools, javaArguments } from '../support/java-tools.ts'
import { commitOffset, fastCoordinators, recordsIn } from '../support/mirrors.ts'
import { numbered, QueueFixture } from '../support/queue-fixture.ts'
import { rackOf } from '../support/racks.ts'
import { RecordedFetches } from '../support/recorded-fetches.ts'
import { leaderOf } from '../support/replicated-topic.ts'
import { baseMs, batch, fetch, listOffsets, produce } from '../support/requests.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import { run } from '../support/run.ts'
import { valuesOf } from '../support/scraped-cluster.ts'
import { TestCluster } from '../support/test-cluster.ts'

const sentinels = { earliest: -2n, newest: -3n, local: -4n, tiered: -5n, pendingUpload: -6n }
/** One batch for each value, with a timestamp that is this many seconds after `baseMs`. */
const remoteSeconds = [1, 2, 9, 3, 4, 5]
const localSeconds = [6, 7]
const values = numbered(8)

let cluster: TestCluster
let client: Client
let store: string
let grpcAddress: string

beforeAll(async () => {
  cluster = await TestCluster.prepare()
  store = join(cluster.directory, 'store')
  mkdirSync(store)
  for (const broker of cluster.brokers) {
    const settings = {
      ...fastCoordinators,
      'broker.rack': rackOf(broker),
      'log.retention.check.interval.ms': 100,
      'naru.http.listeners': `127.0.0.1:${await reservePorts(1)}`,
      'naru.remote.storage.url': `file://${store}`,
      'remote.log.manager.task.interval.ms': 100,
      'remote.log.storage.system.enable': true,
      'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
    }
    for (const [name, value] of Object.entries(settings)) broker.settings.set(name, String(value))
  }
  ;[grpcAddress = ''] = await cluster.enableGrpc()
  await cluster.startAll()
  client = await connect(cluster.bootstrap)
})
beforeEach(() => onTestFailed(() => console.error(cluster.report)))
afterAll(async () => {
  await client?.destroy()
  await cluster?.[Symbol.asyncDispose]()
})

const timestampOf = (seconds: number) => baseMs + 1_000n * BigInt(seconds)
const valuesIn = async (topic: string) => (await recordsIn(client, topic)).map(({ value }) => value)

/** Waits for a response without an error. */
function listOffset(topic: string, timestamp: bigint) {
  return eventually(`the offset of ${topic} at ${timestamp}`, async () => {
    const leader = await leaderOf(cluster, topic, 0)
    const response = await leader.request(apis.listOffsets, 11, listOffsets(topic, [{ timestamp }]))
    const result = response?.topics[0]?.partitions[0]
    return result?.errorCode === 0 ? result : undefined
  })
}

/** Enables tiering, and waits until all records have left the leader's disk. */
async function evict(topic: string): Promise<void> {
  const tiering = { 'remote.storage.enable': 'true', 'retention.ms': '-1' }
  await client.admin.alterTopicConfigs(topic, { ...tiering, 'local.retention.ms': '1' })
  const end = (await client.offsets(topic, 'latest')).get(0)
  await eventually(`${topic} has no local records`, async () =>
    (await listOffset(topic, sentinels.local)).offset === end ? true : undefined,
  )
  await client.admin.alterTopicConfigs(topic, { 'local.retention.ms': '-1' })
  await eventually(`all brokers keep the local records of ${topic}`, async () => {
    const resources = [{ resourceType: 2, resourceName: topic, configurationKeys: null }]
    const request = { resources, includeSynonyms: false, includeDocumentation: false }
    for (const broker of cluster.active) {
      const { configs = [] } =
        (await broker.request(apis.describeConfigs, 4, request))?.results[0] ?? {}
      if (configs.find(({ name }) => name === 'local.retention.ms')?.value !== '-1')
        return undefined
    }
    return true
  })
}

/** A topic with `values`, of which the last two are local. */
async function createTiered(topic: string): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1, replicas: 3 })
  const producer = client.producer()
  for (const [index, seconds] of [...remoteSeconds, ...localSeconds].entries()) {
    if (index === remoteSeconds.length) await evict(topic)
    await producer.send({ topic, value: String(index), timestamp: timestampOf(seconds) })
  }
}

/** Elects the next replica, whose cache is empty. */
async function failOver(topic: string): Promise<void> {
  const { id } = await leaderOf(cluster, topic, 0)
  const replicas = [0, 1, 2].map((distance) => ((id + distance) % 3) + 1)
  await client.admin.partitions.reassign({ topic, partition: 0 }, replicas)
  await eventually(`broker ${replicas[0]} leads ${topic}`, async () => {
    await client.admin.partitions.elect('preferred', [{ topic, partition: 0 }])
    const views = await Promise.all(cluster.active.map((broker) => cluster.topicsSeenBy(broker)))
    const leaders = views.map((all) => all?.find(({ name }) => name === topic)?.partitions[0])
    return leaders.every((state) => state?.leaderId === replicas[0]) || undefined
  })
}

describe('a topic whose first records are remote', () => {
  const topic = 'orders'
  let leaderEpoch: number
  beforeAll(async () => {
    await createTiered(topic)
    leaderEpoch = (await listOffset(topic, -1n)).leaderEpoch
  })

  it('is consumed from its start, also through gRPC', async () => {
    expect(await valuesIn(topic)).toEqual(values)
    using stub = new GrpcStub(grpcAddress, 'ConsumerService')
    expect(await stub.call('Fetch', { topic, offset: 2 })).toMatchObject({
      records: ['2', '3', '4', '5'].map((offset) => ({ offset })),
      nextOffset: '6',
    })
  })

  it('is searched by time', async () => {
    const offsetAt = async (seconds: number) =>
      (await listOffset(topic, timestampOf(seconds))).offset
    expect(await Promise.all([0, 2, 3, 9, 10].map(offsetAt))).toEqual([0n, 1n, 2n, 2n, -1n])
    const newest = await listOffset(topic, sentinels.newest)
    expect(newest).toMatchObject({ offset: 2n, timestamp: timestampOf(9) })
  })

  it('reports the bounds of both tiers', async () => {
    const { earliest, local, tiered, pendingUpload } = sentinels
    const found = await Promise.all([earliest, local].map((at) => listOffset(topic, at)))
    expect(found).toMatchObject([0n, 6n].map((offset) => ({ offset, leaderEpoch })))
    // The local records may be uploaded at any time.
    const lastTiered = (await listOffset(topic, tiered)).offset
    expect(lastTiered).toBeGreaterThanOrEqual(5n)
    expect((await listOffset(topic, pendingUpload)).offset).toBeGreaterThan(lastTiered)
    const oldest = `kafka_topic_partition_oldest_offset{topic="${topic}"`
    expect(await valuesOf(cluster, oldest)).toEqual([0])
  })

  it("reports the age of a group's remote position", async () => {
    await commitOffset(client, 'behind', topic, 1n)
    const [lagSeconds] = await eventually('a lag in seconds', async () => {
      const found = await valuesOf(cluster, 'kafka_consumergroup_lag_seconds{')
      return found.length > 0 ? found : undefined
    })
    expect(lagSeconds).toBeGreaterThan(3_590)
  })

  it('sends a consumer to a follower only for local records', async () => {
    const leader = await leaderOf(cluster, topic, 0)
    const [follower = leader] = cluster.others(leader)
    const fetchFromFollower = async (fetchOffset: bigint) =>
      (await follower.request(apis.fetch, 12, fetch([{ topic, fetchOffset }])))?.responses[0]
        ?.partitions[0]
    await eventually('the follower rejects a remote offset', async () => {
      const { errorCode } = (await fetchFromFollower(5n)) ?? {}
      expect(errorCode).not.toBe(kafkaErrors.OFFSET_OUT_OF_RANGE.code)
      return errorCode === kafkaErrors.NOT_LEADER_OR_FOLLOWER.code || undefined
    })
    expect(await fetchFromFollower(6n)).toMatchObject({ errorCode: 0, logStartOffset: -1n })
    const fetches = new RecordedFetches()
    await using nearby = await connect(cluster.bootstrap, { transport: fetches.transport })
    const options = { from: 'earliest', untilEnd: true, rack: rackOf(follower) } as const
    const read = nearby.consume(topic, options)
    expect(await Array.fromAsync(read, ({ value }) => String(value))).toEqual(values)
    expect(fetches.all).toContainEqual(expect.objectContaining({ port: follower.kafkaPort }))
  })

  it('keeps its epochs and a deletion within the remote log after failovers', async () => {
    expect(await client.admin.deleteRecords(topic, new Map([[0, 3n]]))).toEqual(new Map([[0, 3n]]))
    await failOver(topic)
    await client.producer().send({ topic, value: '8' })
    await evict(topic)
    await failOver(topic)
    expect(await valuesIn(topic)).toEqual(numbered(9).slice(3))
    expect(await listOffset(topic, sentinels.earliest)).toMatchObject({
      offset: 3n,
      leaderEpoch,
    })
    expect(await listOffset(topic, timestampOf(6))).toMatchObject({ offset: 6n, leaderEpoch })
    await expect(client.fetch({ topic, partition: 0, offset: 2n })).rejects.toMatchObject({
      kafka: { name: 'OFFSET_OUT_OF_RANGE' },
    })
    const leader = await leaderOf(cluster, topic, 0)
    const partitions = [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch }]
    const epochs = { replicaId: -1, topics: [{ topic, partitions }] }
    const ends = await leader.request(apis.offsetForLeaderEpoch, 4, epochs)
    expect(ends?.topics[0]?.partitions).toMatchObject([{ leaderEpoch, endOffset: 8n }])
    const diverged = fetch([{ topic, fetchOffset: 9n, lastFetchedEpoch: leaderEpoch }])
    expect(
      (await leader.request(apis.fetch, 12, diverged))?.responses[0]?.partitions,
    ).toMatchObject([{ divergingEpoch: { epoch: leaderEpoch, endOffset: 8n } }])
    const written = await leader.request(
      apis.produce,
      9,
      produce([{ topic, records: batch(['9']) }]),
    )
    expect(written?.responses[0]?.partitionResponses).toMatchObject([{ logStartOffset: 3n }])
  })
})

it('read_committed hides aborted records on both sides of the boundary', async () => {
  const topic = 'payments'
  await client.admin.createTopic(topic, { partitions: 1, replicas: 3 })
  await using producer = client.producer({ transactionalId: 'payments' })
  for (const tier of ['remote', 'local']) {
    for (const outcome of ['commit', 'abort', 'commit'] as const) {
      const transaction = await producer.beginTransaction()
      await transaction.send({ topic, value: `${tier} ${outcome}` })
      await transaction[outcome]()
    }
    await eventually('the last marker is committed', async () => {
      const end = await client.offsets(topic, 'latest', [0], 'read_committed')
      return end.get(0) === (tier === 'remote' ? 6n : 12n) || undefined
    })
    if (tier === 'remote') await evict(topic)
  }
  expect(await valuesIn(topic)).toEqual(
    ['remote', 'remote', 'local', 'local'].map((t) => `${t} commit`),
  )
  expect(await recordsIn(client, topic, 'read_uncommitted')).toHaveLength(6)
})

it('a share group delivers remote records in key order, and copies one to a dead letter', async () => {
  const options = { configs: { 'naru.share.ordering': 'key' }, hasDeadLetters: true, replicas: 3 }
  const jobs = await QueueFixture.create(cluster.bootstrap, options)
  const { topic } = jobs
  for (const value of values) {
    if (value === '6') await evict(topic)
    await jobs.client.producer().send({ topic, key: 'same', value })
  }
  await jobs.work(({ value, deliveryCount }) => {
    if (value === '1' && deliveryCount === 1) throw new Error('failed')
    if (value === '3') throw new RejectError('invalid')
  })
  expect(await jobs.deadLetters(1)).toEqual(['3'])
  await jobs.confirmed(7)
  expect(jobs.deliveries.join(' ')).toBe('0#1 1#1 1#2 2#1 3#1 4#1 5#1 6#1 7#1')
})

const lines = (output: string) => output.trim().split('\n')

/** Each reads `values`, and rejects with the first error that the application would see. */
const consumers = [
  {
    name: 'naru',
    isAvailable: true,
    corruption: /CORRUPT_MESSAGE|corrupt/,
    async consume(topic: string, retryTimeoutMs: number) {
      await using reader = await connect(cluster.bootstrap, { retryTimeoutMs })
      return (await recordsIn(reader, topic)).map(({ value }) => value)
    },
  },
  {
    name: 'librdkafka',
    isAvailable: isInstalled('kcat'),
    corruption: /Invalid message/,
    consume: (topic: string) =>
      run('kcat', ['-C', '-q', '-b', cluster.bootstrap, '-t', topic, '-c', '8']).then(lines),
  },
  {
    name: 'java',
    isAvailable: hasJavaTools(),
    corruption: /corrupt message/i,
    async consume(topic: string) {
      const partition = ['--topic', topic, '--partition', '0', '--offset', 'earliest']
      const args = ['--bootstrap-server', cluster.bootstrap, ...partition, '--max-messages', '8']
      // The tool logs an exception, and exits normally.
      const java = ['java', ...javaArguments('console-consumer', args)]
      const output = await run('sh', ['-c', 'exec "$@" 2>&1', 'sh', ...java])
      if (output.includes('Exception')) throw new Error(output)
      return lines(output).filter((line) => /^\d+$/.test(line))
    },
  },
]

describe.for(consumers)('the $name consumer', ({ name, isAvailable, corruption, consume }) => {
  const topic = `faults-${name}`

  it.runIf(isAvailable)('waits out an outage of the store', async () => {
    await createTiered(topic)
    const leader = await leaderOf(cluster, topic, 0)
    renameSync(store, `${store}.away`)
    const consumed = consume(topic, 120_000)
    try {
      const failure = new RegExp(`${topic}.*remote-read-failed`)
      await Promise.race([
        consumed,
        eventually('a read fails', () => leader.log.match(failure)?.[0]),
      ])
      // This long poll outlasts the consumer's, which therefore gets the error too.
      const request = fetch([{ topic }], { maxWaitMs: 1_000 })
      const result = (await leader.request(apis.fetch, 12, request))?.responses[0]?.partitions[0]
      expect(result?.errorCode).toBe(kafkaErrors.KAFKA_STORAGE_ERROR.code)
    } finally {
      // A write that was in flight may have created the directory again.
      rmSync(store, { recursive: true, force: true })
      renameSync(`${store}.away`, store)
    }
    expect(await consumed).toEqual(values)
  })

  it.runIf(isAvailable)('reports a missing segment, and does not skip it', async () => {
    const { topicId } = await client.admin.describeTopic(topic)
    const keys = readdirSync(store, { recursive: true, encoding: 'utf8' }).sort()
    const first = keys.find((key) => key.includes(topicId) && key.endsWith('.segment'))
    rmSync(join(store, first as string))
    await failOver(topic)
    await listOffset(topic, sentinels.earliest)
    await eventually('the application sees the error', async () => {
      const outcome = await consume(topic, 1_000).then(String, String)
      expect(outcome).not.toMatch(/^\d/)
      return outcome.match(corruption)?.[0]
    })
  })
})
