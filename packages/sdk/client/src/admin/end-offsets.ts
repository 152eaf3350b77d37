/** The start or end offsets of many topics, with one ListOffsets request per leader. */
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import { byTopic, type TopicPartition } from '../partition-views.ts'
import type { TopicView } from '../topic-view.ts'

/** The high watermark of a partition. */
export interface EndOffset extends TopicPartition {
  readonly end: bigint
}

/** Sentinel timestamps of ListOffsets. */
const timestamps = { end: -1n, start: -2n }

export async function availableOffsetsAt(
  cluster: Cluster,
  topics: readonly TopicView[],
  bound: keyof typeof timestamps,
): Promise<(TopicPartition & { readonly offset: bigint })[]> {
  const online = topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partition, leader }) => (leader < 0 ? [] : { topic, partition, leader })),
  )
  const requests = [...Map.groupBy(online, ({ leader }) => leader)].map(([leader, partitions]) =>
    offsetsOn(cluster, leader, partitions, timestamps[bound]).catch((error: unknown) => {
      if (!NaruError.is(error) || !error.isRetriable) throw error
      return []
    }),
  )
  return (await Promise.all(requests)).flat()
}

async function offsetsOn(
  cluster: Cluster,
  leader: number,
  partitions: readonly TopicPartition[],
  timestamp: bigint,
) {
  const position = { currentLeaderEpoch: -1, timestamp }
  const connection = await cluster.broker(leader)
  const { topics } = await connection.request(apis.listOffsets, {
    replicaId: -1,
    isolationLevel: 0,
    topics: byTopic(partitions).map(([name, entries]) => ({
      name,
      partitions: entries.map(({ partition }) => ({ partitionIndex: partition, ...position })),
    })),
    timeoutMs: cluster.brokerTimeoutMs,
  })
  return topics.flatMap(({ name: topic, partitions: results }) =>
    results
      .filter(({ errorCode, offset }) => errorCode === 0 && offset >= 0n)
      .map(({ partitionIndex: partition, offset }) => ({ topic, partition, offset })),
  )
}
