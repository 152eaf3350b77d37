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
    const budget = new BatchCacheBudget(2 * mb)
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
