import { AssertionError, DecodeError } from '@naru/base'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { availableRange, lock, unlock } from './range-list.ts'
import type { DeliverySettings } from './settings.ts'
import { SharePartition } from './share-partition.ts'
import { maxDeliveryCount, type UnfinishedRange } from './snapshot.ts'
import { decodeSnapshot, encodeSnapshot } from './state/snapshot-codec.ts'

const settings: DeliverySettings = {
  lockDurationMs: 1_000,
  deliveryCountLimit: 5,
  maxRecordLocks: 100,
  maxWaitingRecords: 100,
  windowType: 'records',
  retryBackoffMs: 0,
  retryBackoffMaxMs: 0,
  isOrderedByKey: false,
  hasDeadLetterQueue: true,
}

function range(firstOffset: bigint, lastOffset: bigint, deliveryCount = 0): UnfinishedRange {
  return { firstOffset, lastOffset, deliveryCount, notBeforeMs: 0, deadLetterCause: undefined }
}

it.each([
  ['overlap', [range(1n, 3n), range(3n, 4n)]],
  ['are out of order', [range(5n, 6n), range(1n, 2n)]],
  ['are empty', [range(2n, 1n)]],
  ['reach the end offset', [range(8n, 10n)]],
])('ranges that %s are neither loaded nor stored', (_, ranges) => {
  const snapshot = { endOffset: 10n, ranges, lineage: [] }
  expect(() => new SharePartition(snapshot, settings)).toThrow(AssertionError)
  expect(() => encodeSnapshot(snapshot)).toThrow(AssertionError)
})

it('a record has one holder, and each attempt ends once', () => {
  const records = availableRange(range(0n, 1n))
  lock(records, 'a', 0)
  expect(() => lock(records, 'b', 0)).toThrow(AssertionError)
  unlock(records, 'available')
  expect(() => unlock(records, 'finished')).toThrow(AssertionError)
})

it('a corrupt snapshot is a decode error or a valid state, and never fails an assertion', () => {
  const ranges = [range(2n, 3n, 1), range(4n, 4n, maxDeliveryCount - 1), range(7n, 9n, 4)]
  const intact = encodeSnapshot({ endOffset: 10n, ranges, lineage: [] })
  const edit = fc.tuple(fc.nat(intact.length - 1), fc.oneof(fc.nat(24), fc.nat(255)))
  const edits = fc.array(edit, { maxLength: 3 })
  const property = fc.property(edits, (changes) => {
    const bytes = Buffer.from(intact)
    for (const [index, value] of changes) bytes[index] = value
    try {
      const stored = decodeSnapshot(bytes)
      const partition = new SharePartition(stored, settings)
      const request = { memberId: 'a', maxRecords: 100, isRecordLimit: true }
      const read = { fromOffset: 0n, endOffset: 20n, runs: [range(0n, 19n)] }
      for (let nowMs = 0; nowMs < 10_000; nowMs += settings.lockDurationMs) {
        partition.expire({ nowMs, timestampMs: nowMs })
        partition.acquire(request, read, { nowMs, timestampMs: nowMs })
        encodeSnapshot({ ...partition.snapshot(), lineage: [] })
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
    }
  })
  fc.assert(property, { numRuns: 1_000 })
})

it('a snapshot that has lost its last range is a decode error', () => {
  const bytes = encodeSnapshot({ endOffset: 9n, ranges: [range(2n, 3n)], lineage: [] })
  expect(() => decodeSnapshot(bytes.subarray(0, -3))).toThrow('must list 2 records, got 0')
})
