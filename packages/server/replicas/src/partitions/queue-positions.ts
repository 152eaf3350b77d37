import type { TopicId } from '@naru/model'

interface PartitionId {
  readonly topicId: TopicId
  readonly partition: number
}

/** What retention needs to know of the queues that read the partitions of this broker. */
export interface QueuePositions {
  /** False if the metadata shows that no queue reads the topic. */
  mayHaveQueues(topicId: TopicId): boolean
  /**
   * The oldest record that a queue has not finished, or `expiredOffset` if that is lower. Asks the
   * share coordinators, and resolves with 0 after some seconds if one is unavailable.
   */
  unfinishedOffset(partition: PartitionId, expiredOffset: bigint): Promise<bigint>
  /**
   * Has each queue count the jobs that were deleted unfinished, also if it has no worker. Sends no
   * request unless the log start offset or the queues have changed.
   */
  review(partition: PartitionId): Promise<void>
}
