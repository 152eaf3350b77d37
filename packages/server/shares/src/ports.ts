/**
 * The interfaces between the leader of a share-partition and the rest of the cluster.
 *
 * The group's share coordinator stores each share-partition as a snapshot. A long list of
 * unfinished records is split into pages, so that a write carries only the parts that have changed.
 */
import type { KafkaError, Result, TopicId } from '@naru/model'
import type { LocalReplica } from '@naru/replicas'
import type {
  DeadLetterSettings,
  LogLineage,
  PageChanges,
  Reservation,
  StoredPage,
  StoredSnapshot,
  UnfinishedRange,
} from '@naru/share-partition'

export type { DeadLetterSettings, ShareGroupSettings } from '@naru/share-partition'

export interface SharePartitionId {
  readonly topicId: TopicId
  readonly partition: number
}

export interface LoadRequest extends SharePartitionId {
  readonly groupId: string
  readonly leaderEpoch: number
  /** The topic's current number of partitions. */
  readonly partitionCount: number
  /** Charged for the state, if this request creates it. */
  readonly principal: string
}

/** The stored state of a share-partition, and the sole right to replace it. */
export interface LoadedShareState {
  /** Undefined if the group has no position in this partition yet. */
  readonly snapshot: StoredSnapshot | undefined
  /** In offset order. */
  readonly pages: readonly StoredPage[]
  /** Whether writes may have pages. False for a group with a very long id. */
  readonly isPaged: boolean
  /**
   * Whether the partition was added after the group began to read its topic, or its topic was
   * created after the group subscribed. The group then starts at the first record, whatever its
   * reset policy.
   */
  readonly isAddedPartition: boolean
  /**
   * Whether the state's owner exceeded `naru.share.state.max.bytes` at the last load or write.
   * Writes still succeed, so the leader must then admit no waiting records.
   */
  readonly isOverLimit?: boolean
  /**
   * Replaces the snapshot and the given pages atomically, and resolves once that is committed. A
   * delayed write never replaces a later one. FENCED_LEADER_EPOCH and FENCED_STATE_EPOCH mean that
   * another load, an offset reset or a deletion has ended this right. After any other error the
   * outcome is unknown, and the caller may write again.
   */
  write(snapshot: StoredSnapshot, pages: PageChanges): Promise<KafkaError | undefined>
  /** Asks for a part of the group's `rate`, in records per second. */
  reserve(request: { rate: number; count: number }): Promise<Result<Reservation>>
}

export interface StartOffset extends SharePartitionId {
  readonly startOffset: bigint
}

export interface LocatedOffset extends StartOffset {
  readonly lineage: LogLineage
}

/** Resolves with an error unless the group is still empty, and no member can join it. */
export type EmptinessCheck = () => Promise<KafkaError | undefined>

/**
 * The durable state of all share groups, from any broker. One coordinator has all the state of a
 * group, so each call is atomic. Calls retry briefly while that coordinator moves.
 */
export interface ShareStateStore {
  /**
   * Fences all earlier loads. Returns FENCED_LEADER_EPOCH if a later leader has loaded the state,
   * and GROUP_ID_NOT_FOUND instead of creating state for a group that is not a share group, or
   * GROUP_MAX_SIZE_REACHED beyond `naru.share.state.max.bytes`.
   */
  load(request: LoadRequest): Promise<Result<LoadedShareState>>
  /** The share-partitions in which the group has a position. */
  describe(groupId: string, options?: DescribeOptions): Promise<Result<ShareProgress[]>>
  /** Asks the partition's leader. Returns OFFSET_OUT_OF_RANGE beyond the end of its log. */
  locate(offset: StartOffset): Promise<Result<LocatedOffset>>
  /**
   * Moves the start offsets, forgets all delivery counts, and fences the leaders. After an error it
   * may still take effect, but only while nothing was delivered or acknowledged since `check`.
   */
  reset(
    request: { groupId: string; principal: string; offsets: readonly LocatedOffset[] },
    check: EmptinessCheck,
  ): Promise<KafkaError | undefined>
  /** Deletes the state of the given topics, or of all. Otherwise like `reset`. */
  delete(
    request: { groupId: string; topicIds?: readonly TopicId[] },
    check: EmptinessCheck,
  ): Promise<KafkaError | undefined>
}

export interface DescribeOptions {
  readonly countsDelayed?: boolean | undefined
}

export interface ShareProgress extends SharePartitionId {
  /** With `countsDelayed`: the part of `unfinishedCount` that waits for a time, if it is known. */
  readonly delayedCount?: number | undefined
  readonly leaderEpoch: number
  readonly startOffset: bigint
  /** The lag is the distance from here to the log end, plus `unfinishedCount`. */
  readonly endOffset: bigint
  readonly unfinishedCount: number
  /** The offsets that were deleted unfinished since the last reset. */
  readonly deletedCount: bigint
}

export interface DeadLetterRequest {
  readonly groupId: string
  /** Charged for the memory. */
  readonly principal: string
  /** The local leader that has the records. */
  readonly replica: LocalReplica
  /** Sorted, not empty, and each with a `deadLetterCause`. */
  readonly ranges: readonly UnfinishedRange[]
  readonly settings: DeadLetterSettings
}

/** Writes the dead letters of KIP-1191, at least once. */
export interface DeadLetterQueue {
  /**
   * Writes the dead letters of a prefix of the ranges, as many as fit a bounded amount of memory.
   * Resolves with the last offset of that prefix once they are committed. After an error, which
   * names the topic and the cause, the caller keeps the records and tries again.
   */
  write(request: DeadLetterRequest): Promise<Result<bigint>>
}
