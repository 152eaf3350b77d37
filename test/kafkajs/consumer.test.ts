/** What the consumer of `@naru/kafkajs` does beyond the comparison with kafkajs. */
import {
  type Consumer,
  type ConsumerConfig,
  type EachBatchPayload,
  Kafka,
  type KafkaMessage,
} from '@naru/kafkajs'
import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { uniqueName } from '../support/naru-and-kafka.ts'
import { suiteSettings } from '../support/shared-kafka.ts'
import { inSpan, RecordedSpans } from '../tracing/recorded-spans.ts'
import { clientsOf, range } from './clients.ts'
import { until } from './scenarios/scenario.ts'

let broker: BrokerProcess

beforeAll(async () => {
  broker = await BrokerProcess.start(suiteSettings)
})

afterAll(() => broker[Symbol.asyncDispose]())

async function setUp(numPartitions = 1) {
  const topic = uniqueName('consumer')
  const clients = clientsOf(broker.bootstrap)
  const [admin, producer] = await Promise.all([clients.admin(), clients.producer()])
  await admin.createTopics({ topics: [{ topic, numPartitions }] })
  const values: string[] = []
  return {
    topic,
    clients,
    admin,
    values,
    eachMessage: async ({ message }: { message: KafkaMessage }) =>
      void values.push(String(message.value)),
    consumer: (config?: Partial<ConsumerConfig>, fromBeginning?: boolean) =>
      clients.consumer([topic], config, fromBeginning),
    send: (partition: number, ...sent: unknown[]) =>
      producer.send({
        topic,
        messages: sent.map((value) => ({ partition, value: String(value) })),
      }),
    committed: async () =>
      (await admin.fetchOffsets({ groupId: topic, topics: [topic] }))[0]?.partitions.map(
        ({ offset }) => Number(offset),
      ) ?? [],
  }
}

function count(consumer: Consumer, name: keyof Consumer['events']): () => number {
  let total = 0
  consumer.on(consumer.events[name], () => total++)
  return () => total
}

it('delivers every message in order under random pauses, failures and rebalances', async () => {
  const seed = Number(process.env['NARU_SEED'] ?? Date.now() % 2 ** 31)
  console.log(`seed ${seed}`)
  const dice = await fc.sample(fc.noBias(fc.nat(99)), { seed, numRuns: 997 })
  let rolls = 0
  const chance = (percent: number) => (dice[rolls++ % dice.length] as number) < percent
  const { topic, consumer, send, committed } = await setUp(4)
  const next = [0, 0, 0, 0]
  const busy = new Set<number>()
  const violations: string[] = []
  let sent = 0
  async function handle(partition: number, message: KafkaMessage, pause: () => () => void) {
    if (busy.has(partition)) violations.push(`${partition} has two handlers`)
    busy.add(partition)
    if (chance(30)) await new Promise(setImmediate)
    busy.delete(partition)
    if (chance(3)) setImmediate(pause())
    if (chance(3)) throw new Error('planned')
    // Every handover is orderly, so a message is not even repeated.
    if (Number(message.value) !== next[partition])
      violations.push(`${partition}: ${message.value} instead of ${next[partition]}`)
    next[partition] = Number(message.value) + 1
  }
  async function eachBatch({ batch, resolveOffset, pause, heartbeat }: EachBatchPayload) {
    for (const message of batch.messages) {
      if (chance(3)) return
      await handle(batch.partition, message, pause)
      resolveOffset(message.offset)
      await heartbeat()
    }
  }
  const members: Consumer[] = []
  for (const round of range(6)) {
    const member = await consumer({
      retry: { retries: 1_000, initialRetryTime: 1, maxRetryTime: 1 },
      maxBytesPerPartition: 1,
    })
    const starting = member.run({
      partitionsConsumedConcurrently: 1 + (round % 3),
      eachBatchAutoResolve: false,
      ...(round % 2 === 0
        ? { eachBatch }
        : { eachMessage: ({ partition, message, pause }) => handle(partition, message, pause) }),
    })
    for (const _ of range(5)) {
      await Promise.all(
        range(4).map((partition) => send(partition, ...range(10).map((index) => sent + index))),
      )
      sent += 10
    }
    await starting
    if (members.push(member) > 2) await members.shift()?.disconnect()
  }
  await until(
    async () => violations.length > 0 || (await committed()).every((offset) => offset === sent),
  )
  expect({ topic, violations, next }).toEqual({ topic, violations: [], next: next.map(() => sent) })
})

