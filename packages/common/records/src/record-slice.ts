/** Records for readers that copy them into another format, and have no use for their objects. */
import { ByteReader, DecodeError } from '@naru/base'
import { hasLogAppendTime } from './attributes.ts'
import type { BatchHeader } from './batch-header.ts'
import type { RecordHeader } from './record.ts'
import { type ChunkLimits, readHeaders, type StoredRecord } from './record-batch.ts'
import { contentOf, RecordReader } from './record-reader.ts'

/** What the slices of a batch share. */
interface SlicedBatch {
  readonly header: BatchHeader
  readonly baseOffset: number
  readonly baseTimestamp: number
  readonly hasOneTimestamp: boolean
}

const noHeaders: readonly RecordHeader[] = []

/**
 * A record as positions in the decompressed bytes of its batch. The two buffers and two bigints of
 * a decoded record cost several times as much as parsing it, so a slice creates them only when they
 * are read.
 */
export class RecordSlice implements StoredRecord {
  /** The offset and the timestamp as numbers, each NaN unless it is a safe integer. */
  readonly safeOffset: number
  readonly safeTimestamp: number
  readonly bytes: Buffer
  /** Byte ranges in `bytes`. Both ends are -1 for null. */
  readonly keyStart: number
  readonly keyEnd: number
  readonly valueStart: number
  readonly valueEnd: number
  readonly headers: readonly RecordHeader[]
  readonly #batch: SlicedBatch
  readonly #from: number
  readonly #offsetDelta: number

  /** Takes the current record of `reader`. Throws DecodeError if it is malformed. */
  constructor(batch: SlicedBatch, reader: RecordReader) {
    const timestampDelta = batch.hasOneTimestamp ? 0 : reader.timestampDelta
    this.safeOffset = safeSum(batch.baseOffset, reader.offsetDelta)
    this.safeTimestamp = safeSum(batch.baseTimestamp, timestampDelta)
    this.bytes = reader.bytes
    this.keyStart = reader.keyStart
    this.keyEnd = reader.keyEnd
    this.valueStart = reader.isTombstone ? -1 : reader.valueStart
    this.valueEnd = reader.isTombstone ? -1 : reader.valueEnd
    this.headers = headersOf(reader)
    this.#batch = batch
    this.#from = reader.from
    this.#offsetDelta = reader.offsetDelta
  }

  get offset(): bigint {
    return this.#batch.header.baseOffset + BigInt(this.#offsetDelta)
  }

  get timestamp(): bigint {
    const { header, hasOneTimestamp } = this.#batch
    if (hasOneTimestamp) return header.maxTimestamp
    const reader = new ByteReader(this.bytes, this.#from)
    reader.varint()
    reader.int8()
    return header.baseTimestamp + reader.varlong()
  }

  get key(): Buffer | null {
    return this.keyStart < 0 ? null : this.bytes.subarray(this.keyStart, this.keyEnd)
  }

  get value(): Buffer | null {
    return this.valueStart < 0 ? null : this.bytes.subarray(this.valueStart, this.valueEnd)
  }
}

/** Like `recordChunksOf`, but yields slices. */
export function* sliceChunksOf(
  bytes: Buffer,
  header: BatchHeader,
  { fromOffset, maxRecords, maxBytes }: ChunkLimits,
): Generator<RecordSlice[]> {
  const hasOneTimestamp = hasLogAppendTime(header.attributes)
  const batch = {
    header,
    baseOffset: Number(header.baseOffset),
    baseTimestamp: Number(hasOneTimestamp ? header.maxTimestamp : header.baseTimestamp),
    hasOneTimestamp,
  }
  const reader = new RecordReader(contentOf(bytes, header, maxBytes))
  const fromDelta = Number(fromOffset - header.baseOffset)
  for (let remaining = header.recordCount; remaining > 0;) {
    const slices: RecordSlice[] = []
    for (; remaining > 0 && slices.length < maxRecords; remaining--) {
      reader.next()
      if (reader.offsetDelta >= fromDelta) slices.push(new RecordSlice(batch, reader))
    }
    if (slices.length > 0) yield slices
  }
}

function headersOf({ bytes, from, valueEnd, to }: RecordReader): readonly RecordHeader[] {
  if (valueEnd >= to) throw new DecodeError(`Record at byte ${from} is truncated`)
  if (bytes[valueEnd] === 0) return noHeaders
  return readHeaders(new ByteReader(bytes, valueEnd, to))
}

/** A term that was rounded could give a sum that looks exact. */
function safeSum(base: number, delta: number): number {
  const limit = Number.MAX_SAFE_INTEGER
  return Math.abs(base) + Math.abs(delta) <= limit ? base + delta : Number.NaN
}
