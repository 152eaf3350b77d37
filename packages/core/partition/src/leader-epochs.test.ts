import { describe, expect, it } from 'vitest'
import {
  decodeLeaderEpochs,
  divergence,
  encodeLeaderEpochs,
  LeaderEpochs,
  truncationOffset,
} from './leader-epochs.ts'

function epochs(...starts: [number, bigint][]): LeaderEpochs {
  const cache = new LeaderEpochs()
  for (const [epoch, startOffset] of starts) cache.assign(epoch, startOffset)
  return cache
}

it('endOffsetOf() returns the largest known epoch at or below the requested one (KIP-279)', () => {
  const cache = epochs([1, 0n], [3, 10n], [4, 25n])
  expect(cache.endOffsetOf(1, 30n)).toEqual({ epoch: 1, endOffset: 10n })
  expect(cache.endOffsetOf(2, 30n)).toEqual({ epoch: 1, endOffset: 10n })
  expect(cache.endOffsetOf(3, 30n)).toEqual({ epoch: 3, endOffset: 25n })
  expect(cache.endOffsetOf(4, 30n)).toEqual({ epoch: 4, endOffset: 30n })
  expect(cache.endOffsetOf(9, 30n)).toBeUndefined()
  expect(cache.endOffsetOf(0, 30n)).toEqual({ epoch: 0, endOffset: 0n })
  expect(cache.endOffsetOf(-1, 30n)).toBeUndefined()
  expect(epochs().endOffsetOf(0, 0n)).toBeUndefined()
})

it('an epoch without records is replaced by the next', () => {
  expect(epochs([1, 0n], [2, 10n], [3, 10n]).entries).toEqual([
    { epoch: 1, startOffset: 0n },
    { epoch: 3, startOffset: 10n },
  ])
})

it('truncation keeps the entries sorted and inside the log', () => {
  const cache = epochs([1, 0n], [3, 10n], [4, 25n])
  cache.truncateEnd(25n)
  expect(cache.latest).toBe(3)
  cache.truncateStart(12n)
  expect(cache.entries).toEqual([{ epoch: 3, startOffset: 12n }])
})

it('the checkpoint round-trips, and a truncated one is rejected', () => {
  const { entries } = epochs([1, 0n], [3, 10n])
  const bytes = encodeLeaderEpochs(entries)
  expect(decodeLeaderEpochs(bytes)).toEqual(entries)
  expect(decodeLeaderEpochs(bytes.subarray(0, bytes.length - 4))).toBeUndefined()
})

it('a fully truncated log tracks epochs from its new start offset (KAFKA-15608)', () => {
  const cache = epochs([1, 0n], [3, 10n])
  cache.truncateEnd(0n)
  expect(cache.latest).toBeUndefined()
  cache.assign(5, 40n)
  expect(cache.endOffsetOf(5, 40n)).toEqual({ epoch: 5, endOffset: 40n })
  expect(cache.endOffsetOf(4, 40n)).toEqual({ epoch: 4, endOffset: 40n })
})

describe('an epoch whose leader wrote no records', () => {
  it('is kept when its first batch is appended', () => {
    const cache = epochs([1, 0n], [3, 10n])
    cache.assign(3, 10n)
    expect(cache.entries).toEqual(epochs([1, 0n], [3, 10n]).entries)
  })

  it('is dropped when more records of the previous epoch are replicated', () => {
    // The broker briefly led epoch 3. As a follower, it now receives the rest of epoch 1.
    const cache = epochs([1, 0n], [3, 10n])
    cache.assign(1, 10n)
    expect(cache.entries).toEqual([{ epoch: 1, startOffset: 0n }])
    expect(cache.endOffsetOf(1, 20n)).toEqual({ epoch: 1, endOffset: 20n })
  })

  it('is replaced by an earlier epoch that the log did not contain', () => {
    const cache = epochs([1, 0n], [3, 10n])
    cache.assign(2, 10n)
    expect(cache.entries).toEqual(epochs([1, 0n], [2, 10n]).entries)
  })
})