it('keeps other partitions going while one handler is blocked', async () => {
  const { consumer, send, values, committed } = await setUp(2)
  const gate = Promise.withResolvers<void>()
  await (await consumer()).run({
    partitionsConsumedConcurrently: 2,
    async eachMessage({ partition, message }) {
      if (partition === 0) await gate.promise
      values.push(`${partition}${message.value}`)
    },
  })
  for (const value of 'abcd') {
    await send(0, value)
    await send(1, value)
    await until(() => values.includes(`1${value}`))
  }
  gate.resolve()
  await until(async () => (await committed()).join() === '4,4')
  expect(values.join()).toBe('1a,1b,1c,1d,0a,0b,0c,0d')
})

it('restarts at the failed message once the retries are exhausted', async () => {
  const { consumer, send, values } = await setUp()
  await send(0, 'a', 'b', 'c')
  const member = await consumer({ retry: { retries: 1, initialRetryTime: 10 } })
  const crashes = count(member, 'CRASH')
  await member.run({
    async eachMessage({ message }) {
      values.push(String(message.value))
      if (String(message.value) === 'b' && crashes() === 0) throw new Error('planned')
    },
  })
  await until(() => values.includes('c'))
  expect([values.join(''), crashes()]).toEqual(['abbbc', 1])
})

it('does not skip what is written between two members that start at the end', async () => {
  const { consumer, send, values, eachMessage } = await setUp()
  await send(0, 'before')
  const first = await consumer({}, false)
  await first.run({ eachMessage })
  await first.disconnect()
  await send(0, 'between')
  await (await consumer({}, false)).run({ eachMessage })
  await until(() => values.length > 0)
  expect(values).toEqual(['between'])
})

it('resets an offset that is out of range as fromBeginning says', async () => {
  const { topic, admin, consumer, send, values, eachMessage } = await setUp()
  await send(0, 'a', 'b', 'c')
  await admin.setOffsets({ groupId: topic, topic, partitions: [{ partition: 0, offset: '1' }] })
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '2' }] })
  await (await consumer()).run({ eachMessage })
  await until(() => values.length > 0)
  expect(values).toEqual(['c'])
})

it('takes the partitions of a stalled handler away, and commits nothing for it', async () => {
  const { consumer, send, values, eachMessage, committed } = await setUp()
  await send(0, 'a', 'b')
  const gate = Promise.withResolvers<void>()
  const stalled = await consumer({ sessionTimeout: 1_000, rebalanceTimeout: 1_000 })
  const batches = count(stalled, 'START_BATCH_PROCESS')
  await stalled.run({ eachMessage: () => gate.promise })
  await until(() => batches() > 0)
  await (await consumer()).run({ eachMessage })
  await until(async () => (await committed())[0] === 2)
  await stalled.stop()
  gate.resolve()
  expect([values, await committed()]).toEqual([['a', 'b'], [2]])
})

it('sends heartbeats between handlers that never wait for I/O', async () => {
  const { consumer, send } = await setUp()
  await send(0, ...range(2_000))
  const member = await consumer()
  const heartbeats = count(member, 'HEARTBEAT')
  const seen: number[] = []
  await member.run({
    async eachMessage() {
      seen.push(heartbeats())
      // Blocks the event loop, until a heartbeat has got through.
      if (seen[0] === seen.at(-1)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
    },
  })
  await until(() => seen.length === 2_000)
  expect(seen.at(-1)).toBeGreaterThan(seen[0] as number)
})

it('consumes partitions that are added, and commits past transaction markers', async () => {
  const { topic, clients, admin, consumer, values, eachMessage, committed } = await setUp()
  await (await consumer({ metadataMaxAge: 100 })).run({ eachMessage })
  await admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] })
  const producer = await clients.producer({ transactionalId: topic })
  for (const end of ['commit', 'abort'] as const) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ partition: 1, value: end }] })
    await transaction[end]()
  }
  await until(async () => (await committed())[1] === 4)
  expect(values).toEqual(['commit'])
})

it('reports a lag of 0 at the end of a log that ends with a transaction', async () => {
  const { topic, clients, consumer, eachMessage } = await setUp()
  const member = await consumer()
  const ends: string[] = []
  member.on(member.events.END_BATCH_PROCESS, ({ payload }) => {
    if (payload.offsetLag === '0') ends.push(`${payload.batchSize} up to ${payload.lastOffset}`)
  })
  await member.run({ eachMessage })
  const producer = await clients.producer({ transactionalId: topic })
  for (const [index, end] of (['commit', 'abort'] as const).entries()) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value: end }] })
    await transaction[end]()
    await until(() => ends.length > index)
  }
  expect(ends).toEqual(['1 up to 1', '0 up to 3'])
})

