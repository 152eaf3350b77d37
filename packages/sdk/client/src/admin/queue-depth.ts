/**
 * Divides the unfinished jobs of a queue into those that are due and those that are delayed. The
 * coordinator knows the times of the jobs that a fetch has reached. The others are only in the log.
 */
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { deliveryTimeOf } from '../consumer/delivery-time.ts'
import { logSourceOf } from '../consumer/log-source.ts'
import { readPages } from '../consumer/range-reader.ts'
import type { ReadBudget } from '../consumer/read-budget.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { withCoordinator } from './describe-group.ts'
import type { PartitionLag } from './group-lag.ts'

/** The unfinished jobs of a partition, by whether they are due. */
export interface QueueDepth {
  /** The unfinished jobs that are not counted as delayed. Undefined if the lag is. */
  readonly depth: bigint | undefined
  /** The jobs that wait for their `deliverAtMs` or for a retry. */
  readonly delayed: bigint
  /**
   * If false, `depth` may include more delayed jobs, transaction markers and aborted records. The
   * jobs that no worker has reached are read from the log, which needs READ on the topic, and is
   * limited to 10,000 offsets and 4 MiB. Apache Kafka counts no delayed jobs.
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

/** Lets a service bound what it reads on behalf of a user. */
export interface DepthLimits {
  readonly budget?: ReadBudget
  /** Called before each fetch. False leaves the count of the partition inexact. */
  readonly mayRead?: (topic: string) => boolean
}

const maxUnreadCount = 10_000n
const maxPages = 4
const fetchLimits = { maxBytes: 1 << 20, isBestEffort: true }

/** By `formatPartition`. */
export async function fetchDelayedCounts(
  cluster: Cluster,
  groupId: string,
  lags: readonly PartitionLag[],
): Promise<Map<string, Counts>> {
  if (!lags.some(({ lag }) => lag)) return new Map()
  return withCoordinator(cluster, groupId, async (connection) => {
    const counts = new Map<string, Counts>()
    if (connection.featureLevel('naru.version') === 0) return counts
    const request = { groups: [{ groupId, topics: null, details: { countsDelayed: true } }] }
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
  limits: DepthLimits = {},
): Promise<QueueDepth> {
  const { committed = 0n, lag } = position
  // A start offset before that of the log means that the counts include deleted records.
  if (!lag || counts === undefined || counts.startOffset < committed)
    return { depth: lag, delayed: 0n, isDelayedExact: lag === 0n }
  const unread = await countUnread(cluster, position, counts, limits)
  const delayed = BigInt(counts.count + unread.delayed)
  return { depth: counts.lag - delayed - unread.gaps, delayed, isDelayedExact: unread.isExact }
}

/** `gaps` are the offsets without a job: transaction markers, and aborted or compacted records. */
async function countUnread(
  cluster: Cluster,
  { topic, partition }: TopicPartition,
  { unreadOffset, unreadCount }: Counts,
  { budget, mayRead = () => true }: DepthLimits,
) {
  if (unreadCount > maxUnreadCount || !mayRead(topic))
    return { delayed: 0, gaps: 0n, isExact: unreadCount === 0n }
  const end = unreadOffset + unreadCount
  const limits = { ...fetchLimits, budget }
  const nowMs = cluster.clock.now()
  let offset = unreadOffset
  let delayed = 0
  let jobCount = 0
  let pages = 0
  try {
    const range = { topic, partition, from: unreadOffset, to: end }
    for await (const { records, nextOffset } of readPages(logSourceOf(cluster), range, limits)) {
      jobCount += records.length
      delayed += records.filter((job) => deliveryTimeOf(job) > nowMs).length
      offset = nextOffset
      if (++pages === maxPages || !mayRead(topic)) break
    }
  } catch (error) {
    if (!NaruError.is(error) || error.code === 'NARU_CLOSED') throw error
  }
  return { delayed, gaps: offset - unreadOffset - BigInt(jobCount), isExact: offset >= end }
}
