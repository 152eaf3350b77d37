/**
 * The reads with which history-guard.ts and compare.ts check, after a cluster was restored, whether
 * the stored positions of a service still fit the logs.
 */
import type { Cluster } from '../cluster.ts'
import { type LogSource, logSourceOf } from '../consumer/log-source.ts'
import { readBatches, type StoredBatch } from '../consumer/range-reader.ts'
import { resolvePosition, type TopicPartitions } from '../offsets.ts'
import type { TopicView } from '../topic-view.ts'
import type { LogOffset } from './marks.ts'

export interface Logs extends LogSource {
  /** Asks a broker. Undefined if the topic does not exist. */
  findTopic(name: string): Promise<TopicView | undefined>
  /** The metadata with which the client's producers and consumers work. */
  cachedTopic(name: string): TopicView | undefined
  offsets(target: TopicPartitions, position: 'earliest' | 'latest'): Promise<Map<number, bigint>>
}

const maxBytes = 256 << 10

export function logsOf(cluster: Cluster): Logs {
  return {
    findTopic: (name) => cluster.find(name),
    cachedTopic: (name) => cluster.cachedTopic(name),
    offsets: (target, position) => resolvePosition(cluster, target, position),
    ...logSourceOf(cluster),
  }
}

/** The batches with records or markers, from the one that holds `from.offset` to the log's end. */
export async function* batchesFrom(logs: Logs, from: LogOffset): AsyncGenerator<StoredBatch> {
  const { topic, partition, offset } = from
  const to = await logs.highWatermark(from)
  yield* readBatches(logs, { topic, partition, from: offset, to }, { maxBytes })
}
