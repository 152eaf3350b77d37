/**
 * When a restore finds that the brokers' disks and the object store differ, an operator chooses
 * which side prevails. A conflict describes something that one choice loses: `lostBy: 'disks'`
 * means that it is lost by choosing the disks. Only a conflict of that kind makes the restore wait
 * for a choice.
 */
import { min, pluralize } from '@naru/base'
import { countOwnSettings, isRetained, type MetadataBackup, topicDifferences } from '@naru/metadata'
import type { TopicPartition } from '@naru/model'
import type { Manifest } from '@naru/remote-log'
import type { LogComparison } from '../ports.ts'
import type { Conflict } from './restore-report.ts'

type Source = 'disks' | 'store'

/** A conflict that is not about records. An empty `topic` stands for the cluster. */
export function conflictOver(lostBy: Source, topic: string, description: string): Conflict {
  const noRecords = { partition: -1, startOffset: -1n, endOffset: -1n }
  return { lostBy, topic, ...noRecords, description, isUncertain: false }
}

/** Compares the metadata on the disks with the store's newer copy. Empty if they are equal. */
export function metadataConflicts(disks: MetadataBackup, store: MetadataBackup): Conflict[] {
  const sides = [
    { lostBy: 'disks', lost: store, kept: disks, place: 'in the store' },
    { lostBy: 'store', lost: disks, kept: store, place: 'on the disks' },
  ] as const
  const retainedIds = new Set(store.deletedRemoteLogs.filter(isRetained).map((it) => it.topicId))
  const conflicts = sides.flatMap(({ lostBy, lost, kept, place }) => {
    const keptTopics = new Map(kept.topics.map((topic) => [topic.topicId, topic]))
    const topics = lost.topics.flatMap((topic) => {
      const other = keptTopics.get(topic.topicId)
      if (lostBy === 'store' && retainedIds.has(topic.topicId)) return retainedConflicts(topic.name)
      // The objects of any other deleted tiered topic are gone, whatever the operator chooses.
      const records = lostBy === 'store' && topic.remoteLogId !== null ? 'local records' : 'records'
      if (other === undefined)
        return conflictOver(
          lostBy,
          topic.name,
          `the topic and its ${records}, which are only ${place}`,
        )
      const changed = topicDifferences(topic, other).join(', ')
      return changed === '' ? [] : conflictOver(lostBy, topic.name, `its ${changed} as ${place}`)
    })
    const count = countOwnSettings(lost, kept)
    const settings = `${pluralize(count, 'setting')} (ACLs, users, quotas, configs) as ${place}`
    return count === 0 ? topics : [...topics, conflictOver(lostBy, '', settings)]
  })
  // What only the disks have was deleted later. Choosing them would undo that, so a choice is due.
  // In the message, "the backup" is the one from which the operator restored the disks.
  if (conflicts.length > 0 && conflicts.every(({ lostBy }) => lostBy === 'store'))
    conflicts.unshift(conflictOver('disks', '', 'the deletions since the backup'))
  return conflicts
}

/**
 * The conflicts of a deleted topic whose objects the store still keeps. Choosing the disks brings
 * the topic back, and drops the uploaded records that are newer than the disks.
 */
function retainedConflicts(topic: string): Conflict[] {
  return [
    conflictOver(
      'disks',
      topic,
      'its deletion, and any records in the store that are newer than the disks',
    ),
    conflictOver(
      'store',
      topic,
      'the topic and its local records. Until it expires, naru topic restore brings back the uploaded ones',
    ),
  ]
}

/** `undefined` if the leader has not compared its log, and `absent` if the disks have none. */
export type LocalState = LogComparison | 'absent' | undefined

/** Whether the store has records of a partition that its leader lacks, or is not known to have. */
export function isStoreAhead({ startOffset, endOffset }: Manifest, local: LocalState): boolean {
  return typeof local === 'object' ? local.isBehind : endOffset > startOffset
}

/** Whether a remote log has deleted records that the disks still have. */
export function hasDeletedRecords(manifest: Manifest, local: LocalState): local is LogComparison {
  return typeof local === 'object' && local.startOffset < min(manifest.startOffset, local.endOffset)
}

