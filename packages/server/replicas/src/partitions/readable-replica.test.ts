import { kafkaErrors } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { type ReadableReplica, type ReadPosition, validatePosition } from './readable-replica.ts'

const { FENCED_LEADER_EPOCH, OFFSET_NOT_AVAILABLE, OFFSET_OUT_OF_RANGE } = kafkaErrors

/** Offsets 10 to 29 in epochs 3 and 4, with the high watermark at 20. */
function replica(changes: Partial<ReadableReplica> = {}): ReadableReplica {
  return {
    isLeader: true,
    isReconciled: true,
    logStartOffset: 10n,
    highWatermark: 20n,
    lastStableOffset: 20n,
    logEndOffset: 30n,
    checkEpoch: (epoch) => (epoch >= 0 && epoch < 4 ? FENCED_LEADER_EPOCH : undefined),
    endOfEpoch: (epoch) => {
      if (epoch < 3) return { epoch: -1, endOffset: -1n }
      return epoch === 3 ? { epoch, endOffset: 15n } : { epoch: 4, endOffset: 30n }
    },
    ...changes,
  }
}

const follower = (changes: Partial<ReadableReplica> = {}) =>
  replica({ isLeader: false, ...changes })

function validateAt(
  target: ReadableReplica,
  fetchOffset: bigint,
  changes: Partial<ReadPosition> = {},
): unknown {
  const position = { fetchOffset, currentLeaderEpoch: -1, lastFetchedEpoch: -1, ...changes }
  return validatePosition(target, position)
}

it.each<[bigint, object | undefined, object | undefined]>([
  [9n, OFFSET_OUT_OF_RANGE, OFFSET_OUT_OF_RANGE],
  [10n, undefined, undefined],
  [20n, undefined, undefined],
  // Above the high watermark, a leader lets the fetch wait; a follower's high watermark may be
  // stale.
  [21n, undefined, OFFSET_NOT_AVAILABLE],
  [30n, undefined, OFFSET_NOT_AVAILABLE],
  // Beyond its log end, a follower may just be lagging.
  [31n, OFFSET_OUT_OF_RANGE, OFFSET_NOT_AVAILABLE],
])('validates offset %i on a leader and on a follower', (offset, leaderError, followerError) => {
  expect(validateAt(replica(), offset)).toBe(leaderError)
  expect(validateAt(follower(), offset)).toBe(followerError)
})

it('a follower that may have diverged never returns OFFSET_OUT_OF_RANGE', () => {
  const unsettled = follower({ isReconciled: false })
  expect(validateAt(unsettled, 9n)).toBe(OFFSET_NOT_AVAILABLE)
  expect(validateAt(unsettled, 31n)).toBe(OFFSET_NOT_AVAILABLE)
  expect(validateAt(unsettled, 12n, { lastFetchedEpoch: 2 })).toBe(OFFSET_NOT_AVAILABLE)
})

it('checks the leader epoch before the offset range', () => {
  expect(validateAt(follower(), 9n, { currentLeaderEpoch: 3 })).toBe(FENCED_LEADER_EPOCH)
  // Any negative epoch disables the check.
  expect(validateAt(follower(), 12n, { currentLeaderEpoch: -7 })).toBeUndefined()
})

describe('lastFetchedEpoch (KIP-320)', () => {
  it.each([
    ['leader', replica()],
    ['follower', follower()],
  ])('is validated by a %s', (_, target) => {
    expect(validateAt(target, 15n, { lastFetchedEpoch: 3 })).toBeUndefined()
    const end = { epoch: 3, endOffset: 15n }
    expect(validateAt(target, 16n, { lastFetchedEpoch: 3 })).toEqual(end)
    expect(validateAt(target, 12n, { lastFetchedEpoch: 2 })).toBe(OFFSET_OUT_OF_RANGE)
  })

  it("is not validated above a follower's high watermark", () => {
    expect(validateAt(follower(), 21n, { lastFetchedEpoch: 5 })).toBe(OFFSET_NOT_AVAILABLE)
    const end = { epoch: 4, endOffset: 30n }
    expect(validateAt(replica(), 31n, { lastFetchedEpoch: 4 })).toEqual(end)
  })
})
