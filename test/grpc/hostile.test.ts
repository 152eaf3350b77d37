// Hostile gRPC traffic gets clear errors, uses bounded memory and does not affect other clients.
import * as grpc from '@grpc/grpc-js'
import { residentMb } from '@naru/bench'
import { type Client, connect, type Producer } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { GrpcMember } from '../support/grpc-member.ts'
import { GrpcStub, methodsOf, type ServiceName } from '../support/grpc-stub.ts'
import { memory } from '../support/process-memory.ts'
import { isExtended } from '../support/run-length.ts'

/** 1 GB in total, which would cost the broker 2 GB without a limit. */
const largeMessages = 60
const maxFloodMegabytes = 1_200
const streams = isExtended ? 10_000 : 2_000
const maxStreams = 100
const connections = 5
/**
 * The allowed broker memory growth during the stream flood. Serving 1,000 streams needs 700 MB.
 */
const maxGrowthMegabytes = 500
/** 100 MB in total. */
const batches = 100

let broker: BrokerProcess
let client: Client
let producer: Producer
let reader: GrpcStub
const stubs = new DisposableStack()

beforeAll(async () => {
  const settings = ['naru.grpc.listeners=127.0.0.1:0', `naru.grpc.max.streams=${maxStreams}`]
  broker = await BrokerProcess.start([...settings, 'auto.create.topics.enable=false'])
  client = await connect(broker.bootstrap)
  for (const topic of ['others', 'known', 'backlog']) {
    await client.admin.createTopic(topic, { partitions: 1 })
  }
  producer = client.producer()
  reader = stubOf('ConsumerService')
  const records = Array.from({ length: 1_000 }, () => ({ value: Buffer.alloc(1_000, 'x') }))
  for (let written = 0; written < batches; written++) {
    await producer.sendBatch({ topic: 'backlog', partition: 0 }, records)
  }
})

afterAll(async () => {
  stubs.dispose()
  await client?.[Symbol.asyncDispose]()
  await broker?.[Symbol.asyncDispose]()
})

const stubOf = (service: ServiceName) => stubs.use(new GrpcStub(broker.grpcAddress, service))

/** Checks that a Kafka produce and a gRPC fetch succeed and that the broker logged no errors. */
async function expectHealthy(): Promise<void> {
  const { offset } = await producer.send({ topic: 'others', value: 'fine' })
  const { records } = await reader.call(
    'Fetch',
    { topic: 'others', offset: String(offset) },
    60_000,
  )
  expect(records).toMatchObject([{ value: Buffer.from('fine') }])
  const errors = broker.log.split('\n').filter((line) => /"level":[56]0/.test(line))
  expect(errors).toEqual([])
}

type Method = grpc.MethodDefinition<object, object> & {
  readonly requestType?: { readonly type: { readonly name: string } }
}

const identity = (bytes: Buffer) => bytes

/** Sends raw messages and half-closes the call. */
function send(stub: GrpcStub, method: Method, messages: readonly Buffer[], deadlineMs = 1_000) {
  const { path, requestStream, responseStream } = method
  const { client: raw } = stub
  const [first] = messages as [Buffer]
  const metadata = new grpc.Metadata()
  const options = { deadline: Date.now() + deadlineMs }
  const startCall = () => {
    if (requestStream) {
      const call = raw.makeBidiStreamRequest(path, identity, identity, metadata, options)
      for (const message of messages) call.write(message)
      call.end()
      return call.resume()
    }
    return responseStream
      ? raw.makeServerStreamRequest(path, identity, identity, first, metadata, options).resume()
      : raw.makeUnaryRequest(path, identity, identity, first, metadata, options, () => {})
  }
  return new Promise<grpc.StatusObject>((resolve) => {
    const call = startCall() as grpc.ClientUnaryCall
    call.on('status', resolve).on('error', () => {})
  })
}

const start = { group: 'g', topics: ['known'] }

