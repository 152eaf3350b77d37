/**
 * The report of a cluster restore: what becomes of each topic, and what is lost. It is shown to the
 * operator, and kept in the object store so that an interrupted restore continues with the same
 * plan.
 */
import { max } from '@naru/base'
import type { RetentionPolicy } from '@naru/log'
import { type MetadataBackup, settingsOf } from '@naru/metadata'
import { resourceTypes, topicConfigKey } from '@naru/model'
import {
  array,
  boolean,
  int16,
  int32,
  int64,
  string,
  struct,
  tagged,
  uuid,
  type ValueOf,
} from '@naru/protocol'
import { type Manifest, parseObjectName, sealedCodec } from '@naru/remote-log'
import { retainedRemoteOffset } from '../leader/retention.ts'
import type { ClusterPorts } from '../ports.ts'
import type { OffsetRange } from '../status/damage.ts'

const restoredPartition = struct({
  startOffset: int64,
  endOffset: int64,
  /** The largest record timestamp in the last segment that has one, or -1. */
  lastTimestampMs: int64,
  /** At least this many offsets from the start on are past the topic's retention. */
  expiredCount: tagged(0, 0, int64, 0n),
  /** The bucket had no object of the partition, not even the manifest of an empty log. */
  isMissing: tagged(1, 0, boolean, false),
  /** The end of the segments beyond the manifest, which the next leader deletes. 0 if none. */
  unlistedEndOffset: tagged(2, 0, int64, 0n),
  /** The end offset of the manifest, if its last records are missing or corrupt. Otherwise 0. */
  lostEndOffset: tagged(3, 0, int64, 0n),
  /** The offsets below `endOffset` whose objects are missing or corrupt. */
  damagedRanges: tagged(4, 0, array(struct({ startOffset: int64, endOffset: int64 })), []),
  /** The log on the disks stays, and `endOffset` is its end. */
  isKept: tagged(5, 0, boolean, false),
})

const restoredTopic = struct({
  topicId: uuid,
  name: string,
  /** A `RecordSource`. */
  source: string,
  replicationFactor: int16,
  previousReplicationFactor: int16,
  partitions: array(restoredPartition),
  /** `remote.log.copy.disable` was set, so the records may be of any age. */
  isCopyDisabled: tagged(0, 0, boolean, false),
  /** The topic is deleted from the disks, and created again under its id. */
  isReplaced: tagged(1, 0, boolean, false),
})

const changedDefault = struct({ name: string, previousValue: string, value: string })

/** Something that one of the choices loses. */
const conflict = struct({
  /** `disks` or `store`. */
  lostBy: string,
  /** Empty for the cluster as a whole. */
  topic: string,
  /** -1, like the offsets, unless records are lost. */
  partition: int32,
  startOffset: int64,
  /** Also -1 if it is unknown. */
  endOffset: int64,
  description: string,
  /** The partition has no leader that could be compared, so nothing may be lost after all. */
  isUncertain: boolean,
})

const report = struct({
  previousClusterId: string,
  /** When the backup of the metadata last changed. */
  metadataTimestampMs: int64,
  topics: array(restoredTopic),
  /** The remote logs of topics that were tiered after that. They stay in the bucket. */
  unknownRemoteLogIds: array(string),
  /** The ids of the compacted topics that were created after that. Their backups stay too. */
  unknownBackupIds: tagged(0, 0, array(string), []),
  /** Topic defaults that differ on the new brokers, except those for cleanup, which topics keep. */
  changedTopicDefaults: tagged(1, 0, array(changedDefault), []),
  /** The restored ACLs, if the broker has no authorizer. */
  unenforcedAclCount: tagged(2, 0, int32, 0),
  /** The store has no later metadata than the disks, or that was given up. */
  keepsMetadata: tagged(3, 0, boolean, false),
  /** Empty unless the store is ahead of the disks, and no choice has been made. */
  conflicts: tagged(4, 0, array(conflict), []),
})

export type Conflict = ValueOf<typeof conflict>
export type RestoredPartition = ValueOf<typeof restoredPartition>
export type RestoredTopic = ValueOf<typeof restoredTopic>
export type RestoreReport = ValueOf<typeof report>

export const reportCodec = sealedCodec<RestoreReport>(report)

/** A report is written once, when every manifest is taken over. Reruns continue from it. */
export function reportKey(ownerEpoch: number): string {
  return `backups/restores/${ownerEpoch}`
}

interface PartitionContext {
  readonly retention: RetentionPolicy
  readonly nowMs: number
  /** The owner epoch of the lost cluster. */
  readonly authorEpoch: number
  /** The highest end offset of the partition's objects. */
  readonly storedEndOffset: bigint
  readonly damagedRanges: OffsetRange[]
}

export function describePartition(
  manifest: Manifest,
  { retention, nowMs, authorEpoch, storedEndOffset, damagedRanges }: PartitionContext,
): Omit<RestoredPartition, 'isKept'> {
  const { startOffset, endOffset, extents, sequence, ownerEpoch, lostEndOffset } = manifest
  // A mirror reversal may have cut the last segment short.
  const listedEndOffset = parseObjectName(extents.at(-1)?.name ?? '')?.endOffset ?? 0n
  const knownEndOffset = max(max(endOffset, listedEndOffset), lostEndOffset)
  const last = extents.findLast(({ maxTimestamp }) => maxTimestamp >= 0n)
  return {
    startOffset,
    endOffset,
    lastTimestampMs: last?.maxTimestamp ?? -1n,
    expiredCount: retainedRemoteOffset(manifest, retention, nowMs) - startOffset,
    // A first version with a later owner epoch was written by the takeover itself.
    isMissing: sequence === 0n || (sequence === 1n && ownerEpoch > authorEpoch),
    unlistedEndOffset: storedEndOffset > knownEndOffset ? storedEndOffset : 0n,
    lostEndOffset,
    damagedRanges,
  }
}

/** Finds the static configs by which the new brokers treat the restored contents differently. */
export function compareSettings(
  { settings, otherTopicDefaults }: MetadataBackup,
  { topicDefault, hasAuthorizer }: Pick<ClusterPorts, 'topicDefault' | 'hasAuthorizer'>,
): Pick<RestoreReport, 'changedTopicDefaults' | 'unenforcedAclCount'> {
  const records = settingsOf({ settings })
  // The cluster-wide configs are restored, and override the static ones.
  const clusterWide = new Map<string, string | null>()
  for (const record of records) {
    if (record.type === 'config' && record.resourceType === resourceTypes.broker)
      clusterWide.set(record.name, record.value)
  }
  const changedTopicDefaults = otherTopicDefaults.flatMap(({ name, value: previousValue }) => {
    const key = topicConfigKey(name)
    if (key === undefined) return []
    const value = clusterWide.get(key.synonym) ?? topicDefault(key.name)
    return value === previousValue ? [] : [{ name, previousValue, value }]
  })
  const unenforced = hasAuthorizer ? [] : records.filter(({ type }) => type === 'acl')
  return { changedTopicDefaults, unenforcedAclCount: unenforced.length }
}
