import { crc32c } from '@naru/base'
import { errorOf } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { assembleBatch, batchHeaderBytes, readBatchHeader } from './batch-header.ts'
import { checkFraming, compress, compressionTypes, decompress } from './compression.ts'
import type { Record } from './record.ts'
import { encodeBatch } from './record-batch.ts'
import { type ValidationRules, validateBatch } from './validate-batch.ts'

const rules: ValidationRules = {
  produceVersion: 9,
  maxMessageBytes: 1_000_000,
  requiresKeys: false,
  timestamps: undefined,
}

function record(value: string, key: string | null = null): Record {
  return {
    key: key === null ? null : Buffer.from(key),
    value: Buffer.from(value),
    headers: [],
    timestamp: 1_000n,
  }
}

const threeRecords = [
  record('one'),
  record('two', 'k'),
  { ...record('three'), headers: [{ key: 'h', value: null }] },
]

/** Applies `change` to a batch, recomputes its CRC, and returns the validation error. */
function errorAfter(change: (batch: Buffer) => void, options: Partial<ValidationRules> = {}) {
  const batch = encodeBatch(threeRecords)
  change(batch)
  batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
  return errorOf(validateBatch(batch, { ...rules, ...options }))?.name
}

describe('the framing of compressed records', () => {
  const content = encodeBatch(threeRecords).subarray(batchHeaderBytes)
  const hex = (text: string) => Buffer.from(text, 'hex')
  const stored = [Buffer.of(content.length, 0, 0, 0x80), content, hex('00000000')]
  const [independent, linked] = [hex('04224d18604082'), hex('04224d184040c0')]
  const zstdOf = (windowLog: number) => [
    hex('28b52ffd80'),
    Buffer.of((windowLog - 10) << 3, content.length, 0, 0, 0),
    Buffer.of(((content.length << 3) | 1) & 0xff, content.length >> 5, 0),
    content,
  ]
  const emptyZstdFrames = (count: number) => Array(count).fill(hex('28b52ffd0000010000'))

  function messageOf(compression: 'lz4' | 'zstd', parts: Buffer[]) {
    expect(decompress(compression, Buffer.concat(parts), 16 << 20)).toEqual(content)
    const header = readBatchHeader(encodeBatch(threeRecords, { compression }))
    return errorOf(validateBatch(assembleBatch(header, parts), rules)!)?.message
  }

  it('is accepted up to the limits', () => {
    expect(messageOf('lz4', [independent, ...stored])).toBeUndefined()
    expect(messageOf('zstd', [...emptyZstdFrames(511), ...zstdOf(27)])).toBeUndefined()
  })

  it.each([
    ['linked blocks', 'lz4', [linked, ...stored], 'must be independent'],
    ['an empty block', 'lz4', [independent, hex('00000080'), ...stored], 'at least one byte'],
    ['two frames', 'lz4', [independent, hex('00000000'), compress('lz4', content)], 'one frame'],
    ['a skippable frame', 'lz4', [hex('502a4d1800000000'), independent, ...stored], 'magic'],
    ['a window of 256 MiB', 'zstd', zstdOf(28), 'window must be <= 134217728'],
    ['513 frames', 'zstd', [...emptyZstdFrames(512), ...zstdOf(20)], 'at most 512 frames'],
  ] as const)('is rejected with %s of %s, which can still be read', (_, type, parts, message) => {
    expect(messageOf(type, [...parts])).toContain(message)
  })

  /** One byte, two matches of `first` and of 4 bytes that repeat it, and then `literals` more. */
  function checkOfLz4(first: number, literals: number) {
    const extra = first - 19
    const length = [...Array(Math.floor(extra / 255)).fill(255), extra % 255]
    const matches = [0x1f, 7, 1, 0, ...length, 0, 1, 0]
    const block = Buffer.of(...matches, literals << 4, ...Array(literals).fill(7))
    const size = Buffer.of(block.length & 0xff, block.length >> 8, 0, 0)
    const frame = Buffer.concat([independent, size, block, hex('00000000')])
    expect(decompress('lz4', frame, 1 << 20)).toEqual(Buffer.alloc(first + 5 + literals, 7))
    return () => checkFraming('lz4', frame)
  }

  it('is rejected if an LZ4 block does not end with five literals', () => {
    expect(checkOfLz4(100, 5)).not.toThrow()
    expect(checkOfLz4(100, 4)).toThrow('An LZ4 block must end with 5 literals, got 4')
  })

  it('is rejected if an LZ4 match starts in the last 12 bytes of a full block', () => {
    expect(checkOfLz4(65_523, 8)).not.toThrow()
    expect(checkOfLz4(65_524, 7)).toThrow('An LZ4 match must start at byte <= 65524, got 65525')
  })
})

