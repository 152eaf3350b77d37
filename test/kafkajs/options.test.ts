/**
 * Gives each option the values that JavaScript programs produce, as by parsing an environment
 * variable. Wherever a program then works with kafkajs, it must do the same with `@naru/kafkajs`.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect, isDeepStrictEqual } from 'node:util'
import { type Client, connect } from '@naru/client'
import type { Admin, Kafka } from '@naru/kafkajs'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { uniqueName } from '../support/naru-and-kafka.ts'
import { libraries } from './clients.ts'

vi.stubEnv('KAFKAJS_NO_PARTITIONER_WARNING', '1')

const unset = [undefined, null, '', false, 0, Number.NaN]
const flags = [...unset, true, 1, 'true', 'false']
/** `typical` is a value that works. */
const numbers = (typical: number) => [
  ...unset,
  true,
  -1,
  Infinity,
  2 ** 31 - 1,
  2 ** 53,
  0.5,
  typical + 0.5,
  `${typical}`,
  ` ${typical}\n`,
  `${typical}ms`,
]
/** The forms of a number that is data, for which no default can stand in. */
const forms = (value: number) => [value, `${value}`, ` ${value}\n`, BigInt(value)]

/** The options by the call that takes them. Each call also gets an unknown one. */
type Options = Partial<Record<Site, object>>
type Site =
  | 'client'
  | 'retry'
  | 'producer'
  | 'send'
  | 'message'
  | 'transactional'
  | 'consumer'
  | 'subscribe'
  | 'run'
  | 'seek'
  | 'createTopics'
  | 'topic'
  | 'createPartitions'
  | 'growth'
  | 'read'

interface Context {
  readonly kafka: Kafka
  readonly options: Options
  /** Connects a client, which is disconnected when the program ends. */
  open<T extends Pick<Admin, 'connect' | 'disconnect'>>(client: T): Promise<T>
}

/** Resolves with what it has observed. */
type Program = (context: Context) => Promise<unknown>

let broker: BrokerProcess
let client: Client
/** Has the messages a and b. */
const input = 'input'
const output = 'output'

const produce: Program = async ({ kafka, options, open }) => {
  const producer = await open(kafka.producer(options.producer))
  const value = uniqueName('value')
  const offset = (await client.offsets(output, 'latest')).get(0)!
  await producer.send({ topic: output, messages: [{ value, ...options.message }], ...options.send })
  for await (const record of client.consume(output, { from: offset })) {
    if (String(record.value) === value) return [record.key, producer.isIdempotent() ? 1 : 0]
  }
  return undefined
}

const transact: Program = async ({ kafka, options, open }) => {
  const config = { transactionalId: uniqueName('id'), ...options.transactional }
  const transaction = await (await open(kafka.producer(config))).transaction()
  await transaction.send({ topic: output, messages: [{ value: '' }] })
  return transaction.commit()
}

const consume: Program = async ({ kafka, options, open }) => {
  const groupId = uniqueName('group')
  const consumer = await open(kafka.consumer({ groupId, maxWaitTimeInMs: 20, ...options.consumer }))
  await consumer.subscribe({ topic: input, fromBeginning: true, ...options.subscribe })
  const { promise, resolve, reject } = Promise.withResolvers<string>()
  consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error))
  const running = consumer.run({
    eachBatch: async ({ batch }) => resolve(String(batch.messages[0]?.value)),
    ...options.run,
  })
  running.catch(reject)
  if (options.seek) consumer.seek({ topic: input, partition: 0, offset: '1', ...options.seek })
  const [first] = await Promise.all([promise, running])
  await consumer.stop()
  return [first, (await client.admin.groups.offsets(groupId)).length]
}

const administer: Program = async ({ kafka, options, open }) => {
  const admin = await open(kafka.admin())
  const topic = uniqueName('topic')
  const topics = [{ topic, numPartitions: 1, ...options.topic }]
  await admin.createTopics({ topics, waitForLeaders: false, ...options.createTopics })
  if (options.createPartitions ?? options.growth) {
    const topicPartitions = [{ topic, count: 2, ...options.growth }]
    await admin.createPartitions({ topicPartitions, ...options.createPartitions })
  }
  return (await client.admin.findTopic(topic))?.partitions.length
}

