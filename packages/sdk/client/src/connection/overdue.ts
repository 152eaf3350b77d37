/** How a connection reports a request that is taking long, to whoever may know a better broker. */
import type { Address } from '@naru/base'
import { type Api, apis, type RequestOf } from '@naru/protocol'
import type { NaruError } from '../errors.ts'
import type { TopicPartition } from '../partition-views.ts'

export type CoordinatorType = 'group' | 'transaction'

/** Why a request was sent to a particular broker: it leads partitions, or coordinates a key. */
export type Route =
  | { readonly type: 'leader'; readonly partitions: readonly TopicPartition[] }
  | { readonly type: CoordinatorType; readonly key: string }

/** A request, or an attempt to connect, that has not completed in the usual time. */
export interface OverdueRequest {
  readonly address: Address
  /** Undefined if the request does not depend on a role of the broker. */
  readonly route: Route | undefined
  /** Until this monotonic time, a healthy broker may be delaying the response on purpose. */
  readonly longPollEndMs: number
  /** Fails the request. `isBrokerGone` also resets its connection. */
  abandon(error: NaruError, options: { readonly isBrokerGone: boolean }): void
}

/** Starts watching a request. Returns the function to call when the request has completed. */
export type OverdueListener = (request: OverdueRequest) => () => void

/** Well above a healthy round trip, and well below the time in which a cluster fences a broker. */
export const overdueMs = 500
/** A long poll is watched after this long at the latest. No broker is fenced sooner. */
const maxUnwatchedMs = 2_000

/** The time after which a request that may wait for `maxWaitMs` is reported. */
export function overdueAfterMs(maxWaitMs: number): number {
  return Math.min(maxWaitMs + overdueMs, maxUnwatchedMs)
}

/** The route that a request implies. An incremental fetch does not name its partitions. */
export function routeOf<Q, R>({ key }: Api<Q, R>, request: Q): Route | undefined {
  if (key === apis.produce.key) {
    const partitions = (request as RequestOf<typeof apis.produce>).topicData.flatMap(
      ({ name, partitionData }) =>
        partitionData.map(({ index }) => ({ topic: name, partition: index })),
    )
    return { type: 'leader', partitions }
  }
  if (key === apis.listOffsets.key || key === apis.deleteRecords.key) {
    const { topics } = request as RequestOf<typeof apis.listOffsets | typeof apis.deleteRecords>
    const partitions = topics.flatMap(({ name, partitions: ofTopic }) =>
      ofTopic.map(({ partitionIndex }) => ({ topic: name, partition: partitionIndex })),
    )
    return { type: 'leader', partitions }
  }
  const { groupId, transactionalId } = request as { groupId?: string; transactionalId?: string }
  // Both AddOffsetsToTxn and TxnOffsetCommit name a group and a transaction.
  if (groupId && key !== apis.addOffsetsToTxn.key) return { type: 'group', key: groupId }
  return transactionalId ? { type: 'transaction', key: transactionalId } : undefined
}