/**
 * The conflicts over records that the store has deleted and the disks still have. The deletion may
 * be the mistake that the restore is to undo, so it needs a choice, unless retention would delete
 * them from the disks too. That case is normal, because retention deletes from the store first.
 */
export function deletionConflicts(
  subject: TopicPartition,
  manifest: Manifest,
  local: LocalState,
): Conflict[] {
  if (!hasDeletedRecords(manifest, local)) return []
  const [startOffset, endOffset] = [local.startOffset, min(manifest.startOffset, local.endOffset)]
  const offsets = `offsets ${startOffset} to ${endOffset - 1n}`
  const common = { ...subject, isUncertain: false }
  const uploaded = { startOffset: manifest.startOffset, endOffset: manifest.endOffset }
  const undone = `the deletion of ${offsets}. Its log is uploaded again`
  const description = `${offsets} on the disks, which were deleted since`
  const lost = { lostBy: 'store', ...common, startOffset, endOffset, description }
  if (local.isPrefixExpired) return [lost]
  return [{ lostBy: 'disks', ...common, ...uploaded, description: undone }, lost]
}

/** The records that are lost if `manifest` is cut back to `local`, or else replaces it. */
export function recordConflicts(
  subject: TopicPartition,
  { manifest, local, isReplaced }: { manifest: Manifest; local: LocalState; isReplaced: boolean },
): Conflict[] {
  const conflicts: Conflict[] = []
  const isUncertain = local === undefined
  const add = (lostBy: Source, [startOffset, endOffset]: [bigint, bigint], remark: string) => {
    const description = `offsets ${startOffset} to ${endOffset - 1n}${remark}`
    if (endOffset > startOffset)
      conflicts.push({ lostBy, ...subject, startOffset, endOffset, description, isUncertain })
  }
  const { startOffset, endOffset } = manifest
  if (typeof local === 'object') {
    const { sharedEndOffset: shared, stableEndOffset: stable } = local
    // Choosing the disks cuts the store back to the records that both have (`shared`), or further,
    // to the start of a transaction that is still open on the disks (`stable`).
    if (local.isBehind)
      add('disks', [stable < shared ? stable : shared, endOffset], ' in the store')
    if (isReplaced) add('store', [shared, local.endOffset], ' on the disks')
  } else {
    const remark = isUncertain ? ', unless its next leader has them (it has none now)' : ''
    add('disks', [startOffset, endOffset], ` in the store${remark}`)
  }
  if (isUncertain && isReplaced) {
    const description = 'any records that are only on the disks (it has no leader to compare)'
    const range = { startOffset: 0n, endOffset: -1n }
    conflicts.push({ lostBy: 'store', ...subject, ...range, description, isUncertain })
  }
  return conflicts
}

/** A topic that the store replaces comes back without the partitions that only the disks have. */
export function extraPartitionConflicts(topic: string, from: number, count: number): Conflict[] {
  const description = 'the partition and its records, which are only on the disks'
  const common = { lostBy: 'store', topic, startOffset: 0n, endOffset: -1n, description }
  return Array.from({ length: Math.max(0, count - from) }, (_, index) => {
    return { ...common, partition: from + index, isUncertain: false }
  })
}

/**
 * A partition without a leader may turn out to have diverged from its remote log. The store then
 * replaces the whole topic, including the partitions that it is not ahead of.
 */
export function replacementRisks(
  topic: string,
  partitions: readonly { manifest: Manifest; local: LocalState }[],
): Conflict[] {
  const unknown = partitions.findIndex((it) => !it.local && isStoreAhead(it.manifest, it.local))
  if (unknown < 0) return []
  const description = `any records that are only on the disks, if partition ${unknown} has diverged (it has no leader to compare)`
  return partitions.flatMap(({ manifest, local }, partition) => {
    if (local === 'absent' || isStoreAhead(manifest, local)) return []
    const range = { startOffset: local?.sharedEndOffset ?? 0n, endOffset: -1n }
    return { lostBy: 'store', topic, partition, ...range, description, isUncertain: true }
  })
}
