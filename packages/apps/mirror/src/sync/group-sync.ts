import { type Client, formatPartition } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import type { Comparison } from '../comparison/comparison.ts'
import type { CopiedOffset, GroupComparison } from '../comparison/group-comparison.ts'
import { known, type Result, required, zip } from '../comparison/result.ts'
import { hasKafkaError, messageOf } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { runsOnTarget } from './freshness.ts'

export type { CopiedOffset }

/** Groups of these protocol types have no committed offsets. */
const skippedProtocolTypes = ['connect', 'mirror', 'share']

export interface GroupSyncResult {
  /** The groups whose offsets on the target are still behind the comparison's. */
  readonly unfinished: ReadonlySet<string> | 'all'
  /** The first failure. */
  readonly error: Error | undefined
}

export interface GroupCommit {
  readonly groupId: string
  readonly offsets: readonly CopiedOffset[]
}

/**
 * Applies a comparison to the groups that have no members on the target.
 *
 * `copiedBefore` is the table `copiedOffsets` from before the comparison. A group whose entry has
 * changed since is left to the next pass. Otherwise a slow pass could read offset 90 on the source,
 * find the final offset 100 that a promotion has set meanwhile, and take 90 for a rewind.
 */
export async function syncGroups(
  mirror: Mirror,
  comparison: Comparison,
  copiedBefore: ReadonlyMap<string, unknown>,
): Promise<GroupSyncResult> {
  for (const { groups } of [comparison.source, comparison.target])
    if (groups instanceof Error) return { unfinished: 'all', error: groups }
  // A worker that has been paused since its comparison may have missed a promotion.
  await mirror.context.store.configs.catchUp()
  const active = new Set(mirror.activeLinks.map(({ targetTopic }) => targetTopic))
  const unfinished = new Set<string>()
  const commits: GroupCommit[] = []
  let error: Error | undefined
  for (const group of comparison.groups) {
    const { groupId } = group
    const changes = changesOf(group, lastCopiedOffsets(mirror, groupId))
    const offsets = known(changes)?.filter(({ topic }) => active.has(topic))
    if (offsets?.length === 0) continue
    unfinished.add(groupId)
    const key = `${mirror.definition.name}/${groupId}`
    if (mirror.context.store.copiedOffsets.get(key) !== copiedBefore.get(key)) continue
    if (offsets === undefined) error ??= groupError(groupId, changes)
    else if (!group.isQueue && !runsOnTarget(group)) commits.push({ groupId, offsets })
  }
  for (const [{ groupId }, result] of zip(commits, await commitGroups(mirror, commits))) {
    // The coordinator rejects the commit if a member has joined since the comparison.
    if (hasKafkaError(result, kafkaErrors.UNKNOWN_MEMBER_ID)) continue
    if (result instanceof Error) error ??= groupError(groupId, result)
    else unfinished.delete(groupId)
  }
  return { unfinished, error }
}

function changesOf(
  { translated, target }: GroupComparison,
  lastCopied: Readonly<Record<string, number>>,
): Result<CopiedOffset[]> {
  if (translated instanceof Error) return translated
  if (translated.length === 0) return []
  const existing = known(target)?.offsets ?? []
  if (existing instanceof Error) return existing
  const current = new Map(existing.map((entry) => [formatPartition(entry), entry.offset]))
  return translated.filter((entry) => {
    const offset = current.get(formatPartition(entry)) ?? -1n
    // A rewind on the source is copied, unless it would undo the group's progress on the target.
    return (
      entry.offset > offset || (entry.offset < offset && Number(offset) === lastCopied[entry.key])
    )
  })
}

/** Commits offsets on the target, and stores that they are copies. Has a result for each group. */
export async function commitGroups(
  mirror: Mirror,
  commits: readonly GroupCommit[],
): Promise<Result<void>[]> {
  const { target, store } = mirror.context
  const results = await target.withSignal(mirror.signal)[batchApi].groups().commit(commits)
  const records = zip(commits, results).flatMap(([{ groupId, offsets }, result]) => {
    if (result instanceof Error) return []
    const copied = Object.fromEntries(offsets.map(({ key, offset }) => [key, Number(offset)]))
    const all = { ...lastCopiedOffsets(mirror, groupId), ...copied }
    return store.copiedOffsets.record(`${mirror.definition.name}/${groupId}`, all)
  })
  await store.report(...records)
  return results
}

/** The groups that may have committed offsets. */
export async function groupsOf({ admin }: Client): Promise<string[]> {
  return (await admin.groups.list())
    .filter(({ protocolType }) => !skippedProtocolTypes.includes(protocolType))
    .map(({ groupId }) => groupId)
}

export function groupError(groupId: string, cause: unknown): Error {
  return new Error(`Cannot copy group ${groupId}: ${messageOf(cause)}`, { cause })
}

/** By `partitionKey`. */
export function lastCopiedOffsets(
  { definition, context }: Mirror,
  groupId: string,
): Readonly<Record<string, number>> {
  return context.store.copiedOffsets.get(`${definition.name}/${groupId}`) ?? {}
}

export async function commitCopies(
  mirror: Mirror,
  groupId: string,
  offsets: readonly CopiedOffset[],
): Promise<void> {
  const [result] = await commitGroups(mirror, [{ groupId, offsets }])
  required(result)
}

/** The coordinator also rejects the commit if a member joins after this check. */
export async function hasMembers({ admin }: Client, groupId: string): Promise<boolean> {
  try {
    return (await admin.groups.describe(groupId)).members.length > 0
  } catch (error) {
    if (hasKafkaError(error, kafkaErrors.GROUP_ID_NOT_FOUND)) return false
    throw error
  }
}
