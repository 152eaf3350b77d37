/** Copies the committed offsets of consumer groups to the target. */
import { max, min } from '@naru/base'
import { type Client, type CommittedOffset, formatPartition } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { translate } from '../copy/offset-runs.ts'
import { matches } from '../definition.ts'
import { hasKafkaError, messageOf } from '../errors.ts'
import { copiedUpTo, type Offsets } from '../logs.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { type Link, partitionKey } from '../store.ts'
import { mirrorStateOf } from './topic-configs.ts'

interface TopicProgress {
  readonly link: Link
  readonly copied: Offsets
  /** The log start offsets of a prefixed copy. */
  readonly starts?: Offsets
}

/** By source topic. */
type Progress = ReadonlyMap<string, TopicProgress>

/** Groups of these protocol types have no committed offsets. */
const skippedProtocolTypes = ['connect', 'mirror', 'share']

/**
 * Tries every group, and then rejects if one has failed. Returns the groups whose new offsets were
 * not copied, because they have members on the target.
 */
export async function syncGroups(mirror: Mirror, links: readonly Link[]): Promise<string[]> {
  const { groups: patterns } = mirror.definition
  if (patterns.length === 0 || links.length === 0) return []
  const source = await mirror.source()
  const progress = await progressOf(mirror, source, links)
  const activeGroups: string[] = []
  let failure: Error | undefined
  for (const { groupId, protocolType } of await source.admin.groups.list()) {
    const isSelected = patterns.some((pattern) => matches(pattern, groupId))
    if (!isSelected || skippedProtocolTypes.includes(protocolType)) continue
    try {
      if (!(await syncGroup(mirror, source, groupId, progress))) activeGroups.push(groupId)
    } catch (cause) {
      failure ??= new Error(`Cannot copy group ${groupId}: ${messageOf(cause)}`, { cause })
    }
  }
  if (failure !== undefined) throw failure
  return activeGroups
}

/** Omits topics that were recreated in either cluster, whose offsets refer to other records. */
async function progressOf(mirror: Mirror, source: Client, links: readonly Link[]) {
  const topicIds = new Map((await source.admin.listTopics()).map((t) => [t.name, t.topicId]))
  const { target } = mirror.context
  const targetIds = new Set((await target.admin.listTopics()).map(({ topicId }) => topicId))
  const progress = new Map<string, TopicProgress>()
  for (const link of links) {
    const { topic, targetTopic } = link
    if (topicIds.get(topic) !== link.topicId || !targetIds.has(link.targetTopicId)) continue
    const copied = await copiedUpTo(mirror, link)
    if (mirror.definition.mode === 'prefixed') {
      const starts = await target.offsets(targetTopic, 'earliest', partitionsOf(link))
      progress.set(topic, { link, copied, starts })
    } else if ((await mirrorStateOf(target, topic)) === 'mirroring') {
      // Checked after `copied`: once a promotion has begun, the log may end with local records.
      progress.set(topic, { link, copied })
    }
  }
  return progress
}

/** Returns false if the group's members on the target prevent a change. */
async function syncGroup(
  mirror: Mirror,
  source: Client,
  groupId: string,
  progress: Progress,
): Promise<boolean> {
  const { target, store } = mirror.context
  const storeKey = `${mirror.definition.name}/${groupId}`
  const lastCopied = store.copiedOffsets.get(storeKey) ?? {}
  const committed = await source.admin.groups.offsets(groupId, { requireStable: false })
  const translated = committed.flatMap((entry) => translateOffset(mirror, entry, progress) ?? [])
  if (translated.length === 0) return true
  const existing = await target.admin.groups.offsets(groupId, { requireStable: false })
  const current = new Map(existing.map((entry) => [formatPartition(entry), entry.offset]))
  const changes = translated.filter((entry) => {
    const offset = current.get(formatPartition(entry)) ?? -1n
    // A rewind on the source is copied, unless it would undo the group's progress on the target.
    return (
      entry.offset > offset || (entry.offset < offset && Number(offset) === lastCopied[entry.key])
    )
  })
  if (changes.length === 0) return true
  if (await hasMembers(target, groupId)) return false
  await target.admin.groups.commit(groupId, changes)
  const copied = Object.fromEntries(changes.map(({ key, offset }) => [key, Number(offset)]))
  await store.report(store.copiedOffsets.record(storeKey, { ...lastCopied, ...copied }))
  return true
}

/** The result is never beyond what has been copied, so the group skips no record. */
function translateOffset(
  { definition, context: { store } }: Mirror,
  { topic, partition, offset, metadata }: CommittedOffset,
  progress: Progress,
): (CommittedOffset & { readonly key: string }) | undefined {
  const { link, copied, starts } = progress.get(topic) ?? {}
  const end = copied?.get(partition)
  if (link === undefined || end === undefined) return undefined
  const key = partitionKey(link, partition)
  if (store.failures.get(key)?.isPermanent) return undefined
  const runs = store.checkpoints.get(key)?.runs ?? []
  // Below the log start, a consumer would apply `auto.offset.reset` and might skip to the end.
  const translated =
    definition.mode === 'preserve'
      ? min(offset, end)
      : max(BigInt(translate(runs, Number(offset))), starts?.get(partition) ?? 0n)
  // The source's leader epochs mean nothing on the target.
  return { key, topic: link.targetTopic, partition, offset: translated, leaderEpoch: -1, metadata }
}

/** The coordinator also rejects the commit if a member joins after this check. */
async function hasMembers({ admin }: Client, groupId: string): Promise<boolean> {
  try {
    return (await admin.groups.describe(groupId)).members.length > 0
  } catch (error) {
    if (hasKafkaError(error, kafkaErrors.GROUP_ID_NOT_FOUND)) return false
    throw error
  }
}
