// gRPC and Kafka clients see the same records, and gRPC calls survive broker failures.
import { type Client, connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { compressionTypes } from '@naru/records'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { GroupReader } from '../support/group-reader.ts'
import { GrpcMember } from '../support/grpc-member.ts'
import { GrpcStub, type Message, type ServiceName } from '../support/grpc-stub.ts'
import { roundCount } from '../support/run-length.ts'
import { TestCluster } from '../support/test-cluster.ts'

let cluster: TestCluster
let client: Client
let addresses: readonly string[]
const stubs = new DisposableStack()

beforeAll(async () => {
  cluster = await TestCluster.prepare({
    settings: {
      'group.consumer.min.heartbeat.interval.ms': '500',
      'group.consumer.heartbeat.interval.ms': '500',
      'min.insync.replicas': '2',
      'offsets.topic.num.partitions': '3',
      // A paused broker blocks writes for this long.
      'broker.session.timeout.ms': '5000',
    },
  })
  addresses = await cluster.enableGrpc()
  await cluster.startAll()
  client = await connect(cluster.bootstrap)
})

afterAll(async () => {
  stubs.dispose()
  await client?.[Symbol.asyncDispose]()
  await cluster?.[Symbol.asyncDispose]()
})

function addressOf(broker: number): string {
  return addresses[broker - 1] as string
}

function stubFor(broker: number, service: ServiceName): GrpcStub {
  return stubs.use(new GrpcStub(addressOf(broker), service))
}

async function valuesOf(topic: string): Promise<string[]> {
  const values: string[] = []
  const all = client.consume(topic, { from: 'earliest', untilEnd: true })
  for await (const { value } of all) values.push(String(value))
  return values
}

async function write(topic: string, values: readonly (string | number)[], partitions = 1) {
  await using producer = client.producer()
  await Promise.all(
    values.map((value, n) =>
      producer.send({ topic, partition: n % partitions, value: `${value}` }),
    ),
  )
}

const numbers = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, index) => String(from + index))

