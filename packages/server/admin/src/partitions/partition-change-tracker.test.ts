import type { TimelineEvent } from '@naru/metadata'
import { expect, it } from 'vitest'
import { PartitionChangeTracker } from './partition-change-tracker.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAEA'
const topicPartition = (partition: number) => ({ topic: 'orders', topicId, partition })
const origin = { timestampMs: 7, cause: 'stopped' }

const elected = (leader: number, previous: number, partition = 0): TimelineEvent => {
  return {
    type: 'leaderElected',
    ...topicPartition(partition),
    leader,
    previous,
    leaderEpoch: 4,
    ...origin,
  }
}

it('records the last election of each partition and whether it was unclean', () => {
  const changeTracker = new PartitionChangeTracker()
  changeTracker.record([elected(2, 1), elected(3, 1, 1)])
  const unclean = {
    type: 'uncleanElection',
    leader: 1,
    isManual: true,
    electionCause: 'operator',
  } as const
  changeTracker.record([
    { ...unclean, ...topicPartition(0), ...origin },
    elected(1, -1),
    elected(2, 3, 1),
  ])
  expect(changeTracker.of(topicId, 0)).toEqual({
    election: { leader: 1, previous: -1, leaderEpoch: 4, electionCause: 'operator', ...origin },
  })
  expect(changeTracker.of(topicId, 1).election).toMatchObject({ leader: 2, electionCause: 'clean' })
  expect(changeTracker.of(topicId, 2)).toEqual({})
  // Events in a later batch belong to a different decision.
  changeTracker.record([{ ...unclean, ...topicPartition(0), ...origin }])
  changeTracker.record([elected(2, 1)])
  expect(changeTracker.of(topicId, 0).election?.electionCause).toBe('clean')
})

it('does not record an epoch bump with the same leader as an election', () => {
  const changeTracker = new PartitionChangeTracker()
  changeTracker.record([elected(2, 1), elected(2, 2)])
  expect(changeTracker.of(topicId, 0).election).toMatchObject({ leader: 2, previous: 1 })
})

it('merges a simultaneous ISR shrink and expansion, and keeps only the last change', () => {
  const changeTracker = new PartitionChangeTracker()
  const isr = (
    type: 'isrShrunk' | 'isrExpanded',
    nodes: number[],
    eventOrigin = origin,
  ): TimelineEvent => {
    return { type, ...topicPartition(0), isr: [], nodes, ...eventOrigin }
  }
  changeTracker.record([isr('isrShrunk', [1]), isr('isrExpanded', [2])])
  expect(changeTracker.of(topicId, 0).isrChange).toEqual({ left: [1], joined: [2], ...origin })
  changeTracker.record([isr('isrExpanded', [3], { timestampMs: 8, cause: 'alterPartition' })])
  expect(changeTracker.of(topicId, 0).isrChange).toMatchObject({ left: [], joined: [3] })
})

it('evicts deleted topics, and the oldest topics beyond the limit', () => {
  const changeTracker = new PartitionChangeTracker()
  changeTracker.record([elected(2, 1)])
  changeTracker.record([{ type: 'topicDeleted', topic: 'orders', topicId, ...origin }])
  expect(changeTracker.of(topicId, 0)).toEqual({})
  for (let i = 0; i <= 10_000; i++) {
    changeTracker.record([{ ...elected(2, 1), topicId: `t${i}` } as TimelineEvent])
  }
  expect(changeTracker.of('t0', 0)).toEqual({})
  expect(changeTracker.of('t1', 0).election).toBeDefined()
})
