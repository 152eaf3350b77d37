/** Validates a producer's batch, and converts it to the form in which the topic stores it. */
import { type ClusterTime, DecodeError } from '@naru/base'
import {
  isError,
  isInternalTopic,
  type KafkaError,
  kafkaErrors,
  type Result,
  type TopicConfig,
} from '@naru/model'
import {
  assignCreateTime,
  type BatchHeader,
  type CompressionType,
  compressionOf,
  hasLogAppendTime,
  maxInlineBytes,
  RecordValidator,
  readBatchHeader,
  recompressBatch,
  tooLarge,
  type ValidationRules,
  type ValidBatch,
  validateBatch,
} from '@naru/records'
import { SchemaIds } from '@naru/schema-validation'
import type { LocalReplica } from './local-replica.ts'

export type PreparedBatch = Result<{
  readonly batch: Buffer
  /** The original header sent by the producer. */
  readonly header: BatchHeader
  /** Set if the topic validates schema ids, which must be checked before the append. */
  readonly schemaIds?: SchemaIds | undefined
}>

type Rules = ValidationRules & { readonly observer: SchemaIds | undefined }

/** Compressing is far slower than decompressing. */
const maxInlineRecompressedBytes = 256 << 10

/** Returns undefined if the batch is too large for one step: see {@link prepareLargeBatch}. */
export function prepareBatch(
  replica: LocalReplica,
  bytes: Buffer,
  produceVersion: number,
): PreparedBatch | undefined {
  const { topic, config } = replica
  if (isInternalTopic(topic)) {
    return kafkaErrors.INVALID_TOPIC_EXCEPTION.withMessage(
      `Cannot produce to internal topic ${topic}`,
    )
  }
  const readOnly = rejectIfMirrored(replica)
  if (readOnly !== undefined) return readOnly
  const codec = codecOf(config)
  const rules = rulesOf(replica, produceVersion)
  const maxBytes = codec === undefined ? maxInlineBytes : maxInlineRecompressedBytes
  const validation = validateBatch(bytes, rules, maxBytes)
  if (validation === undefined) return undefined
  const header = accept(bytes, validation)
  if (isError(header)) return header
  const batch = codec === undefined ? bytes : recompressBatch(bytes, codec)
  return checkSize(batch, config) ?? { batch, header, schemaIds: rules.observer }
}

/** A mirror topic is read-only until it is promoted. */
export function rejectIfMirrored({ topic, config }: LocalReplica): KafkaError | undefined {
  if (config.mirrorState === 'none') return undefined
  if (config.mirrorState === 'demoting') {
    return kafkaErrors.POLICY_VIOLATION.withMessage(
      `Topic ${topic} is read-only until naru mirror reverse completes; see docs/guides/MIRRORING.md`,
    )
  }
  return kafkaErrors.POLICY_VIOLATION.withMessage(
    `Topic ${topic} is a read-only mirror; write to its source, or run naru mirror promote`,
  )
}

/** Finishes a batch for which {@link prepareBatch} returned undefined, without blocking. */
export async function prepareLargeBatch(
  replica: LocalReplica,
  bytes: Buffer,
  produceVersion: number,
): Promise<PreparedBatch> {
  const { config } = replica
  const { streamer } = replica.deps
  const rules = rulesOf(replica, produceVersion)
  const validator = new RecordValidator(readBatchHeader(bytes), rules)
  try {
    const rejection = await streamer.admit(bytes, validator.scanner)
    if (rejection !== undefined) return rejection
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return kafkaErrors.INVALID_RECORD.withMessage(error.message)
  }
  const header = accept(bytes, validator.result())
  if (isError(header)) return header
  const codec = codecOf(config)
  const isStoredAsIs = codec === undefined || codec === compressionOf(header.attributes)
  const batch = isStoredAsIs
    ? bytes
    : await streamer.recompress(bytes, codec, config.maxMessageBytes)
  if (typeof batch === 'number') return tooLarge(batch, config.maxMessageBytes)
  return checkSize(batch, config) ?? { batch, header, schemaIds: rules.observer }
}

function rulesOf({ config, deps }: LocalReplica, produceVersion: number): Rules {
  return {
    produceVersion,
    maxMessageBytes: config.maxMessageBytes,
    maxDecompressedRecordBytes: config.maxDecompressedRecordBytes,
    requiresKeys: config.compaction !== undefined,
    observer: config.schemaValidation && new SchemaIds(config.schemaValidation),
    timestamps: config.hasLogAppendTime ? undefined : timestampRulesOf(config, deps.clusterTime),
  }
}

/** A timestamp is valid if it is so by any clock that may be right. */
function timestampRulesOf(config: TopicConfig, clusterTime: ClusterTime): Rules['timestamps'] {
  const { earliestMs, latestMs } = clusterTime.plausibleTimes()
  const { timestampBeforeMaxMs, timestampAfterMaxMs: afterMaxMs } = config
  const beforeMaxMs =
    earliestMs === latestMs
      ? timestampBeforeMaxMs
      : timestampBeforeMaxMs + BigInt(latestMs - earliestMs)
  return { nowMs: BigInt(latestMs), beforeMaxMs, afterMaxMs }
}

/** Rejects invalid batches, and corrects the max timestamp in `bytes`. */
function accept(bytes: Buffer, validation: Result<ValidBatch>): Result<BatchHeader> {
  if (isError(validation)) return validation
  const { header, newestTimestamp } = validation
  const isCorrect = header.maxTimestamp === newestTimestamp && !hasLogAppendTime(header.attributes)
  if (!isCorrect) assignCreateTime(bytes, 0, bytes.length, newestTimestamp)
  return header
}

/** Recompression may have made the batch larger. */
function checkSize(batch: Buffer, config: TopicConfig): KafkaError | undefined {
  const { maxMessageBytes, segmentBytes } = config
  if (batch.length > maxMessageBytes) return tooLarge(batch.length, maxMessageBytes)
  if (batch.length <= segmentBytes) return undefined
  const message = `Batch size ${batch.length} exceeds segment.bytes (${segmentBytes})`
  return kafkaErrors.RECORD_LIST_TOO_LARGE.withMessage(message)
}

/** Undefined if the topic keeps the producer's codec. */
function codecOf({ compressionType }: TopicConfig): CompressionType | undefined {
  if (compressionType === 'producer') return undefined
  return compressionType === 'uncompressed' ? 'none' : (compressionType as CompressionType)
}