describe('validateBatch()', () => {
  it.each(compressionTypes)('accepts a batch with %s compression', (compression) => {
    const validation = validateBatch(encodeBatch(threeRecords, { compression }), rules)!
    expect(errorOf(validation)).toBeUndefined()
  })

  it('does not blame the records that follow a timestamp in nanoseconds', () => {
    const batch = encodeBatch([{ ...record('x'), timestamp: 2n ** 60n }, ...threeRecords])
    const timestamps = { nowMs: 1_000n, beforeMaxMs: 60_000n, afterMaxMs: 60_000n }
    const error = errorOf(validateBatch(batch, { ...rules, timestamps }))
    expect(error?.details.records).toMatchObject([{ index: 0 }])
  })

  it('rejects a bad CRC, a truncated batch and multiple batches', () => {
    const batch = encodeBatch(threeRecords)
    const corrupted = Buffer.from(batch)
    corrupted[70] = (corrupted[70] as number) ^ 1
    const errorName = (bytes: Buffer) => errorOf(validateBatch(bytes, rules))?.name
    expect(errorName(corrupted)).toBe('CORRUPT_MESSAGE')
    for (const length of [0, 11, 16, 40, batch.length - 1]) {
      expect(errorName(batch.subarray(0, length))).toBe('INVALID_RECORD')
    }
    expect(errorName(Buffer.concat([batch, batch]))).toBe('INVALID_RECORD')
    expect(errorAfter((bytes) => bytes.writeInt32BE(5, 8))).toBe('CORRUPT_MESSAGE')
    expect(errorAfter((bytes) => bytes.writeInt32BE(30, 8))).toBe('CORRUPT_MESSAGE')
  })

  it('rejects old message formats and a nonzero base offset', () => {
    expect(errorAfter((batch) => batch.writeInt8(1, 16))).toBe('INVALID_RECORD')
    expect(errorAfter((batch) => batch.writeBigInt64BE(7n, 0))).toBe('INVALID_RECORD')
    expect(errorAfter((batch) => batch.writeInt8(3, 16))).toBe('CORRUPT_MESSAGE')
  })

  it('rejects a record count that does not match the records', () => {
    expect(errorAfter((batch) => batch.writeInt32BE(2, 57))).toBe('INVALID_RECORD')
    const lowerRecordCount = (batch: Buffer) => {
      batch.writeInt32BE(1, 23)
      batch.writeInt32BE(2, 57)
    }
    expect(errorAfter(lowerRecordCount)).toBe('INVALID_RECORD')
    const more = (batch: Buffer) => {
      batch.writeInt32BE(3, 23)
      batch.writeInt32BE(4, 57)
    }
    expect(errorAfter(more)).toBe('INVALID_RECORD')
  })

  it('rejects control batches, unknown codecs, and producer ids without a sequence', () => {
    expect(errorAfter((batch) => batch.writeInt16BE(32, 21))).toBe('INVALID_RECORD')
    expect(errorAfter((batch) => batch.writeInt16BE(7, 21))).toBe('UNSUPPORTED_COMPRESSION_TYPE')
    expect(errorAfter((batch) => batch.writeInt16BE(1, 21))).toBe('INVALID_RECORD')
    expect(errorAfter((batch) => batch.writeBigInt64BE(5n, 43))).toBe('INVALID_RECORD')
  })

  it('rejects and identifies a record with inconsistent lengths', () => {
    const batch = encodeBatch([record('aaaa'), record('bbbb')])
    batch[61] = (batch[61] as number) + 2
    batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
    const rejection = errorOf(validateBatch(batch, rules))
    expect(rejection?.name).toBe('INVALID_RECORD')
    expect(rejection?.message).toContain('Record 0')
  })

  it("enforces the topic's size, timestamp and key requirements", () => {
    const errorName = (options: Partial<ValidationRules>) =>
      errorOf(validateBatch(encodeBatch(threeRecords), { ...rules, ...options }))?.name
    expect(errorName({ maxMessageBytes: 50 })).toBe('MESSAGE_TOO_LARGE')
    expect(errorName({ requiresKeys: true })).toBe('INVALID_RECORD')
    const rulesAt = (nowMs: bigint) => ({
      timestamps: { nowMs, beforeMaxMs: 100n, afterMaxMs: 100n },
    })
    expect(errorName(rulesAt(1_050n))).toBeUndefined()
    expect(errorName(rulesAt(1_101n))).toBe('INVALID_TIMESTAMP')
    expect(errorName(rulesAt(899n))).toBe('INVALID_TIMESTAMP')
  })

  it.each(compressionTypes)(
    'validates every timestamp and reports the invalid records with %s compression',
    (compression) => {
      const times = [1_000n, 500n, 1_001n, 1_500n, -1n]
      const records = times.map((timestamp) => ({ ...record('x'), timestamp }))
      const timestamps = { nowMs: 1_000n, beforeMaxMs: 100n, afterMaxMs: 100n }
      const rejectionOf = (...indexes: number[]) => {
        const chosen = indexes.map((index) => records[index]!)
        return errorOf(
          validateBatch(encodeBatch(chosen, { compression }), { ...rules, timestamps }),
        )
      }
      expect(rejectionOf(0, 1, 2, 3, 4)?.name).toBe('INVALID_TIMESTAMP')
      expect(rejectionOf(0, 1, 2, 3, 4)?.details.records?.map(({ index }) => index)).toEqual([1, 3])
      expect(rejectionOf(0, 1, 2)?.details.records?.map(({ index }) => index)).toEqual([1])
      expect(rejectionOf(0, 1, 4)?.details.records?.map(({ index }) => index)).toEqual([1])
      expect(rejectionOf(2, 3)?.details.records?.map(({ index }) => index)).toEqual([1])
      expect(rejectionOf(0, 2)).toBeUndefined()
      expect(rejectionOf(0, 4)).toBeUndefined()
      const extremeRecords = [record('x'), { ...record('x'), timestamp: -(2n ** 62n) }]
      const wide = { ...timestamps, beforeMaxMs: 2n ** 63n - 1n }
      const extremeResult = validateBatch(encodeBatch(extremeRecords), {
        ...rules,
        timestamps: wide,
      })!
      expect(errorOf(extremeResult)?.name).toBe('INVALID_TIMESTAMP')
    },
  )

  it('computes the max timestamp from the records, not the header', () => {
    const records = [1_000n, 990n, 123_456n, 4_000n].map((timestamp) => ({
      ...record('x'),
      timestamp,
    }))
    const batch = encodeBatch(records)
    batch.writeBigInt64BE(9_999_999n, 35)
    batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
    const validation = validateBatch(batch, rules)!
    expect(validation).toMatchObject({ newestTimestamp: 123_456n })
  })

  it('rejects a client-set LogAppendTime attribute on a LogAppendTime topic', () => {
    const validateWithRules = (options: Partial<ValidationRules>) =>
      errorAfter((batch) => batch.writeInt16BE(8, 21), options)
    expect(validateWithRules({ timestamps: undefined })).toBe('INVALID_TIMESTAMP')
    const timestamps = { nowMs: 1_000n, beforeMaxMs: 100n, afterMaxMs: 100n }
    expect(validateWithRules({ timestamps })).toBeUndefined()
  })

  it('accepts zstd only from Produce version 7 (KIP-110)', () => {
    const batch = encodeBatch(threeRecords, { compression: 'zstd' })
    expect(errorOf(validateBatch(batch, { ...rules, produceVersion: 6 }))?.name).toBe(
      'UNSUPPORTED_COMPRESSION_TYPE',
    )
  })

  it('never throws for arbitrary bytes', async () => {
    const anyBytes = fc.uint8Array({ maxLength: 300 })
    const mutated = fc.tuple(fc.nat(), fc.nat(255), fc.constantFrom(...compressionTypes))
    await fc.assert(
      fc.property(anyBytes, (bytes) => {
        expect(validateBatch(Buffer.from(bytes), rules)).toBeDefined()
      }),
    )
    await fc.assert(
      fc.property(mutated, ([position, byte, compression]) => {
        const batch = encodeBatch(threeRecords, { compression })
        batch[21 + (position % (batch.length - 21))] = byte
        batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
        expect(validateBatch(batch, rules)).toBeDefined()
      }),
      { numRuns: 500 },
    )
  })
})
