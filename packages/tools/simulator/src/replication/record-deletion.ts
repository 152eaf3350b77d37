/** A client that sends DeleteRecords (KIP-107) and checks the returned log start offset. */

import type { SeededRandom } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { LeaderCache, type TopicIdPartition } from './leader-cache.ts'
import type { ReplicationCluster } from './replication-cluster.ts'

const requestTimeoutMs = 2_000
const highWatermarkSentinel = -1n

/** Deletes up to a random committed offset, which may be inside a batch. */
export function deleteRecords(
  cluster: ReplicationCluster,
  random: SeededRandom,
  name: TopicIdPartition,
): void {
  const { topic, topicId, partition } = name
  const committed = cluster.invariants.committedOf(topicId, partition)
  const randomOffset = random.below(Number(committed.endOffset) + 1)
  const offset = random.chance(0.2) ? highWatermarkSentinel : BigInt(randomOffset)
  const leaderCache = new LeaderCache(cluster, random, name)
  const { connection } = leaderCache
  const isSameTopic = leaderCache.watchTopicId()
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, offset }] }]
  const request = {
    topics,
    timeoutMs: requestTimeoutMs,
    options: { force: true, validateOnly: false },
  }
  connection?.send(apis.deleteRecords, request, requestTimeoutMs, (response) => {
    connection.close()
    const result = response?.topics[0]?.partitions[0]
    if (result?.errorCode !== kafkaErrors.NONE.code || !isSameTopic()) return
    const start = result.lowWatermark
    checkInvariant(
      start >= offset,
      'DeleteRecords reaches the requested offset',
      () => `${committed.name}: log start offset ${start}, expected >= ${offset}`,
    )
    committed.checkStartOffset('DeleteRecords response', start)
  })
}
