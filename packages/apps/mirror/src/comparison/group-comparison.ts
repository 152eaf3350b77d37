/**
 * Compares the consumer groups and queues (share groups) of a mirror's two clusters, and
 * *translates* the source's committed offsets into offsets of the copies. In the mode `preserve`,
 * both logs have the same offsets. The modes `prefixed` and `rollback` produce the records again,
 * and need a map (copy/offset-runs.ts).
 */
import { max, min } from '@naru/base'
import type { CommittedOffset } from '@naru/client'
import { translate } from '../copy/offset-runs.ts'
import { selectsGroup } from '../definition.ts'
import { type OffsetTimes, partitionKey } from '../store.ts'
import { known, lookUp, type Result } from './result.ts'
import type { GroupSnapshot } from './snapshot.ts'
import type { Observation, TopicComparison } from './topic-comparison.ts'

/** An offset in the target's terms. */
export interface CopiedOffset extends CommittedOffset {
  /** See {@link partitionKey}. */
  readonly key: string
}

export interface GroupComparison {
  readonly groupId: string
  /** False only with the option `allGroups`. */
  readonly isSelected: boolean
  readonly isQueue: boolean
  /** Undefined if the cluster has no such group. */
  readonly source: Result<GroupSnapshot | undefined>
  readonly target: Result<GroupSnapshot | undefined>
  /** The mirror's topics that the group is known to read in either cluster, by source name. */
  readonly topics: readonly string[]
  /** The source's offsets in the active topics, in the target's terms. */
  readonly translated: Result<readonly CopiedOffset[]>
  /** The source's offsets in new and active topics that cannot be translated at present. */
  readonly untranslated: readonly CommittedOffset[]
  /** The time since the source had the copied offsets. Undefined before the first copy. */
  readonly offsetAgeMs: number | undefined
}

/** The groups that read the mirror's topics or cannot be read themselves, sorted by id. */
export function compareGroups(
  observation: Observation,
  topics: readonly TopicComparison[],
): GroupComparison[] {
  const { definition, store, nowMs } = observation
  const bySource = new Map(topics.map((entry) => [entry.topic, entry]))
  const byTarget = new Map(topics.map((entry) => [entry.targetTopic, entry]))
  const syncTimeOf = syncTimesOf(store.offsetTimes.get(definition.id))
  const sides = [observation.source.groups, observation.target.groups] as const
  const groupIds = new Set(sides.flatMap((groups) => [...(known(groups)?.keys() ?? [])]))
  return [...groupIds].sort().flatMap((groupId) => {
    const [source, target] = [lookUp(sides[0], groupId), lookUp(sides[1], groupId)]
    const groups = [known(source), known(target)] as const
    const isQueue = (groups[0] ?? groups[1])?.isQueue === true
    // A prefixed mirror copies no queues. A queue's position keeps retention from deleting later
    // records, and the target's queue of that name may never read the renamed topic.
    if (isQueue && definition.mode === 'prefixed') return []
    const read = new Set([
      ...topicsOf(groups[0]).filter((topic) => bySource.has(topic)),
      ...topicsOf(groups[1]).flatMap((topic) => byTarget.get(topic)?.topic ?? []),
    ])
    if (read.size === 0 && !groups.some((group) => group?.offsets instanceof Error)) return []
    const offsets = source instanceof Error ? source : (source?.offsets ?? [])
    const translated: CopiedOffset[] = []
    const untranslated: CommittedOffset[] = []
    for (const entry of known(offsets) ?? []) {
      const topic = bySource.get(entry.topic)
      if (topic?.phase !== 'active' && topic?.phase !== 'new') continue
      const copied = translateOffset(observation, topic, entry)
      if (copied === undefined) untranslated.push(entry)
      else translated.push(copied)
    }
    const isSelected = selectsGroup(definition, groupId)
    const syncedAtMs = isSelected ? syncTimeOf(groupId) : null
    return {
      groupId,
      isSelected,
      isQueue,
      source,
      target,
      topics: [...read].sort(),
      translated: offsets instanceof Error ? offsets : translated,
      untranslated,
      offsetAgeMs: syncedAtMs === null ? undefined : Math.max(0, nowMs - syncedAtMs),
    }
  })
}

/** Returns the function that looks up the time of a group. */
export function syncTimesOf(times: OffsetTimes | undefined): (groupId: string) => number | null {
  const behind = new Map(times?.behind)
  return (groupId) => (behind.has(groupId) ? behind.get(groupId) : times?.syncedAtMs) ?? null
}

/** The topics in which a group has offsets, assignments or subscriptions. May repeat a topic. */
export function topicsOf(group: GroupSnapshot | undefined): string[] {
  const members = known(group?.members) ?? []
  const partitions = [...(known(group?.offsets) ?? []), ...members.flatMap((m) => m.assigned)]
  return [...partitions.map(({ topic }) => topic), ...members.flatMap((m) => m.subscribed)]
}

/** The result is never beyond what has been copied, so the group skips no record. */
function translateOffset(
  { definition, store }: Observation,
  { link, error, mirrorState, partitions }: TopicComparison,
  { partition, offset, metadata }: CommittedOffset,
): CopiedOffset | undefined {
  const copy = known(partitions[partition]?.target)
  // The offsets of a topic that was recreated in either cluster refer to other records.
  if (link === undefined || error !== undefined || copy === undefined) return undefined
  const key = partitionKey(link, partition)
  if (store.failures.get(key)?.isPermanent) return undefined
  // The source's leader epochs mean nothing on the target.
  const common = { key, topic: link.targetTopic, partition, leaderEpoch: -1, metadata }
  // Once a promotion has begun, the log may end with local records.
  if (definition.mode === 'preserve')
    return mirrorState === 'mirroring' ? { ...common, offset: min(offset, copy.end) } : undefined
  // Left to `completeComparison`, which reads the offset map.
  if (definition.mode === 'rollback') return undefined
  const runs = store.checkpoints.get(key)?.runs ?? []
  // Below the log start, a consumer would apply `auto.offset.reset` and might skip to the end.
  return { ...common, offset: max(BigInt(translate(runs, Number(offset))), copy.start) }
}
