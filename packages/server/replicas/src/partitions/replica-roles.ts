/**
 * Creates the role of a local replica for one leader epoch. A leader and a follower are each made
 * of a state machine (`core`) and the object that performs its I/O.
 */

import { type Clock, clamp, type Logger, max } from '@naru/base'
import type { DamagedRange, Log, LogDirectory } from '@naru/log'
import {
  type ElectionCause,
  isDisaster,
  type MirrorTruncation,
  type NodeId,
  type TopicConfig,
  type TopicId,
} from '@naru/model'
import {
  type BrokersView,
  type ClusterContact,
  PartitionFollower,
  PartitionLeader,
  type PartitionRegistration,
} from '@naru/partition'
import {
  type AppendAdmission,
  type BatchCacheBudget,
  FollowerReplica,
  LeaderReplica,
  type StartState,
} from '@naru/replication'
import type { BatchDependencies } from './batch-dependencies.ts'
import type { CommittedPrefix } from './commit-tracker.ts'
import type { CopiedAppendTimes } from './copied-append-times.ts'
import type { PartitionState } from './partition-state.ts'
import type { ProducerLimit } from './producer-limit.ts'
import type { ProducerSnapshotRequest } from './producer-snapshots.ts'
import type { QueuePositions } from './queue-positions.ts'
import type { Rejections } from './rejections.ts'
import type { Truncation } from './superseded-records.ts'

/** The partition's state in the metadata. */
export interface PartitionAssignment extends PartitionRegistration {
  readonly leader: NodeId
  readonly electionCause: ElectionCause
  readonly elr?: readonly NodeId[]
  readonly addingReplicas?: readonly NodeId[]
  /** Set if the topic has become a mirror topic through `naru mirror reverse`. */
  readonly truncation?: MirrorTruncation | undefined
  /**
   * Whether this assignment was read while the cluster was held. If so, the replica must not lead
   * under it even after the hold has ended, and waits for the next one.
   */
  readonly isHeld?: boolean
}

export interface RoleDependencies {
  readonly nodeId: NodeId
  readonly clock: Clock
  readonly logger: Logger
  readonly brokers: BrokersView
  readonly contact?: ClusterContact
  /** `replica.lag.time.max.ms` */
  readonly maxLagMs: number
  readonly recentBytes: BatchCacheBudget
  readonly admission: AppendAdmission
  /** Called when a follower has stopped, because its leader lacks committed records. */
  onDiverged(follower: FollowerReplica): void
  readonly appendTimes?: CopiedAppendTimes
  queues?(): QueuePositions | undefined
  /** From the latest metadata. */
  partitionCountOf?(topicId: TopicId): number | undefined
  /** From the latest metadata. */
  leaderOf?(topicId: TopicId, partition: number): NodeId | undefined
  /** Awaited before a follower discards records. */
  beforeTruncation?(truncation: Truncation): Promise<void> | undefined
  /** Resolves with undefined if the leader cannot provide the snapshot now. */
  fetchProducerSnapshot?(
    leader: NodeId,
    request: ProducerSnapshotRequest,
  ): Promise<StartState | undefined>
}

/** Counts the record batches that clients write and read. */
export interface TrafficObserver {
  onAppend(topic: string, bytes: number, records: number): void
  onFetch(topic: string, bytes: number): void
}

/** The broker, as a replica of type `R` sees it. */
export interface ReplicaOwner<R> extends RoleDependencies, BatchDependencies {
  readonly traffic?: TrafficObserver
  readonly rejections: Rejections
  readonly producerLimit?: ProducerLimit
  /** What the replica knew to be committed before the broker restarted. */
  savedPrefix?(topicId: TopicId, partition: number): CommittedPrefix | undefined
  /** False while this broker may have been fenced and replaced without knowing it. */
  isTrusted(): boolean
  /**
   * Whether the cluster is held. No replica leads or opens its remote log meanwhile. A replica that
   * led before the hold needs a new leader epoch afterwards, because it has forgotten its followers
   * and ISR proposals.
   */
  isHeld?(): boolean
  follow(replica: FollowerReplica): void
  unfollow(replica: FollowerReplica): void
  /** Called when the replica becomes leader, or its assignment changes while it is leader. */
  onLeadership(replica: R): void
  /** Called when the leader has an ISR change for the controller. */
  onProposalDue(replica: R): void
  /** Called when damage is found in the log. */
  onDamage?(replica: R, range: DamagedRange): void
  /** Called when dynamic broker configs change. */
  onBrokerSettings(): void
  isReassignmentThrottled(): boolean
}

