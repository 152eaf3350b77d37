/** Reads the committed offsets of a group that this broker coordinates. */
import { min } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { CommittedOffset, GroupOffsets } from '@naru/group-coordinator'
import {
  isError,
  kafkaErrors,
  type Result,
  type TopicId,
  type TopicPartition,
  zeroTopicId,
} from '@naru/model'
import type { EarlierPartition } from '@naru/replicas'
import type { GroupCoordinators } from './group-coordinators.ts'

export interface OffsetQuery {
  readonly groupId: string
  /** Null unless the client names itself as a member (KIP-848). */
  readonly memberId: string | null
  readonly memberEpoch: number
  readonly requireStable: boolean
  /** Null for every partition that has an offset. */
  readonly topics: { readonly name: string; readonly partitionIndexes: number[] }[] | null
}

export interface FetchedOffset
  extends TopicPartition,
    Pick<CommittedOffset, 'topicId' | 'offset' | 'leaderEpoch' | 'metadata'> {
  /** Whether a transaction may yet change the offset (KIP-447). The other fields are then unset. */
  readonly isUnstable: boolean
}

export interface OffsetQueryPorts {
  readonly groups: Pick<GroupCoordinators, 'execute' | 'leaderEpochAt'>
  readonly metadata: Pick<MetadataRuntime, 'image'>
  /** Where earlier histories end, in order. Undefined if a partition's leader does not respond. */
  readonly restoredEnds: (
    partitions: readonly EarlierPartition[],
  ) => Promise<(bigint | undefined)[]>
}

type StoredOffset = TopicPartition & CommittedOffset
type Selection = ReadonlyMap<string, ReadonlySet<number>>

const unstableOffset = { topicId: zeroTopicId, offset: -1n, leaderEpoch: -1, metadata: '' }

/**
 * Has an entry for each requested partition that has an offset or is unstable, and only one, so
 * that the state of the group bounds the size of the result.
 */
export async function queryOffsets(
  { groupId, memberId, memberEpoch: generationId, requireStable, topics }: OffsetQuery,
  ports: OffsetQueryPorts,
): Promise<Result<FetchedOffset[]>> {
  const member = memberId === null ? undefined : { memberId, generationId, groupInstanceId: null }
  let pending: readonly TopicPartition[] = []
  const offsets = await ports.groups.execute<GroupOffsets>(groupId, (coordinator, respond) => {
    if (requireStable) pending = coordinator.unstablePartitions(groupId)
    coordinator.fetchOffsets(groupId, respond, member)
  })
  if (isError(offsets)) return offsets
  const selected = selectionOf(
    topics?.map(({ name, partitionIndexes }) => [name, partitionIndexes]) ??
      Array.from(offsets, ([name, partitions]) => [name, partitions.keys()]),
  )
  const unstable = selectionOf(pending.map(({ topic, partition }) => [topic, [partition]]))
  const { topicsById } = ports.metadata.image
  // The offsets of a deleted topic are removed gradually, and must not apply to its successor.
  const isOrphaned = (topicId: TopicId) => topicId !== zeroTopicId && !topicsById.has(topicId)
  const stable: StoredOffset[] = []
  const fetched: FetchedOffset[] = []
  for (const [topic, partitions] of selected) {
    for (const partition of partitions) {
      const committed = offsets.get(topic)?.get(partition)
      if (unstable.get(topic)?.has(partition))
        fetched.push({ topic, partition, ...unstableOffset, isUnstable: true })
      else if (committed !== undefined && !isOrphaned(committed.topicId))
        stable.push({ topic, partition, ...committed })
    }
  }
  // A request for all offsets must not fail because one partition is offline.
  if (!(await clampToRestoredEnds(groupId, stable, ports)) && topics !== null)
    return kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS
  for (const { topic, topicId, partition, offset, leaderEpoch, metadata } of stable)
    fetched.push({ topic, topicId, partition, offset, leaderEpoch, metadata, isUnstable: false })
  return fetched
}

function selectionOf(topics: readonly (readonly [string, Iterable<number>])[]): Selection {
  const selection = new Map<string, Set<number>>()
  for (const [topic, partitions] of topics) {
    const selected = selection.getOrInsertComputed(topic, () => new Set())
    for (const partition of partitions) selected.add(partition)
  }
  return selection
}

/**
 * Corrects offsets that were committed before a restore. If a group had committed 120 and the
 * partition was restored to 100, it gets 100, or it would skip the new records that reuse those
 * offsets. Resolves with false if one of the restored ends is unknown.
 */
async function clampToRestoredEnds(
  groupId: string,
  offsets: StoredOffset[],
  { metadata: { image }, groups, restoredEnds }: OffsetQueryPorts,
): Promise<boolean> {
  const { history } = image
  if (history === undefined) return true
  const outdated = offsets.flatMap((stored, index) => {
    const isOutdated = stored.offset > 0n && stored.commitTimestamp < history.id && isBare(stored)
    const exists = image.topics.get(stored.topic)?.partitions[stored.partition] !== undefined
    return isOutdated && exists ? { stored, index } : []
  })
  // Several restores may have followed a commit. Its record's leader epoch shows which came first.
  const epochs = new Map<bigint, number>()
  for (const timestamp of new Set(outdated.map(({ stored }) => stored.commitTimestamp))) {
    const epoch = await groups.leaderEpochAt(groupId, timestamp)
    if (isError(epoch)) return false
    epochs.set(timestamp, epoch)
  }
  const ends = await restoredEnds(
    outdated.map(({ stored: { topic, partition, commitTimestamp } }) => {
      return { topic, partition, leaderEpoch: epochs.get(commitTimestamp) ?? -1 }
    }),
  )
  for (const [position, { stored, index }] of outdated.entries())
    offsets[index] = { ...stored, offset: min(stored.offset, ends[position] ?? stored.offset) }
  return !ends.includes(undefined)
}

/**
 * Whether the broker must correct the offset. With a leader epoch, the client finds a truncation
 * itself (KIP-320). Metadata belongs to exactly the committed offset, and Streams and Connect use
 * it to detect a restore themselves.
 */
function isBare({ leaderEpoch, metadata }: CommittedOffset): boolean {
  return leaderEpoch < 0 && metadata === ''
}
