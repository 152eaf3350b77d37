/** Derives the lag of groups from their offsets and the bounds of the logs. */
import { consumerLagOf } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import { fetchOffsets } from '../groups/committed-offsets.ts'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import type { TopicView } from '../topic-view.ts'
import { describeListed, withCoordinator } from './describe-group.ts'
import { availableOffsetsAt } from './end-offsets.ts'
import type { GroupListing, GroupView } from './group-views.ts'
import { type ShareCounts, shareLagOf, startOffsetsOn } from './share-offsets.ts'

/** The consumer lag of a group on one partition. */
export interface PartitionLag extends TopicPartition {
  /** Undefined if no offset is committed. For a share group, the start offset. */
  readonly committed: bigint | undefined
  /** End offset. Like `lag`, undefined if the partition is deleted or has no leader. */
  readonly end: bigint | undefined
  /**
   * Counted from the log start offset if no offset is committed. For a share group, the number of
   * unfinished offsets, or undefined if it has no start offset yet.
   */
  readonly lag: bigint | undefined
  /**
   * How many offsets, from `committed` on, were deleted before the group committed them. They are
   * not part of `lag`, and may include transaction markers. For a share group, how many were
   * deleted unfinished. Absent if there are none.
   */
  readonly deleted?: bigint
}

interface GroupPosition extends TopicPartition, ShareCounts {
  readonly offset?: bigint
}

/** The partitions that have an offset or are assigned to a member. */
export function positionsOf(
  members: GroupView['members'],
  offsets: readonly GroupPosition[],
): GroupPosition[] {
  const all = [...members.flatMap((member) => member.assigned), ...offsets]
  return [...new Map(all.map((entry) => [formatPartition(entry), entry])).values()]
}

export function lagAt(
  { topic, partition, offset, ...counts }: GroupPosition,
  groupType: string,
  { start, end }: { readonly start?: bigint | undefined; readonly end?: bigint | undefined },
): PartitionLag {
  const base = { topic, partition, committed: offset }
  // Without the start offset, the lag counts from the committed one.
  const first = start ?? offset
  if (first === undefined || end === undefined) return { ...base, end, lag: undefined }
  if (groupType === 'share')
    return { ...base, ...shareLagOf(offset, counts, { start: first, end }) }
  const { lag, deleted } = consumerLagOf(offset, { start: first, end })
  return { ...base, end, lag, ...(deleted > 0n && { deleted }) }
}

/**
 * Takes up to three requests per group, and two per leader. The result of a group that cannot be
 * read is its error.
 */
export async function lagOfEach(
  cluster: Cluster,
  groups: readonly GroupListing[],
  topics: ReadonlyMap<string, TopicView>,
): Promise<(PartitionLag[] | NaruError)[]> {
  const results = await Promise.all(
    groups.map(async (group) => ({ group, positions: await fetchPositions(cluster, group) })),
  )
  const consumed = results.flatMap(({ positions }) => (Array.isArray(positions) ? positions : []))
  const views = byTopic(consumed).flatMap(([name]) => topics.get(name) ?? [])
  const offsetsAt = async (bound: 'start' | 'end') => {
    const offsets = await availableOffsetsAt(cluster, views, bound)
    return new Map(offsets.map((entry) => [formatPartition(entry), entry.offset]))
  }
  const [starts, ends] = await Promise.all([offsetsAt('start'), offsetsAt('end')])
  return results.map(({ group, positions }) => {
    if (!Array.isArray(positions)) return positions
    return positions.map((position) => {
      const key = formatPartition(position)
      return lagAt(position, group.type, { start: starts.get(key), end: ends.get(key) })
    })
  })
}

async function fetchPositions(cluster: Cluster, group: GroupListing) {
  const { groupId, type, state } = group
  try {
    return await withCoordinator(cluster, groupId, async (connection, coordinator) => {
      const [view, offsets] = await Promise.all([
        state === 'Empty' ? undefined : describeListed(connection, group, coordinator),
        type === 'share'
          ? startOffsetsOn(connection, groupId)
          : fetchOffsets(connection, groupId, { requireStable: false }),
      ])
      return positionsOf(view?.members ?? [], offsets)
    })
  } catch (error) {
    if (!NaruError.is(error)) throw error
    return error
  }
}
