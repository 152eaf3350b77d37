// Whatever comes over gRPC: clear answers, bounded memory, and others do not notice.
import * as grpc from '@grpc/grpc-js'
import { type Client, connect, type Producer } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { memory } from '../../packages/cli/src/process-usage.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { GrpcMember } from '../support/grpc-member.ts'
import { GrpcStub, methodsOf, type ServiceName } from '../support/grpc-stub.ts'

/** 1 GB in all, for which the broker would take 2 GB. */
const largeMessages = 60
const floodMegabytesMax = 1_200
const streams = 10_000
const streamsMax = 100
const connections = 5
/** Of the broker, while all of them come at once; it would be 7 GB if it served them. */
const growthMegabytesMax = 500
/** Of 100 MB in all. */
const batches = 100

let broker: BrokerProcess
let client: Client
let producer: Producer
let reader: GrpcStub
const stubs = new DisposableStack()

beforeAll(async () => {
  const settings = ['naru.grpc.listeners=127.0.0.1:0', `naru.grpc.max.streams=${streamsMax}`]
  broker = await BrokerProcess.start([...settings, 'auto.create.topics.enable=false'])
  client = await connect(broker.bootstrap)
  for (const topic of ['others', 'known', 'backlog']) {
    await client.admin.createTopic(topic, { partitions: 1 })
  }
  producer = client.producer()
  reader = stubOf('ConsumerService')
  const records = Array.from({ length: 1_000 }, () => ({ value: Buffer.alloc(1_000, 'x') }))
  for (let written = 0; written < batches; written++) {
    await producer.sendTogether({ topic: 'backlog', partition: 0 }, records)
  }
})

afterAll(async () => {
  stubs.dispose()
  await client?.[Symbol.asyncDispose]()
  await broker?.[Symbol.asyncDispose]()
})

const stubOf = (service: ServiceName) => stubs.use(new GrpcStub(broker.grpcAddress, service))

/** One writes over Kafka, another one reads that over gRPC, and the broker has found no fault of its own. */
async function othersAreWell(): Promise<void> {
  const { offset } = await producer.send({ topic: 'others', value: 'fine' })
  const { records } = await reader.call(
    'Fetch',
    { topic: 'others', offset: String(offset) },
    60_000,
  )
  expect(records).toMatchObject([{ value: Buffer.from('fine') }])
  const loud = broker.log.split('\n').filter((line) => /"level":[56]0/.test(line))
  expect(loud).toEqual([])
}

type Method = grpc.MethodDefinition<object, object> & {
  readonly requestType?: { readonly type: { readonly name: string } }
}

const asItIs = (bytes: Buffer) => bytes

/** Sends bytes as messages and ends its side. */
function send(stub: GrpcStub, method: Method, messages: readonly Buffer[], deadlineMs = 1_000) {
  const { path, requestStream, responseStream } = method
  const { client: raw } = stub
  const [first] = messages as [Buffer]
  const metadata = new grpc.Metadata()
  const options = { deadline: Date.now() + deadlineMs }
  const begin = () => {
    if (requestStream) {
      const call = raw.makeBidiStreamRequest(path, asItIs, asItIs, metadata, options)
      for (const message of messages) call.write(message)
      call.end()
      return call.resume()
    }
    return responseStream
      ? raw.makeServerStreamRequest(path, asItIs, asItIs, first, metadata, options).resume()
      : raw.makeUnaryRequest(path, asItIs, asItIs, first, metadata, options, () => {})
  }
  return new Promise<grpc.StatusObject>((resolve) => {
    const call = begin() as grpc.ClientUnaryCall
    call.on('status', resolve).on('error', () => {})
  })
}

const start = { group: 'g', topics: ['known'] }
const numbered = { producerId: '5', producerEpoch: 32_768 }

