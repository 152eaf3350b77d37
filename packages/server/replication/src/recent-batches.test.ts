import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { BatchCacheBudget, RecentBatches } from './recent-batches.ts'

const mb = 1 << 20

/** Batches of one record each, `bytes` long. */
function appendBatches(recent: RecentBatches, offsets: readonly number[], bytes = 100): void {
  for (const offset of offsets) {
    const baseOffset = BigInt(offset)
    recent.append({ baseOffset, nextOffset: baseOffset + 1n, bytes: Buffer.alloc(bytes) })
  }
}

describe('cached batches', () => {
  test('are retained until the log confirms them', () => {
    const recent = new RecentBatches(new BatchCacheBudget(0))
    appendBatches(recent, [0, 1, 2])
    recent.evict(1n, 3n)
    expect(recent.startOffset).toBe(1n)
  })

  test('are retained after confirmation until they are sent to every follower', () => {
    const recent = new RecentBatches(new BatchCacheBudget())
    appendBatches(recent, [0, 1, 2])
    recent.evict(3n, 1n)
    expect(recent.from(1n, mb)?.nextOffset).toBe(3n)
    recent.evict(3n, 3n)
    expect(recent.startOffset).toBeUndefined()
  })

  test('are evicted when a follower lags too far', () => {
    const recent = new RecentBatches(new BatchCacheBudget())
    appendBatches(recent, [0, 1, 2, 3, 4, 5], mb)
    recent.evict(6n, 0n)
    expect(recent.startOffset).toBe(2n)
  })

  test('are evicted when the broker-wide budget is exceeded', () => {
    const budget = new BatchCacheBudget(2.5 * mb)
    const other = new RecentBatches(budget)
    appendBatches(other, [0, 1], mb)
    const recent = new RecentBatches(budget)
    appendBatches(recent, [0, 1], mb)
    recent.evict(2n, 0n)
    expect(recent.startOffset).toBeUndefined()
    other.clear()
    appendBatches(recent, [2], mb)
    recent.evict(3n, 2n)
    expect(recent.startOffset).toBe(2n)
  })
})

describe('batches that only consumers need', () => {
  test('are retained until the last consumer has read them', () => {
    const recent = new RecentBatches(new BatchCacheBudget())
    recent.onConsumerWaiting(0n)
    appendBatches(recent, [0, 1, 2])
    recent.onConsumerRead(0n, 1n, true)
    recent.onConsumerRead(0n, 1n, true)
    recent.onConsumerRead(1n, 3n, true)
    recent.evict(3n, 3n)
    expect(recent.startOffset).toBe(1n)
    recent.onConsumerRead(1n, 3n, true)
    recent.evict(3n, 3n)
    expect(recent.startOffset).toBeUndefined()
  })

  test('are not retained for a consumer that has never caught up', () => {
    const recent = new RecentBatches(new BatchCacheBudget())
    appendBatches(recent, [0, 1, 2])
    recent.onConsumerRead(0n, 1n, false)
    recent.evict(3n, 3n)
    expect(recent.startOffset).toBeUndefined()
  })

  test('are no longer retained once their consumer has fallen too far behind', () => {
    const recent = new RecentBatches(new BatchCacheBudget())
    recent.onConsumerWaiting(0n)
    appendBatches(recent, [0, 1, 2, 3, 4], mb)
    recent.evict(5n, 5n)
    expect(recent.startOffset).toBe(1n)
    recent.evict(5n, 5n)
    expect(recent.startOffset).toBeUndefined()
  })

  test('are evicted from idle partitions first, and before those that followers need', () => {
    const budget = new BatchCacheBudget(7 * mb)
    const caches = [0n, 1n, 1n, 1n].map((followerOffset) => {
      const recent = new RecentBatches(budget)
      recent.onConsumerWaiting(0n)
      appendBatches(recent, [0], mb)
      recent.evict(1n, followerOffset)
      return recent
    })
    expect(caches.map(({ startOffset }) => startOffset)).toEqual([0n, undefined, 0n, 0n])
  })

  test('never keep more than half of the budget in memory, including their requests', async () => {
    const partitionCount = 20
    const request = fc.record({
      sizeBytes: fc.integer({ min: 100, max: 40_000 }),
      partitions: fc.array(fc.nat(partitionCount - 1), { maxLength: 5 }),
    })
    const property = fc.property(fc.array(request, { size: 'medium' }), (requests) => {
      const budget = new BatchCacheBudget(100_000)
      const logs = Array.from({ length: partitionCount }, () => {
        return { recent: new RecentBatches(budget), endOffset: 0n }
      })
      for (const { sizeBytes, partitions } of requests) {
        const bytes = Buffer.alloc(sizeBytes).subarray(0, 100)
        for (const log of partitions.flatMap((partition) => logs[partition] ?? [])) {
          log.recent.onConsumerWaiting(log.endOffset)
          log.recent.append({ baseOffset: log.endOffset, nextOffset: ++log.endOffset, bytes })
          log.recent.evict(log.endOffset, log.endOffset)
        }
        const cached = logs.flatMap(
          ({ recent }) => recent.from(recent.startOffset ?? 0n, mb)?.batches ?? [],
        )
        const allocations = [...new Set(cached.map(({ buffer }) => buffer))]
        const pinnedBytes = allocations.reduce((sum, { byteLength }) => sum + byteLength, 0)
        expect(pinnedBytes).toBeLessThanOrEqual(50_000)
      }
      for (const { recent } of logs) recent.clear()
      expect(budget.usedBytes).toBe(0)
    })
    await fc.assert(property)
  })
})
