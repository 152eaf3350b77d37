/**
 * Restores a cluster from its object store, which has the remote logs of tiered topics, and backups
 * of the metadata and of compacted topics. The cluster is either new and empty, or *behind its
 * store*: it has gone back in time, as when its disks are an older copy. The operator must then
 * choose between the disks and the store wherever they conflict.
 */
import type { RecordSource, RestoreReport as ReportMessage } from '@naru/proto/admin'
import type { Cluster } from '../cluster.ts'
import { callAnyBroker } from '../grpc/grpc-broker.ts'
import { checkOptions, is } from '../validation.ts'
import { toEpochMs } from './partition-explanation.ts'
import { type OffsetRange, toOffsetRange } from './storage-admin.ts'

/** Options of `ClusterAdmin.restore`. */
export interface RestoreOptions {
  /** Only reads the object store, and reports what a restore would yield now. Default: false. */
  readonly validateOnly?: boolean
  /**
   * What prevails in a cluster that is behind its store; see {@link RestoreReport.conflicts}. With
   * `disks`, the store is cut back to what the brokers have. With `store`, the brokers take from it
   * whatever it has more of.
   */
  readonly from?: 'disks' | 'store' | undefined
  /** Called every few seconds with the number of partitions still loading, and the first few. */
  readonly onProgress?: (count: number, partitions: readonly string[]) => void
}

/** The restored records of a partition. */
export interface RestoredPartition {
  readonly topic: string
  readonly partition: number
  /** `none`: the topic was neither tiered nor compacted, and comes back empty. */
  readonly source: 'remote-log' | 'backup' | 'none'
  readonly startOffset: bigint
  /** The previous cluster's records from here on are lost, and new ones take their offsets. */
  readonly endOffset: bigint
  /** The largest timestamp among the last records, in epoch milliseconds. */
  readonly lastRecordMs: number | undefined
  /**
   * At least this many offsets from `startOffset` on are past the topic's retention. A retention
   * check deletes their records, also from the store.
   */
  readonly expiredCount: bigint
  /**
   * The store has no object of this tiered or compacted partition. Either the store has lost them,
   * or no leader had reached it yet.
   */
  readonly isMissing: boolean
  /**
   * The end of the segments beyond `endOffset`, which the restored cluster deletes. Either their
   * upload was interrupted, or the manifest is an outdated copy. Undefined if there are none.
   */
  readonly unlistedEndOffset: bigint | undefined
  /**
   * The end of the records beyond `endOffset` that were uploaded, but whose objects are missing or
   * corrupt. The restore gives them up. Undefined if there are none.
   */
  readonly lostEndOffset: bigint | undefined
  /** The offsets below `endOffset` whose objects are missing or corrupt. Consumers fail at them. */
  readonly damagedRanges: readonly OffsetRange[]
  readonly replicationFactor: number
  /** Higher than `replicationFactor` if the new cluster has too few hosts. */
  readonly previousReplicationFactor: number
  /** The topic had `remote.log.copy.disable=true`, so it lacks all records since that was set. */
  readonly isCopyDisabled: boolean
  /** The partition keeps the log on its disks, which ends at `endOffset`. */
  readonly isKept: boolean
}

/** Something that is lost by one choice between the disks and the store. */
export interface RestoreConflict {
  /** The value of {@link RestoreOptions.from} that loses it. */
  readonly lostBy: 'disks' | 'store'
  /** Undefined if it concerns the whole cluster. */
  readonly topic: string | undefined
  /** Set if records of this partition are lost. */
  readonly partition: number | undefined
  /** The offsets of those records. The end is exclusive. */
  readonly offsets: { readonly startOffset: bigint; readonly endOffset: bigint } | undefined
  /** What is lost, such as `offsets 200 to 299 in the store`. */
  readonly description: string
}

/** A default that applies to every topic without a value of its own. */
export interface ChangedTopicDefault {
  /** The topic config, such as `max.message.bytes`. */
  readonly name: string
  readonly previousValue: string
  readonly value: string
}

