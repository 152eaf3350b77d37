import { crc32c } from '@naru/base'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { decodeChunks, decodeMergedChunks } from './decode.ts'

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

const decoders = [{ decode: decodeChunks }, { decode: decodeMergedChunks }]

it.each(decoders)('$decode.name advances past aborted transactions and markers', ({ decode }) => {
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
  const records = [...decode(cursor, Buffer.concat(log), aborted)].flatMap((chunk) => chunk.records)
  expect(records.map(({ offset }) => offset)).toEqual([1n, 3n])
  expect(cursor.offset).toBe(8n)
})

it.each(decoders)('$decode.name delivers the batches before a corrupt one', ({ decode }) => {
  const bytes = Buffer.concat([data(0n, 1n), data(1n, 1n)])
  bytes.write('w', bytes.lastIndexOf('v'))
  const batches = decode({ ...start }, bytes, [])
  expect(batches.next().value?.records).toHaveLength(1)
  expect(() => batches.next()).toThrow(/at offset 1: .*CORRUPT_MESSAGE/)
})

it('merges the batches of one leader epoch, and keeps the position before them', () => {
  const record = { key: null, value: null, headers: [], timestamp: 0n }
  const log = [1, 1, 1, 2, 2].map((leaderEpoch, index) =>
    encodeBatch([record], { baseOffset: BigInt(index), leaderEpoch }),
  )
  const cursor = { ...start }
  const chunks = decodeMergedChunks(cursor, Buffer.concat(log), [])
  expect(chunks.next().value).toMatchObject({ leaderEpoch: 1, records: [{}, {}, {}] })
  expect(cursor.offset).toBe(0n)
  expect([...chunks]).toMatchObject([{ leaderEpoch: 2, records: [{}, {}] }])
  expect(cursor).toMatchObject({ offset: 5n, leaderEpoch: 2 })
})
