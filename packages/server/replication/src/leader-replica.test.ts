import { SimulatedClock } from '@naru/fakes'
import type { Log } from '@naru/log'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { LeaderEpochs, PartitionLeader } from '@naru/partition'
import { describe, expect, it } from 'vitest'
import { AppendAdmission } from './append-admission.ts'
import { LeaderReplica } from './leader-replica.ts'
import { BatchCacheBudget } from './recent-batches.ts'

const { NOT_ENOUGH_REPLICAS_AFTER_APPEND, NOT_LEADER_OR_FOLLOWER } = kafkaErrors
const registration = {
  replicas: [1, 2, 3],
  isr: [1, 2],
  minIsr: 2,
  isFlushed: true,
  isRecovering: false,
  leaderEpoch: 1,
  partitionEpoch: 1,
}

/** A leader whose only in-sync follower has not acknowledged, so nothing is committed. */
function createLeader(start = 0n): LeaderReplica {
  const offset = { logEndOffset: start, confirmedOffset: start }
  const clock = new SimulatedClock()
  const admission = new AppendAdmission(clock, 5_000)
  return new LeaderReplica({
    core: new PartitionLeader({
      nodeId: 1,
      topicId: 't',
      links: admission.links,
      registration,
      maxLagMs: 5_000,
      nowMs: 0,
      offsets: { logStartOffset: start, highWatermark: start, logEndOffset: start },
      brokers: {
        epochOf: () => 1n,
        isActive: () => true,
        isReachable: () => true,
        shareHost: () => false,
        impairmentOf: () => 0,
      },
    }),
    log: { ...offset, flushMode: 'ack' } as Log,
    clock,
    admission,
    epochs: new LeaderEpochs(),
    recentBytes: new BatchCacheBudget(0),
    onMoved() {},
    onProposalDue() {},
  })
}

it.each<[string, KafkaError, (replica: LeaderReplica) => void]>([
  [
    'the ISR shrinks below min ISR',
    NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    (replica) => replica.updateRegistration({ ...registration, isr: [1], partitionEpoch: 3 }),
  ],
  ['leadership changes', NOT_LEADER_OR_FOLLOWER, (replica) => replica.end(NOT_LEADER_OR_FOLLOWER)],
])('a pending acks=all request fails when %s (D10)', (_, error, trigger) => {
  const replica = createLeader()
  const results: (KafkaError | undefined)[] = []
  replica.whenCommitted(1n, 30_000, (response) => results.push(response))
  replica.updateRegistration({ ...registration, partitionEpoch: 2 })
  expect(results).toEqual([])
  trigger(replica)
  expect(results).toEqual([error])
})

describe('a deletion of records (D24)', () => {
  function startDeletion() {
    const replica = createLeader(5n)
    const results: (KafkaError | undefined)[] = []
    replica.whenDeleted(5n, 30_000, (error) => results.push(error))
    const offsets = { logEndOffset: 5n, flushedOffset: 5n }
    replica.subscribe({ nodeId: 2, brokerEpoch: 1n, leaderEpoch: 1, lastEpoch: -1, ...offsets })
    const progress = replica.core.followers.get(2) ?? expect.unreachable()
    const acknowledge = (startOffset: bigint | undefined) => {
      progress.durableStartOffset = startOffset
      replica.onAcknowledgement(progress, offsets)
    }
    acknowledge(4n)
    expect(results).toEqual([])
    return { replica, results, acknowledge }
  }

  it.each([
    ['has deleted the records', 5n],
    ['is too old to report its start offset', undefined],
  ])('succeeds when the in-sync follower %s', (_, startOffset) => {
    const { results, acknowledge } = startDeletion()
    acknowledge(startOffset)
    expect(results).toEqual([undefined])
  })

  it('succeeds below min ISR, so that it can still free a full disk', () => {
    const { replica, results } = startDeletion()
    replica.updateRegistration({ ...registration, isr: [1], partitionEpoch: 2 })
    expect(results).toEqual([undefined])
  })

  it('fails when leadership changes', () => {
    const { replica, results } = startDeletion()
    replica.end(NOT_LEADER_OR_FOLLOWER)
    expect(results).toEqual([NOT_LEADER_OR_FOLLOWER])
  })
})
