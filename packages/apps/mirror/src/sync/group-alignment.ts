/**
 * Overwrites the offsets of groups on the target, when a topic is promoted or reversed. Unlike the
 * periodic copy in group-sync.ts, such an alignment may undo progress that a group has made on the
 * target.
 */
import { min } from '@naru/base'
import { type Client, type CommittedOffset, formatPartition } from '@naru/client'
import { kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { required } from '../comparison/result.ts'
import { type GroupSnapshot, readGroups, type Selection } from '../comparison/snapshot.ts'
import { selectsGroup } from '../definition.ts'
import { hasKafkaError } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { type Link, partitionKey } from '../store.ts'
import { type CopiedOffset, commitGroups, groupError } from './group-sync.ts'

/** An offset that a group had reached on the target, and has lost. */
export interface GroupReset {
  readonly group: string
  readonly topic: string
  readonly partition: number
  readonly before: number
  /** Null if the offset was deleted. */
  readonly after: number | null
}

/** The changes to one group. */
export interface Alignment {
  readonly groupId: string
  readonly isQueue: boolean
  readonly commits: readonly CopiedOffset[]
  /** The commits that move the group back, and the deletions. */
  readonly resets: readonly GroupReset[]
}

/**
 * The changes that keep every group of a reversed topic within `commonEnds`, beyond which the
 * offsets will refer to other records. A selected group also returns to the source's offset.
 */
export async function planReversedOffsets(
  mirror: Mirror,
  link: Link,
  commonEnds: readonly bigint[],
): Promise<Alignment[]> {
  const { definition, context } = mirror
  const source = await mirror.source()
  const inTopic = (group: GroupSnapshot | undefined) =>
    offsetsOf(group).filter(
      ({ topic, partition }) => topic === link.topic && partition < commonEnds.length,
    )
  const local = await groupsOf(context.target, { groups: () => true, requireStable: true })
  const follows = (id: string) => selectsGroup(definition, id) && inTopic(local.get(id)).length > 0
  const readers = [...local.values()].filter((group) => inTopic(group).length > 0)
  const originals = await groupsOf(source, { groups: follows, requireStable: true })
  return readers
    .sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
    .map((group) => {
      const current = inTopic(group)
      const all = [...current, ...inTopic(originals.get(group.groupId))]
      const latest = new Map(all.map((entry) => [entry.partition, entry]))
      const desired = Array.from(latest, ([partition, entry]) => {
        const offset = min(entry.offset, commonEnds[partition] ?? 0n)
        return { ...entry, offset, leaderEpoch: -1, key: partitionKey(link, partition) }
      })
      // Commit even the unchanged offsets. That records them as copied, and the periodic copy moves
      // an offset back only if it is one that the mirror has written.
      return { ...difference(group, current, desired), commits: desired }
    })
}

export async function applyAlignment(
  mirror: Mirror,
  { groupId, isQueue, commits, resets }: Alignment,
): Promise<void> {
  const { groups, queues } = mirror.context.target.admin
  const deletions = resets.filter(({ after }) => after === null)
  try {
    // Deletions come first, because those of a queue apply to all partitions of a topic.
    if (deletions.length > 0 && isQueue) {
      await queues.deleteOffsets(groupId, [...new Set(deletions.map(({ topic }) => topic))])
    } else if (deletions.length > 0) {
      const outcomes = await groups.deleteOffsets(groupId, deletions)
      const failed = outcomes.find(({ errorCode }) => errorCode !== 0)
      if (failed !== undefined) throw new Error(kafkaErrorByCode(failed.errorCode).message)
    }
    if (commits.length === 0) return
    const [result] = await commitGroups(mirror, [{ groupId, isQueue, offsets: commits }])
    required(result)
  } catch (cause) {
    throw groupError(groupId, cause)
  }
}

/** Rejects if the coordinator would refuse to change the offsets of a group in `topics`. */
export async function requireEmpty(target: Client, topics: ReadonlySet<string>): Promise<void> {
  for (const [groupId, group] of await groupsOf(target, { groups: () => true })) {
    const isReader = offsetsOf(group).some(({ topic }) => topics.has(topic))
    if (isReader && required(group.members).length > 0)
      throw new Error(`Group ${groupId} has members on the target; stop them to set its offsets`)
  }
}

/** The changes that replace the `current` offsets of a group by the `desired` ones. */
export function difference(
  { groupId, isQueue }: Pick<Alignment, 'groupId' | 'isQueue'>,
  current: readonly CommittedOffset[],
  desired: readonly CopiedOffset[],
): Alignment {
  const byPartition = (entries: readonly CommittedOffset[]) =>
    new Map(entries.map((entry) => [formatPartition(entry), entry.offset]))
  const [currentOffsets, desiredOffsets] = [byPartition(current), byPartition(desired)]
  // A queue may have finished jobs beyond an equal start offset, as in a trial run. Setting the
  // offset again discards that state, which would otherwise skip the jobs.
  const commits = desired.filter(
    (e) => isQueue || e.offset !== currentOffsets.get(formatPartition(e)),
  )
  const resets = current.flatMap(({ topic, partition, offset }) => {
    const after = desiredOffsets.get(formatPartition({ topic, partition }))
    if (after !== undefined && after >= offset) return []
    const offsets = { before: Number(offset), after: after === undefined ? null : Number(after) }
    return { group: groupId, topic, partition, ...offsets }
  })
  return { groupId, isQueue, commits, resets }
}

async function groupsOf(client: Client, selection: Selection) {
  return required(await readGroups(client, selection))
}

function offsetsOf(group: GroupSnapshot | undefined): readonly CommittedOffset[] {
  if (group === undefined || hasKafkaError(group.offsets, kafkaErrors.GROUP_ID_NOT_FOUND)) return []
  if (group.offsets instanceof Error) throw groupError(group.groupId, group.offsets)
  return group.offsets
}
