/**
 * Divides the unfinished jobs of a queue into those that are due and those that are delayed. The
 * coordinator knows the times of the jobs that a fetch has reached. The others are only in the log.
 */
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { deliveryTimeOf } from '../consumer/delivery-time.ts'
import { fetchOnce } from '../consumer/single-fetch.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { withCoordinator } from './describe-group.ts'
import type { PartitionLag } from './group-lag.ts'

/** The unfinished jobs of a partition, by whether they are due. */
export interface QueueDepth {
  /** The unfinished offsets that are not counted as delayed. Undefined if the lag is. */
  readonly depth: bigint | undefined
  /** The jobs that wait for their `deliverAtMs` or for a retry. */
  readonly delayed: bigint
  /**
   * If false, `depth` may include more delayed jobs. The jobs that no worker has reached are read
   * from the log, which needs READ on the topic, and is limited to 10,000 offsets and 4 MiB. Apache
   * Kafka counts no delayed jobs.
   */
  readonly isDelayedExact: boolean
}

/** What the coordinator has counted at one moment. */
interface Counts {
  readonly startOffset: bigint
  readonly lag: bigint
  readonly count: number
  readonly unreadOffset: bigint
  readonly unreadCount: bigint
}

const maxUnreadCount = 10_000n
const maxFetches = 4
const fetchLimits = { maxBytes: 1 << 20, isolationLevel: 'read_committed' } as const

/** By `formatPartition`. */
export function fetchDelayedCounts(
  cluster: Cluster,
  groupId: string,
): Promise<Map<string, Counts>> {
  return withCoordinator(cluster, groupId, async (connection) => {
    const counts = new Map<string, Counts>()
    if (connection.featureLevel('naru.version') === 0) return counts
    const request = { groups: [{ groupId, topics: null, countsDelayed: true }] }
    const { groups } = await connection.request(apis.describeShareGroupOffsets, request)
    const { errorCode = -1, errorMessage: message, topics = [] } = groups[0] ?? {}
    checkErrorCode(errorCode, `count the delayed jobs of share group ${groupId}`, { message })
    for (const { topicName: topic, partitions, delayed = [] } of topics) {
      const byIndex = new Map(delayed.map((entry) => [entry.partitionIndex, entry]))
      for (const { partitionIndex: partition, startOffset, lag } of partitions) {
        const entry = byIndex.get(partition)
        if (entry) counts.set(formatPartition({ topic, partition }), { ...entry, startOffset, lag })
      }
    }
    return counts
  })
}

/** `counts` must be more recent than `position`. */
export async function depthOf(
  cluster: Cluster,
  position: PartitionLag,
  counts: Counts | undefined,
): Promise<QueueDepth> {
  const { committed = 0n, lag } = position
  // A start offset before that of the log means that the counts include deleted records.
  if (!lag || counts === undefined || counts.startOffset < committed)
    return { depth: lag, delayed: 0n, isDelayedExact: lag === 0n }
  const unread = await countUnread(cluster, position, counts)
  const delayed = BigInt(counts.count + unread.count)
  return { depth: counts.lag - delayed, delayed, isDelayedExact: unread.isExact }
}

async function countUnread(
  cluster: Cluster,
  { topic, partition }: TopicPartition,
  { unreadOffset, unreadCount }: Counts,
) {
  if (unreadCount > maxUnreadCount) return { count: 0, isExact: false }
  const end = unreadOffset + unreadCount
  const nowMs = cluster.clock.now()
  let offset = unreadOffset
  let count = 0
  try {
    for (let fetches = 0; fetches < maxFetches && offset < end; fetches++) {
      const fetched = await fetchOnce(cluster, { topic, partition, offset }, fetchLimits)
      for (const record of fetched.records)
        if (record.offset < end && deliveryTimeOf(record) > nowMs) count++
      offset = fetched.nextOffset
    }
  } catch (error) {
    if (!NaruError.is(error) || error.code === 'NARU_CLOSED') throw error
  }
  return { count, isExact: offset >= end }
}
