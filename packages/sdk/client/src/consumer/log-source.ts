/** The requests with which range-reader.ts reads a partition. */
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode } from '../errors.ts'
import { resolvePosition } from '../offsets.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { requirePartition } from '../topic-view.ts'
import {
  type BatchFetch,
  type BatchFetchOptions,
  type FetchPosition,
  fetchBatches,
} from './single-fetch.ts'

/** Both fields are -1 if the leader does not know the epoch. */
interface EpochEnd {
  readonly leaderEpoch: number
  readonly endOffset: bigint
}

export interface LogSource {
  /** See {@link fetchBatches}. */
  fetchBatches(from: FetchPosition, options: BatchFetchOptions): Promise<BatchFetch>
  /** Unlike that of a fetch, it does not go back after a clean election (KIP-207). */
  highWatermark(at: TopicPartition): Promise<bigint>
  /** The log's highest leader epoch up to `leaderEpoch`, and where it ends (KIP-320). */
  epochEnd(at: TopicPartition, leaderEpoch: number): Promise<EpochEnd>
}

export function logSourceOf(cluster: Cluster): LogSource {
  return {
    fetchBatches: (from, options) => fetchBatches(cluster, from, options),
    async highWatermark({ topic, partition }) {
      const ends = await resolvePosition(cluster, { topic, partitions: [partition] }, 'latest')
      return ends.get(partition) as bigint
    },
    epochEnd: (at, leaderEpoch) => epochEnd(cluster.startCall(), at, leaderEpoch),
  }
}

function epochEnd(call: Cluster, at: TopicPartition, leaderEpoch: number): Promise<EpochEnd> {
  const { topic, partition } = at
  return call.retry(async (retries) => {
    const connection = await call.leader(topic, partition, { forceRefresh: retries > 0 })
    const currentLeaderEpoch = requirePartition(await call.topic(topic), partition).leaderEpoch
    const response = await connection.request(apis.offsetForLeaderEpoch, {
      replicaId: -1,
      topics: [{ topic, partitions: [{ partition, currentLeaderEpoch, leaderEpoch }] }],
    })
    const result = response.topics[0]?.partitions[0]
    const operation = `find the end of leader epoch ${leaderEpoch} in ${formatPartition(at)}`
    checkErrorCode(result?.errorCode ?? -1, operation, { address: connection.address })
    return result as EpochEnd
  })
}
