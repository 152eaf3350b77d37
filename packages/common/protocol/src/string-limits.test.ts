import { ByteReader, ByteWriter, DecodeError } from '@naru/base'
import { maxStringBytes } from '@naru/model'
import { expect, it } from 'vitest'
import { apis } from './apis/index.ts'
import { readRequestHeader } from './request-header.ts'

function decodeGroupId(bytes: Buffer): string | undefined {
  const writer = new ByteWriter()
  writer.unsignedVarint(2)
  writer.unsignedVarint(bytes.length + 1)
  writer.bytes(bytes)
  writer.unsignedVarint(0)
  return apis.deleteGroups.decodeRequest(new ByteReader(writer.finish()), 2).groupsNames[0]
}

it('accepts only request strings that every version can encode again', () => {
  expect(decodeGroupId(Buffer.alloc(maxStringBytes, 'a'))).toHaveLength(maxStringBytes)
  expect(() => decodeGroupId(Buffer.alloc(maxStringBytes + 1, 'a'))).toThrow(DecodeError)
  expect(decodeGroupId(Buffer.alloc(10_922, 0xff))).toHaveLength(10_922)
  expect(() => decodeGroupId(Buffer.alloc(10_923, 0xff))).toThrow(DecodeError)
})

it('rejects a client id that cannot be encoded again', () => {
  const header = Buffer.alloc(10 + 12_000, 0xff)
  header.writeInt16BE(12_000, 8)
  expect(() => readRequestHeader(new ByteReader(header))).toThrow(/at most 32767 bytes/)
})

it('truncates an error message that quotes the longest name', () => {
  const name = 'a'.repeat(maxStringBytes)
  const results = [{ name, errorCode: 3, errorMessage: `Topic ${name} does not exist` }]
  const writer = new ByteWriter()
  apis.createPartitions.encodeResponse(writer, 0, { throttleTimeMs: 0, results })
  const response = apis.createPartitions.decodeResponse(new ByteReader(writer.finish()), 0)
  expect(response.results[0]?.errorMessage).toMatch(/^Topic a+$/)
})