describe('records', () => {
  const bytes = (...values: number[]) => Buffer.from(values)
  const edgeCases = [
    { timestampMs: '0', key: bytes(), value: bytes(), headers: [] },
    {
      timestampMs: '1',
      value: bytes(0, 255, 128),
      headers: [{ name: '' }, { name: 'a', value: bytes() }],
    },
    { timestampMs: '2', key: bytes(0), headers: [{ name: 'ä', value: bytes(254) }, { name: 'ä' }] },
    {
      timestampMs: '8639999999999999',
      key: Buffer.alloc(300, 7),
      value: Buffer.alloc(70_000, 'x'),
      headers: [],
    },
  ]
  const grpcRecords = edgeCases.map((record, offset) => ({ offset: String(offset), ...record }))
  const kafkaRecords = grpcRecords.map(
    ({ offset, timestampMs, key = null, value = null, headers }) => {
      const timestamp = BigInt(timestampMs)
      const pairs = headers.map((header: Message) => ({
        key: header['name'],
        value: header['value'] ?? null,
      }))
      return { offset: BigInt(offset), timestamp, key, value, headers: pairs }
    },
  )
  const configs = { 'message.timestamp.after.max.ms': '9223372036854775807' }

  it.each(compressionTypes)(
    'are identical over gRPC and Kafka with compression %s',
    async (compression) => {
      const topics = [`grpc-${compression}`, `kafka-${compression}`] as const
      for (const topic of topics) await client.admin.createTopic(topic, { partitions: 1, configs })

      const request = {
        topic: topics[0],
        records: edgeCases,
        compression: `COMPRESSION_${compression.toUpperCase()}`,
      }
      const { records } = await stubFor(1, 'ProducerService').call('Produce', request)
      expect(records).toEqual(
        edgeCases.map((_, offset) => ({ partition: 0, offset: String(offset) })),
      )
      await using producer = client.producer({ compression })
      await producer.sendBatch({ topic: topics[1], partition: 0 }, kafkaRecords as never)

      for (const topic of topics) {
        const stored = []
        for await (const { partition, topic: _, ...record } of client.consume(topic, {
          from: 'earliest',
          untilEnd: true,
        })) {
          stored.push(record)
        }
        expect(stored).toEqual(kafkaRecords)
        const fetched = await stubFor(2, 'ConsumerService').call('Fetch', { topic })
        expect(fetched).toEqual({
          records: grpcRecords,
          packed: null,
          nextOffset: '4',
          highWatermark: '4',
          logStartOffset: '0',
          lastStableOffset: '4',
        })
        const tail = stubFor(3, 'ConsumerService').serverStream('Tail', {
          topic,
          position: { offset: 2 },
          untilEnd: true,
        })
        expect((await tail.ended).code).toBe(0)
        const read = tail.all('batch').flatMap((batch) => batch['records'])
        expect(read).toEqual(grpcRecords.slice(2))
      }
    },
  )

  it('are packed on request, in Fetch, Tail and Consume', async () => {
    const topic = 'packed'
    await client.admin.createTopic(topic, { partitions: 1 })
    await using producer = client.producer()
    for (const values of [numbers(0, 3), numbers(3, 6)]) {
      const records = values.map((value) => ({ value }))
      await producer.sendBatch({ topic, partition: 0 }, records)
    }
    const valuesIn = ({ packed, records }: Message) => {
      expect(records).toEqual([])
      const { baseOffset, index, data } = packed as {
        baseOffset: string
        index: Buffer
        data: Buffer
      }
      return Array.from({ length: index.length / 32 }, (_, row) => {
        const [delta, start, end] = [0, 12, 16].map((at) => index.readInt32LE(32 * row + at))
        const value = data.toString('utf8', start, end)
        expect(`${Number(baseOffset) + delta!}`).toBe(value)
        return value
      })
    }
    const recordFormat = 'RECORD_FORMAT_PACKED'
    const consumer = stubFor(2, 'ConsumerService')
    const fetched = await consumer.call('Fetch', { topic, offset: 1, maxBytes: 190, recordFormat })
    expect([valuesIn(fetched), fetched['nextOffset']]).toEqual([numbers(1, 5), '5'])

    const tail = consumer.serverStream('Tail', {
      topic,
      position: { offset: 2 },
      limit: 3,
      recordFormat,
    })
    expect((await tail.ended).code).toBe(0)
    expect(tail.all('batch').flatMap(valuesIn)).toEqual(numbers(2, 5))

    const member = consumer.bidiStream('Consume')
    member.call.on('data', ({ batch }: { batch?: Message }) => {
      const offset = batch && `${Number(valuesIn(batch).at(-1)) + 1}`
      if (offset) member.send({ processed: { offsets: [{ topic, partition: 0, offset }] } })
    })
    member.send({ start: { group: topic, topics: [topic], creditRecords: 2, recordFormat } })
    await expect
      .poll(() => member.all('batch').flatMap(valuesIn), { timeout: 30_000 })
      .toEqual(numbers(0, 6))
    member.call.end()

    const unknown = consumer.call('Fetch', { topic, recordFormat: 7 })
    await expect(unknown).rejects.toMatchObject({
      code: 3,
      details: expect.stringContaining('record_format'),
    })
  })
})

it('fails fast on an unknown partition and produces to it once it is added', async () => {
  await client.admin.createTopic('grown', { partitions: 1 })
  const producer = stubFor(1, 'ProducerService')
  const records = [{ value: Buffer.from('new') }]
  const send = (partition: number) =>
    producer.call('Produce', { topic: 'grown', partition, records })
  const missing = { code: 5, reason: 'UNKNOWN_TOPIC_OR_PARTITION' }
  await expect(send(1)).rejects.toMatchObject(missing)
  const topics = [{ name: 'grown', count: 2, assignments: null }]
  const request = { topics, timeoutMs: 5_000, validateOnly: false }
  await cluster.broker(2).request(apis.createPartitions, 3, request)
  const written = () => send(1).catch(() => undefined)
  expect(await eventually('the new partition', written, 10_000)).toMatchObject({ records: [{}] })
  const reader = stubFor(2, 'ConsumerService')
  await expect(reader.call('Fetch', { topic: 'missing' })).rejects.toMatchObject(missing)
})