const read: Program = async ({ kafka, options, open }) => {
  const admin = await open(kafka.admin())
  const resources = [
    { type: 2 as const, name: input, configNames: ['retention.ms'], ...options.read },
  ]
  const described = await admin.describeConfigs({
    resources,
    includeSynonyms: false,
    ...options.read,
  })
  await admin.fetchTopicMetadata({ topics: [input], ...options.read })
  await admin.listPartitionReassignments({ ...options.read })
  const offsets = await admin.fetchOffsets({ groupId: 'none', ...options.read })
  return [offsets, described.resources[0]?.configEntries[0]?.configSynonyms.length]
}

const sites: Record<Site, readonly [Program, Record<string, readonly unknown[]>]> = {
  client: [
    produce,
    {
      clientId: [...unset, 7],
      connectionTimeout: numbers(5_000),
      authenticationTimeout: unset,
      reauthenticationThreshold: unset,
      requestTimeout: numbers(5_000),
      enforceRequestTimeout: flags,
      ssl: unset,
      sasl: unset,
      retry: [...unset, 3],
      socketFactory: unset,
      logLevel: unset,
    },
  ],
  retry: [
    produce,
    {
      retries: numbers(2),
      initialRetryTime: numbers(50),
      maxRetryTime: numbers(50),
      multiplier: numbers(2),
      factor: numbers(0),
      restartOnFailure: unset,
    },
  ],
  producer: [
    produce,
    {
      createPartitioner: unset,
      metadataMaxAge: numbers(1_000),
      allowAutoTopicCreation: flags,
      idempotent: flags,
      transactionalId: unset,
      transactionTimeout: numbers(5_000),
      maxInFlightRequests: numbers(1),
      retry: unset,
    },
  ],
  send: [
    produce,
    { acks: [...numbers(1), '-1', 'all'], timeout: numbers(5_000), compression: numbers(1) },
  ],
  message: [
    produce,
    {
      key: [...unset, 7],
      partition: [...unset, ...forms(0)],
      timestamp: [...unset, ...forms(Date.now()), new Date()],
      headers: [...unset, [], { a: [] }],
    },
  ],
  transactional: [transact, { transactionTimeout: numbers(5_000) }],
  consumer: [
    consume,
    {
      sessionTimeout: numbers(30_000),
      rebalanceTimeout: numbers(5_000),
      heartbeatInterval: [...numbers(500), '100000'],
      metadataMaxAge: numbers(1_000),
      minBytes: numbers(1),
      maxBytes: numbers(1_000),
      maxBytesPerPartition: numbers(1_000),
      maxWaitTimeInMs: numbers(20),
      maxInFlightRequests: unset,
      readUncommitted: flags,
      rackId: [...unset, 7],
      partitionAssigners: unset,
      retry: unset,
    },
  ],
  subscribe: [consume, { topics: unset, fromBeginning: [1, 'true', 'false'] }],
  run: [
    consume,
    {
      autoCommit: flags,
      eachBatchAutoResolve: flags,
      autoCommitInterval: numbers(100),
      autoCommitThreshold: numbers(1),
      // kafkajs allocates an array of this length.
      partitionsConsumedConcurrently: numbers(2).filter((value) => value !== 2 ** 31 - 1),
      eachMessage: unset,
    },
  ],
  seek: [consume, { offset: forms(1) }],
  createTopics: [
    administer,
    { timeout: numbers(5_000), validateOnly: flags, waitForLeaders: flags },
  ],
  topic: [
    administer,
    {
      numPartitions: [...unset, true, -1, 2.5, ...forms(2)],
      replicationFactor: [...unset, true, -1, 1.5, ...forms(1)],
      replicaAssignment: [...unset, [], [{ partition: '0', replicas: [1] }]],
      configEntries: [...unset, []],
    },
  ],
  createPartitions: [administer, { timeout: numbers(5_000), validateOnly: flags }],
  growth: [administer, { count: [2.5, ...forms(2)], assignments: [...unset, []] }],
  read: [
    read,
    {
      includeSynonyms: flags,
      configNames: unset,
      topics: unset,
      timeout: unset,
      resolveOffsets: flags,
    },
  ],
}

