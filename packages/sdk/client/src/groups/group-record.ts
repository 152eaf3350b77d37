import type { ConsumedBatch, ConsumedRecord } from '../consumer/consumer.ts'
import type { Position } from '../offsets.ts'

export interface SubscribeOptions {
  /**
   * `auto.offset.reset`: used if the committed offset is missing or out of range. Default:
   * `latest`.
   */
  readonly autoOffsetReset?: Position
  /** Ends the iteration when aborted. */
  readonly signal?: AbortSignal
}

export interface GroupRecord extends ConsumedRecord {
  /** Commits the offset after this record. */
  readonly commit: () => Promise<void>
}

export interface GroupBatch extends ConsumedBatch {
  /** Marks the records before `offset` as processed. Default: the whole batch. */
  readonly processed: (offset?: bigint) => void
}
