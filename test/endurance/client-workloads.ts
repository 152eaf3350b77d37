/** The workloads that use the brokers directly. */
import { addAbortListener, once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import * as grpc from '@grpc/grpc-js'
import { silentLogger } from '@naru/base'
import { connect, RejectError, serdes } from '@naru/client'
import { KafkaStreams, StreamsBuilder } from '@naru/streams'
import kafkajs from 'kafkajs'
import { methodsOf } from '../support/grpc-stub.ts'
import { retentionMs } from './deployment.ts'
import {
  createTopic,
  defaultPartitions,
  type Environment,
  follow,
  followCounts,
  loginOf,
  recordOf,
  type Workload,
} from './workload.ts'

export const clientWorkloads = [
  bulk,
  group,
  thirdPartyClient,
  grpcClient,
  transactions,
  queue,
  compaction,
  tiering,
  streams,
  shortLivedClients,
]

/** Assigns consecutive writes to the partitions in turn. */
function partitionOf(ids: readonly number[]): number {
  return Math.floor((ids[0] as number) / ids.length) % defaultPartitions
}

async function bulk({ client }: Environment): Promise<Workload[]> {
  const create = async (compression: 'none' | 'lz4' | 'zstd'): Promise<Workload> => ({
    name: `bulk, compression ${compression}`,
    guarantee: 'exactly-once',
    pace: { records: 100, intervalMs: 500 },
    ...(await createTopic(client, `bulk-${compression}`, { compression, recordBytes: 500 })),
  })
  return [await create('none'), await create('lz4'), await create('zstd')]
}

async function group({ client }: Environment): Promise<Workload[]> {
  const { write } = await createTopic(client, 'group', { partitions: 6 })
  const read: Workload['read'] = async (ledger, signal) => {
    // The members are replaced at different times, so the group rebalances regularly.
    const runMembers = async (lifetimeMs: number) => {
      while (!signal.aborted) {
        await using consumer = client.consumer({ groupId: 'group' })
        const options = { signal: AbortSignal.any([signal, AbortSignal.timeout(lifetimeMs)]) }
        for await (const { value } of consumer.subscribe('group', options))
          ledger.deliver(Number(value))
      }
    }
    await Promise.all([runMembers(70_000), runMembers(110_000)])
  }
  return [{ name: 'consumer group', guarantee: 'at-least-once', write, read }]
}

async function thirdPartyClient(environment: Environment): Promise<Workload[]> {
  const { client, bootstrap, resources } = environment
  const { username, password, ca } = loginOf(environment)
  const topic = 'kafkajs'
  await createTopic(client, topic)
  const kafka = new kafkajs.Kafka({
    brokers: bootstrap.split(','),
    ssl: { ca },
    sasl: { mechanism: 'scram-sha-256', username, password },
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  resources.defer(() => producer.disconnect())
  await producer.connect()
  const compression = kafkajs.CompressionTypes.GZIP
  // A send to several partitions can lose messages; see docs/guides/KAFKAJS.md.
  const write: Workload['write'] = (ids) => {
    const messages = ids.map((id) => ({ ...recordOf(id), partition: partitionOf(ids) }))
    return producer.send({ topic, compression, messages })
  }
  const read: Workload['read'] = async (ledger, signal) => {
    const retry = { restartOnFailure: async () => false }
    const consumer = kafka.consumer({ groupId: topic, retry })
    const ended = Promise.withResolvers<unknown>()
    consumer.on(consumer.events.CRASH, ({ payload }) => ended.reject(payload.error))
    try {
      await consumer.subscribe({ topic, fromBeginning: true })
      const running = consumer.run({
        eachMessage: async ({ message }) => ledger.deliver(Number(message.value)),
      })
      await Promise.all([running, Promise.race([ended.promise, once(signal, 'abort')])])
    } finally {
      await consumer.disconnect()
    }
  }
  return [{ name: 'kafkajs', guarantee: 'at-least-once', write, read }]
}

/** Each call goes to the next broker. The reader resumes from its cursor. */
async function grpcClient(environment: Environment): Promise<Workload[]> {
  const { client, grpcAddresses, resources } = environment
  const { ca, authorization } = loginOf(environment)
  const topic = 'grpc'
  await createTopic(client, topic)
  const credentials = grpc.credentials.createSsl(Buffer.from(ca))
  const options = { 'grpc.ssl_target_name_override': 'localhost' }
  const channels = grpcAddresses.map((address) =>
    resources.adopt(new grpc.Client(address, credentials, options), (channel) => channel.close()),
  )
  const metadata = new grpc.Metadata()
  metadata.set('authorization', authorization)
  let calls = 0
  const nextChannel = () => channels[calls++ % channels.length] as grpc.Client
  const produce = methodsOf('ProducerService')['Produce']!
  const tail = methodsOf('ConsumerService')['Tail']!

  const write: Workload['write'] = (ids) =>
    new Promise((resolve, reject) => {
      const { path, requestSerialize, responseDeserialize } = produce
      const records = ids.map((id) => ({ value: Buffer.from(String(id)) }))
      nextChannel().makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        { topic, partition: partitionOf(ids), records },
        metadata,
        { deadline: Date.now() + 60_000 },
        (error) => (error ? reject(error) : resolve(undefined)),
      )
    })
  let cursor = ''
  const read: Workload['read'] = async (ledger, signal) => {
    const { path, requestSerialize, responseDeserialize } = tail
    const request = cursor === '' ? { topic, position: { earliest: {} } } : { topic, cursor }
    const stream = nextChannel().makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      metadata,
    )
    using _ = addAbortListener(signal, () => stream.cancel())
    for await (const response of stream) {
      for (const { value } of response.batch?.records ?? []) ledger.deliver(Number(value))
      cursor = response.cursor
    }
  }
  return [{ name: 'gRPC', guarantee: 'at-least-once', write, read }]
}

/** An aborted transaction precedes each committed one. A processor copies the committed records. */
async function transactions({ client }: Environment): Promise<Workload[]> {
  const [input, output] = ['transactions-input', 'transactions-output']
  await createTopic(client, input)
  const copies = await createTopic(client, output)
  const producer = client.producer({ transactionalId: 'writer' })
  const abort = new Error('Aborted on purpose')
  const write: Workload['write'] = async (ids) => {
    const aborted = producer.transaction(async (tx) => {
      await tx.send({ topic: input, key: recordOf(ids[0] as number).key, value: '-1' })
      throw abort
    })
    await aborted.catch((error) => error === abort || Promise.reject(error))
    await producer.transaction((tx) =>
      tx.sendAll(ids.map((id) => ({ topic: input, ...recordOf(id) }))),
    )
  }
  const serve: Workload['read'] = async (_, signal) => {
    await using producer = client.producer({ transactionalId: 'processor' })
    await using consumer = client.consumer({ groupId: 'processor' })
    await consumer.transform(input, { producer, signal }, ({ records }, tx) => {
      void tx.sendAll(records.map(({ key, value }) => ({ topic: output, key, value })))
    })
  }
  return [{ name: 'transactions', guarantee: 'exactly-once', write, read: copies.read, serve }]
}

/** One job in 10 fails once, and one in 50 is rejected and arrives as a dead letter. */
async function queue({ client }: Environment): Promise<Workload[]> {
  const { write } = await createTopic(client, 'jobs')
  // By default, dead letters are kept forever.
  const configs = {
    'errors.deadletterqueue.group.enable': 'true',
    'retention.ms': String(retentionMs),
  }
  await createTopic(client, 'dlq.workers', { partitions: 1, configs })
  const serve: Workload['read'] = (ledger, signal) =>
    client.queue('workers').process(
      'jobs',
      ({ value, deliveryCount }) => {
        const id = Number(value)
        if (id % 50 === 0) throw new RejectError('Rejected on purpose')
        if (id % 10 === 0 && deliveryCount === 1) throw new Error('Failed on purpose')
        ledger.deliver(id)
      },
      { concurrency: 8, signal, onError: () => {} },
    )
  const read = follow(client, 'dlq.workers')
  return [{ name: 'queue', guarantee: 'at-least-once', write, read, serve }]
}

async function compaction({ client }: Environment): Promise<Workload[]> {
  const configs = { 'cleanup.policy': 'compact' }
  const { write } = await createTopic(client, 'table', { configs, recordBytes: 200 })
  const read: Workload['read'] = async (ledger, signal) => {
    const table = new Map<string, number>()
    const options = { from: 'earliest', untilEnd: true, signal } as const
    for await (const { key, value } of client.consume('table', options))
      table.set(String(key), Number(value))
    signal.throwIfAborted()
    for (const id of table.values()) ledger.advanceTo(id)
    await delay(10_000, undefined, { signal })
  }
  return [{ name: 'compaction', guarantee: 'exactly-once', write, read }]
}

/** The reader pauses for so long that the brokers have deleted the first records that it needs. */
async function tiering({ client }: Environment): Promise<Workload[]> {
  const configs = {
    'remote.storage.enable': 'true',
    'local.retention.ms': '1000',
    'segment.ms': '10000',
  }
  const { write } = await createTopic(client, 'tiered', { configs, recordBytes: 1000 })
  const offsets = new Map<number, bigint>()
  const read: Workload['read'] = async (ledger, signal) => {
    const options = { from: new Map(offsets), untilEnd: true, signal }
    for await (const { partition, offset, value } of client.consume('tiered', options)) {
      ledger.deliver(Number(value))
      offsets.set(partition, offset + 1n)
    }
    await delay(60_000, undefined, { signal })
  }
  return [{ name: 'tiered storage', guarantee: 'exactly-once', write, read }]
}

async function streams(environment: Environment): Promise<Workload[]> {
  const { client, bootstrap, security, directory } = environment
  const { write } = await createTopic(client, 'streams-input')
  await createTopic(client, 'streams-counts')
  const text = { keySerde: serdes.string, valueSerde: serdes.string }
  const builder = new StreamsBuilder()
  builder
    .stream('streams-input', text)
    .groupBy((key) => String(key), { name: 'by-key' })
    .count({ store: 'counts' })
    .toStream()
    .mapValues(String)
    .to('streams-counts', text)
  const topology = builder.build()
  // The application restarts every few minutes.
  const serve: Workload['read'] = async (_, signal) => {
    await using instance = new KafkaStreams(topology, {
      applicationId: 'counter',
      bootstrap,
      client: security,
      processingGuarantee: 'exactly_once',
      stateDir: join(directory, 'streams'),
      logger: silentLogger,
    })
    await instance.start()
    await delay(420_000, undefined, { signal })
  }
  const read = followCounts(client, 'streams-counts')
  return [{ name: 'Streams', guarantee: 'exactly-once', write, read, serve }]
}

/** Each write uses a new client, and passes its records through a topic that it then deletes. */
async function shortLivedClients({ bootstrap, security }: Environment): Promise<Workload[]> {
  const received: number[] = []
  const write: Workload['write'] = async (ids) => {
    await using client = await connect(bootstrap, security)
    const topic = `temporary-${crypto.randomUUID()}`
    try {
      await (await createTopic(client, topic)).write(ids)
      for await (const { value } of client.consume(topic, { from: 'earliest', untilEnd: true }))
        received.push(Number(value))
    } finally {
      await client.admin.deleteTopic(topic)
    }
  }
  const read: Workload['read'] = async (ledger) => {
    for (const id of received.splice(0)) ledger.deliver(id)
  }
  const pace = { records: 10, intervalMs: 15_000 }
  return [{ name: 'short-lived clients', guarantee: 'at-least-once', pace, write, read }]
}
