// Runs one client suite against Apache Kafka and Naru, to show that the Naru client is a general
// Kafka client.

import { type Client, type ConsumeOptions, connect, NaruError } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { hasJavaTools } from '../support/java-tools.ts'
import { sharedKafka } from '../support/shared-kafka.ts'

function suite<Cluster extends AsyncDisposable>(
  start: () => Promise<Cluster>,
  open: (cluster: Cluster) => Promise<Client>,
): void {
  let cluster: Cluster
  let client: Client

  beforeAll(async () => {
    cluster = await start()
    client = await open(cluster)
  })

  afterAll(async () => {
    await client?.[Symbol.asyncDispose]()
    await cluster?.[Symbol.asyncDispose]()
  })

  async function values(
    topic: string,
    from: 'earliest' | bigint = 'earliest',
    options: Partial<ConsumeOptions> = { untilEnd: true },
  ): Promise<string[]> {
    const consumed: string[] = []
    for await (const record of client.consume(topic, { from, ...options })) {
      consumed.push(String(record.value))
    }
    return consumed
  }

  it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)(
    'produces and consumes with %s',
    async (compression) => {
      const topic = `client-${compression}`
      await client.admin.createTopic(topic, { partitions: 1 })
      await using producer = client.producer({ compression })
      const sent = await Promise.all(
        Array.from({ length: 100 }, (_, index) => producer.send({ topic, value: `v${index}` })),
      )
      expect(sent.map(({ offset }) => Number(offset))).toEqual(sent.map((_, index) => index))
      expect(await values(topic)).toEqual(sent.map((_, index) => `v${index}`))
      expect(await values(topic, -3n)).toEqual(['v97', 'v98', 'v99'])
    },
  )

  it('keeps keys, headers, tombstones and 64-bit timestamps', async () => {
    const topic = 'client-fields'
    await client.admin.createTopic(topic, { partitions: 1 })
    await using producer = client.producer()
    const timestamp = BigInt(Date.now()) - 5n
    await producer.send({ topic, key: 'k', value: null, headers: { h: 'x' }, timestamp })
    for await (const record of client.consume(topic, { from: 'earliest', untilEnd: true })) {
      expect(record).toMatchObject({ offset: 0n, value: null, timestamp, partition: 0 })
      expect(String(record.key)).toBe('k')
      expect(record.headers).toEqual([{ key: 'h', value: Buffer.from('x') }])
    }
  })

  it('consumes offset and timestamp ranges, clamped to the log bounds', async () => {
    const topic = 'client-ranges'
    await client.admin.createTopic(topic, { partitions: 2 })
    await using producer = client.producer()
    for (let n = 0; n < 10; n++) {
      await producer.send({ topic, partition: 0, value: `v${n}`, timestamp: BigInt(1_000 + n) })
    }
    const read = async (options: Omit<ConsumeOptions, 'partitions'>) => {
      const consumed: string[] = []
      for await (const record of client.consume(topic, options)) consumed.push(String(record.value))
      return consumed.join(' ')
    }
    expect(await read({ from: 3n, until: 6n })).toBe('v3 v4 v5')
    expect(await read({ from: 8n, until: 600n })).toBe('v8 v9')
    expect(await read({ from: 70n, until: 'latest' })).toBe('')
    expect(await read({ from: { afterStart: 8n }, untilEnd: true })).toBe('v8 v9')
    expect(await read({ from: -2n, untilEnd: true })).toBe('v8 v9')
    expect(await read({ from: { timestamp: 1_002n }, until: { timestamp: 1_004n } })).toBe('v2 v3')
    expect(await read({ from: { timestamp: 9_000n }, untilEnd: true })).toBe('')
  })

  it('stops consuming immediately when the signal aborts', async () => {
    await client.admin.createTopic('client-abort', { partitions: 1 })
    const controller = new AbortController()
    const reading = values('client-abort', 'earliest', { signal: controller.signal })
    controller.abort()
    expect(await reading).toEqual([])
  })

  it('splits an oversized batch and fails only the oversized record', async () => {
    const topic = 'client-halves'
    await client.admin.createTopic(topic, {
      partitions: 1,
      configs: { 'max.message.bytes': '1000' },
    })
    await using producer = client.producer()
    const expected = Array.from({ length: 100 }, (_, n) => (n === 60 ? 'x'.repeat(2_000) : `v${n}`))
    const results = await Promise.allSettled(
      expected.map((value) => producer.send({ topic, value })),
    )
    const rejected = results.flatMap(({ status }, n) => (status === 'rejected' ? [n] : []))
    expect(rejected).toEqual([60])
    expect(await values(topic)).toEqual(expected.toSpliced(60, 1))
  })

  it('preserves record order during topic auto-creation', async () => {
    await using producer = client.producer()
    const expected = Array.from({ length: 500 }, (_, n) => `v${n}`)
    await Promise.all(expected.map((value) => producer.send({ topic: 'client-created', value })))
    expect(await values('client-created')).toEqual(expected)
  })

  it('administers topics and surfaces broker errors', async () => {
    const { admin } = client
    await admin.createTopic('client-admin', { partitions: 2, configs: { 'retention.ms': '7000' } })
    expect((await admin.describeTopic('client-admin')).partitions).toHaveLength(2)
    const overrides = (await admin.describeTopicConfigs('client-admin')).filter(
      ({ source }) => source === 'topic',
    )
    expect(overrides).toContainEqual({ name: 'retention.ms', value: '7000', source: 'topic' })
    await admin.alterTopicConfigs('client-admin', { 'retention.ms': undefined })
    const duplicate = await admin.createTopic('client-admin').catch((error: unknown) => error)
    expect(NaruError.is(duplicate, 'NARU_BROKER') && duplicate.kafka?.name).toBe(
      'TOPIC_ALREADY_EXISTS',
    )
    await admin.deleteTopic('client-admin')
  })
}

describe.skipIf(!hasJavaTools())('against Apache Kafka', () => {
  suite(sharedKafka, ({ bootstrap }) => connect(bootstrap))
})
describe('against our broker', () => {
  suite(
    () => BrokerProcess.start(),
    ({ bootstrap }) => connect(bootstrap),
  )
})
describe('against our broker, over gRPC', () => {
  suite(
    () => BrokerProcess.start(['naru.grpc.listeners=127.0.0.1:0']),
    ({ grpcAddress }) => connect(grpcAddress, { protocol: 'grpc' }),
  )
})
