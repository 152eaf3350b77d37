export { appendTimesOf, inheritAppendTimes } from './append-times.ts'
export { copyFile, makeDurableDirectory, readFileIfPresent, replaceFile } from './atomic-file.ts'
export { compressChunks, contentChunksOf } from './batch-stream.ts'
export { verifiedText, withChecksum } from './checksummed-text.ts'
export type {
  CompactionLimits,
  CompactionRequest,
  Compactor,
  RewrittenSegment,
  SegmentFile,
} from './compaction/compactor.ts'
export { CompactorClosed } from './compaction/compactor.ts'
export type { DirtyRange } from './compaction/dirty-range.ts'
export { dirtyRange } from './compaction/dirty-range.ts'
export { LogCompactor } from './compaction/log-compactor.ts'
export type { DamagedRange, OffsetRange } from './damage/log-damage.ts'
export { recheckRange, recordDamage } from './damage/segment-repair.ts'
export { type Boundary, firstRetainedOffset, surveySegment } from './damage/survey.ts'
export type { CapturedState, DerivedState } from './derived-state.ts'
export { isPartitionDirectoryName } from './directories/directory-names.ts'
export type { SealedLog } from './directories/log-creation.ts'
export { findMovedLogs } from './directories/moved-logs.ts'
export { copyLogTail, type LogEnd, readLogEnd } from './directories/segment-files.ts'
export { LogDirectoryError } from './errors.ts'
export { topicPartitionOfLog } from './file-names.ts'
export type { MaxDirtyBytes } from './flusher.ts'
export type { CopyControl, FutureLog } from './future-log.ts'
export type { FlushMode } from './journal/checkpoint.ts'
export { checkpointName, unsupportedCheckpointFormat } from './journal/checkpoint.ts'
export type { Log } from './log.ts'
export { LogDirectory } from './log-directory.ts'
export type { JournalSize } from './log-directory-options.ts'
export type { ReadRequest } from './log-reader.ts'
export { batchAt, readConsistently } from './log-reader.ts'
export { readableBytes, readableRange, segmentOf } from './log-view.ts'
export { OpenFiles } from './open-files.ts'
export type { RecoveryProgress } from './recovery/recovery.ts'
export type { DiskTurn, DiskTurns, TurnKind } from './resources/background-queue.ts'
export { DiskProbe } from './resources/disk-probe.ts'
export { DiskQueue } from './resources/disk-queue.ts'
export { DiskReserve } from './resources/disk-reserve.ts'
export { retryingFileSystem } from './resources/retrying-file-system.ts'
export type { RetainedSegment } from './retention.ts'
export {
  expiredOffset,
  isActiveSegmentExpired,
  isRetentionLowered,
  type RetentionPolicy,
  retainedSinceMs,
} from './retention.ts'
export { bytesFrom, describeSegments } from './segment-metadata.ts'
export { discardDerivedState, readSnapshots } from './snapshot-loader.ts'
export { batchForTimestamp, offsetOfMaxTimestamp } from './timestamp-search.ts'
export { AbortIndex } from './transactions/abort-index.ts'
export { AbortedBatches } from './transactions/aborted-batches.ts'
