/** A client that sends DeleteRecords (KIP-107) and checks the returned log start offset. */

import type { SeededRandom } from '@naru/fakes'
import { isError, kafkaErrors, type Result } from '@naru/model'
import { storageError } from '@naru/services'
import { checkInvariant } from '../raft/raft-history.ts'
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
  new LeaderCache(cluster, random, name).connection?.send<Result<bigint>>(
    requestTimeoutMs,
    ({ partitions }, _, done) => {
      const replica = partitions?.getLeader(topic, partition)
      if (replica === undefined || isError(replica) || replica.topicId !== topicId) {
        return done(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
      }
      const targetOffset = offset === highWatermarkSentinel ? committed.endOffset : offset
      if (targetOffset > committed.deletedBefore) committed.deletedBefore = targetOffset
      const respond = (start: Result<bigint>) => {
        if (!isError(start)) cluster.invariants.onRecordsDeleted(replica.log, start)
        done(start)
      }
      replica.deleteRecords(offset).then(respond, (error: unknown) => done(storageError(error)))
    },
    (start) => {
      if (start === undefined || isError(start)) return
      checkInvariant(
        start >= offset,
        'DeleteRecords reaches the requested offset',
        () => `${committed.name}: log start offset ${start}, expected >= ${offset}`,
      )
      committed.checkStartOffset('DeleteRecords response', start)
    },
  )
}
