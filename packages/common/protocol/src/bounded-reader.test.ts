import { ByteWriter } from '@naru/base'
import { expect, it } from 'vitest'
import { BoundedReader } from './bounded-reader.ts'
import { apis } from './index.ts'
import { readHeaderTags } from './request-header.ts'

function decode(topics: number, nameBytes: number, partitions: number) {
  const topic = { name: 'n'.repeat(nameBytes), partitionIndexes: Array(partitions).fill(0) }
  const writer = new ByteWriter()
  apis.describeProducers.encodeRequest(writer, 0, { topics: Array(topics).fill(topic) })
  return () => apis.describeProducers.decodeRequest(new BoundedReader(writer.finish()), 0)
}

it('limits the elements of all arrays together', () => {
  expect(decode(99, 249, 1_000)).not.toThrow()
  expect(decode(100, 1, 1_000)).toThrow('at most 100000 elements')
})

it('limits strings, and their repetition per element', () => {
  expect(decode(1_000, 20_000, 0)).toThrow('at most 100000 elements')
  expect(decode(1, 20_000, 2_000)).toThrow('too long')
})

it('limits tagged fields in the header and in the body', () => {
  const manyTags = [0xff, 0xff, 0x7f]
  expect(() => readHeaderTags(new BoundedReader(Buffer.from(manyTags)))).toThrow('at most')
  const body = new BoundedReader(Buffer.from([1, ...manyTags]))
  expect(() => apis.describeProducers.decodeRequest(body, 0)).toThrow('at most')
})
