import { silentLogger } from '@naru/base'
import { beforeEach, expect, it, vi } from 'vitest'
import type { ClientEvent } from '../instrumentation.ts'
import { serdes } from '../serde.ts'
import { ScriptedBroker } from '../testing/scripted-broker.ts'

const record = { topic: 't', partition: 0, value: 'v' }
let broker: ScriptedBroker
beforeEach(() => {
  broker = new ScriptedBroker()
})
const drive = <T>(promise: Promise<T>) => broker.clock.drive(promise)
const storedValues = () => broker.batches.flatMap((batch) => batch.split(' ')[2]!.split(','))

it('sends the partitions of all topics on a broker in one request', async () => {
  const records = [record, record, { ...record, partition: 1 }, { ...record, topic: 'u' }]
  expect(await drive(broker.client().producer().sendAll(records))).toEqual([
    { topic: 't', partition: 0, offset: 1n },
    { topic: 't', partition: 1, offset: 0n },
    { topic: 'u', partition: 0, offset: 0n },
  ])
  expect(broker.requests).toEqual(['InitProducerId v5', 'Produce v12'])
})

it('retries stalled partitions in separate requests', async () => {
  broker.failNext('Produce', 'REQUEST_TIMED_OUT')
  const random = { uint32: () => 0, bytes: () => Buffer.alloc(0) }
  await drive(
    broker
      .client({ random })
      .producer()
      .sendAll([record, { ...record, partition: 1 }]),
  )
  expect(broker.requests.slice(1)).toHaveLength(3)
})

it('keeps a caller that awaits ready() within the buffer', async () => {
  const producer = broker.client().producer({ bufferMemory: 350, lingerMs: 3_600_000 })
  const values = Array.from({ length: 100 }, (_, index) => String(index))
  const sendEach = async () => {
    for (const [index, value] of values.entries()) {
      void producer.send({ ...record, value })
      await producer.ready()
      expect(index - storedValues().length).toBeLessThan(10)
    }
    await producer.flush()
  }
  await drive(sendEach())
  expect(storedValues()).toEqual(values)
})

it('does not let a small record overtake a blocked one', async () => {
  const values = ['a'.repeat(100), 'b'.repeat(100), 'c']
  await drive(
    broker
      .client()
      .producer({ bufferMemory: 200 })
      .sendAll(values.map((value) => ({ ...record, value }))),
  )
  expect(storedValues()).toEqual(values)
})

it.each([0, 500])('rejects a blocked send after maxBlockMs of %i', async (maxBlockMs) => {
  const producer = broker.client().producer({ bufferMemory: 40, maxBlockMs })
  await drive(producer.send(record))
  broker.faults['Produce'] = () => 'NOT_ENOUGH_REPLICAS'
  const startMs = broker.clock.monotonic()
  void producer.send(record)
  await expect(drive(producer.send(record))).rejects.toMatchObject({ code: 'NARU_OVERLOADED' })
  expect(broker.clock.monotonic() - startMs).toBe(maxBlockMs)
  await producer.ready()
})

it('preserves order across asynchronous and failing serializers', async () => {
  const encode = (value: number) => (value === 5 ? expect.fail('invalid') : Buffer.from(`${value}`))
  const serialize = (ms: number) =>
    ms === 0 ? encode(0) : broker.clock.sleep(ms).then(() => encode(ms))
  const producer = broker.client().producer({ valueSerializer: { serialize } })
  await drive(producer.send({ ...record, value: null }))
  const sends = Promise.allSettled(
    [30, 0, 5, 10].map((value) => producer.send({ ...record, value })),
  )
  await drive(producer.flush())
  expect(storedValues()).toEqual(['null', '30', '0', '10'])
  expect((await sends)[2]).toMatchObject({ reason: { message: 'invalid' } })
})

it('fails the sends that await metadata when the lookup fails', async () => {
  const producer = broker.client().producer()
  broker.failNext('Metadata', 'TOPIC_AUTHORIZATION_FAILED')
  await expect(drive(producer.sendAll([record, record]))).rejects.toThrow(
    'TOPIC_AUTHORIZATION_FAILED',
  )
  expect(await drive(producer.send(record))).toMatchObject({ offset: 0n })
})

it('uses and validates a custom partitioner', async () => {
  const producer = broker
    .client()
    .producer({ keySerializer: serdes.int32, partitioner: ({ key }) => key ?? undefined })
  const send = (key: number | null) => drive(producer.send({ topic: 't', key, value: 'v' }))
  expect(
    [await send(2), await send(null), await send(null)].map(({ partition }) => partition),
  ).toEqual([2, 0, 1])
  await expect(send(3)).rejects.toThrow('Topic t has no partition 3')
})

it('waits out the throttle time without timing out', async () => {
  const producer = broker.client({ requestTimeoutMs: 100 }).producer()
  await drive(producer.send(record))
  broker.throttleTimeMs = 5_000
  await drive(producer.send(record))
  await drive(producer.send(record))
  expect(broker.clock.monotonic()).toBeGreaterThan(5_000)
  expect(broker.batches).toHaveLength(3)
})

it('reports events to the hook and the logger, even if the hook throws', async () => {
  const types = new Set<string>()
  const onEvent = ({ type }: ClientEvent) => {
    types.add(type)
    throw new Error('broken hook')
  }
  const logger = { ...silentLogger, warn: vi.fn() }
  broker.failNext('Produce', 'disconnect')
  await drive(broker.client({ logger, onEvent }).producer().send(record))
  expect([...types]).toEqual(['request', 'connect', 'disconnect', 'retry', 'batch'])
  expect(logger.warn).toHaveBeenCalledWith('client-disconnect', {
    broker: 'broker:9092',
    err: expect.any(Error),
  })
})