it('does not resolve a batch that is cut short by a crash on another partition', async () => {
  const { consumer, send, committed } = await setUp(2)
  await send(0, 'a', 'b', 'c')
  const member = await consumer()
  const crashes = count(member, 'CRASH')
  await member.run({
    partitionsConsumedConcurrently: 2,
    async eachBatch({ batch, resolveOffset, isRunning }) {
      if (batch.partition === 1) throw new TypeError('planned')
      resolveOffset('0')
      await send(1, 'poison')
      await until(() => !isRunning())
    },
  })
  await until(() => crashes() > 0)
  expect(await committed()).toEqual([1, -1])
})

it('commits a seek that is followed by a stop', async () => {
  const { topic, consumer, send, committed } = await setUp()
  await send(0, 'a', 'b', 'c')
  const member = await consumer()
  const stops = count(member, 'STOP')
  await member.run({
    async eachBatch({ resolveOffset }) {
      resolveOffset('2')
      member.seek({ topic, partition: 0, offset: '1' })
      void member.stop()
    },
  })
  await until(() => stops() > 0)
  expect(await committed()).toEqual([1])
})

it('repeats a failed message that is the first after an offset reset', async () => {
  const { topic, admin, consumer, send, values } = await setUp()
  await send(0, 'a')
  await admin.setOffsets({ groupId: topic, topic, partitions: [{ partition: 0, offset: '2' }] })
  await (await consumer()).run({
    async eachMessage({ message }) {
      if (values.push(String(message.value)) > 1) return
      await send(0, 'b', 'c')
      throw new Error('planned')
    },
  })
  await until(() => values.includes('c'))
  expect(values.join('')).toBe('aabc')
})

it('accepts a Date as a timestamp, and NaN as a commit limit', async () => {
  const { topic, clients, consumer, values } = await setUp()
  const date = new Date()
  const messages = [{ value: 'a', timestamp: date as unknown as string }]
  await (await clients.producer()).send({ topic, messages })
  await (await consumer()).run({
    autoCommitInterval: Number.NaN,
    autoCommitThreshold: Number.NaN,
    eachMessage: async ({ message }) => void values.push(message.timestamp),
  })
  await until(() => values.length > 0)
  expect(values).toEqual([String(date.getTime())])
})

it('continues the trace of a send in eachMessage', async () => {
  await using spans = new RecordedSpans()
  const { topic, consumer, send } = await setUp()
  await inSpan('request', () => send(0, 'a'))
  await (await consumer()).run({ eachMessage: () => inSpan('work', async () => {}) })
  await until(() => spans.named(`process ${topic}`).length > 0)
  expect(spans.pathTo(spans.single('work'))).toEqual([
    'request',
    `send ${topic}`,
    `process ${topic}`,
    'work',
  ])
})

it('keeps its own spans under a subclass or a mock, which are no tracers', async () => {
  await using spans = new RecordedSpans()
  const { topic } = await setUp()
  class Custom extends Kafka {
    override producer() {
      return super.producer()
    }
  }
  const config = { brokers: [broker.bootstrap] }
  const mocked = new Kafka(config).producer()
  vi.spyOn(mocked, 'send')
  for (const producer of [new Custom(config).producer(), mocked]) {
    await producer.connect()
    await producer.send({ topic, messages: [{ value: 'a' }] })
    await producer.disconnect()
  }
  expect(spans.named(`send ${topic}`)).toHaveLength(2)
})

it('resumes without a crash after an outage that outlasts its retries', async () => {
  const { clients, topic, consumer, values, eachMessage, send, committed } = await setUp()
  const member = await consumer({ retry: { retries: 5, initialRetryTime: 10 } })
  const crashes = count(member, 'CRASH')
  await member.run({ eachMessage })
  const producer = await clients.producer({ retry: { retries: 5, initialRetryTime: 20 } })
  await broker.kill()
  await expect(producer.send({ topic, messages: [{ value: 'lost' }] })).rejects.toMatchObject({
    name: 'KafkaJSNumberOfRetriesExceeded',
    cause: { name: 'KafkaJSConnectionError', code: 'ECONNREFUSED' },
  })
  expect(crashes()).toBe(0)
  await broker.restart()
  await send(0, 'after')
  await until(async () => (await committed())[0] === 1)
  expect(new Set(values)).toEqual(new Set(['after']))
})

it('does not resolve an offset beyond the batch', async () => {
  const { consumer, send, committed } = await setUp()
  await send(0, 'a')
  const member = await consumer()
  const stops = count(member, 'STOP')
  await member.run({
    eachBatchAutoResolve: false,
    async eachBatch({ resolveOffset }) {
      resolveOffset('1')
      void member.stop()
    },
  })
  await until(() => stops() > 0)
  expect(await committed()).toEqual([1])
})
