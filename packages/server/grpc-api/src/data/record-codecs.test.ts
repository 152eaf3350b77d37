import { Client, credentials, Server, ServerCredentials } from '@grpc/grpc-js'
import { loadSync, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader'
import { protoDirectory } from '@naru/proto'
import { afterAll, expect, it } from 'vitest'
import { consumerCodecs } from './record-codecs.ts'

const definitions = loadSync('naru/v1/consumer.proto', {
  includeDirs: [protoDirectory],
  longs: String,
})
const service = definitions['naru.v1.ConsumerService'] as ServiceDefinition
const consume = service['Consume'] as MethodDefinition<object, object>
const { request, response } = consumerCodecs['Consume']!
const cleanups = new DisposableStack()

afterAll(() => cleanups.dispose())

it('decodes processed frames and leaves other frames to the default codec', () => {
  const large = 2n ** 63n - 1n
  const offsets = [
    { topic: 't', partition: 1, offset: 5n },
    { topic: 'u', partition: 0, offset: large },
  ]
  const stringOffsets = offsets.map((entry) => ({ ...entry, offset: String(entry.offset) }))
  const read = (frame: object) => request!(consume.requestSerialize(frame))
  expect(read({ processed: { offsets: stringOffsets } })).toEqual({ processed: { offsets } })
  expect(read({ start: { group: 'g', topics: ['t'] } })).toBeUndefined()
  expect(read({ commit: {} })).toBeUndefined()
})

it('a Tail message that is serialized keeps no records alive', () => {
  const message = {
    batch: { topic: 't', partition: 0, records: Buffer.from('abc') },
    cursor: '',
    cursorUpdates: [],
  }
  expect(String(consumerCodecs.Tail.response(message))).toContain('abc')
  expect(message.batch.records).toBeUndefined()
})

it('delivers messages intact although they are encoded into a reused buffer', async () => {
  const batches = ['a', 'b', 'c'].map((letter, partition) => {
    const packed = {
      baseOffset: 0n,
      index: [Buffer.alloc(0)],
      data: [Buffer.alloc(100_000, letter)],
    }
    return { batch: { topic: 't', partition, origin: 'o', packed } }
  })
  const expected = ['a', 'b', 'c'].map((letter) => letter.repeat(100_000))
  const server = new Server()
  cleanups.defer(() => server.forceShutdown())
  const send = (call: { write(message: object): unknown; end(): void }) => {
    for (const entry of batches) call.write(entry)
    call.end()
  }
  const encode = (message: object) => response!(message) as Buffer
  server.register('/test/Read', send, encode, (bytes: Buffer) => bytes, 'serverStream')
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    )
  })
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure())
  cleanups.defer(() => client.close())
  const call = client.makeServerStreamRequest(
    '/test/Read',
    (bytes: Buffer) => bytes,
    consume.responseDeserialize,
    Buffer.alloc(0),
  )
  const values: string[] = []
  for await (const { batch } of call) values.push(String(batch.packed.data))
  expect(values).toEqual(expected)
})
