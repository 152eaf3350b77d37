/** Validates a producer's batch, and converts it to the form in which the topic stores it. */
import { DecodeError } from '@naru/base'
import { refusal } from '@naru/metadata'
import { isInternalTopic, kafkaErrors, type TopicConfig } from '@naru/model'
import {
  assignCreateTime,
  type BatchHeader,
  type BatchRefusal,
  type CompressionType,
  compressionOf,
  hasLogAppendTime,
  isTransactional,
  RecordValidator,
  readBatchHeader,
  recompressBatch,
  tooLarge,
  type Validation,
  type ValidationRules,
  validateBatch,
} from '@naru/records'
import { maxInlineBytes } from './batch-streamer.ts'
import type { PartitionHost } from './partition-host.ts'

/** `header` is the producer's. */
export type PreparedBatch = { readonly batch: Buffer; readonly header: BatchHeader } | BatchRefusal

/** Compressing is far slower than decompressing. */
const maxInlineRecompressedBytes = 256 << 10

/** Returns a promise only for a batch that is too large to process in one step. */
export function prepareBatch(
  host: PartitionHost,
  bytes: Buffer,
  produceVersion: number,
): PreparedBatch | Promise<PreparedBatch> {
  const { topic, config } = host
  if (isInternalTopic(topic)) {
    return refusal(kafkaErrors.INVALID_TOPIC_EXCEPTION, `Only brokers write to ${topic}`)
  }
  const codec = codecOf(config)
  const rules = rulesOf(host, produceVersion)
  const maxBytes = codec === undefined ? maxInlineBytes : maxInlineRecompressedBytes
  const validation = validateBatch(bytes, rules, maxBytes)
  if (validation === undefined) return prepareLargeBatch(host, bytes, rules)
  const header = accept(bytes, validation)
  if ('error' in header) return header
  return checkSize(codec === undefined ? bytes : recompressBatch(bytes, codec), header, config)
}

async function prepareLargeBatch(
  { config, around: { streamer } }: PartitionHost,
  bytes: Buffer,
  rules: ValidationRules,
): Promise<PreparedBatch> {
  const validator = new RecordValidator(readBatchHeader(bytes), rules)
  try {
    await streamer.scan(bytes, validator.scanner)
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return refusal(kafkaErrors.INVALID_RECORD, error.message)
  }
  const header = accept(bytes, validator.result())
  if ('error' in header) return header
  const codec = codecOf(config)
  const isStoredAsIs = codec === undefined || codec === compressionOf(header.attributes)
  const batch = isStoredAsIs
    ? bytes
    : await streamer.recompress(bytes, codec, config.maxMessageBytes)
  if (typeof batch === 'number') return tooLarge(batch, config.maxMessageBytes)
  return checkSize(batch, header, config)
}

function rulesOf({ config, around }: PartitionHost, produceVersion: number): ValidationRules {
  return {
    produceVersion,
    maxMessageBytes: config.maxMessageBytes,
    needsKeys: config.compaction !== undefined,
    timestamps: config.hasLogAppendTime
      ? undefined
      : {
          nowMs: BigInt(around.clock.now()),
          beforeMaxMs: config.timestampBeforeMaxMs,
          afterMaxMs: config.timestampAfterMaxMs,
        },
  }
}

/** Rejects what clients may not write, and corrects the maximum timestamp in `bytes`. */
function accept(bytes: Buffer, validation: Validation): BatchHeader | BatchRefusal {
  if (validation.refusal !== undefined) return validation.refusal
  const { header, newestTimestamp } = validation
  if (isTransactional(header.attributes)) {
    return refusal(
      kafkaErrors.UNSUPPORTED_VERSION,
      'Transactions are not supported by this version',
    )
  }
  const isCorrect = header.maxTimestamp === newestTimestamp && !hasLogAppendTime(header.attributes)
  if (!isCorrect) assignCreateTime(bytes, 0, bytes.length, newestTimestamp)
  return header
}

/** Recompression may have made the batch larger. */
function checkSize(batch: Buffer, header: BatchHeader, config: TopicConfig): PreparedBatch {
  const { maxMessageBytes, segmentBytes } = config
  if (batch.length > maxMessageBytes) return tooLarge(batch.length, maxMessageBytes)
  if (batch.length <= segmentBytes) return { batch, header }
  const message = `The batch has ${batch.length} bytes: segment.bytes is ${segmentBytes}`
  return refusal(kafkaErrors.RECORD_LIST_TOO_LARGE, message)
}

/** Undefined if the topic keeps the producer's codec. */
function codecOf({ compressionType }: TopicConfig): CompressionType | undefined {
  if (compressionType === 'producer') return undefined
  return compressionType === 'uncompressed' ? 'none' : (compressionType as CompressionType)
}