it.each<[string, ServiceName, string, readonly object[], number]>([
  ['a request without a topic', 'ProducerService', 'ProduceStream', [{}], 3],
  ['a missing start frame', 'ConsumerService', 'Consume', [{ commit: {} }], 3],
  ['a second Consume start frame', 'ConsumerService', 'Consume', [{ start }, { start }], 3],
  [
    'a 16 MB group id',
    'ConsumerService',
    'Consume',
    [{ start: { group: 'x'.repeat(16 << 20) } }],
    8,
  ],
])('rejects %s', async (_, service, method, frames, code) => {
  const stream = stubOf(service).bidiStream(method)
  stream.send(...frames)
  expect(await stream.ended).toMatchObject({ code })
})

it('rejects a message with millions of records before it exhausts memory', async () => {
  const { ProduceStream } = methodsOf('ProducerService')
  const records = Buffer.alloc(8 << 20).fill(Buffer.from([0x1a, 0]))
  const before = (await memory(broker.pid)).peakMb
  const messages = [records]
  const status = await send(stubOf('ProducerService'), ProduceStream as Method, messages, 20_000)
  expect(status).toMatchObject({ code: grpc.status.INVALID_ARGUMENT })
  expect((await memory(broker.pid)).peakMb - before).toBeLessThan(200)
})

it('concurrent 16 MB messages do not exhaust memory', async () => {
  const { Produce } = methodsOf('ProducerService')
  const before = await residentMb(broker.pid)
  const value = Buffer.alloc((16 << 20) - 100)
  const message = (Produce as Method).requestSerialize({ topic: 'known', records: [{ value }] })
  const senders = Array.from({ length: largeMessages }, () => stubOf('ProducerService'))
  const sending = senders.map((stub) => send(stub, Produce as Method, [message], 100_000))
  await expectHealthy()
  const codes = new Set((await Promise.all(sending)).map(({ code }) => code))
  // The admitted messages exceed the topic's size limit.
  expect(codes).toEqual(new Set([grpc.status.RESOURCE_EXHAUSTED, grpc.status.INVALID_ARGUMENT]))
  expect((await memory(broker.pid)).peakMb - before).toBeLessThan(maxFloodMegabytes)
}, 120_000)

it(`admits only ${maxStreams} of ${streams} unread streams`, async () => {
  const before = await residentMb(broker.pid)
  const readers = Array.from({ length: connections }, () => stubOf('ConsumerService'))
  const position = { earliest: {} }
  let rejected = 0
  const calls = Array.from({ length: streams }, (_, index) => {
    const reader = readers[index % connections] as GrpcStub
    const isTail = index % 2 === 0
    const call = isTail
      ? reader.openStream('Tail', { topic: 'backlog', position })
      : reader.openStream('Consume')
    call.on('error', () => {})
    call.on('status', ({ code }) => {
      if (code === grpc.status.RESOURCE_EXHAUSTED) rejected++
    })
    const group = `unread ${index}`
    if (!isTail) call.write({ start: { group, topics: ['backlog'], autoOffsetReset: position } })
    return call
  })
  const areRejected = async () => {
    await expectHealthy()
    return rejected === streams - maxStreams || undefined
  }
  // The streams keep both processes busy, which takes over a minute on a loaded machine.
  await eventually(() => `the excess streams are rejected (${rejected} are)`, areRejected, 240_000)
  for (let round = 0; round < 5; round++) await expectHealthy()
  expect((await residentMb(broker.pid)) - before).toBeLessThan(maxGrowthMegabytes)

  for (const call of calls) call.cancel()
  await eventually('new streams are admitted again', async () => {
    const { code } = await stubOf('ConsumerService').serverStream('Tail', {
      topic: 'known',
      untilEnd: true,
    }).ended
    return code === grpc.status.OK || undefined
  })
}, 360_000)

it('a slow consumer with a large backlog uses bounded broker memory', async () => {
  const before = await residentMb(broker.pid)
  const slow = { group: 'slow', topics: ['backlog'], creditRecords: 1 }
  using member = new GrpcMember(broker.grpcAddress, slow, { autoProcess: false })
  let processed = 0
  const timer = setInterval(() => {
    const batch = member.batches[processed]
    if (batch === undefined) return
    member.process(batch)
    processed++
  }, 50)
  await member.until('some records', () => processed >= 20)
  clearInterval(timer)
  expect(member.batches.length).toBeLessThanOrEqual(processed + 1)
  expect((await residentMb(broker.pid)) - before).toBeLessThan(50)
})
