// KIP-932. Version 0 was the early access of Kafka 4.0 and has been removed. Version 2: renewal of
// acquisition locks (KIP-1222).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

/**
 * Naru's extension, with which the successive members of one instance pass on their locks. A leader
 * skips a release that `isKept`, whereas an older one applies it. A `claimedEpoch` of 0 or more
 * takes over the locks of earlier members, provided that the records have this leader epoch.
 */
const handover = s.extension(s.struct({ isKept: s.boolean, claimedEpoch: s.int32 }))

/** The topics of a ShareAcknowledge or ShareFetch request. */
export const acknowledgedTopics = s.array(
  s.struct({
    topicId: s.uuid,
    partitions: s.array(
      s.struct({
        partitionIndex: s.int32,
        acknowledgementBatches: s.array(
          s.struct({
            firstOffset: s.int64,
            /** Inclusive. */
            lastOffset: s.int64,
            /**
             * One type for the whole batch, or one per offset: 0 gap, 1 accept, 2 release,
             * 3 reject, 4 renew.
             */
            acknowledgeTypes: s.array(s.int8),
            /**
             * Naru's extension. With a `retryAtMs` of 0 or more, in epoch milliseconds, a release
             * costs no attempt. `error` goes to the dead letter.
             */
            details: s.extension(
              s.struct({ retryAtMs: s.int64, error: s.nullableString, handover }),
            ),
          }),
        ),
      }),
    ),
  }),
)

export const currentLeader = s.struct({ leaderId: s.int32, leaderEpoch: s.int32 })

/** The addresses of the leaders that `currentLeader` names (KIP-951). */
export const nodeEndpoints = s.array(
  s.struct({ nodeId: s.int32, host: s.string, port: s.int32, rack: s.nullableString }),
)

export const shareAcknowledgeApi = defineApi({
  key: 79,
  name: 'ShareAcknowledge',
  versions: [1, 2],
  flexibleSince: 0,
  request: s.struct({
    groupId: s.nullableString,
    memberId: s.nullableString,
    /** -1 to close the session, otherwise incremented per request. Only ShareFetch opens one. */
    shareSessionEpoch: s.int32,
    /** Whether any acknowledgement is a renewal. */
    isRenewAck: s.since(2, s.boolean, false),
    topics: acknowledgedTopics,
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.int16,
    errorMessage: s.errorMessage,
    acquisitionLockTimeoutMs: s.since(2, s.int32, 0),
    responses: s.array(
      s.struct({
        topicId: s.uuid,
        partitions: s.array(
          s.struct({
            partitionIndex: s.int32,
            errorCode: s.int16,
            errorMessage: s.errorMessage,
            currentLeader,
          }),
        ),
      }),
    ),
    nodeEndpoints,
    /** Naru's extension for workers: whether a fetch of the session would find anything now. */
    hasRecords: s.extension(s.boolean),
  }),
})
