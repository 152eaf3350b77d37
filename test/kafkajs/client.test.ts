/** The producer, admin, security and logging of `@naru/kafkajs`, beyond the comparison. */
import net from 'node:net'
import { inspect } from 'node:util'
import { connect } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import {
  CompressionCodecs,
  CompressionTypes,
  Kafka,
  type KafkaConfig,
  type LogEntry,
  logLevel,
  type Mechanism,
} from '@naru/kafkajs'
import { batchesOf, compressionOf, readBatchHeader } from '@naru/records'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { uniqueName } from '../support/naru-and-kafka.ts'
import { passwords, type SecuredBroker, startSecuredBroker } from '../support/secured-broker.ts'
import { clientsOf, libraries, range } from './clients.ts'

vi.stubEnv('KAFKAJS_NO_PARTITIONER_WARNING', '1')

describe('without a broker', () => {
  it('has the exports, constants, methods and events of kafkajs', () => {
    const [actual, expected] = [libraries.new, libraries.old].map((library) => {
      const kafka = new library.Kafka({ brokers: [] })
      const clients = [
        kafka.producer(),
        kafka.consumer({ groupId: 'g' }),
        kafka.admin(),
        kafka.logger(),
      ]
      const shapeOf = (value: unknown): unknown =>
        typeof value === 'function'
          ? 'function'
          : typeof value === 'object'
            ? Object.fromEntries(
                Object.entries(value ?? {}).map(([key, field]) => [key, shapeOf(field)]),
              )
            : value
      return [library, ...clients].map(shapeOf)
    })
    expect(actual).toEqual(expected)
  })

  it.each(['DefaultPartitioner', 'LegacyPartitioner'] as const)(
    '%s agrees with kafkajs',
    async (name) => {
      const [actual, expected] = [libraries.new, libraries.old].map((library) =>
        library.Partitioners[name](),
      )
      const keys = fc.oneof(
        fc.string({ unit: 'binary' }),
        fc.uint8Array({ maxLength: 99, size: 'max' }).map((bytes) => Buffer.from(bytes)),
      )
      await fc.assert(
        fc.property(keys, fc.integer({ min: 1, max: 99 }), (key, count) => {
          const partitionMetadata = range(count).map((partitionId) => ({ partitionId, leader: 1 }))
          const call = { topic: 't', partitionMetadata, message: { key, value: null } } as never
          expect(actual?.(call)).toBe(expected?.(call))
        }),
        { numRuns: 2_000 },
      )
    },
  )

  it('names what it does not support, and warns of options without effect', async () => {
    const aws = {
      mechanism: 'aws',
      authorizationIdentity: '',
      accessKeyId: '',
      secretAccessKey: '',
    } as const
    expect(() => new Kafka({ brokers: [], sasl: aws })).toThrow('mechanism aws is not supported')
    const entries: LogEntry[] = []
    const kafka = new Kafka({
      brokers: ['a:1'],
      authenticationTimeout: 1,
      logCreator: () => (entry) => entries.push(entry),
    })
    kafka.consumer({ groupId: 'g', fromBeginning: true } as never)
    kafka.logger().setLogLevel(logLevel.ERROR)
    kafka.producer({ lingerMs: 1 } as never)
    expect(entries.map(({ namespace, label, log }) => [namespace, label, log['option']])).toEqual([
      ['', 'WARN', 'authenticationTimeout'],
      ['Consumer', 'WARN', 'fromBeginning'],
    ])
    const builtIn = CompressionCodecs[CompressionTypes.Snappy]
    onTestFinished(() => void Object.assign(CompressionCodecs, { 2: builtIn }))
    CompressionCodecs[CompressionTypes.Snappy] = () => ({
      compress: async () => Buffer.from('own'),
    })
    await expect(kafka.producer().connect()).rejects.toThrow(
      'CompressionCodecs[2] is not supported',
    )
  })

  it('creates clients through a proxy or an heir of a Kafka, and shows no password', () => {
    const sasl = { mechanism: 'plain', username: 'ada', password: 'secret' } as const
    const kafka = new Kafka({ brokers: [], sasl })
    for (const wrapped of [new Proxy(kafka, {}), Object.create(kafka) as Kafka]) {
      const clients = [wrapped.producer(), wrapped.consumer({ groupId: 'g' }), wrapped.admin()]
      for (const client of clients) expect(client.connect).toBeTypeOf('function')
      expect(wrapped.logger()).toBe(kafka.logger())
    }
    expect(inspect(kafka, { depth: null })).not.toContain('secret')
  })
})

