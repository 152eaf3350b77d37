import type { TopicId } from '@naru/model'
import type { FollowerReplica } from '@naru/replication'
import type { BatchDependencies } from './batch-dependencies.ts'
import type { LocalReplica } from './local-replica.ts'
import type { RemoteLogs } from './remote-log.ts'
import type { RoleDependencies } from './replica-roles.ts'

/** Counts the record batches that clients write and read. */
export interface TrafficObserver {
  onAppend(topic: string, bytes: number, records: number): void
  onFetch(topic: string, bytes: number): void
}

/** The records below `endOffset`. The leader epoch of the last one identifies them (KIP-101). */
export interface CommittedPrefix {
  readonly epoch: number
  readonly endOffset: bigint
}

/** Dependencies shared by all replicas on this broker. */
export interface ReplicaDependencies extends RoleDependencies, BatchDependencies {
  readonly traffic?: TrafficObserver
  readonly remoteLogs?: RemoteLogs
  /** What the replica knew to be committed before the broker restarted. */
  savedPrefix?(topicId: TopicId, partition: number): CommittedPrefix | undefined
  /** False while this broker may have been fenced and replaced without knowing it. */
  isTrusted(): boolean
  follow(replica: FollowerReplica): void
  unfollow(replica: FollowerReplica): void
  /** Called when the replica becomes leader, or its assignment changes while it is leader. */
  onLeadership(replica: LocalReplica): void
  /** Called when the leader has an ISR change for the controller. */
  onProposalDue(replica: LocalReplica): void
  /** Called when corruption is detected in the log. */
  onCorruption(replica: LocalReplica): void
  /** Called when dynamic broker configs change. */
  onBrokerSettings(): void
  isReassignmentThrottled(): boolean
}
