// KIP-932. Version 0 was the early access of Kafka 4.0 and has been removed. Version 2: acquire
// mode (KIP-1206), renewal of acquisition locks (KIP-1222).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'
import { acknowledgedTopics, currentLeader, nodeEndpoints } from './share-acknowledge.ts'

export const shareFetchApi = defineApi({
  key: 78,
  name: 'ShareFetch',
  versions: [1, 2],
  flexibleSince: 0,
  request: s.struct({
    groupId: s.nullableString,
    memberId: s.nullableString,
    /** 0 to open a session, -1 to close it, otherwise incremented per request. */
    shareSessionEpoch: s.int32,
    maxWaitMs: s.int32,
    minBytes: s.int32,
    maxBytes: s.int32,
    maxRecords: s.int32,
    /** The preferred number of records in a range of `acquiredRecords`. */
    batchSize: s.int32,
    /** 0 batch_optimized, which may exceed `maxRecords` to end on a batch; 1 record_limit. */
    shareAcquireMode: s.since(2, s.int8, 0),
    /** Whether any acknowledgement is a renewal. Such a request fetches nothing. */
    isRenewAck: s.since(2, s.boolean, false),
    /** Partitions that join the session or have acknowledgements. */
    topics: acknowledgedTopics,
    /** Partitions that leave the session. */
    forgottenTopicsData: s.array(s.struct({ topicId: s.uuid, partitions: s.array(s.int32) })),
    /**
     * Naru's extension, which marks the member as a Naru worker. Unlike those of Kafka's clients, a
     * worker's record locks survive a change of leader. With `maxRecords` 0, its request acquires
     * nothing, and only waits until there are records or the connection's next request arrives.
     * `isPrefetch` means that it asks for more records than it can start at once.
     */
    worker: s.extension(s.struct({ isPrefetch: s.boolean })),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.int16,
    errorMessage: s.errorMessage,
    acquisitionLockTimeoutMs: s.int32,
    responses: s.array(
      s.struct({
        topicId: s.uuid,
        partitions: s.array(
          s.struct({
            partitionIndex: s.int32,
            errorCode: s.int16,
            errorMessage: s.errorMessage,
            acknowledgeErrorCode: s.int16,
            acknowledgeErrorMessage: s.errorMessage,
            currentLeader,
            /** Whole batches, which may include records that were not acquired. */
            records: s.records,
            acquiredRecords: s.array(
              s.struct({ firstOffset: s.int64, lastOffset: s.int64, deliveryCount: s.int16 }),
            ),
            /** Naru's extension: the member's locks from an earlier leader. */
            inheritedRecords: s.extension(
              s.array(s.struct({ firstOffset: s.int64, lastOffset: s.int64 })),
            ),
          }),
        ),
      }),
    ),
    nodeEndpoints,
    /** Naru's extension for workers: whether a fetch of the session would find anything now. */
    hasRecords: s.extension(s.boolean),
  }),
})
