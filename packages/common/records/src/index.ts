export { maxBatchBytes } from '@naru/model'
export {
  compressionOf,
  hasDeleteHorizon,
  hasLogAppendTime,
  isControl,
  isTransactional,
} from './attributes.ts'
export type { BatchHeader } from './batch-header.ts'
export {
  assembleBatch,
  assignCreateTime,
  assignLogAppendTime,
  assignOffset,
  attributesAt,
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
export { DecompressionLimitError, slicesOf } from './codec.ts'
export {
  emptiedBatch,
  fillerBatch,
  maxHorizonGrowthBytes,
  type RecordFilter,
  RetainedRecords,
  retainRecords,
  type SequenceEnd,
  sequenceEndBatch,
  withoutProducer,
  writeRebasedPrefix,
} from './compacted-batch.ts'
export type { CompressionType } from './compression.ts'
export {
  compress,
  compressedParts,
  compressionTypes,
  createCompressor,
  decompress,
  decompressionError,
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
  readHeaders,
  recompressBatch,
  recordChunksOf,
  recordsOf,
  withCompression,
} from './record-batch.ts'
export { partialBatch, RecordIndex } from './record-index.ts'
export { encodeRanges, type RecordRanges, type SelectedRanges } from './record-ranges.ts'
export type { RecordView } from './record-reader.ts'
export { contentWithin, maxInlineBytes, RecordReader } from './record-reader.ts'
export { RecordRun, recordRunsOf, runColumns, runRowSize } from './record-run.ts'
export type { FieldObserver } from './record-scanner.ts'
export { RecordScanner, recordFields } from './record-scanner.ts'
export { RecordSelector } from './record-selector.ts'
export { copyRange, headerNameOf } from './record-writer.ts'
export type { TimestampTarget } from './timestamp-search.ts'
export { TimestampSearch } from './timestamp-search.ts'
export type { ValidationRules, ValidBatch } from './validate-batch.ts'
export { maxRecordErrors, RecordValidator, tooLarge, validateBatch } from './validate-batch.ts'
export { VarintCursor } from './varint-cursor.ts'
