/** The records of `__consumer_offsets`. A null value deletes the key. */
import type { TopicPartition } from '@naru/model'
import type { ClassicGroupValue } from './classic/classic-record.ts'
import type { ConsumerRecord } from './consumer/index.ts'
import type { CommittedOffset } from './offsets/committed-offsets.ts'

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
