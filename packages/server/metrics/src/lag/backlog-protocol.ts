/**
 * The inter-broker operation by which a coordinator asks a leader what follows committed offsets.
 */
import type { TopicId } from '@naru/model'
import { array, int32, int64, struct, uuid } from '@naru/protocol'
import { defineOperation } from '@naru/rpc/operations'

export interface BacklogQuery {
  readonly topicId: TopicId
  readonly partition: number
  /** The offset whose timestamp is needed, or `unknown` for none. */
  readonly offset: bigint
}

interface Backlog {
  /** `unknown` if the broker is not the leader. */
  readonly highWatermark: bigint
  /**
   * The timestamp of the first batch with records from the offset on, or one of the constants
   * below.
   */
  readonly timestamp: bigint
}

export interface BoundedBacklog extends Backlog {
  readonly logStartOffset: bigint
}

export const unknown = -1n
/** Nothing, or only transaction markers and compacted batches, follow the offset. */
export const noRecords = -2n
/** The batch has no timestamp. */
export const noTimestamp = -3n

const request = struct({
  queries: array(struct({ topicId: uuid, partition: int32, offset: int64 })),
})

export const backlogOperation = defineOperation({
  name: 'backlog',
  request,
  /** In request order. */
  response: struct({ backlogs: array(struct({ highWatermark: int64, timestamp: int64 })) }),
  timeoutMs: 2_000,
})

/** Like `backlog`, with the log start offset. Despite its name, it serves groups of all types. */
export const boundedBacklogOperation = defineOperation({
  name: 'shareBacklog',
  request,
  response: struct({
    backlogs: array(struct({ highWatermark: int64, timestamp: int64, logStartOffset: int64 })),
  }),
  timeoutMs: 2_000,
})