interface Replica {
  readonly topicId: TopicId
  readonly partition: number
  readonly config: TopicConfig
  readonly log: Log
  readonly directory: LogDirectory
  readonly state: PartitionState
  readonly deps: RoleDependencies
  readonly isTiered: boolean
}

export interface RoleStart {
  readonly assignment: PartitionAssignment
  /** The previous role's high watermark. The log may have been truncated since. */
  readonly highWatermark: bigint
  /** Called when the readable end offset changes. */
  readonly onMoved: () => void
}

export function createLeader(
  replica: Replica,
  start: RoleStart,
  onProposalDue: () => void,
): LeaderReplica {
  const { nodeId, brokers, maxLagMs, clock, recentBytes, admission } = replica.deps
  const { logStartOffset, confirmedOffset, logEndOffset } = replica.log
  const recoveredEnd = isRecoveredLog(start.assignment) ? confirmedOffset : 0n
  const highWatermark = clamp(max(start.highWatermark, recoveredEnd), logStartOffset, logEndOffset)
  const core = new PartitionLeader({
    nodeId,
    topicId: replica.topicId,
    registration: start.assignment,
    offsets: { logStartOffset, highWatermark, logEndOffset },
    brokers,
    links: admission.links,
    maxLagMs,
    nowMs: clock.monotonic(),
  })
  return new LeaderReplica({
    core,
    contact: contactOf(replica),
    log: replica.log,
    epochs: replica.state.epochs,
    clock,
    recentBytes,
    admission,
    onMoved: start.onMoved,
    onProposalDue,
  })
}

/**
 * A broker regains its lease once its metadata shows the new leaders, but its replicas may change
 * their roles much later. A replaced leader still holds its writes, which fail when its role ends.
 */
function contactOf({ deps, topicId, partition }: Replica): ClusterContact | undefined {
  const { contact, nodeId } = deps
  const isReplaced = () => deps.leaderOf?.(topicId, partition) !== nodeId
  return contact && { mustHold: (onRelease) => contact.mustHold(onRelease) || isReplaced() }
}

/**
 * Whether a restore or a quorum recovery has left this replica as the only one that may lead. Every
 * later leader will have copied its log, so the whole log counts as committed at once, although the
 * ISR is below the minimum. See rule D9 in docs/internals/REPLICATION.md.
 */
function isRecoveredLog({ electionCause, isr, elr = [] }: PartitionAssignment): boolean {
  return isDisaster(electionCause) && isr.length <= 1 && elr.length === 0
}

export function createFollower(replica: Replica, start: RoleStart): FollowerReplica {
  const { nodeId, clock, logger } = replica.deps
  const { leader, leaderEpoch, addingReplicas = [] } = start.assignment
  // A log left from an earlier assignment may have missed an unclean election.
  const isRecovering = start.assignment.isRecovering || addingReplicas.includes(nodeId)
  const { topicId, partition, log, directory } = replica
  const { logStartOffset, logEndOffset } = log
  const highWatermark = clamp(start.highWatermark, logStartOffset, logEndOffset)
  if (logStartOffset === logEndOffset && !start.assignment.isr.includes(nodeId))
    replica.deps.appendTimes?.request(replica, leader)
  const follower: FollowerReplica = new FollowerReplica({
    topicId,
    partition,
    core: new PartitionFollower({ leader, leaderEpoch, highWatermark, isRecovering }),
    log,
    directory,
    derived: replica.state,
    beforeTruncation: (endOffset) => {
      const lastEpoch = replica.state.epochs.latest ?? -1
      return replica.deps.beforeTruncation?.({ log, directory, endOffset, lastEpoch })
    },
    isTiered: () => replica.isTiered,
    fetchProducers: (offset) =>
      replica.isTiered
        ? replica.deps.fetchProducerSnapshot?.(leader, { topicId, partition, leaderEpoch, offset })
        : undefined,
    clock,
    onMoved: start.onMoved,
    onFatal: (endOffset) => {
      logger.error('replica-diverged', {
        log: log.name,
        leader,
        endOffset,
        highWatermark: follower.core.highWatermark,
        hint: 'The leader lacks committed records, which this replica keeps. See docs/guides/RECOVERY.md',
      })
      replica.deps.onDiverged(follower)
    },
  })
  return follower
}
