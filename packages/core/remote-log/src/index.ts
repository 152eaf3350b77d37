export type { Claimant, Fence } from './claims.ts'
export {
  applyStartOffset,
  applyTruncation,
  canDeferClaim,
  decideClaim,
  decideMark,
  discard,
  isLeftover,
  type RecordedDeletion,
} from './claims.ts'
export { findGap, findInconsistency } from './consistency.ts'
export type { Lineage, LocalLog } from './lineage.ts'
export { compareLog, fingerprintOf, sharedEndOffset } from './lineage.ts'
export type { Extent, Loss, Manifest, WriterEpoch } from './manifest.ts'
export {
  extentOf,
  isPage,
  latestTimes,
  manifestCodec,
  noFingerprint,
  pageCodec,
  sizeOf,
} from './manifest.ts'
export type { MergePolicy, SegmentContents } from './merges.ts'
export { canJoin, clipContents, joinContents, planMerge } from './merges.ts'
export {
  backupsRoot,
  isGarbage,
  logsRoot,
  manifestName,
  newObjectName,
  type ObjectName,
  parseObjectName,
  partitionPrefix,
  type Root,
  remoteLogPrefix,
} from './object-names.ts'
export { type SealedCodec, sealedCodec } from './sealed-codec.ts'
export type { BuiltSegment, Chunk, SegmentIndex } from './segment-format.ts'
export {
  findSegmentIndex,
  isChunkIntact,
  SegmentBuilder,
  segmentIndexCodec,
} from './segment-format.ts'
export type { LoadedRun, RemotePartition, Run, SharedObject, StoredRun } from './shared-format.ts'
export {
  buildSharedObject,
  findIndexFault,
  isRunIntact,
  parseSharedKey,
  prefixOf,
  sharedIndexCodec,
  sharedRoot,
} from './shared-format.ts'
export type { LogEnd, Span } from './shared-runs.ts'
export {
  addSpan,
  appendFolded,
  bridgeGap,
  chunksOf,
  continuing,
  endOf,
  foldRuns,
  isNeeded,
  isPreview,
  markUnreached,
  periodAt,
  previewFold,
  segmentPeriodMs,
} from './shared-runs.ts'
export { SweepSchedule } from './sweep-schedule.ts'
export {
  addPage,
  advanceStart,
  append,
  claim,
  clear,
  clipExtents,
  emptyManifest,
  inlineFirstPage,
  markDeleted,
  mergeSegments,
  pageExtent,
  recordLosses,
  replaceExtents,
  segmentsToPage,
  truncateEnd,
  type UploadedSegment,
} from './transitions.ts'