/**
 * A log as the epochs of its records: `[1, 1, 2]` has offsets 0 and 1 in epoch 1, offset 2 in epoch
 * 2.
 */
function logOf(records: readonly number[], leaderEpoch?: number) {
  const cache = new LeaderEpochs()
  for (const [offset, epoch] of records.entries()) cache.assign(epoch, BigInt(offset))
  if (leaderEpoch !== undefined) cache.assign(leaderEpoch, BigInt(records.length))
  return { cache, lastEpoch: records.at(-1) ?? -1, logEndOffset: BigInt(records.length) }
}

/** Truncates the follower until it no longer diverges. Returns each truncation offset. */
function truncationsOf(
  leaderLog: readonly number[],
  followerLog: readonly number[],
  leaderEpoch = 9,
): number[] {
  const leader = logOf(leaderLog, leaderEpoch)
  let records = followerLog
  const truncations: number[] = []
  for (;;) {
    const follower = logOf(records)
    const end = divergence(leader.cache, leader.logEndOffset, follower)
    if (end === undefined) {
      expect(records).toEqual(leaderLog.slice(0, records.length))
      return truncations
    }
    const offset = Number(truncationOffset(follower.cache, follower.logEndOffset, end))
    expect(offset, 'each round must truncate').toBeLessThan(records.length)
    records = records.slice(0, offset)
    truncations.push(offset)
  }
}

describe('divergence (D3) and truncationOffset (D4)', () => {
  it.each([
    ['A: the follower is behind in the same epoch', [1, 1, 1, 1], [1, 1], []],
    ['B: the leader also has a later epoch', [1, 1, 2, 2], [1, 1], []],
    ['C: the follower is ahead in the same epoch', [1, 1], [1, 1, 1, 1], [2]],
    ['D: the follower is ahead with a later epoch', [1, 1], [1, 1, 2, 2], [2]],
    ['E: the logs continue in different epochs', [1, 1, 3, 3], [1, 1, 2, 2], [2]],
    ['F: the common epoch ends earlier on the follower', [1, 1], [1, 2], [1]],
    ['G: no epoch in common', [1, 3], [2, 2], [0]],
  ])('case %s', (_, leaderLog, followerLog, truncations) => {
    expect(truncationsOf(leaderLog, followerLog)).toEqual(truncations)
  })

  it('does not truncate an empty or identical log', () => {
    expect(truncationsOf([1, 1], [])).toEqual([])
    expect(truncationsOf([], [])).toEqual([])
    expect(truncationsOf([1, 2], [1, 2])).toEqual([])
  })

  it('detects divergence despite equal end offsets (Fluss #4269)', () => {
    expect(truncationsOf([1, 1, 3], [1, 1, 2])).toEqual([2])
    expect(truncationsOf([1, 3, 3], [1, 1, 1])).toEqual([1])
  })

  it('keeps records above a lagging high watermark (KIP-101, KAFKA-1211)', () => {
    // Before KIP-101, restarted followers truncated to their high watermark, which lags by a round
    // trip.
    expect(truncationsOf([1, 1, 1], [1, 1])).toEqual([])
  })

  it('truncates epoch by epoch after rapid failovers (KIP-279, KAFKA-6361)', () => {
    expect(truncationsOf([1, 1, 4, 6], [1, 2, 3, 5])).toEqual([3, 1])
    expect(truncationsOf([1, 3, 3, 6], [1, 2, 4, 5])).toEqual([2, 1])
    expect(truncationsOf([2, 4, 6], [1, 3, 5])).toEqual([2, 1, 0])
  })

  it('ignores an epoch in which the follower led but wrote no records', () => {
    const follower = logOf([1, 1, 1], 2)
    const leader = logOf([1, 1], 3)
    const end = divergence(leader.cache, 2n, follower)
    expect(end).toEqual({ epoch: 1, endOffset: 2n })
    expect(truncationOffset(follower.cache, 3n, { epoch: 1, endOffset: 2n })).toBe(2n)
  })
})