/** Resolves with what the program has observed, or with its error. */
async function outcomeOf(kind: 'new' | 'old', site: Site, given: object) {
  const options: Options = { [site]: given }
  const retry = {
    retries: 1,
    initialRetryTime: 10,
    restartOnFailure: async () => false,
    ...options.retry,
  }
  const opened: Pick<Admin, 'disconnect'>[] = []
  const ended = new AbortController()
  const run = async () => {
    const config = {
      brokers: [broker.bootstrap],
      connectionTimeout: 20_000,
      logCreator: () => () => {},
      retry,
    }
    const kafka = new libraries[kind].Kafka({ ...config, ...options.client })
    const open: Context['open'] = async (created) => {
      opened.push(created)
      await created.connect()
      return created
    }
    return { observed: await sites[site][0]({ kafka, options, open }) }
  }
  // kafkajs hangs with some values. If it is merely slow, a comparison is lost, but none fails.
  const hanging = sleep(kind === 'old' ? 2_000 : 60_000, { error: 'hangs' }, ended)
  try {
    return await Promise.race([run(), hanging])
  } catch (error) {
    return { error: String(error) }
  } finally {
    ended.abort()
    for (const entry of opened) entry.disconnect().catch(() => {})
  }
}

beforeAll(async () => {
  broker = await BrokerProcess.start()
  client = await connect(broker.bootstrap)
  for (const topic of [input, output]) await client.admin.createTopic(topic, { partitions: 1 })
  await client
    .producer()
    .sendBatch({ topic: input, partition: 0 }, [{ value: 'a' }, { value: 'b' }])
  // The first group and the first transaction wait for their internal topics.
  await client.admin.groups.offsets('first')
  await client.producer({ transactionalId: 'first' }).initTransactions()
})

afterAll(async () => {
  await client.destroy()
  await broker[Symbol.asyncDispose]()
})

const cases = Object.entries(sites).flatMap(([site, [, options]]) =>
  Object.entries({ ...options, unknown: [1] }).map(
    ([name, values]) => [site as Site, name, values] as const,
  ),
)

it.each(cases)('%s takes the values of %s that kafkajs takes', async (site, name, values) => {
  expect(await outcomeOf('new', site, {})).toHaveProperty('observed')
  const differences = values.map(async (value) => {
    const actual = await outcomeOf('new', site, { [name]: value })
    const expected = await outcomeOf('old', site, { [name]: value })
    if (!('observed' in expected) || isDeepStrictEqual(actual, expected)) return []
    return inspect({ value, actual, expected }, { depth: 4, breakLength: Infinity, compact: true })
  })
  expect((await Promise.all(differences)).flat()).toEqual([])
})

it('logs a value that it replaces, once', async () => {
  const messages: string[] = []
  const kafka = new libraries.new.Kafka({
    brokers: ['PLAINTEXT://broker:9092', broker.bootstrap],
    logCreator:
      () =>
      ({ log }) =>
        messages.push(log.message),
  })
  kafka.consumer({ groupId: 'g', heartbeatInterval: 0, maxBytes: Number.NaN })
  kafka.consumer({ groupId: 'g', heartbeatInterval: '10000', sessionTimeout: '9000' } as never)
  const producer = kafka.producer()
  await producer.connect()
  for (const value of 'ab')
    await producer.send({ topic: output, messages: [{ value }], timeout: -1 })
  await producer.disconnect()
  expect(messages).toEqual([
    'maxBytes must be a number >= 0, got NaN: using the default',
    'heartbeatInterval must be < sessionTimeout (9000), got 10000: using a third of it',
    'A broker is skipped: invalid address "PLAINTEXT://broker:9092": expected host:port',
    'timeout must be a number >= 0, got -1: using the default',
  ])
})
