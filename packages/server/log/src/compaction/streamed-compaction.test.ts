import zlib from 'node:zlib'
import {
  batchHeaderBytes,
  type CompressionType,
  compressionTypes,
  DecompressionLimitError,
  encodeBatch,
  hasDeleteHorizon,
  isCrcValid,
  readBatchHeader,
  recordsOf,
  withCompression,
} from '@naru/records'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { chunkBytes } from '../batch-stream.ts'
import { compactRecords } from './streamed-compaction.ts'

const slicer = { shouldYield: () => false, yield: async () => {} }
const deleteHorizonMs = 2n ** 41n

/** A null size is a tombstone. */
function batchOf(sizes: readonly (number | null)[], compression: CompressionType): Buffer {
  const records = sizes.map((size, index) => ({
    key: Buffer.from(`key-${index}`),
    value: size === null ? null : Buffer.alloc(size, `${index}`),
    headers: [{ key: 'h', value: Buffer.from('v') }],
    timestamp: BigInt(1_000 + ((index * 7) % 5)),
  }))
  return encodeBatch(records, { compression, baseOffset: 50n })
}

function compact(batch: Buffer, maxHeldBytes: number, keeps = (_index: number) => true) {
  const shouldRetain = ({ offsetDelta }: { offsetDelta: number }) => keeps(offsetDelta)
  const limits = { maxHeldBytes, slicer }
  return compactRecords(batch, readBatchHeader(batch), limits, { shouldRetain, deleteHorizonMs })
}

/** Compares far faster than the buffers themselves. */
const summaryOf = (batch: Buffer) =>
  recordsOf(batch).map((record) => ({ ...record, value: record.value && zlib.crc32(record.value) }))

it.each(compressionTypes)('streams the retained records of a large %s batch', async (type) => {
  // The first record ends around the end of a chunk, which then divides the fields of the next.
  const first = fc.integer({ min: chunkBytes - 40, max: chunkBytes })
  const size = fc.option(fc.oneof(fc.nat(200), fc.nat(2 * chunkBytes)))
  const keeps = fc.array(fc.boolean(), { minLength: 10, maxLength: 10 })
  const inputs = [first, fc.array(size, { maxLength: 8 }), keeps] as const
  const retainsThem = fc.asyncProperty(...inputs, async (firstSize, sizes, isKept) => {
    const batch = batchOf([firstSize, ...sizes, 2 << 20], type)
    const expected = summaryOf(batch).filter((_, index) => isKept[index])
    const result = await compact(batch, 16 << 20, (index) => isKept[index] as boolean)
    expect(result === undefined ? [] : summaryOf(result)).toEqual(expected)
    if (result === undefined) return
    expect(isCrcValid(result, 0, result.length)).toBe(true)
    const hasTombstone = expected.some(({ value }) => value === null)
    expect(hasDeleteHorizon(readBatchHeader(result).attributes)).toBe(hasTombstone)
  })
  await fc.assert(retainsThem, { numRuns: 8 })
})

const manyRecords = [...Array<number>(60).fill(100_000), null]

it.each(['gzip', 'snappy', 'lz4'] as const)(
  'compacts a %s batch beyond the limit',
  async (type) => {
    const batch = batchOf(manyRecords, type)
    const result = await compact(batch, 4 << 20, (index) => index > 0)
    expect(summaryOf(result as Buffer)).toEqual(summaryOf(batch).slice(1))
  },
)

it.each<[string, () => Buffer]>([
  ['record', () => batchOf([2 << 20], 'gzip')],
  ['result', () => batchOf(manyRecords, 'none')],
  ['zstd window', () => batchOf(manyRecords, 'zstd')],
  [
    'Snappy block',
    () => {
      const plain = batchOf(manyRecords, 'none')
      const content = plain.subarray(batchHeaderBytes)
      // The length as a varint of four bytes, and the tag and length of a single literal.
      const length = [0, 7, 14].map((shift) => (content.length >> shift) | 0x80)
      const prefix = Buffer.from([...length, content.length >> 21, 0xfc, 0, 0, 0, 0])
      prefix.writeUInt32LE(content.length - 1, 5)
      return withCompression(readBatchHeader(plain), 'snappy', [prefix, content])
    },
  ],
])('rejects a %s beyond the limit, and leaves the batch unchanged', async (_, create) => {
  const batch = create()
  await expect(compact(batch, 1 << 20, (index) => index > 0)).rejects.toThrow(
    DecompressionLimitError,
  )
  expect(batch.equals(create())).toBe(true)
})
