import { loadSync, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader'
import { isError } from '@naru/model'
import { protoDirectory } from '@naru/proto'
import { countElements, shapeOf } from '@naru/rpc'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { consumerCodecs, producerCodecs } from '../data/record-codecs.ts'
import { withValidatingDecoder } from './request-decoder.ts'
import type { MethodCodecs } from './service.ts'

const files = ['naru/v1/consumer.proto', 'naru/v1/producer.proto']
const definitions = loadSync(files, { includeDirs: [protoDirectory] })
const consumer = definitions['naru.v1.ConsumerService'] as ServiceDefinition
const producer = definitions['naru.v1.ProducerService'] as ServiceDefinition
const { Tail, Consume } = consumer
const elementsIn = (method: MethodDefinition<object, object> | undefined, message: object) =>
  countElements(
    method!.requestSerialize(message),
    shapeOf(definitions, `naru.v1.${method!.requestType.type['name' as never]}`),
  )

it('counts strings, nested messages and packed numbers', () => {
  expect(elementsIn(Tail, { topic: 't', limit: 5, partitions: [1, 2, 300] })).toBe(1 + 4)
  const offsets = [{ topic: 't', partition: 1 }, { topic: 'u' }, {}]
  expect(elementsIn(Consume, { processed: { offsets } })).toBe(1 + 3 + 2)
  expect(elementsIn(Consume, { start: { processingTimeout: { seconds: 1 }, group: 'g' } })).toBe(3)
})

it('rejects elements that a wrong wire type would hide from the count', () => {
  const { requestDeserialize } = withValidatingDecoder(Consume!, definitions)
  // start { topics: '' }, with topics tagged as a varint.
  expect(requestDeserialize(Buffer.from([0x0a, 2, 0x10, 0]))).toMatchObject({
    name: 'INVALID_REQUEST',
  })
})

it('decodes or rejects arbitrary bytes', async () => {
  const { requestDeserialize } = withValidatingDecoder(Consume!, definitions)
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
      expect(requestDeserialize(Buffer.from(bytes))).toBeTypeOf('object')
    }),
  )
})

it('rejects a message with too many elements, and a malformed message', () => {
  const read = (withValidatingDecoder(Consume!, definitions) as typeof Consume)!.requestDeserialize
  const rejection = { name: 'INVALID_REQUEST' }
  const oversized = { processed: { offsets: new Array(100_001).fill({}) } }
  expect(read(Consume!.requestSerialize(oversized))).toMatchObject(rejection)
  expect(read(Buffer.from([0x0a, 100]))).toMatchObject(rejection)
  expect(read(Consume!.requestSerialize({ commit: {} }))).toMatchObject({ commit: {} })
})

it.each<[string, object, string]>([
  ['Tail', { topic: 'text' }, 'topic'],
  ['Consume', { start: { group: 'g', topics: ['a', 'text'] } }, 'start.topics'],
  ['Consume', { processed: { offsets: [{ topic: 'text' }] } }, 'processed.offsets.topic'],
  ['Produce', { idempotencyKey: 'text' }, 'idempotency_key'],
  ['Produce', { topic: 't', records: [{ headers: [{ name: 'text' }] }] }, 'records.headers.name'],
  ['ProduceStream', { topic: 'text' }, 'topic'],
])('rejects invalid UTF-8 in a %s request and names the field: %j', (name, request, field) => {
  const codecs: Record<string, MethodCodecs> = { ...consumerCodecs, ...producerCodecs }
  const customCodec = codecs[name]?.request
  const method = { ...consumer, ...producer }[name] as MethodDefinition<object, object>
  const { requestDeserialize: read } = withValidatingDecoder(method, definitions, customCodec)
  const bytes = method.requestSerialize(request)
  expect(isError(read(bytes))).toBe(false)
  bytes.write('\xc3(', bytes.indexOf('text'), 'latin1')
  expect(read(bytes)).toMatchObject({ name: 'INVALID_REQUEST', details: { field } })
})

it('counts unpacked numbers', () => {
  const shape = shapeOf(definitions, 'naru.v1.TailRequest')
  expect(countElements(Buffer.from('100010001000', 'hex'), shape)).toBe(3)
})

it.each([
  ['a number with the wire type of a message', '2a00'],
  ['an overlong tag', '9a808080800000'],
  ['a 32-bit varint of six bytes', '10808080808000'],
  ['a packed varint that overruns its field', '120180'],
  ['a field that overruns its message', '1a020a7f'],
  ['a group', '7b7c'],
])('does not let elements hide behind %s', (_, hex) => {
  const shape = shapeOf(definitions, 'naru.v1.TailRequest')
  expect(() => countElements(Buffer.from(hex, 'hex'), shape)).toThrow()
})
