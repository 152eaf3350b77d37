import type {
  RecordSource,
  RestoreClusterRequest,
  RestoreClusterResponse,
  RestoreSource,
} from '@naru/proto/admin'
import type { OffsetRange, RestoreRequest, RestoreStatus } from '@naru/tiering'
import { timestampOf } from '../calls/proto-time.ts'

const maxListedPartitions = 10
const sources: Readonly<Record<string, RecordSource>> = {
  'remote-log': 'RECORD_SOURCE_REMOTE_LOG',
  backup: 'RECORD_SOURCE_BACKUP',
}

export function offsetRangeMessage({ startOffset, endOffset }: OffsetRange) {
  return { startOffset: String(startOffset), endOffset: String(endOffset) }
}

const choices: Readonly<Partial<Record<RestoreSource, RestoreRequest['source']>>> = {
  RESTORE_SOURCE_DISKS: 'disks',
  RESTORE_SOURCE_STORE: 'store',
}

export function restoreRequestOf({ validateOnly, source }: RestoreClusterRequest): RestoreRequest {
  return { isDryRun: validateOnly, source: choices[source] }
}

export function restoreMessage({
  report,
  loadingPartitions,
  isComplete,
}: RestoreStatus): RestoreClusterResponse {
  return {
    loadingPartitionCount: loadingPartitions.length,
    loadingPartitions: loadingPartitions.slice(0, maxListedPartitions),
    report: report && {
      previousClusterId: report.previousClusterId,
      metadataTime: timestampOf(Number(report.metadataTimestampMs)),
      unknownRemoteLogIds: report.unknownRemoteLogIds,
      unknownBackupIds: report.unknownBackupIds,
      changedTopicDefaults: report.changedTopicDefaults,
      unenforcedAclCount: report.unenforcedAclCount,
      complete: isComplete,
      conflicts: report.conflicts.map(
        ({ lostBy, startOffset, endOffset, isUncertain: _, ...conflict }) => ({
          ...conflict,
          lostBy: lostBy === 'disks' ? 'RESTORE_SOURCE_DISKS' : 'RESTORE_SOURCE_STORE',
          offsets:
            conflict.partition < 0
              ? undefined
              : { startOffset: String(startOffset), endOffset: String(endOffset) },
        }),
      ),
      topics: report.topics.map((topic) => ({
        name: topic.name,
        source: sources[topic.source] ?? 'RECORD_SOURCE_NONE',
        replicationFactor: topic.replicationFactor,
        previousReplicationFactor: topic.previousReplicationFactor,
        copyDisabled: topic.isCopyDisabled,
        partitions: topic.partitions.map((partition) => ({
          startOffset: String(partition.startOffset),
          endOffset: String(partition.endOffset),
          lastRecordTime: timestampOf(Number(partition.lastTimestampMs)),
          expiredCount: String(partition.expiredCount),
          missing: partition.isMissing,
          kept: partition.isKept,
          unlistedEndOffset: String(partition.unlistedEndOffset),
          lostEndOffset: String(partition.lostEndOffset),
          damagedRanges: partition.damagedRanges.map(offsetRangeMessage),
        })),
      })),
    },
  }
}
