import zlib from 'node:zlib'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { readBatchHeader } from './batch-header.ts'
import { compressionTypes, decompress } from './compression.ts'
import {
  batchesOf,
  encodeBatch,
  recompressBatch,
  recordChunksOf,
  recordsOf,
} from './record-batch.ts'
import { TimestampSearch, type TimestampTarget } from './timestamp-search.ts'

const bytes = fc.uint8Array({ maxLength: 200 }).map((array) => Buffer.from(array))
const record = fc.record({
  key: fc.option(bytes),
  value: fc.option(bytes),
  headers: fc.array(fc.record({ key: fc.string(), value: fc.option(bytes) }), { maxLength: 3 }),
  timestamp: fc.bigInt({ min: 0n, max: 2n ** 50n }),
})

it('encodeBatch() and recordsOf() round-trip with every codec', async () => {
  const input = fc.tuple(
    fc.array(record, { minLength: 1, maxLength: 20 }),
    fc.constantFrom(...compressionTypes),
    fc.bigInt({ min: 0n, max: 2n ** 60n }),
  )
  await fc.assert(
    fc.property(input, ([records, compression, baseOffset]) => {
      const batch = encodeBatch(records, { compression, baseOffset })
      const decoded = [...recordsOf(batch)]
      expect(decoded).toEqual(
        records.map((original, index) => ({ ...original, offset: baseOffset + BigInt(index) })),
      )
      expect([...batchesOf(Buffer.concat([batch, batch, batch.subarray(0, 40)]))]).toHaveLength(2)
    }),
  )
})

it('a copy keeps the bytes of a header name that is not UTF-8, unless it is renamed', async () => {
  const empty = { key: null, value: null, timestamp: 0n }
  const property = fc.property(fc.uint8Array({ minLength: 8, maxLength: 8 }), (name) => {
    const batch = encodeBatch([{ ...empty, headers: [{ key: 'xxxxxxxx', value: null }] }])
    batch.set(name, batch.length - 9)
    const records = recordsOf(batch)
    expect(encodeBatch(records).subarray(-10)).toEqual(batch.subarray(-10))
    const headers = records[0]!.headers.map((header) => ({ ...header, key: 'renamed' }))
    expect(recordsOf(encodeBatch([{ ...empty, headers }]))[0]?.headers[0]?.key).toBe('renamed')
  })
  await fc.assert(property)
})

it('recompressBatch() keeps offsets and producer', () => {
  const records = [{ key: null, value: Buffer.from('v'.repeat(100)), headers: [], timestamp: 5n }]
  const options = { baseOffset: 9n, producerId: 3n, producerEpoch: 1, baseSequence: 7 }
  const batch = recompressBatch(encodeBatch(records, options), 'lz4')
  const { baseOffset, producerId, producerEpoch, baseSequence, attributes } = readBatchHeader(batch)
  expect({ baseOffset, producerId, producerEpoch, baseSequence }).toEqual(options)
  expect(attributes & 7).toBe(3)
  expect([...recordsOf(batch)][0]?.value).toEqual(Buffer.from('v'.repeat(100)))
})

it('TimestampSearch finds records within a batch', () => {
  const recordAt = (timestamp: bigint) => ({ key: null, value: null, headers: [], timestamp })
  const batch = encodeBatch([recordAt(10n), recordAt(30n), recordAt(20n), recordAt(30n)], {
    baseOffset: 100n,
  })
  const find = (target: TimestampTarget) => {
    const search = new TimestampSearch(readBatchHeader(batch), target)
    search.scanner.end(batch.subarray(61))
    return search.match
  }
  const since = (timestamp: bigint, offset = 0n) => find({ timestamp, offset })
  expect(since(11n)?.offset).toBe(101n)
  expect(since(11n, 102n)?.offset).toBe(102n)
  expect(since(21n, 102n)?.offset).toBe(103n)
  expect(since(31n)).toBeUndefined()
  expect(find('newest')?.offset).toBe(101n)
})

it('decompress() rejects a decompression bomb', () => {
  const zeros = Buffer.alloc(4 << 20)
  const bombs = { gzip: zlib.gzipSync(zeros), zstd: zlib.zstdCompressSync(zeros) }
  for (const [type, bomb] of Object.entries(bombs)) {
    expect(() => decompress(type as 'gzip', bomb, 1 << 20)).toThrow('exceeds the limit')
  }
  const snappy = encodeBatch([{ key: null, value: zeros, headers: [], timestamp: 0n }], {
    compression: 'snappy',
  })
  expect(() => decompress('snappy', snappy.subarray(61), 1 << 20)).toThrow('exceeds the limit')
})

it('recordChunksOf() skips to an offset and decodes in chunks', () => {
  const record = { key: null, value: null, headers: [], timestamp: 0n }
  const batch = encodeBatch(Array(4).fill(record), { baseOffset: 10n })
  const offsets = (fromOffset: bigint) =>
    [...recordChunksOf(batch, readBatchHeader(batch), { fromOffset, maxRecords: 2 })].map((chunk) =>
      chunk.map(({ offset }) => offset).join(),
    )
  expect([0n, 11n, 14n].map(offsets)).toEqual([['10,11', '12,13'], ['11,12', '13'], []])
})