describe('retries are deduplicated', () => {
  it('by idempotency key, across brokers and leader failover', async () => {
    await client.admin.createTopic('keyed', { partitions: 3 })
    const records = numbers(0, 20).map((n) => ({
      key: Buffer.from(n),
      value: Buffer.from(n),
      timestampMs: n,
    }))
    const request = { topic: 'keyed', records, idempotencyKey: 'order 1' }
    const first = await stubFor(1, 'ProducerService').call('Produce', request)
    const retried = [2, 3].map((id) => stubFor(id, 'ProducerService').call('Produce', request))
    expect(await Promise.all(retried)).toEqual([first, first])

    const { partitions } = await client.topic('keyed')
    const leader = cluster.broker(partitions[0]?.leader ?? 0)
    await leader.kill()
    const [other] = cluster.others(leader)
    expect(await stubFor(other?.id ?? 0, 'ProducerService').call('Produce', request)).toEqual(first)
    await leader.start()
    expect((await valuesOf('keyed')).length).toBe(20)
    const changed = { ...request, records: records.slice(1) }
    await expect(stubFor(1, 'ProducerService').call('Produce', changed)).rejects.toMatchObject({
      code: 3,
    })
  })

  it('after the topic has gained partitions, also if the first attempt wrote only a part', async () => {
    const topic = 'expanded'
    const limit = (bytes: number) => ({ 'max.message.bytes': `${bytes}` })
    await client.admin.createTopic(topic, { partitions: 2, configs: limit(2_000) })
    const requestOf = (id: string, padding = 0) => ({
      topic,
      idempotencyKey: id,
      records: numbers(0, 20).map((n) => ({
        ...(n !== '19' && { key: Buffer.from(n) }),
        value: Buffer.from(`${id} ${n}`.padEnd(n === '0' ? padding : 0)),
      })),
    })
    const producers = [1, 2, 3].map((id) => stubFor(id, 'ProducerService'))
    // Retries while a change of the topic has not reached all brokers.
    const send = (request: object, producer = producers[0]) =>
      eventually('the write', () => producer?.call('Produce', request).catch(() => undefined))
    const partial = requestOf('partial', 3_000)
    await expect(producers[0]?.call('Produce', partial)).rejects.toHaveProperty('written')
    await client.admin.alterTopicConfigs(topic, limit(100_000))
    const responses = new Map<object, Message>()
    for (const count of [3, 7, 8]) {
      const [before, during] = [requestOf(`before ${count}`), requestOf(`during ${count}`)]
      responses.set(before, await send(before))
      const racing = producers.map((producer) => send(during, producer))
      await Promise.all([client.admin.createPartitions(topic, count), ...racing])
      responses.set(during, await racing[0]!)
    }
    responses.set(partial, await send(partial))
    for (const [request, response] of responses)
      for (const producer of producers) expect(await send(request, producer)).toEqual(response)
    const values = await valuesOf(topic)
    expect([values.length, new Set(values).size]).toEqual([140, 140])
  })

  it.each([
    ['too-large', { value: Buffer.alloc(3_000) }],
    ['negative-timestamp', { timestampMs: -1 }],
  ])('if a %s batch arrives after its replacement and new partitions', async (topic, invalid) => {
    await client.admin.createTopic(topic, {
      partitions: 1,
      configs: { 'max.message.bytes': '2000' },
    })
    const valid = numbers(0, 20).map((n) => ({ key: Buffer.from(n), value: Buffer.from(n) }))
    const original = { topic, idempotencyKey: 'late', records: [...valid, invalid] }
    const replacement = { ...original, partition: 0, isReplacement: true, records: valid }
    await stubFor(1, 'ProducerService').call('Produce', replacement)
    await client.admin.createPartitions(topic, 4)
    const metadata = stubFor(2, 'MetadataService')
    await eventually('broker 2 knows the new partitions', async () => {
      const { partitions } = await metadata.call('LocatePartitions', { topics: [topic] })
      return (partitions as object[]).length === 4 || undefined
    })
    const stream = stubFor(2, 'ProducerService').bidiStream('ProduceStream')
    stream.send(original)
    expect(await stream.ended).toMatchObject({ code: 3 })
    expect(await valuesOf(topic)).toEqual(numbers(0, 20))
  })

  it('across streams, in order, also while the former stream is still writing', async () => {
    await client.admin.createTopic('streamed', { partitions: 3 })
    const requests = numbers(0, 30).map((n) => ({
      topic: 'streamed',
      idempotencyKey: n,
      records: ['a', 'b', 'c'].map((key) => ({
        key: Buffer.from(key),
        value: Buffer.from(key + n),
      })),
    }))
    const [first, ...others] = await Promise.all([1, 2, 3].map((id) => streamAll(id, requests)))
    expect(others).toEqual([first, first])
    const values = await valuesOf('streamed')
    for (const key of ['a', 'b', 'c'])
      expect(values.filter((value) => value.startsWith(key))).toEqual(
        numbers(0, 30).map((n) => key + n),
      )
  })
})