it.each<[string, ServiceName, string, readonly object[], number]>([
  ['a second start', 'ProducerService', 'ProduceStream', [{ start: {} }, { start: {} }], 3],
  ['a large epoch', 'ProducerService', 'ProduceStream', [{ start: numbered }], 3],
  ['no start', 'ConsumerService', 'Consume', [{ commit: {} }], 3],
  ['another start', 'ConsumerService', 'Consume', [{ start }, { start }], 3],
  ['16 MB', 'ConsumerService', 'Consume', [{ start: { group: 'x'.repeat(16 << 20) } }], 8],
])('%s is refused', async (_, service, method, frames, code) => {
  const stream = stubOf(service).talk(method)
  stream.say(...frames)
  expect(await stream.ended).toMatchObject({ code })
})

it('a message of millions of records is refused before it fills the memory', async () => {
  const { ProduceStream } = methodsOf('ProducerService')
  const records = Buffer.alloc(8 << 20).fill(Buffer.from([0x22, 0]))
  const head = Buffer.from([0x12, 0x80, 0x80, 0x80, 0x04])
  const before = memory(broker.pid).peakMb
  const messages = [Buffer.concat([head, records])]
  const status = await send(stubOf('ProducerService'), ProduceStream as Method, messages, 20_000)
  expect(status).toMatchObject({ code: grpc.status.INVALID_ARGUMENT })
  expect(memory(broker.pid).peakMb - before).toBeLessThan(200)
})

it('messages of 16 MB that all come at once do not fill the memory', async () => {
  const { Produce } = methodsOf('ProducerService')
  const before = memory(broker.pid).residentMb
  const value = Buffer.alloc((16 << 20) - 100)
  const message = (Produce as Method).requestSerialize({ topic: 'known', records: [{ value }] })
  const senders = Array.from({ length: largeMessages }, () => stubOf('ProducerService'))
  const sending = senders.map((stub) => send(stub, Produce as Method, [message], 100_000))
  await othersAreWell()
  const codes = new Set((await Promise.all(sending)).map(({ code }) => code))
  // Those that it has taken are too large for the topic.
  expect(codes).toEqual(new Set([grpc.status.RESOURCE_EXHAUSTED, grpc.status.INVALID_ARGUMENT]))
  expect(memory(broker.pid).peakMb - before).toBeLessThan(floodMegabytesMax)
}, 120_000)

it(`of ${streams} streams that nobody reads the broker serves ${streamsMax}`, async () => {
  const before = memory(broker.pid).residentMb
  const readers = Array.from({ length: connections }, () => stubOf('ConsumerService'))
  const position = { earliest: {} }
  let refused = 0
  const open = Array.from({ length: streams }, (_, index) => {
    const reader = readers[index % connections] as GrpcStub
    const isTail = index % 2 === 0
    const call = isTail
      ? reader.begin('Tail', { topic: 'backlog', position })
      : reader.begin('Consume')
    call.on('error', () => {})
    call.on('status', ({ code }) => {
      if (code === grpc.status.RESOURCE_EXHAUSTED) refused++
    })
    const group = `unread ${index}`
    if (!isTail) call.write({ start: { group, topics: ['backlog'], orElse: position } })
    return call
  })
  await eventually('the others are refused', async () => {
    await othersAreWell()
    return refused === streams - streamsMax || undefined
  })
  for (let round = 0; round < 5; round++) await othersAreWell()
  expect(memory(broker.pid).residentMb - before).toBeLessThan(growthMegabytesMax)

  for (const call of open) call.cancel()
  await eventually('there is room again', async () => {
    const { code } = await stubOf('ConsumerService').read('Tail', {
      topic: 'known',
      untilEnd: true,
    }).ended
    return code === grpc.status.OK || undefined
  })
}, 120_000)

it('a slow consumer of a long backlog costs the broker a small buffer', async () => {
  const before = memory(broker.pid).residentMb
  const slow = { group: 'slow', topics: ['backlog'], creditBytes: 10_000 }
  using member = new GrpcMember(broker.grpcAddress, slow, { isAtWork: false })
  let done = 0
  const timer = setInterval(() => {
    const batch = member.batches[done]
    if (batch === undefined) return
    member.process(batch)
    done++
  }, 50)
  await member.until('some records', () => done >= 20)
  clearInterval(timer)
  expect(member.batches.length).toBeLessThanOrEqual(done + 1)
  expect(memory(broker.pid).residentMb - before).toBeLessThan(50)
})
