import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type EvictableLog, planEviction } from './eviction-plan.ts'

/** Each segment has 10 offsets and 100 bytes. */
function logOf(timestamps: readonly number[], uploadedEndOffset: number): EvictableLog {
  const segments = timestamps.map((largestTimestampMs, index) => {
    return { baseOffset: BigInt(10 * index), sizeBytes: 100, largestTimestampMs }
  })
  const endOffset = BigInt(10 * segments.length)
  return { segments, endOffset, uploadedEndOffset: BigInt(uploadedEndOffset) }
}

it('evicts the oldest segments of all logs first, and none before an earlier one', () => {
  const logs = [logOf([1, 4, 7], 30), logOf([2, 3, 8], 30), logOf([9, 0], 20)]
  const { startOffsets } = planEviction(logs, 350)
  expect(logs.map((log) => startOffsets.get(log))).toEqual([20n, 20n, undefined])
})

it('frees what is needed or all that is uploaded, including an active segment', async () => {
  const logs = fc.array(fc.tuple(fc.array(fc.nat(20), { maxLength: 6 }), fc.nat(70)))
  const property = fc.property(logs, fc.nat(2_000), (inputs, neededBytes) => {
    const evictable = inputs.map(([timestamps, uploaded]) => logOf(timestamps, uploaded))
    const { startOffsets, freedBytes } = planEviction(evictable, neededBytes)
    const uploadedCount = inputs
      .map(([{ length }, uploaded]) => Math.min(length, Math.floor(uploaded / 10)))
      .reduce((sum, count) => sum + count, 0)
    expect(freedBytes).toBe(100 * Math.min(uploadedCount, Math.ceil(neededBytes / 100)))
    expect(startOffsets.values().reduce((sum, it) => sum + 10 * Number(it), 0)).toBe(freedBytes)
    for (const [log, offset] of startOffsets)
      expect(offset).toBeLessThanOrEqual(log.uploadedEndOffset)
  })
  await fc.assert(property)
})
