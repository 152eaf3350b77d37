import { zeroTopicId } from '@naru/model'
import type { apis, RequestOf, ResponseOf } from '@naru/protocol'
import type { TopicIdPartition } from './leader-cache.ts'

export type FetchedPartition = ResponseOf<
  typeof apis.fetch
>['responses'][number]['partitions'][number]

/** A sessionless fetch of a few batches. */
export function fetchRequest(
  { topic, topicId, partition }: TopicIdPartition,
  fetchOffset: bigint,
  { currentLeaderEpoch = -1, isolationLevel = 0, partitionMaxBytes = 2_000 },
): RequestOf<typeof apis.fetch> {
  const fetchPartition = {
    partition,
    currentLeaderEpoch,
    fetchOffset,
    lastFetchedEpoch: -1,
    logStartOffset: -1n,
    partitionMaxBytes,
    replicaDirectoryId: zeroTopicId,
    highWatermark: -1n,
  }
  return {
    clusterId: null,
    replicaState: null,
    replicaId: -1,
    maxWaitMs: 200,
    minBytes: 1,
    maxBytes: 2 * partitionMaxBytes,
    isolationLevel,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic, topicId, partitions: [fetchPartition] }],
    forgottenTopicsData: [],
    rackId: '',
  }
}