async function streamAll(broker: number, requests: readonly object[]) {
  const stream = stubFor(broker, 'ProducerService').bidiStream('ProduceStream')
  stream.send(...requests)
  stream.call.end()
  const { code } = await stream.ended
  return { code, responses: stream.frames }
}

describe('a write', () => {
  const keyed = numbers(0, 60).map((n) => ({ key: Buffer.from(n), value: Buffer.from(n) }))
  const configs = { 'max.message.bytes': '2000' }
  const tooLarge = { key: Buffer.from('0'), value: Buffer.alloc(3_000) }

  it('partitions alike in a unary call, a stream, a transaction and a Kafka producer', async () => {
    const topic = 'alike'
    await client.admin.createTopic(topic, { partitions: 5 })
    const request = { topic, records: [...keyed, { key: Buffer.alloc(0) }] }
    await stubFor(1, 'ProducerService').call('Produce', request)
    await streamAll(2, [request])
    const transaction = stubFor(3, 'ProducerService').bidiStream('Transact')
    const step = { writes: [request], end: 'TRANSACTION_END_COMMIT' }
    transaction.send({ start: { transactionalId: topic } }, { step })
    await transaction.waitFor('lastOffsets', 1)
    await using producer = client.producer()
    await producer.sendAll(request.records.map(({ key }) => ({ topic, key, value: null })))
    const stored = await Array.fromAsync(
      client.consume(topic, { from: 'earliest', untilEnd: true }),
    )
    const copies = Map.groupBy(stored, ({ key, partition }) => `${key} ${partition}`)
    expect([...copies.values()].map(({ length }) => length)).toEqual(Array(61).fill(4))
  })

  it.each(['', 'key'])(
    'that fails in part says which records it wrote (key "%s")',
    async (idempotencyKey) => {
      const topic = `partial-${idempotencyKey}`
      await client.admin.createTopic(topic, { partitions: 3, configs })
      const request = { topic, idempotencyKey, records: [...keyed, tooLarge] }
      const status = await stubFor(1, 'ProducerService')
        .call('Produce', request)
        .catch((error) => error)
      const written = (await valuesOf(topic)).map(Number).sort((a, b) => a - b)
      expect(status).toMatchObject({ code: 3, reason: 'MESSAGE_TOO_LARGE', written })
      expect(status.details).toContain(`Wrote ${written.length} of 61 records`)
    },
  )

  it.each([0, undefined])(
    'with a key never overtakes a failed one in its partition (%s)',
    async (partition) => {
      const topic = `stopped-${partition}`
      await client.admin.createTopic(topic, { partitions: 5, configs })
      const { code, responses } = await streamAll(
        1,
        [keyed[1], tooLarge, keyed[2], keyed[3]].map((record, n) => ({
          topic,
          partition,
          idempotencyKey: `${n}`,
          records: [{ ...record, key: tooLarge.key }],
        })),
      )
      expect([code, await valuesOf(topic)]).toEqual([3, ['1']])
      expect(responses.slice(0, 2)).toMatchObject([
        { records: [{ offset: '0' }], errors: [] },
        {
          records: [{ offset: '-1' }],
          errors: [{ reason: 'MESSAGE_TOO_LARGE', isRetriable: false }],
        },
      ])
    },
  )

  it('replaces a rejected batch, but not a stored one, nor after the topic has grown', async () => {
    const topic = 'replaced'
    await client.admin.createTopic(topic, { partitions: 1, configs })
    const write = (idempotencyKey: string, record: unknown, isReplacement = true) =>
      stubFor(1, 'ProducerService').call('Produce', {
        topic,
        partition: 0,
        idempotencyKey,
        isReplacement,
        records: [record],
      })
    await expect(write('a', tooLarge, false)).rejects.toMatchObject({ reason: 'MESSAGE_TOO_LARGE' })
    await write('a', keyed[1])
    await expect(write('a', keyed[2])).rejects.toMatchObject({ reason: 'INVALID_REQUEST' })
    await client.admin.createPartitions(topic, 2)
    await expect
      .poll(() => write('a', keyed[1]).catch(({ details }) => details))
      .toContain('Cannot replace a rejected batch')
    expect(await valuesOf(topic)).toEqual(['1'])
  })

  it('keeps the order of a stream whose requests differ in keys and options', async () => {
    await client.admin.createTopic('mixed', { partitions: 1 })
    const requests = keyed.map((record, n) => ({
      topic: 'mixed',
      records: [record],
      idempotencyKey: n % 10 < 4 ? `${n}` : '',
      compression: n % 10 < 7 ? 'COMPRESSION_GZIP' : 'COMPRESSION_NONE',
    }))
    await streamAll(1, requests)
    expect(await valuesOf('mixed')).toEqual(numbers(0, 60))
  })
})