it.each([
  [{ maxBlockMs: -1 }, 'maxBlockMs must be a number >= 0, got -1'],
  [{ transactionalId: 'id', acks: 'leader' }, 'acks must be all for transactions'],
] as const)('rejects the options %j', (options, message) => {
  expect(() => broker.client().producer(options)).toThrow(message)
})

it('sends to a partition that is newer than its metadata', async () => {
  const producer = broker.client().producer()
  await drive(producer.send(record))
  broker.partitionCount = 4
  expect(await drive(producer.send({ ...record, partition: 3 }))).toMatchObject({ partition: 3 })
  await expect(drive(producer.send({ ...record, partition: 4 }))).rejects.toThrow('no partition 4')
})

it.each([
  { timestamp: 1 },
  { timestamp: 1n << 63n },
  { headers: [{ key: 'a', value: 'text' }] },
  { partition: '0' },
])('rejects only the record with %o', async (fields) => {
  const producer = broker.client().producer()
  const sends = [record, { ...record, ...fields }].map((each) => producer.send(each as never))
  expect(await drive(Promise.allSettled(sends))).toMatchObject([
    { status: 'fulfilled' },
    { reason: { code: 'NARU_INVALID' } },
  ])
})

it.each([
  ['NOT_LEADER_OR_FOLLOWER', 'unknown'],
  ['NOT_ENOUGH_REPLICAS', 'not-applied'],
] as const)('reports the outcome of a send that gets %s as %s', async (fault, outcome) => {
  broker.faults['Produce'] = () => fault
  await expect(drive(broker.client().producer().send(record))).rejects.toMatchObject({ outcome })
})

it('takes a new producer id if a batch that may be stored is rejected as too large', async () => {
  const producer = broker.client().producer()
  broker.failNext('Produce', 'REQUEST_TIMED_OUT', 'MESSAGE_TOO_LARGE')
  await expect(drive(producer.send(record))).rejects.toMatchObject({ outcome: 'unknown' })
  await drive(producer.send(record))
  expect(broker.requests.slice(-2)).toEqual(['InitProducerId v5', 'Produce v12'])
})

it('sends the parts of a rejected batch under the sequence of its lost attempt', async () => {
  broker.failNext('Produce', 'disconnect', 'INVALID_TIMESTAMP', 'INVALID_TIMESTAMP')
  const records = ['bad', 'a', 'b'].map((value) => ({ ...record, value }))
  await expect(drive(broker.client().producer().sendAll(records))).rejects.toThrow('TIMESTAMP')
  expect(broker.batches).toEqual(['t:0 0/0 a,b'])
})

it('does not send a part that the broker could take for a duplicate of another', async () => {
  broker.failNext('Produce', 'disconnect', 'INVALID_RECORD', 'disconnect', 'INVALID_RECORD')
  const producer = broker.client().producer()
  const results = await drive(Promise.allSettled([producer.send(record), producer.send(record)]))
  expect(results).toMatchObject(Array(2).fill({ reason: { outcome: 'unknown' } }))
  await drive(producer.send(record))
  expect(broker.batches).toEqual(['t:0 1/0 v'])
})

it('needs fewer than two requests per record if all are invalid', async () => {
  broker.faults['Produce'] = () => 'INVALID_RECORD'
  const sending = broker.client().producer().sendAll(Array(50).fill(record))
  await expect(drive(sending)).rejects.toMatchObject({ outcome: 'not-applied' })
  expect(broker.requests.slice(1)).toHaveLength(99)
})

it('rejects a record above bufferMemory as invalid', async () => {
  const sending = broker.client().producer({ bufferMemory: 10 }).send(record)
  await expect(drive(sending)).rejects.toThrow('must be at most bufferMemory (10 bytes)')
})

it('spreads the keyless records of short-lived producers', async () => {
  const client = broker.client()
  const sends = Array.from({ length: 20 }, () => client.producer().send({ topic: 't', value: 'v' }))
  const sent = await drive(Promise.all(sends))
  expect(new Set(sent.map(({ partition }) => partition)).size).toBe(broker.partitionCount)
})

it.each(['Metadata', 'InitProducerId', 'Produce'])(
  'each queued send fails retryTimeoutMs after its own call while %s fails',
  async (api) => {
    const { clock } = broker
    const producer = broker.client().producer({ batchSize: 100 })
    broker.faults[api] = () => 'disconnect'
    const durations = Array.from({ length: 20 }, async (_, index) => {
      await clock.sleep(index * 700)
      const startMs = clock.monotonic()
      await expect(producer.send(record)).rejects.toMatchObject({ code: 'NARU_UNREACHABLE' })
      return clock.monotonic() - startMs
    })
    const settled = await drive(Promise.all(durations))
    expect(settled.filter((ms) => ms < 29_000 || ms > 33_000)).toEqual([])
  },
)

it('reports an unknown outcome for a send that is in flight when the client closes', async () => {
  const client = broker.client()
  broker.faults['Produce'] = () => void queueMicrotask(() => client.destroy())
  const sent = drive(client.producer().send(record))
  await expect(sent).rejects.toMatchObject({ code: 'NARU_CLOSED', outcome: 'unknown' })
  expect(storedValues()).toEqual(['v'])
})

it('logs the rejection of an asynchronous event listener', async () => {
  const logger = { ...silentLogger, error: vi.fn() }
  const err = new Error('listener')
  const client = broker.client({ logger, onEvent: () => Promise.reject(err) })
  await drive(client.producer().send(record))
  expect(logger.error).toHaveBeenCalledWith('client-hook-failed', { err })
})