/** What a cluster was restored to. */
export interface RestoreReport {
  readonly previousClusterId: string
  /** When the backup of the metadata last changed, in epoch milliseconds. */
  readonly metadataMs: number
  /** Sorted by topic and partition. */
  readonly partitions: readonly RestoredPartition[]
  /** The remote logs of topics that were tiered after `metadataMs`. They stay in the store. */
  readonly unknownRemoteLogIds: readonly string[]
  /** The ids of compacted topics that were created after `metadataMs`. Their backups stay too. */
  readonly unknownBackupIds: readonly string[]
  /**
   * The defaults that differ from those of the previous cluster. Omits `cleanup.policy`,
   * `retention.bytes` and `retention.ms`, whose previous values the restored topics keep.
   */
  readonly changedTopicDefaults: readonly ChangedTopicDefault[]
  /** The number of restored ACLs if the broker has no authorizer, and otherwise 0. */
  readonly unenforcedAclCount: number
  /** What each choice would lose. Empty unless the cluster is behind its store, and undecided. */
  readonly conflicts: readonly RestoreConflict[]
  /** The restore has ended. With `validateOnly`, this is the report of an earlier one. */
  readonly isComplete: boolean
}

const sources: Partial<Record<RecordSource, RestoredPartition['source']>> = {
  RECORD_SOURCE_REMOTE_LOG: 'remote-log',
  RECORD_SOURCE_BACKUP: 'backup',
}

const choices = { disks: 'RESTORE_SOURCE_DISKS', store: 'RESTORE_SOURCE_STORE' } as const

export async function restoreCluster(
  cluster: Cluster,
  options: RestoreOptions,
): Promise<RestoreReport> {
  const {
    validateOnly = false,
    from,
    onProgress,
  } = checkOptions('restore', options, {
    validateOnly: is.boolean,
    from: is.oneOf('disks', 'store'),
    onProgress: is.function,
  })
  for (;;) {
    const { report, loadingPartitionCount, loadingPartitions } = await callAnyBroker(cluster, {
      service: 'naru.admin.v1.ClusterService',
      method: 'RestoreCluster',
      request: { validateOnly, source: from ? choices[from] : 'RESTORE_SOURCE_UNSPECIFIED' },
      operation: 'restore the cluster',
    })
    if (report) return reportOf(report)
    onProgress?.(loadingPartitionCount, loadingPartitions)
  }
}

function reportOf(message: ReportMessage): RestoreReport {
  const topics = message.topics.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const partitions = topics.flatMap((topic) =>
    topic.partitions.map((entry, partition) => ({
      topic: topic.name,
      partition,
      source: sources[topic.source] ?? 'none',
      startOffset: BigInt(entry.startOffset),
      endOffset: BigInt(entry.endOffset),
      lastRecordMs: toEpochMs(entry.lastRecordTime),
      expiredCount: BigInt(entry.expiredCount),
      isMissing: entry.missing,
      unlistedEndOffset: BigInt(entry.unlistedEndOffset) || undefined,
      lostEndOffset: BigInt(entry.lostEndOffset) || undefined,
      damagedRanges: entry.damagedRanges.map(toOffsetRange),
      replicationFactor: topic.replicationFactor,
      previousReplicationFactor: topic.previousReplicationFactor,
      isCopyDisabled: topic.copyDisabled,
      isKept: entry.kept,
    })),
  )
  return {
    previousClusterId: message.previousClusterId,
    metadataMs: toEpochMs(message.metadataTime) ?? 0,
    partitions,
    unknownRemoteLogIds: message.unknownRemoteLogIds,
    unknownBackupIds: message.unknownBackupIds,
    changedTopicDefaults: message.changedTopicDefaults,
    unenforcedAclCount: message.unenforcedAclCount,
    isComplete: message.complete,
    conflicts: message.conflicts.map(({ lostBy, topic, partition, offsets, description }) => ({
      lostBy: lostBy === choices.disks ? 'disks' : 'store',
      topic: topic || undefined,
      partition: partition < 0 ? undefined : partition,
      offsets: offsets
        ? { startOffset: BigInt(offsets.startOffset), endOffset: BigInt(offsets.endOffset) }
        : undefined,
      description,
    })),
  }
}
