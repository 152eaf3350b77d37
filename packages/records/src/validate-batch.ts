import { DecodeError } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { compressionOf, hasLogAppendTime, isControl } from './attributes.ts'
import {
  attributesAt,
  type BatchHeader,
  baseOffsetAt,
  batchHeaderBytes,
  batchLogOverheadBytes,
  batchSizeAt,
  isCrcValid,
  magicAt,
  magicPosition,
  noProducerId,
  noTimestamp,
  readBatchHeader,
  timestampOf,
} from './batch-header.ts'
import { decompressedBytesMax } from './compression.ts'
import { contentWithin } from './record-places.ts'
import { RecordScanner, type ScannedRecord } from './record-scanner.ts'

export interface ValidationRules {
  /** Of the Produce request: zstd needs 7. */
  readonly produceVersion: number
  readonly maxMessageBytes: number
  readonly needsKeys: boolean
  /** Undefined for topics that stamp records themselves. */
  readonly timestamps: { nowMs: bigint; beforeMaxMs: bigint; afterMaxMs: bigint } | undefined
}

export interface BatchRefusal {
  readonly error: KafkaError
  readonly message: string
  /** The records that are to blame, where the batch as such is sound. */
  readonly records?: readonly RefusedRecord[]
}

export interface RefusedRecord {
  readonly index: number
  readonly message: string
}

export type Validation =
  | {
      readonly header: BatchHeader
      /** Of the records themselves: the header is the client's word only. */
      readonly newestTimestamp: bigint
      readonly refusal?: undefined
    }
  | { readonly refusal: BatchRefusal }

/** Of a batch whose records are wrong one by one, so many are named. */
const namedRecordsMax = 1_000
/** A length field below it cannot be that of any batch, however old its format. */
const lengthMin = 14

/** Of records, and of headers, in a batch. Consumers decode a batch into an object for each. */
const maxElements = 1_000_000

/**
 * Validates the records of one partition in a Produce request as Kafka does: exactly one intact
 * batch, with the records that its header declares. Undefined if it decompresses to more than
 * `maxBytes`: the header is valid then, and the caller streams the rest to a {@link RecordValidator}.
 */
export function validateBatch(
  bytes: Buffer,
  rules: ValidationRules,
  maxBytes = decompressedBytesMax,
): Validation | undefined {
  const structure = checkStructure(bytes, rules)
  if (structure !== undefined) return { refusal: structure }
  const header = readBatchHeader(bytes)
  const refusal = checkHeader(header)
  if (refusal !== undefined) return { refusal }
  try {
    const content = contentWithin(bytes, header, maxBytes)
    if (content === undefined) return undefined
    const validator = new RecordValidator(header, rules)
    validator.scanner.end(content)
    return validator.result()
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return { refusal: invalid(error.message) }
  }
}

function refuse(error: KafkaError, message: string): BatchRefusal {
  return { error, message }
}

/** A batch that will not become better when it is sent again. */
function invalid(message: string): BatchRefusal {
  return refuse(kafkaErrors.INVALID_RECORD, message)
}

/** What is not there at all is invalid; what is there and cannot be read is corrupt, and may have been damaged on its way. */
function checkStructure(bytes: Buffer, rules: ValidationRules): BatchRefusal | undefined {
  if (bytes.length < batchLogOverheadBytes) return invalid('There is no batch')
  const size = batchSizeAt(bytes, 0)
  if (size < batchLogOverheadBytes + lengthMin) {
    return refuse(kafkaErrors.CORRUPT_MESSAGE, `A batch cannot have ${size} bytes`)
  }
  if (bytes.length <= magicPosition) return invalid('The batch is cut off')
  const magic = magicAt(bytes, 0)
  if (magic < 0 || magic > 2) {
    return refuse(kafkaErrors.CORRUPT_MESSAGE, `Message format ${magic} is not known`)
  }
  if (size > bytes.length) return invalid('The batch is cut off')
  if (magic !== 2) return invalid(`Message format v${magic} is not taken`)
  if (size < batchHeaderBytes) {
    return refuse(kafkaErrors.CORRUPT_MESSAGE, `A batch cannot have ${size} bytes`)
  }
  if (rules.produceVersion < 7 && compressionOf(attributesAt(bytes, 0)) === 'zstd') {
    return refuse(kafkaErrors.UNSUPPORTED_COMPRESSION_TYPE, 'zstd needs Produce version 7')
  }
  if (size < bytes.length) return invalid('A request carries one batch for each partition')
  if (baseOffsetAt(bytes, 0) !== 0n) return invalid('A new batch has the base offset 0')
  if (size > rules.maxMessageBytes) return tooLarge(size, rules.maxMessageBytes)
  if (isCrcValid(bytes, 0, size)) return undefined
  return refuse(kafkaErrors.CORRUPT_MESSAGE, 'The checksum of the batch is wrong')
}

export function tooLarge(size: number, maxMessageBytes: number): BatchRefusal {
  const limit = `max.message.bytes is ${maxMessageBytes}`
  return refuse(kafkaErrors.MESSAGE_TOO_LARGE, `The batch has ${size} bytes: ${limit}`)
}

