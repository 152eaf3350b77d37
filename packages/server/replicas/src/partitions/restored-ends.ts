/**
 * Asks leaders at which offset a restore or a quorum recovery has cut off their partitions.
 *
 * Such an event takes the cluster back in time and begins a new history, in which new records reuse
 * the lost offsets. A group that had committed offset 120 of a log that was restored to 100 must
 * continue at 100, or it would skip 20 new records. Each history has higher leader epochs than the
 * one before, so the cut is where the epochs below its `firstLeaderEpoch` end.
 */
import type { MetadataImage } from '@naru/metadata'
import { isError, LEADER_EPOCHS_PER_HISTORY, type TopicPartition } from '@naru/model'
import { array, int32, int64, string, struct } from '@naru/protocol'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import { storageError } from '../storage-error.ts'
import type { Partitions } from './partitions.ts'
import { endOfLeaderEpoch } from './tiered-offsets.ts'

const restoredEnds = defineOperation({
  name: 'restoredEnds',
  request: struct({
    firstLeaderEpoch: int32,
    partitions: array(struct({ topic: string, partition: int32 })),
  }),
  /** In request order. */
  response: struct({ endOffsets: array(int64) }),
  timeoutMs: 5_000,
})

const unknown = -1n

export function serveRestoredEnds(
  operations: Pick<BrokerOperations, 'register'>,
  replicas: Pick<Partitions, 'getLeader'>,
): void {
  async function endOf({ topic, partition }: TopicPartition, firstLeaderEpoch: number) {
    const replica = replicas.getLeader(topic, partition)
    if (isError(replica)) return unknown
    try {
      const leader = await replica.openAsLeader()
      if (leader === undefined || leader.leaderEpoch < firstLeaderEpoch) return unknown
      const end = endOfLeaderEpoch(replica, firstLeaderEpoch - 1)
      return isError(end) ? unknown : end.endOffset
    } catch (error) {
      storageError(error)
      return unknown
    }
  }
  operations.register(restoredEnds, async ({ firstLeaderEpoch, partitions }) => ({
    endOffsets: await Promise.all(partitions.map((it) => endOf(it, firstLeaderEpoch))),
  }))
}

/** A partition as it was in an earlier history. */
export interface EarlierPartition extends TopicPartition {
  /** Any leader epoch of that history, or -1 for the history before the current one. */
  readonly leaderEpoch: number
}

/**
 * Resolves with the offset at which the next history began in each partition, in request order. An
 * entry is undefined if no leader has responded.
 */
export async function fetchRestoredEnds(
  operations: Pick<BrokerOperations, 'call'>,
  { topics, history }: MetadataImage,
  requested: readonly EarlierPartition[],
): Promise<(bigint | undefined)[]> {
  const results = Array<bigint | undefined>(requested.length).fill(undefined)
  const queries = requested.map(({ topic, partition, leaderEpoch }, index) => {
    const leader = topics.get(topic)?.partitions[partition]?.leader ?? -1
    const nextEpoch = leaderEpoch < 0 ? Infinity : leaderEpoch + LEADER_EPOCHS_PER_HISTORY
    const firstLeaderEpoch = Math.min(nextEpoch, history?.firstLeaderEpoch ?? 0)
    return { topic, partition, index, leader, firstLeaderEpoch }
  })
  const requests = Map.groupBy(queries, (query) => `${query.leader}/${query.firstLeaderEpoch}`)
  await Promise.all(
    requests.values().map(async (partitions) => {
      const { leader = -1, firstLeaderEpoch = 0 } = partitions[0] ?? {}
      if (leader < 0) return
      const response = await operations.call(leader, restoredEnds, { firstLeaderEpoch, partitions })
      for (const [position, { index }] of partitions.entries()) {
        const endOffset = response?.endOffsets[position]
        if (endOffset !== unknown) results[index] = endOffset
      }
    }),
  )
  return results
}
