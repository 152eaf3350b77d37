/**
 * The reads with which history-guard.ts and compare.ts check, after a cluster was restored, whether
 * the stored positions of a service still fit the logs.
 */
import { apis } from '@naru/protocol'
import { type BatchHeader, batchesOf, readBatchHeader } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { fetchBatches } from '../consumer/index.ts'
import { checkErrorCode } from '../errors.ts'
import { resolvePosition, type TopicPartitions } from '../offsets.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { requirePartition, type TopicView } from '../topic-view.ts'
import type { LogOffset } from './marks.ts'

export interface Logs {
  /** Asks a broker. Undefined if the topic does not exist. */
  findTopic(name: string): Promise<TopicView | undefined>
  /** The metadata with which the client's producers and consumers work. */
  cachedTopic(name: string): TopicView | undefined
  offsets(target: TopicPartitions, position: 'earliest' | 'latest'): Promise<Map<number, bigint>>
  /** Where the records of leader epochs up to `leaderEpoch` end (KIP-320), or -1n if unknown. */
  endOfEpoch(at: TopicPartition, leaderEpoch: number): Promise<bigint>
  /** The batches from an offset on, including markers and aborted ones. Empty at the end. */
  fetch(from: LogOffset): Promise<Buffer>
}

export interface StoredBatch {
  readonly bytes: Buffer
  readonly header: BatchHeader
}

const limits = { maxBytes: 256 << 10, isolationLevel: 'read_uncommitted' } as const

export function logsOf(cluster: Cluster): Logs {
  return {
    findTopic: (name) => cluster.find(name),
    cachedTopic: (name) => cluster.cachedTopic(name),
    offsets: (target, position) => resolvePosition(cluster, target, position),
    endOfEpoch: (at, leaderEpoch) => endOfEpoch(cluster.startCall(), at, leaderEpoch),
    fetch: async (from) => (await fetchBatches(cluster, from, limits)).batches,
  }
}

/** The batches with records or markers, from the one that holds `from.offset` to the log's end. */
export async function* batchesFrom(logs: Logs, from: LogOffset): AsyncGenerator<StoredBatch> {
  for (let { offset } = from, requested = -1n; offset > requested; ) {
    requested = offset
    for (const bytes of batchesOf(await logs.fetch({ ...from, offset }))) {
      const header = readBatchHeader(bytes)
      if (header.recordCount > 0) yield { bytes, header }
      offset = header.lastOffset + 1n
    }
  }
}

function endOfEpoch(call: Cluster, at: TopicPartition, leaderEpoch: number): Promise<bigint> {
  const { topic, partition } = at
  return call.retry(async (retries) => {
    const connection = await call.leader(topic, partition, { forceRefresh: retries > 0 })
    const currentLeaderEpoch = requirePartition(await call.topic(topic), partition).leaderEpoch
    const response = await connection.request(apis.offsetForLeaderEpoch, {
      replicaId: -1,
      topics: [{ topic, partitions: [{ partition, currentLeaderEpoch, leaderEpoch }] }],
    })
    const { errorCode = -1, endOffset = -1n } = response.topics[0]?.partitions[0] ?? {}
    const operation = `find the end of leader epoch ${leaderEpoch} in ${formatPartition(at)}`
    checkErrorCode(errorCode, operation, { address: connection.address })
    return endOffset
  })
}
