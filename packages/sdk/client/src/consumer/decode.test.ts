import { crc32c } from '@naru/base'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { decodeChunks } from './decode.ts'

const start = { topic: 't', partition: 0, offset: 0n }

function data(baseOffset: bigint, producerId: bigint): Buffer {
  const record = { key: null, value: Buffer.from('v'), headers: [], timestamp: 0n }
  return encodeBatch([record], { baseOffset, producerId, isTransactional: true })
}

function marker(baseOffset: bigint, producerId: bigint): Buffer {
  const batch = data(baseOffset, producerId)
  const transactionalControl = 0x30
  batch.writeInt16BE(transactionalControl, 21)
  batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
  return batch
}

it('skips aborted transactions and markers, and advances past them', () => {
  const log = [
    data(0n, 1n),
    data(1n, 2n),
    marker(2n, 1n),
    data(3n, 1n),
    marker(4n, 2n),
    data(5n, 2n),
    marker(6n, 1n),
    marker(7n, 2n),
  ]
  const aborted = [
    { producerId: 2n, firstOffset: 5n },
    { producerId: 1n, firstOffset: 0n },
  ]
  const cursor = { ...start }
  const records = [...decodeChunks(cursor, Buffer.concat(log), aborted)].flatMap(
    (chunk) => chunk.records,
  )
  expect(records.map(({ offset }) => offset)).toEqual([1n, 3n])
  expect(cursor.offset).toBe(8n)
})

it('delivers the batches before a corrupt one, then fails', () => {
  const bytes = Buffer.concat([data(0n, 1n), data(1n, 1n)])
  bytes.write('w', bytes.lastIndexOf('v'))
  const batches = decodeChunks({ ...start }, bytes, [])
  expect(batches.next().value?.records).toHaveLength(1)
  expect(() => batches.next()).toThrow(/at offset 1: .*CORRUPT_MESSAGE/)
})
