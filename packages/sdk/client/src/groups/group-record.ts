import type { ConsumedBatch, ConsumedRecord } from '../consumer/consumed.ts'
import type { ResetOptions } from '../consumer/read-options.ts'

/** Topic names, or a pattern that is tested against the names of all non-internal topics. */
export type Topics = string | readonly string[] | RegExp

/** The options of `GroupConsumer.subscribe` and `GroupConsumer.batches`. */
export interface SubscribeOptions extends ResetOptions {
  /** Ends the iteration when aborted. */
  readonly signal?: AbortSignal
}

/** A record that was delivered to a member of a group. */
export interface GroupRecord<K = Buffer, V = Buffer> extends ConsumedRecord<K, V> {
  /**
   * Commits the offset after this record, which covers all earlier records of its partition.
   * Rejects with ILLEGAL_GENERATION if the partition was since revoked, lost or repositioned.
   */
  readonly commit: () => Promise<void>
}

/** Records of one partition, in offset order, that were delivered to a member of a group. */
export interface GroupBatch<K = Buffer, V = Buffer> extends ConsumedBatch<K, V> {
  /** Marks the records before `offset` as processed. Default: the whole batch. */
  readonly processed: (offset?: bigint) => void
}
