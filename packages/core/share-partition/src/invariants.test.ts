import { AssertionError, DecodeError } from '@naru/base'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { availableRange, beginAttempt, endAttempt, type Lock } from './range.ts'
import { maxDeliveryCount, type UnfinishedRange } from './snapshot.ts'
import { decodeSnapshot, encodeSnapshot } from './state/snapshot-codec.ts'
import { defaultSettings, StoredPartition } from './stored-partition.contract.ts'

const settings = { ...defaultSettings, lockDurationMs: 1_000, hasDeadLetterQueue: true }

function range(firstOffset: bigint, lastOffset: bigint, deliveryCount = 0): UnfinishedRange {
  return { firstOffset, lastOffset, deliveryCount, notBeforeMs: 0, deadLetterCause: undefined }
}

it.each([
  ['overlap', [range(1n, 3n), range(3n, 4n)]],
  ['are out of order', [range(5n, 6n), range(1n, 2n)]],
  ['are empty', [range(2n, 1n)]],
  ['reach the end offset', [range(8n, 10n)]],
])('ranges that %s are not stored', (_, ranges) => {
  const snapshot = { endOffset: 10n, ranges, lineage: [] }
  expect(() => encodeSnapshot(snapshot)).toThrow(AssertionError)
})

it('a record has one holder, and each attempt ends once', () => {
  const records = availableRange(range(0n, 1n))
  beginAttempt(records, { memberId: 'a' } as Lock)
  expect(() => beginAttempt(records, { memberId: 'b' } as Lock)).toThrow(AssertionError)
  endAttempt(records, 'available')
  expect(() => endAttempt(records, 'finished')).toThrow(AssertionError)
})

it.each([
  ['an unpaged', undefined],
  ['a paged', { startOffset: 2n, unfinishedCount: 6, archivingCount: 0 }],
])('corruption of %s snapshot is a decode error, or fails no assertion', async (_, totals) => {
  const ranges = [
    range(2n, 3n, 1),
    range(4n, 4n, maxDeliveryCount - 1),
    { ...range(7n, 9n, 4), holder: 'a' },
  ]
  const intact = encodeSnapshot({ endOffset: 10n, ranges, lineage: [], totals })
  const edit = fc.tuple(fc.nat(intact.length - 1), fc.oneof(fc.nat(24), fc.nat(255)))
  const edits = fc.array(edit, { maxLength: 3 })
  const property = fc.property(edits, (changes) => {
    const bytes = Buffer.from(intact)
    for (const [index, value] of changes) bytes[index] = value
    try {
      const stored = Object.assign(new StoredPartition(), { snapshot: bytes })
      const partition = stored.load(settings, { nowMs: 0, timestampMs: 0 }, { pageSize: 1 })
      const request = { memberId: 'a', maxRecords: 100, isRecordLimit: true }
      const read = { fromOffset: 0n, endOffset: 20n, runs: [range(0n, 19n)] }
      for (let nowMs = 0; nowMs < 10_000; nowMs += settings.lockDurationMs) {
        partition.expire({ nowMs, timestampMs: nowMs })
        partition.acquire(request, read, { nowMs, timestampMs: nowMs })
        stored.write(partition)
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
    }
  })
  await fc.assert(property, { numRuns: 1_000 })
})

it('a snapshot that has lost its last range is a decode error', () => {
  const bytes = encodeSnapshot({ endOffset: 9n, ranges: [range(2n, 3n)], lineage: [] })
  expect(() => decodeSnapshot(bytes.subarray(0, -3))).toThrow('must list 2 records, got 0')
})
