import type { ElectionCause, NodeId, TopicId } from '@naru/model'

export interface PartitionImage {
  readonly topicId: TopicId
  readonly partition: number
  /** In preference order. Includes adding and removing replicas during a reassignment. */
  readonly replicas: readonly NodeId[]
  readonly directories: readonly string[]
  /** May be empty (KIP-966). */
  readonly isr: readonly NodeId[]
  /** -1 when there is none. */
  readonly leader: NodeId
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  /**
   * Eligible leader replicas (KIP-966). They are outside the ISR but hold all committed records,
   * because the high watermark does not advance below `minIsr`.
   */
  readonly elr: readonly NodeId[]
  /** Replicas that were eligible until an unclean shutdown. Preferred in an unclean election. */
  readonly lastKnownElr: readonly NodeId[]
  /**
   * `min.insync.replicas`, capped at the replica count. It is part of the partition state so that
   * the leader and the controller always agree on it.
   */
  readonly minIsr: number
  /** Acknowledged records are fsynced and survive power loss. */
  readonly isFlushed: boolean
  /** Set after an unclean election, when followers may have to truncate committed records. */
  readonly isRecovering: boolean
  /**
   * Why the leader's log is not known to be complete, or `clean` if it is. It outlasts a change of
   * leader, and ends as {@link remainingCause} describes.
   */
  readonly electionCause: ElectionCause
  readonly addingReplicas: readonly NodeId[]
  readonly removingReplicas: readonly NodeId[]
  /** Former replicas that have not confirmed the deletion of their data. */
  readonly removedReplicas: readonly NodeId[]
}

/** The fields that elections and ISR changes modify. */
export type PartitionState = Pick<
  PartitionImage,
  'partition' | 'leader' | 'leaderEpoch' | 'partitionEpoch' | 'isr' | 'elr' | 'lastKnownElr'
>

/**
 * The `electionCause` of a partition with the given ISR and ELR. The cause becomes `clean` when the
 * recovery ends, or once the ISR has a follower and the ELR is empty: every replica that could be
 * elected next has then copied the leader's log. Replay applies this rule too, because the metadata
 * log may have records of older controllers, which did not.
 */
export function remainingCause(
  { isRecovering, electionCause }: Pick<PartitionImage, 'isRecovering' | 'electionCause'>,
  { isr, elr }: Pick<PartitionImage, 'isr' | 'elr'>,
): ElectionCause {
  return isRecovering && (isr.length <= 1 || elr.length > 0) ? electionCause : 'clean'
}

/** Copies a partition with a new state. Listing the fields is 3x faster than a spread. */
export function partitionWith(
  partition: Omit<PartitionImage, keyof PartitionState>,
  state: PartitionState,
): PartitionImage {
  return {
    topicId: partition.topicId,
    partition: state.partition,
    replicas: partition.replicas,
    directories: partition.directories,
    isr: state.isr,
    leader: state.leader,
    leaderEpoch: state.leaderEpoch,
    partitionEpoch: state.partitionEpoch,
    elr: state.elr,
    lastKnownElr: state.lastKnownElr,
    minIsr: partition.minIsr,
    isFlushed: partition.isFlushed,
    isRecovering: partition.isRecovering,
    electionCause: remainingCause(partition, state),
    addingReplicas: partition.addingReplicas,
    removingReplicas: partition.removingReplicas,
    removedReplicas: partition.removedReplicas,
  }
}