describe('a group member', () => {
  it('commits, pauses, resumes and seeks', async () => {
    await client.admin.createTopic('steps', { partitions: 1 })
    await write('steps', numbers(0, 10))
    const start = { group: 'steps', topics: ['steps'], manualCommit: true }
    using member = new GrpcMember(addressOf(1), start)
    await member.until('all records', () => member.values.length === 10)
    const committed = async () => (await client.admin.groups.lag('steps')).map(({ lag }) => lag)
    member.stream.send({ commit: {} })
    await member.stream.waitFor('committed')
    expect(await committed()).toEqual([0n])

    const partition = { topic: 'steps', partition: 0 }
    member.stream.send({ pause: { partitions: [partition] } }, { commit: {} })
    await member.stream.waitFor('committed', 1)
    await write('steps', numbers(10, 15))
    member.stream.send({ seek: { partition, to: { offset: 7 } } })
    const moved = await member.stream.waitFor('assigned', 1)
    expect(moved).toEqual({ partitions: [{ ...partition, offset: '7' }] })
    expect(member.values.length).toBe(10)
    member.stream.send({ resume: { partitions: [partition] } })
    await member.until('the remaining records', () => member.values.length === 18)
    expect(member.values.slice(10)).toEqual(numbers(7, 15))
    await member.leave()
    expect(await committed()).toEqual([5n])
  })

  it('shares partitions with a Kafka consumer and releases revoked partitions', async () => {
    await client.admin.createTopic('shared', { partitions: 4 })
    const start = {
      group: 'shared',
      topics: ['shared'],
      creditRecords: 10,
      processingTimeout: { seconds: 60 },
    }
    using member = new GrpcMember(addressOf(2), start, { autoProcess: false })
    await member.until('all partitions', () => member.partitions.length === 4)
    await write('shared', numbers(0, 40), 4)
    await member.until('all records', () => member.values.length === 40)

    const options = { groupId: 'shared', protocol: 'consumer', autoCommitIntervalMs: 100 } as const
    await using other = new GroupReader(client, options, 'shared')
    const { partitions, deadline } = await member.stream.waitFor('revoking')
    const remainingMs = Number((deadline as { seconds: string }).seconds) * 1000 - Date.now()
    expect(remainingMs).toBeGreaterThan(30_000)
    expect(remainingMs).toBeLessThanOrEqual(60_000)
    // One revoked partition is partly processed; the other is released unprocessed.
    const [first, second] = partitions as { partition: number }[]
    const batch = member.batches.find(({ partition }) => partition === first?.partition)
    if (batch !== undefined) member.process(batch, 1)
    member.stream.send({ released: { partitions: [first, second] } })
    await other.until('an assignment', () => other.partitions.length === 2)
    const unread = member.batches.filter(({ partition }) => other.partitions.includes(partition))
    const released = unread.flatMap(({ records }) => records.map(({ value }) => Number(value)))
    const processed = Number(batch?.records[0]?.value)
    await other.until('the unprocessed records', () => other.values.length === released.length - 1)
    expect([...other.values].sort()).toEqual(released.filter((value) => value !== processed).sort())

    for (const pending of member.batches) member.process(pending)
    member.autoProcess = true
    await write('shared', numbers(40, 80), 4)
    const newValues = () => [...member.values.slice(40), ...other.values.slice(released.length - 1)]
    await other.until('all new records', () => newValues().length >= 40)
    expect(
      newValues()
        .map(Number)
        .sort((a, b) => a - b),
    ).toEqual(numbers(40, 80).map(Number))
    await member.leave()
  })

  it('is removed when it sends frames but makes no progress', async () => {
    await client.admin.createTopic('slow', { partitions: 1 })
    await write('slow', numbers(0, 3))
    const start = { group: 'slow', topics: ['slow'], processingTimeout: { seconds: 1 } }
    using member = new GrpcMember(addressOf(1), { ...start, memberId: 'a' }, { autoProcess: false })
    using _chatter = setInterval(() => member.stream.send({ resume: {} }), 100)
    const details = expect.stringContaining('no progress for 1000 ms')
    expect(await member.stream.ended).toMatchObject({ code: 10, details })
    expect((await client.admin.groups.describe('slow')).members).toEqual([])
  })

  it('keeps its assignment, and fences its former stream, when it reopens on another broker', async () => {
    await client.admin.createTopic('moved', { partitions: 2 })
    const offsets = [0, 1].map((partition) => ({ topic: 'moved', partition, offset: 0 }))
    await stubFor(1, 'ConsumerService').call('CommitOffsets', { group: 'moved', offsets })
    const { coordinator } = await client.admin.groups.describe('moved')
    const [first, second] = cluster.brokers.filter(({ id }) => id !== coordinator)
    const start = { group: 'moved', topics: ['moved'], memberId: 'a' }
    using member = new GrpcMember(addressOf(first?.id ?? 0), start)
    using otherMember = new GrpcMember(addressOf(second?.id ?? 0), { ...start, memberId: 'b' })
    await member.until(
      'one partition per member',
      () => member.partitions.length === 1 && otherMember.partitions.length === 1,
    )
    await first?.kill()
    expect(await member.stream.ended).toMatchObject({ code: 14 })
    using moved = new GrpcMember(addressOf(second?.id ?? 0), start)
    await moved.until('an assignment', () => moved.partitions.length > 0)
    expect(moved.partitions).toEqual(member.partitions)
    await first?.start()

    const assignmentCount = otherMember.stream.all('assigned').length
    using retried = new GrpcMember(addressOf(first?.id ?? 0), start)
    await retried.until('an assignment', () => retried.partitions.length > 0)
    expect(retried.partitions).toEqual(member.partitions)
    expect(await moved.stream.ended).toMatchObject({ code: 10, reason: 'FENCED_INSTANCE_ID' })
    await write('moved', numbers(0, 10), 2)
    const read = () => [retried.values.length, otherMember.values.length]
    await retried.until('five records per member', () => read().every((count) => count === 5))
    expect(otherMember.stream.all('assigned').length).toBe(assignmentCount)
  })
})

