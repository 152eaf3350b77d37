import { SimulatedClock } from '@naru/fakes'
import type { Log } from '@naru/log'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { LeaderEpochs, PartitionLeader } from '@naru/partition'
import { expect, it } from 'vitest'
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
function createLeader(): LeaderReplica {
  const offset = { logEndOffset: 0n, confirmedOffset: 0n }
  const clock = new SimulatedClock()
  return new LeaderReplica({
    core: new PartitionLeader({
      nodeId: 1,
      registration,
      maxLagMs: 5_000,
      nowMs: 0,
      offsets: { logStartOffset: 0n, highWatermark: 0n, logEndOffset: 0n },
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
