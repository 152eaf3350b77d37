/** Zero-copy iteration over the records of a stored batch, without per-record allocation. */
import { DecodeError } from '@naru/base'
import { compressionOf } from './attributes.ts'
import { type BatchHeader, batchHeaderBytes } from './batch-header.ts'
import { DecompressionLimitError } from './codec.ts'
import { decompress, maxDecompressedBytes } from './compression.ts'
import { VarintCursor } from './varint-cursor.ts'

/** Batches up to this size, decompressed, are processed in one step. Default clients send 1 MB. */
export const maxInlineBytes = 2 << 20

/** A view of one record. The same object is reused for every record of a batch. */
export interface RecordView {
  readonly bytes: Buffer
  readonly offsetDelta: number
  /** Byte range of the key, or -1 for a null key. */
  readonly keyStart: number
  readonly keyEnd: number
  readonly isTombstone: boolean
}

export class RecordReader implements RecordView {
  readonly bytes: Buffer
  readonly #cursor: VarintCursor
  from = 0
  to = 0
  timestampDelta = 0
  /** The position after the timestamp delta. */
  restStart = 0
  offsetDelta = 0
  keyStart = 0
  keyEnd = 0
  /** The position after the value's length. The value is empty for a tombstone. */
  valueStart = 0
  valueEnd = 0
  isTombstone = false

  constructor(bytes: Buffer) {
    this.bytes = bytes
    this.#cursor = new VarintCursor(bytes, 0)
  }

  /** Throws DecodeError if the record is truncated. */
  next(): void {
    const cursor = this.#cursor
    this.from = cursor.position
    const length = cursor.varint()
    this.to = cursor.position + length
    cursor.position++
    this.timestampDelta = cursor.varlong()
    this.restStart = cursor.position
    this.offsetDelta = cursor.varint()
    const keyLength = cursor.varint()
    this.keyStart = keyLength < 0 ? -1 : cursor.position
    this.keyEnd = keyLength < 0 ? -1 : cursor.position + keyLength
    if (keyLength > 0) cursor.position += keyLength
    const valueLength = cursor.varint()
    this.isTombstone = valueLength < 0
    this.valueStart = cursor.position
    this.valueEnd = cursor.position + Math.max(0, valueLength)
    const isComplete = !cursor.failed && length > 0 && this.to <= this.bytes.length
    if (!isComplete || cursor.position > this.to)
      throw new DecodeError(`Record at byte ${this.from} is truncated`)
    cursor.position = this.to
  }
}

/** The decompressed records of a CRC-checked batch. */
export function contentOf(
  batch: Buffer,
  { attributes }: BatchHeader,
  maxBytes = maxDecompressedBytes,
): Buffer {
  const type = compressionOf(attributes)
  if (type === undefined) throw new DecodeError(`Unknown compression type ${attributes & 7}`)
  return decompress(type, batch.subarray(batchHeaderBytes), maxBytes)
}

/** Like {@link contentOf}, but undefined if the stored or decompressed size exceeds `maxBytes`. */
export function contentWithin(
  batch: Buffer,
  header: BatchHeader,
  maxBytes: number,
): Buffer | undefined {
  try {
    return batch.length > maxBytes ? undefined : contentOf(batch, header, maxBytes)
  } catch (error) {
    if (error instanceof DecompressionLimitError) return undefined
    throw error
  }
}