it('records are written exactly once across repeated leader changes', async () => {
  const topicPartition = { topic: 'reassigned', partition: 0 }
  await client.admin.createTopic('reassigned', { partitions: 1, replicas: 3 })
  const producers = [1, 2, 3].map((broker) => stubFor(broker, 'ProducerService'))
  const written: string[] = []
  let isDone = false
  const write = async (writer: number) => {
    for (let count = 0; !isDone; count++) {
      const value = `${writer}: ${count}`
      const records = [{ value: Buffer.from(value) }]
      await producers[writer % 3]?.call('Produce', { topic: 'reassigned', records })
      written.push(value)
    }
  }
  const writers = Array.from({ length: 12 }, (_, writer) => write(writer))
  for (let round = 0; round < roundCount({ short: 6, extended: 12 }); round++) {
    const replicas = [0, 1, 2].map((index) => ((round + index) % 3) + 1)
    await client.admin.partitions.reassign(topicPartition, replicas)
    await client.admin.partitions.elect('preferred', [topicPartition])
  }
  isDone = true
  await Promise.all(writers)
  expect((await valuesOf('reassigned')).toSorted()).toEqual(written.toSorted())
})

it('a deadline aborts a pending fetch', async () => {
  await client.admin.createTopic('empty', { partitions: 1 })
  const fetch = { topic: 'empty', maxWait: { seconds: 20 } }
  const startMs = performance.now()
  const deadlineExceeded = { code: 4 }
  await expect(stubFor(1, 'ConsumerService').call('Fetch', fetch, 300)).rejects.toMatchObject(
    deadlineExceeded,
  )
  expect(performance.now() - startMs).toBeLessThan(10_000)
})

