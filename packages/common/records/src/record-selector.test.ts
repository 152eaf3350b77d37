import { DecodeError } from '@naru/base'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { batchHeaderBytes, readBatchHeader } from './batch-header.ts'
import { slicesOf } from './codec.ts'
import { decodeRecord, encodeBatch, recordsOf, type StoredRecord } from './record-batch.ts'
import { RecordSelector } from './record-selector.ts'

const field = fc.option(fc.uint8Array({ maxLength: 200 }).map((bytes) => Buffer.from(bytes)))
const record = fc.record({
  key: field,
  value: field,
  headers: fc.array(fc.record({ key: fc.string(), value: field }), { maxLength: 3 }),
  timestamp: fc.bigInt(0n, 2n ** 50n),
})

it('copies the selected records, wherever the chunks end', async () => {
  const input = [fc.array(record, { minLength: 1 }), fc.integer({ min: 1, max: 300 })] as const
  const property = fc.property(...input, fc.nat(1023), (records, chunkBytes, mask) => {
    const batch = encodeBatch(records)
    const includes = (offsetDelta: number) => ((mask >> offsetDelta) & 1) === 1
    const selected: StoredRecord[] = []
    const selector = new RecordSelector({
      includes,
      onRecord: (bytes) => selected.push(decodeRecord(bytes, readBatchHeader(batch), 3)),
    })
    for (const chunk of slicesOf(batch.subarray(batchHeaderBytes), chunkBytes))
      selector.write(chunk)
    selector.end()
    expect(selected).toEqual(recordsOf(batch).filter((_, index) => includes(index)))
  })
  await fc.assert(property)
})

it('rejects a truncated record', () => {
  const batch = encodeBatch([{ key: null, value: Buffer.alloc(50), headers: [], timestamp: 0n }])
  const selector = new RecordSelector({ includes: () => false, onRecord() {} })
  expect(() => selector.end(batch.subarray(batchHeaderBytes, -1))).toThrow(DecodeError)
})