function checkHeader(header: BatchHeader): BatchRefusal | undefined {
  const { attributes, recordCount, lastOffsetDelta, producerId } = header
  if (recordCount <= 0 || recordCount !== lastOffsetDelta + 1) {
    const counts = `${recordCount} records and last offset delta ${lastOffsetDelta}`
    return invalid(`The batch has ${counts}`)
  }
  if (isControl(attributes)) return invalid('Clients do not write control batches')
  if (producerId !== noProducerId && header.baseSequence < 0) {
    return invalid(`Sequence ${header.baseSequence} of producer ${producerId} is negative`)
  }
  if (compressionOf(attributes) === undefined) {
    const message = `Compression ${attributes & 7} is not known`
    return refuse(kafkaErrors.UNSUPPORTED_COMPRESSION_TYPE, message)
  }
  if (recordCount <= maxElements) return undefined
  return invalid(`A batch may have at most ${maxElements} records, got ${recordCount}`)
}

/** Validates the records that are written to its `scanner`, in one pass. */
export class RecordValidator {
  readonly scanner: RecordScanner
  readonly #header: BatchHeader
  readonly #rules: ValidationRules
  readonly #missingKeys: RefusedRecord[] = []
  readonly #invalidTimestamps: RefusedRecord[] = []
  /** Timestamp deltas in this range are valid, which saves bigint arithmetic per record. */
  readonly #minDelta: number = Number.MIN_SAFE_INTEGER
  readonly #maxDelta: number = Number.MAX_SAFE_INTEGER
  #newestDelta = Number.NEGATIVE_INFINITY
  #headerCount = 0

  constructor(header: BatchHeader, rules: ValidationRules) {
    this.#header = header
    this.#rules = rules
    this.scanner = new RecordScanner(header.recordCount, (record) => this.#check(record))
    if (hasLogAppendTime(header.attributes)) this.#maxDelta = Number.NEGATIVE_INFINITY
    else if (rules.timestamps !== undefined) {
      const { nowMs, beforeMaxMs, afterMaxMs } = rules.timestamps
      const nowDelta = nowMs - header.baseTimestamp
      this.#minDelta = Math.max(this.#minDelta, Number(nowDelta - beforeMaxMs))
      this.#maxDelta = Math.min(this.#maxDelta, Number(nowDelta + afterMaxMs))
    }
  }

  /** To be called after the scanner has ended. */
  result(): Validation {
    const refusal =
      rejectRecords(kafkaErrors.INVALID_RECORD, this.#missingKeys) ??
      rejectRecords(kafkaErrors.INVALID_TIMESTAMP, this.#invalidTimestamps)
    if (refusal !== undefined) return { refusal }
    return { header: this.#header, newestTimestamp: timestampOf(this.#header, this.#newestDelta) }
  }

  #check({ index, offsetDelta, timestampDelta, hasKey, headerCount }: ScannedRecord): void {
    if (offsetDelta !== index) throw new DecodeError(`Record ${index} has an offset out of order`)
    this.#headerCount += headerCount
    if (this.#headerCount > maxElements) {
      throw new DecodeError(`A batch may have at most ${maxElements} record headers`)
    }
    if (!hasKey && this.#rules.needsKeys && this.#missingKeys.length < namedRecordsMax) {
      this.#missingKeys.push({ index, message: 'A compacted topic takes no record without a key' })
    }
    if (timestampDelta > this.#newestDelta) this.#newestDelta = timestampDelta
    if (timestampDelta >= this.#minDelta && timestampDelta <= this.#maxDelta) return
    if (this.#invalidTimestamps.length === namedRecordsMax) return
    const message = this.#timestampProblem(timestampDelta)
    if (message !== undefined) this.#invalidTimestamps.push({ index, message })
  }

  #timestampProblem(delta: number): string | undefined {
    const { timestamps } = this.#rules
    const isStamped = hasLogAppendTime(this.#header.attributes)
    if (timestamps === undefined) {
      return isStamped ? 'Only the broker stamps records with LogAppendTime' : undefined
    }
    const problem = untimely(timestampOf(this.#header, delta), timestamps)
    if (problem !== undefined || isStamped || Number.isSafeInteger(delta)) return problem
    return `Timestamp delta ${delta} is out of range`
  }
}

function rejectRecords(error: KafkaError, records: RefusedRecord[]): BatchRefusal | undefined {
  const first = records[0]
  return first === undefined ? undefined : { error, message: first.message, records }
}

/** Why a record cannot have this timestamp; undefined when it can. */
function untimely(
  timestamp: bigint,
  { nowMs, beforeMaxMs, afterMaxMs }: NonNullable<ValidationRules['timestamps']>,
): string | undefined {
  if (timestamp === noTimestamp) return undefined
  if (nowMs - timestamp > beforeMaxMs) {
    return `Timestamp ${timestamp} is older than message.timestamp.before.max.ms allows`
  }
  if (timestamp - nowMs <= afterMaxMs) return undefined
  return `Timestamp ${timestamp} is further ahead than message.timestamp.after.max.ms allows`
}
