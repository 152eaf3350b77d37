import { expect, it } from 'vitest'
import {
  nearestReplica,
  type ReplicaSelectionContext,
  type ServingFollower,
} from './nearest-replica.ts'

const consumer: ReplicaSelectionContext = { rack: 'b', leaderRack: 'a', fetchOffset: 50n }

/** Broker 2 in the consumer's rack, with offsets 10 to 99. */
function follower(changes: Partial<ServingFollower> = {}): ServingFollower {
  return { nodeId: 2, rack: 'b', logStartOffset: 10n, logEndOffset: 100n, ...changes }
}

it('selects a follower in the rack of the consumer', () => {
  const otherRack = follower({ nodeId: 3, rack: 'c', logEndOffset: 200n })
  expect(nearestReplica([otherRack, follower()], consumer)).toBe(2)
})

it.each<[string, Partial<ReplicaSelectionContext>]>([
  ['without client.rack', { rack: '' }],
  ['in the rack of the leader', { leaderRack: 'b' }],
  ['in a rack without a replica', { rack: 'd' }],
])('a consumer %s fetches from the leader', (_, changes) => {
  expect(nearestReplica([follower()], { ...consumer, ...changes })).toBeUndefined()
})

it('an empty client.rack does not match brokers without a rack', () => {
  expect(nearestReplica([follower({ rack: '' })], { ...consumer, rack: '' })).toBeUndefined()
})

it.each<[bigint, number | undefined]>([
  [9n, undefined],
  [10n, 2],
  [100n, 2],
  [101n, undefined],
])(
  'requires fetch offset %i to be within the log range of the follower',
  (fetchOffset, expected) => {
    expect(nearestReplica([follower()], { ...consumer, fetchOffset })).toBe(expected)
  },
)

it('skips a follower with an unknown log start offset', () => {
  const legacy = follower({ logStartOffset: undefined })
  expect(nearestReplica([legacy], { ...consumer, fetchOffset: 100n })).toBeUndefined()
})

it('selects the most caught-up follower, and the first one on a tie', () => {
  const followerAt = (nodeId: number, logEndOffset: bigint) => follower({ nodeId, logEndOffset })
  expect(
    nearestReplica([followerAt(2, 100n), followerAt(3, 101n), followerAt(4, 101n)], consumer),
  ).toBe(3)
})
