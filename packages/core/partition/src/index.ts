export type { ReplicaOffsets } from './follower-progress.ts'
export { FollowerProgress } from './follower-progress.ts'
export type { IsrProposal } from './isr-state.ts'
export { IsrState } from './isr-state.ts'
export { identityOfKey, isKeyed } from './keyed-batches.ts'
export { decodeLeaderEpochs, encodeLeaderEpochs, LeaderEpochs } from './leader-epochs.ts'
export type { ServingFollower } from './nearest-replica.ts'
export { nearestReplica } from './nearest-replica.ts'
export { PartitionFollower } from './partition-follower.ts'
export type {
  BrokersView,
  PartitionRegistration,
  SubscriptionRequest,
  SubscriptionResult,
} from './partition-leader.ts'
export { PartitionLeader } from './partition-leader.ts'
export { decodeProducerSnapshot, encodeProducerSnapshot } from './producer-snapshot.ts'
export type { AppendedBatch, ProducerEntry } from './producer-state.ts'
export { ProducerState, trimProducerStates } from './producer-state.ts'