describe('with a broker', () => {
  let broker: BrokerProcess

  beforeAll(async () => {
    broker = await BrokerProcess.start()
  })

  afterAll(() => broker[Symbol.asyncDispose]())

  it('stores sends that are not awaited in call order, each with its own codec', async () => {
    const topic = uniqueName('order')
    const producer = await clientsOf(broker.bootstrap).producer()
    const codecs = [1, 2, 3, 4, 0] as const
    for (const compression of codecs)
      void producer.send({
        topic,
        compression,
        acks: (compression % 3) - 1,
        messages: [{ partition: 0, value: String(compression) }],
      })
    await producer.disconnect()
    await using client = await connect(broker.bootstrap)
    const from = { topic, partition: 0, offset: 0n }
    await expect
      .poll(async () => (await client.fetch(from)).records.map(({ value }) => Number(value)), {
        timeout: 60_000,
      })
      .toEqual(codecs)
    const batches = [...batchesOf((await client[batchApi].logs.fetchBatches(from, {})).batches)]
    expect(batches.map((batch) => compressionOf(readBatchHeader(batch).attributes))).toEqual([
      'gzip',
      'snappy',
      'lz4',
      'zstd',
      'none',
    ])
  })

  it('loses no send with acks 0 if the connection ends as soon as it resolves', async () => {
    const topic = uniqueName('unacknowledged')
    const sockets: net.Socket[] = []
    const producer = new Kafka({
      brokers: [broker.bootstrap],
      logLevel: logLevel.NOTHING,
      retry: { retries: 0 },
      socketFactory({ host, port, onConnect }) {
        if (sockets.some(({ destroyed }) => destroyed)) throw new Error('The process has exited')
        sockets.push(net.connect({ host, port }, onConnect))
        return sockets.at(-1) as net.Socket
      },
    }).producer()
    await using client = await connect(broker.bootstrap)
    await client.admin.createTopic(topic, { partitions: 1 })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const send = (value: string) => producer.send({ topic, acks: 0, messages: [{ value }] })
    expect(await send('a')).toEqual([])
    for (const socket of sockets) socket.destroy()
    await expect(send('b')).rejects.toThrow()
    const from = { topic, partition: 0, offset: 0n }
    await expect
      .poll(async () => (await client.fetch(from)).records.map(({ value }) => String(value)), {
        timeout: 60_000,
      })
      .toEqual(['a'])
  })

  it.each([
    ['only decompresses', () => ({ decompress: async (buffer: Buffer) => buffer })],
    ['cannot be created', () => expect.unreachable('The addon is missing')],
  ])('fails only the sends that use a codec that %s', async (_, factory) => {
    const builtIn = CompressionCodecs[CompressionTypes.LZ4]
    onTestFinished(() => void Object.assign(CompressionCodecs, { 3: builtIn }))
    CompressionCodecs[CompressionTypes.LZ4] = factory
    const producer = await clientsOf(broker.bootstrap).producer()
    const record = { topic: uniqueName('codec'), messages: [{ value: 'a' }] }
    await producer.send({ ...record, compression: CompressionTypes.GZIP })
    await expect(producer.send({ ...record, compression: CompressionTypes.LZ4 })).rejects.toThrow(
      'CompressionCodecs[3] cannot compress',
    )
  })

  it('commits the sends of a transaction that are not awaited, and none if one fails', async () => {
    const topic = uniqueName('transaction')
    const clients = clientsOf(broker.bootstrap)
    const producer = await clients.producer({ transactionalId: topic })
    const first = await producer.transaction()
    const sending = first.send({ topic, messages: [{ partition: 0, value: 'a' }] })
    await first.commit()
    await expect(sending).resolves.toMatchObject([{ baseOffset: '0' }])
    const second = await producer.transaction()
    const type = 'INVALID_TOPIC_EXCEPTION'
    await expect(second.send({ topic: 'a b', messages: [{ value: 'b' }] })).rejects.toMatchObject({
      type,
    })
    await expect(second.commit()).rejects.toMatchObject({ type })
    await second.abort()
    const fenced = await producer.transaction()
    await fenced.send({ topic, messages: [{ value: 'c' }] })
    await (await clients.producer({ transactionalId: topic })).transaction()
    await expect(fenced.commit()).rejects.toMatchObject({ type: 'INVALID_PRODUCER_EPOCH' })
  })

  it('resets and resolves offsets, and names the partition of a failed deletion', async () => {
    const topic = uniqueName('offsets')
    const clients = clientsOf(broker.bootstrap)
    const admin = await clients.admin()
    await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] })
    await (await clients.producer()).send({ topic, messages: range(3).map(() => ({ value: '' })) })
    const group = { groupId: topic, topic }
    const offset = async (resolveOffsets = false) =>
      (await admin.fetchOffsets({ groupId: topic, topics: [topic], resolveOffsets }))[0]
        ?.partitions[0]?.offset
    expect([await offset(true), await offset()]).toEqual(['3', '-1'])
    await admin.resetOffsets({ ...group, earliest: true })
    expect(await offset()).toBe('0')
    await admin.setOffsets({ ...group, partitions: [{ partition: 0, offset: '-1' }] })
    expect(await offset()).toBe('3')
    await expect(
      admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '9' }] }),
    ).rejects.toMatchObject({
      partitions: [{ partition: 0, error: { type: 'OFFSET_OUT_OF_RANGE' } }],
    })
  })

  it('calls brokers again while none is reachable, and connects through socketFactory', async () => {
    const lists = [['127.0.0.1:1']]
    const ports = new Set<number>()
    const admin = await clientsOf('', {
      brokers: async () => lists.pop() ?? [broker.bootstrap],
      socketFactory: ({ host, port, onConnect }) =>
        ports.add(port) && net.connect({ host, port }, onConnect),
    }).admin()
    expect((await admin.describeCluster()).brokers).toHaveLength(1)
    expect([...ports]).toEqual([1, broker.port])
  })

  it('retries a send whose first attempt has outlasted all retry delays', async () => {
    const topic = uniqueName('timeout')
    const clients = clientsOf(broker.bootstrap, { requestTimeout: 1_000 })
    const record = { topic, messages: [{ partition: 0, value: 'a' }] }
    await (await clients.producer()).send(record)
    const producer = await clients.producer({
      retry: { retries: 20, initialRetryTime: 1, maxRetryTime: 1 },
    })
    await producer.send(record)
    const resume = () => void process.kill(broker.pid, 'SIGCONT')
    onTestFinished(resume)
    producer.on(producer.events.REQUEST_TIMEOUT, resume)
    process.kill(broker.pid, 'SIGSTOP')
    expect(await producer.send(record)).toMatchObject([{ baseOffset: '2' }])
  })
})

