/** Validates batches that a mirror copies from another cluster's log. */
import { DecodeError } from '@naru/base'
import {
  type KafkaError,
  kafkaErrors,
  maxBatchBytes,
  mirrorAppendLimits,
  type Result,
} from '@naru/model'
import { compressionOf, isControl, isTransactional } from './attributes.ts'
import {
  type BatchHeader,
  batchHeaderBytes,
  batchSizeAt,
  isCrcValid,
  magicAt,
  noProducerId,
  readBatchHeader,
} from './batch-header.ts'
import { decodeMarker, producerResetMarker } from './control-batch.ts'
import { isKeyed } from './keyed-producer.ts'
import { RecordScanner } from './record-scanner.ts'
import { maxElements } from './validate-batch.ts'

/** Compaction keeps offsets in JavaScript numbers, so they must be safe integers. */
const maxOffset = BigInt(Number.MAX_SAFE_INTEGER)
const maxControlBatchBytes = 1024

/**
 * Splits `bytes` into intact batches with contiguous offsets. It applies no topic config, because
 * the source has already accepted them. {@link mirroredRecordScanner} validates their records.
 */
export function validateMirroredBatches(bytes: Buffer): Result<Buffer[]> {
  const { maxBatches, maxOffsets } = mirrorAppendLimits
  const batches: Buffer[] = []
  let first: BatchHeader | undefined
  let nextOffset: bigint | undefined
  for (let position = 0; position < bytes.length;) {
    const remaining = bytes.length - position
    const size = remaining < batchHeaderBytes ? 0 : batchSizeAt(bytes, position)
    if (size < batchHeaderBytes || size > Math.min(remaining, maxBatchBytes))
      return invalid(`Mirrored batch at position ${position} has an invalid size`)
    const batch = bytes.subarray(position, position + size)
    const header = readBatchHeader(batch)
    const problem = problemOf(batch, header, nextOffset ?? header.baseOffset)
    if (problem !== undefined)
      return invalid(`Mirrored batch at offset ${header.baseOffset} ${problem}`)
    first ??= header
    nextOffset = header.lastOffset + 1n
    if (batches.push(batch) > maxBatches || nextOffset - first.baseOffset > maxOffsets)
      return invalid(
        `A mirror append is limited to ${maxBatches} batches and ${maxOffsets} offsets`,
      )
    position += size
  }
  return batches.length > 0 ? batches : invalid('A mirror append must contain a batch')
}

/** Throws DecodeError for malformed records. Their offsets may have the gaps of compaction. */
export function mirroredRecordScanner({
  recordCount,
  lastOffsetDelta,
}: BatchHeader): RecordScanner {
  let minDelta = 0
  let headers = 0
  return new RecordScanner(recordCount, ({ index, offsetDelta, headerCount }) => {
    if (offsetDelta < minDelta || offsetDelta > lastOffsetDelta) {
      throw new DecodeError(
        `Record ${index} must have an offset delta from ${minDelta} to ${lastOffsetDelta}, got ${offsetDelta}`,
      )
    }
    minDelta = offsetDelta + 1
    headers += headerCount
    if (headers > maxElements)
      throw new DecodeError(`A batch may have at most ${maxElements} record headers`)
  })
}

function invalid(message: string): KafkaError {
  return kafkaErrors.INVALID_RECORD.withMessage(message)
}

function problemOf(batch: Buffer, header: BatchHeader, expectedOffset: bigint): string | undefined {
  const { attributes, baseOffset, lastOffsetDelta, recordCount, producerId } = header
  if (magicAt(batch, 0) !== 2) return `has message format v${magicAt(batch, 0)}, expected v2`
  if (!isCrcValid(batch, 0, batch.length)) return 'failed its CRC check'
  if (baseOffset !== expectedOffset) return `must start at offset ${expectedOffset}`
  if (lastOffsetDelta < 0 || header.lastOffset >= maxOffset) return 'has an invalid last offset'
  if (recordCount < 0 || recordCount > Math.min(lastOffsetDelta + 1, maxElements))
    return `has ${recordCount} records for ${lastOffsetDelta + 1} offsets`
  if (compressionOf(attributes) === undefined) return 'has an unknown compression type'
  const needsAllocatedId = isTransactional(attributes) || isControl(attributes)
  if (needsAllocatedId ? producerId < 0n || isKeyed(producerId) : producerId < noProducerId)
    return `has the invalid producer id ${producerId}`
  // A marker with this id means a reset of the producers, so none could end this transaction.
  if (producerId === producerResetMarker.producerId && needsAllocatedId && !isControl(attributes))
    return `has the reserved producer id ${producerId}`
  return isControl(attributes) && !isReadableControlBatch(batch, header)
    ? 'is a malformed control batch'
    : undefined
}

/** A malformed control batch must not be stored: every replica decodes it, also during recovery. */
function isReadableControlBatch(batch: Buffer, header: BatchHeader): boolean {
  const isSmall = batch.length <= maxControlBatchBytes && header.lastOffsetDelta === 0
  if (!isSmall || compressionOf(header.attributes) !== 'none') return false
  try {
    decodeMarker(batch, header)
    return true
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return false
  }
}
