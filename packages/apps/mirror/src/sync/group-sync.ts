/**
 * Copies the committed offsets of consumer groups and queues to the target, once in each pass. The
 * mirror remembers the offsets that it has written, and so can tell them from progress that a group
 * has made on the target, which it never undoes.
 */
import { formatPartition, NaruError } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import type { Comparison } from '../comparison/comparison.ts'
import type { CopiedOffset, GroupComparison } from '../comparison/group-comparison.ts'
import { known, type Result, zip } from '../comparison/result.ts'
import { hasKafkaError, messageOf } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { runsOnTarget } from './freshness.ts'

export type { CopiedOffset }

export interface GroupSyncResult {
  /** The groups whose offsets on the target are still behind the comparison's. */
  readonly unfinished: ReadonlySet<string> | 'all'
  /** The first failure. */
  readonly error: Error | undefined
}

export interface GroupCommit {
  readonly groupId: string
  /** The offsets of a queue are start offsets. Setting one discards the state of all later jobs. */
  readonly isQueue: boolean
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
    const { groupId, isQueue } = group
    const changes = changesOf(group, lastCopiedOffsets(mirror, groupId))
    const offsets = known(changes)?.filter(({ topic }) => active.has(topic))
    if (offsets?.length === 0) continue
    unfinished.add(groupId)
    const key = `${mirror.definition.name}/${groupId}`
    if (mirror.context.store.copiedOffsets.get(key) !== copiedBefore.get(key)) continue
    if (offsets === undefined) error ??= groupError(groupId, changes)
    else if (!runsOnTarget(group)) commits.push({ groupId, isQueue, offsets })
  }
  for (const [{ groupId }, result] of zip(commits, await commitGroups(mirror, commits))) {
    if (isExpected(result)) continue
    if (result instanceof Error) error ??= groupError(groupId, result)
    else unfinished.delete(groupId)
  }
  return { unfinished, error }
}

/**
 * Whether a member has joined since the comparison, or the target of a rollback has no share
 * groups. The group then stays behind, as the age of its offsets shows.
 */
function isExpected(failure: unknown): boolean {
  const { UNKNOWN_MEMBER_ID, NON_EMPTY_GROUP, UNSUPPORTED_VERSION } = kafkaErrors
  return (
    NaruError.is(failure, 'NARU_UNSUPPORTED') ||
    [UNKNOWN_MEMBER_ID, NON_EMPTY_GROUP, UNSUPPORTED_VERSION].some((it) =>
      hasKafkaError(failure, it),
    )
  )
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
  const bulk = target.withSignal(mirror.signal)[batchApi].groups()
  const { consumers = [], queues = [] } = Object.groupBy(commits, ({ isQueue }) =>
    isQueue ? 'queues' : 'consumers',
  )
  const outcomes = await Promise.all([bulk.commit(consumers), bulk.alterStartOffsets(queues)])
  const byCommit = new Map(zip([...consumers, ...queues], outcomes.flat()))
  const results = commits.map((commit) => byCommit.get(commit))
  const records = zip(commits, results).flatMap(([{ groupId, offsets }, result]) => {
    if (result instanceof Error) return []
    const copied = Object.fromEntries(offsets.map(({ key, offset }) => [key, Number(offset)]))
    const all = { ...lastCopiedOffsets(mirror, groupId), ...copied }
    return store.copiedOffsets.record(`${mirror.definition.name}/${groupId}`, all)
  })
  await store.report(...records)
  return results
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