it('a fetch is not blocked by a pending produce', async () => {
  await client.admin.createTopic('slowly', { partitions: 1 })
  await write('slowly', ['first'])
  const leader = (await client.topic('slowly')).partitions[0]?.leader ?? 0
  const [follower] = cluster.others(cluster.broker(leader))
  await follower?.pause()
  try {
    const order: string[] = []
    const request = { topic: 'slowly', records: [{ value: Buffer.from('second') }] }
    const writing = stubFor(leader, 'ProducerService').call('Produce', request, 60_000)
    const written = writing.then(() => order.push('written'))
    for (const label of ['read', 'read again']) {
      await stubFor(leader, 'ConsumerService').call('Fetch', { topic: 'slowly' })
      order.push(label)
    }
    await written
    expect(order).toEqual(['read', 'read again', 'written'])
  } finally {
    await follower?.resume()
  }
  // While the client takes that broker for fenced, it abandons its requests to it.
  await eventually('the follower is in sync again', async () => {
    const [partition] = await client.admin.partitions.list(['slowly']).catch(() => [])
    return partition?.isr.length === 3 || undefined
  })
})

it('a produce is not blocked by a stalled partition', async () => {
  const { partitions } = client.admin
  const [stuck, healthy] = [0, 1].map((partition) => ({ topic: 'apart', partition }))
  const configs = { 'min.insync.replicas': '1' }
  await client.admin.createTopic('apart', { partitions: 2, replicas: 2, configs })
  // Both partitions have the same leader but different followers.
  await partitions.reassign(stuck!, [1, 2])
  await partitions.reassign(healthy!, [1, 3])
  await eventually('broker 1 leads both partitions', async () => {
    await partitions.elect('preferred', null)
    const listed = await partitions.list(['apart'])
    const isReady = listed.every(({ leader, isr }) => leader === 1 && isr.length === 2)
    return (isReady && listed.every(({ removing }) => removing.length === 0)) || undefined
  })
  const order: string[] = []
  const produce = async (label: string, topicPartition = healthy) => {
    const request = { ...topicPartition, records: [{ value: Buffer.from(label) }] }
    await stubFor(1, 'ProducerService').call('Produce', request, 60_000)
    order.push(label)
  }
  await Promise.all([produce('before', stuck), produce('before')])
  await cluster.broker(2).pause()
  try {
    const writing = produce('stuck', stuck)
    await produce('healthy')
    await produce('healthy again')
    await writing
    expect(order.slice(2)).toEqual(['healthy', 'healthy again', 'stuck'])
  } finally {
    await cluster.broker(2).resume()
  }
})
