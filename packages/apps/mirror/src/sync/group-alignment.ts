/**
 * Overrides the offsets that groups have on the target, when a topic changes its primary. The
 * periodic copy in `group-sync.ts` never does.
 */
import { min } from '@naru/base'
import { type Client, type CommittedOffset, formatPartition } from '@naru/client'
import { kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { selectsGroup } from '../definition.ts'
import { hasKafkaError } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { type Link, partitionKey } from '../store.ts'
import { type CopiedOffset, commitCopies, groupError, groupsOf, hasMembers } from './group-sync.ts'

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
  readonly commits: readonly CopiedOffset[]
  /** The commits that move the group back, and the deletions. */
  readonly resets: readonly GroupReset[]
}

/**
 * The changes that keep every group of a demoted topic within `commonEnds`, beyond which the
 * offsets will refer to other records. A selected group also returns to the source's offset.
 */
export async function planDemotedOffsets(
  mirror: Mirror,
  link: Link,
  commonEnds: readonly bigint[],
): Promise<Alignment[]> {
  const { definition, context } = mirror
  const source = await mirror.source()
  return planEach(await groupsOf(context.target), async (groupId) => {
    const inTopic = async (client: Client) =>
      (await offsetsOf(client, groupId)).filter(
        ({ topic, partition }) => topic === link.topic && partition < commonEnds.length,
      )
    const current = await inTopic(context.target)
    const follows = current.length > 0 && selectsGroup(definition, groupId)
    const originals = follows ? await inTopic(source) : []
    const latest = new Map([...current, ...originals].map((entry) => [entry.partition, entry]))
    const desired = Array.from(latest, ([partition, entry]) => {
      const offset = min(entry.offset, commonEnds[partition] ?? 0n)
      return { ...entry, offset, leaderEpoch: -1, key: partitionKey(link, partition) }
    })
    // Offsets are committed even if they are unchanged, which lets the periodic copy rewind them
    // later.
    return { ...difference(groupId, current, desired), commits: desired }
  })
}

export async function applyAlignment(
  mirror: Mirror,
  { groupId, commits, resets }: Alignment,
): Promise<void> {
  const { groups } = mirror.context.target.admin
  try {
    if (commits.length > 0) await commitCopies(mirror, groupId, commits)
    const deletions = resets.filter(({ after }) => after === null)
    const outcomes = deletions.length > 0 ? await groups.deleteOffsets(groupId, deletions) : []
    const failed = outcomes.find(({ errorCode }) => errorCode !== 0)
    if (failed !== undefined) throw new Error(kafkaErrorByCode(failed.errorCode).message)
  } catch (cause) {
    throw groupError(groupId, cause)
  }
}

/** Rejects if the coordinator would refuse to change the offsets of a group. */
export async function requireEmpty(target: Client, groupIds: Iterable<string>): Promise<void> {
  for (const groupId of groupIds) {
    if (await hasMembers(target, groupId))
      throw new Error(`Group ${groupId} has members on the target; stop them to set its offsets`)
  }
}

/** The groups of the target that have an offset for which `predicate` holds. */
export async function groupsWith(
  target: Client,
  predicate: (entry: CommittedOffset, groupId: string) => boolean,
): Promise<string[]> {
  const matching: string[] = []
  for (const groupId of await groupsOf(target)) {
    const offsets = await target.admin.groups.offsets(groupId, { requireStable: false })
    if (offsets.some((entry) => predicate(entry, groupId))) matching.push(groupId)
  }
  return matching
}

/** The changes that replace the `current` offsets of a group by the `desired` ones. */
export function difference(
  groupId: string,
  current: readonly CommittedOffset[],
  desired: readonly CopiedOffset[],
): Alignment {
  const byPartition = (entries: readonly CommittedOffset[]) =>
    new Map(entries.map((entry) => [formatPartition(entry), entry.offset]))
  const [currentOffsets, desiredOffsets] = [byPartition(current), byPartition(desired)]
  const commits = desired.filter((e) => e.offset !== currentOffsets.get(formatPartition(e)))
  const resets = current.flatMap(({ topic, partition, offset }) => {
    const after = desiredOffsets.get(formatPartition({ topic, partition }))
    if (after !== undefined && after >= offset) return []
    const offsets = { before: Number(offset), after: after === undefined ? null : Number(after) }
    return { group: groupId, topic, partition, ...offsets }
  })
  return { groupId, commits, resets }
}

async function planEach(
  groupIds: readonly string[],
  plan: (groupId: string) => Promise<Alignment>,
): Promise<Alignment[]> {
  const alignments: Alignment[] = []
  for (const groupId of groupIds.toSorted()) {
    const alignment = await plan(groupId).catch((cause: unknown) => {
      throw groupError(groupId, cause)
    })
    if (alignment.commits.length + alignment.resets.length > 0) alignments.push(alignment)
  }
  return alignments
}

/** Waits for transactions that are committing offsets. */
async function offsetsOf({ admin }: Client, groupId: string): Promise<CommittedOffset[]> {
  try {
    return await admin.groups.offsets(groupId)
  } catch (error) {
    if (hasKafkaError(error, kafkaErrors.GROUP_ID_NOT_FOUND)) return []
    throw error
  }
}