describe('with TLS and SASL', () => {
  let broker: SecuredBroker

  beforeAll(async () => {
    broker = await startSecuredBroker({})
  })

  afterAll(() => broker[Symbol.asyncDispose]())

  const logIn = async (
    config: Partial<KafkaConfig>,
    library = libraries.new,
    address = broker.addresses.SASL_SSL,
  ) => {
    const ssl = { ca: [broker.pki.authority.cert] }
    await (await clientsOf(address, { ssl, ...config }, library).admin()).listTopics()
  }
  const credentials = { username: 'admin', password: passwords.admin }

  it.each(['plain', 'scram-sha-256', 'scram-sha-512'] as const)('logs in with %s', (mechanism) =>
    logIn({ sasl: { mechanism: mechanism as 'plain', ...credentials } }),
  )

  it.each(['new', 'old'] as const)(
    'takes a Buffer as a password, and an unset provider, in the %s library',
    (kind) => {
      const password = Buffer.from(passwords.admin)
      const sasl = { mechanism: 'plain', username: 'admin', password, authenticationProvider: null }
      return logIn({ sasl: sasl as never }, libraries[kind])
    },
  )

  it('logs in with a token, and with a certificate', async () => {
    const oauthBearerProvider = async () => ({
      value: await broker.pki.token('app', { scope: 'all' }),
    })
    await logIn({ sasl: { mechanism: 'oauthbearer', oauthBearerProvider } })
    await logIn(
      { ssl: { rejectUnauthorized: false, ...broker.pki.issue('client') } },
      libraries.new,
      broker.addresses.SSL,
    )
  })

  it.each(['new', 'old'] as const)('runs a custom mechanism in the %s library', async (kind) => {
    const message = Buffer.from(`....\0admin\0${passwords.admin}`)
    message.writeInt32BE(message.length - 4)
    const replies: unknown[] = []
    const authenticationProvider: Mechanism['authenticationProvider'] = ({
      host,
      saslAuthenticate,
    }) => ({
      async authenticate() {
        const response = { decode: (raw: Buffer) => raw, parse: (raw: Buffer) => [host, ...raw] }
        replies.push(await saslAuthenticate({ request: { encode: () => message }, response }))
      },
    })
    await logIn({ sasl: { mechanism: 'PLAIN', authenticationProvider } }, libraries[kind])
    expect(replies[0]).toEqual([broker.addresses.SASL_SSL.split(':')[0], 0, 0, 0, 0])
  })

  it('rejects a wrong password and an untrusted certificate', async () => {
    const sasl = { mechanism: 'plain', ...credentials } as const
    await expect(logIn({ sasl: { ...sasl, password: 'wrong' } })).rejects.toMatchObject({
      name: 'KafkaJSSASLAuthenticationError',
    })
    await expect(logIn({ sasl, ssl: true })).rejects.toMatchObject({
      name: 'KafkaJSConnectionError',
      message: expect.stringContaining('TLS handshake'),
    })
  })
})
