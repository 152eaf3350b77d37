/** The records of `__consumer_offsets`. A null value deletes the key. */
import type { TopicId, TopicPartition } from '@naru/model'
import type { ConsumerRecord } from './consumer/consumer-records.ts'

export interface CommittedOffset {
  /** Offset of the next record to consume. */
  readonly offset: bigint
  /** Leader epoch of the last consumed record; -1 if unknown. */
  readonly leaderEpoch: number
  /** Opaque client metadata. */
  readonly metadata: string
  /** Milliseconds since the epoch. */
  readonly commitTimestamp: bigint
  /** Explicit expiration time from OffsetCommit v4 or earlier; otherwise -1. */
  readonly expireTimestamp: bigint
  /** Zero in an old record with an expiration time, until the coordinator has rewritten it. */
  readonly topicId: TopicId
}

export interface ClassicGroupValue {
  readonly protocolType: string
  readonly generation: number
  readonly protocol: string | null
  readonly leader: string | null
  /** Milliseconds since the epoch; -1 in old records. */
  readonly currentStateTimestamp: bigint
  readonly members: {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly clientId: string
    readonly clientHost: string
    readonly rebalanceTimeout: number
    readonly sessionTimeout: number
    /** The member's metadata for the selected protocol. */
    readonly subscription: Buffer
    readonly assignment: Buffer
  }[]
}

export interface OffsetRecord extends TopicPartition {
  readonly type: 'offset'
  readonly groupId: string
  readonly value: CommittedOffset | null
}

export interface ClassicGroupRecord {
  readonly type: 'classicGroup'
  readonly groupId: string
  readonly value: ClassicGroupValue | null
}

export type GroupRecord = OffsetRecord | ClassicGroupRecord | ConsumerRecord
