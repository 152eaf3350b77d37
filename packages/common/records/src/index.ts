export {
  compressionOf,
  hasDeleteHorizon,
  hasLogAppendTime,
  isControl,
  isTransactional,
} from './attributes.ts'
export type { BatchHeader } from './batch-header.ts'
export {
  assignCreateTime,
  assignLogAppendTime,
  assignOffset,
  baseOffsetAt,
  batchHeaderBytes,
  batchSizeAt,
  isCrcValid,
  lastOffsetAt,
  leaderEpochAt,
  magicAt,
  maxTimestampAt,
  noProducerId,
  noTimestamp,
  readBatchHeader,
  recordCountAt,
  timestampOf,
} from './batch-header.ts'
export {
  compressChunks,
  contentChunksOf,
  maxInlineBytes,
} from './batch-stream.ts'
export { DecompressionLimitError, slicesOf } from './codec.ts'
export {
  emptiedBatch,
  fillerBatch,
  maxHorizonGrowthBytes,
  retainRecords,
  type SequenceEnd,
  sequenceEndBatch,
  withoutProducer,
} from './compacted-batch.ts'
export type { CompressionType } from './compression.ts'
export {
  compress,
  compressionTypes,
  createCompressor,
  decompress,
  maxDecompressedBytes,
} from './compression.ts'
export type {
  ControlRecord,
  ProducerIdAndEpoch,
  TransactionMarker,
  TransactionRange,
} from './control-batch.ts'
export { decodeMarker, encodeMarker, producerResetMarker } from './control-batch.ts'
export { identityOfKey, isKeyed } from './keyed-producer.ts'
export { mirroredRecordScanner, validateMirroredBatches } from './mirrored-batches.ts'
export type { Record, RecordHeader } from './record.ts'
export type { BatchOptions, StoredRecord } from './record-batch.ts'
export {
  batchesOf,
  decodeRecord,
  encodeBatch,
  endOffsetOf,
  recompressBatch,
  recordChunksOf,
  recordsOf,
  withCompression,
} from './record-batch.ts'
export { partialBatch, RecordIndex } from './record-index.ts'
export { encodeRanges, type RecordRanges, type SelectedRanges } from './record-ranges.ts'
export type { RecordView } from './record-reader.ts'
export { contentWithin } from './record-reader.ts'
export { RecordRun, recordRunsOf, runColumns, runRowSize } from './record-run.ts'
export type { FieldObserver } from './record-scanner.ts'
export { RecordScanner, recordFields } from './record-scanner.ts'
export { RecordSelector } from './record-selector.ts'
export { copyRange } from './record-writer.ts'
export { type CompactionStreamLimits, compactRecords, visitRecords } from './streamed-compaction.ts'
export type { TimestampTarget } from './timestamp-search.ts'
export { TimestampSearch } from './timestamp-search.ts'
export type { ValidationRules, ValidBatch } from './validate-batch.ts'
export { maxRecordErrors, RecordValidator, tooLarge, validateBatch } from './validate-batch.ts'
export { zstdUnavailability } from './zlib-codecs.ts'
