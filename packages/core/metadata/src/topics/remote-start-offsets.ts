/**
 * The log start offset of a tiered partition is normally kept in its manifest in the object store.
 * While the store is unavailable, the leader records a new start offset in the metadata instead, so
 * that retention and DeleteRecords still work. The entry is removed once the manifest has it. See
 * rule T4 in docs/internals/TIERED-STORAGE.md.
 */
import type { TopicId } from '@naru/model'
import type { MetadataImage, RemoteStartOffset } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'

/** What the leader of a tiered partition reports. */
export interface StartOffsetUpdate extends RemoteStartOffset {
  readonly topicId: TopicId
  /** The store has confirmed a manifest that starts at `startOffset`. */
  readonly isInManifest: boolean
}

/** The recorded log start offset of a partition, or 0 if there is none. */
export function remoteStartOffsetOf(
  { remoteStartOffsets }: MetadataImage,
  { remoteLogId, partition }: Pick<RemoteStartOffset, 'remoteLogId' | 'partition'>,
): bigint {
  return remoteStartOffsets.get(remoteLogId)?.get(partition)?.startOffset ?? 0n
}

export function allRemoteStartOffsets({ remoteStartOffsets }: MetadataImage): RemoteStartOffset[] {
  return [...remoteStartOffsets.values()].flatMap((partitions) => [...partitions.values()])
}

/**
 * Ignores the updates of a deposed leader: its successor has already read the offset, and may have
 * served the records above it. A partition must not occur twice.
 */
export function decideStartOffsets(
  image: MetadataImage,
  updates: readonly StartOffsetUpdate[],
): MetadataRecord[] {
  return updates.flatMap(({ topicId, isInManifest, ...update }): MetadataRecord[] => {
    const state = image.topicsById.get(topicId)?.partitions[update.partition]
    if (image.remoteLogIds.get(topicId) !== update.remoteLogId) return []
    if (state?.leaderEpoch !== update.leaderEpoch) return []
    const recorded = remoteStartOffsetOf(image, update)
    if (isInManifest)
      return recorded > 0n && recorded <= update.startOffset ? [removalOf(update)] : []
    return update.startOffset > recorded ? [{ type: 'remoteStartOffset', ...update }] : []
  })
}

export function removalOf(entry: RemoteStartOffset): MetadataRecord {
  return { type: 'remoteStartOffset', ...entry, startOffset: 0n }
}
