/** The records of a stored batch where they lie, without objects for each: what looks at millions of them needs their keys at most. */
import { DecodeError } from '@naru/base'
import { compressionOf } from './attributes.ts'
import { type BatchHeader, batchHeaderBytes } from './batch-header.ts'
import { DecompressionLimitError } from './codec.ts'
import { decompress, decompressedBytesMax } from './compression.ts'
import { VarintCursor } from './varint-cursor.ts'

/** One record where it lies; the same object for all records of a batch. */
export interface RecordPlace {
  readonly bytes: Buffer
  readonly offsetDelta: number
  /** Where the key begins and ends; -1 for a record without one. */
  readonly keyFrom: number
  readonly keyTo: number
  readonly isTombstone: boolean
}

export class RecordReader implements RecordPlace {
  readonly bytes: Buffer
  readonly #cursor: VarintCursor
  from = 0
  to = 0
  timestampDelta = 0
  /** Behind the timestamp. */
  restFrom = 0
  offsetDelta = 0
  keyFrom = 0
  keyTo = 0
  isTombstone = false

  constructor(bytes: Buffer) {
    this.bytes = bytes
    this.#cursor = new VarintCursor(bytes, 0)
  }

  /** Throws DecodeError when there is no whole record. */
  next(): void {
    const cursor = this.#cursor
    this.from = cursor.position
    const length = cursor.varint()
    this.to = cursor.position + length
    cursor.position++
    this.timestampDelta = cursor.varlong()
    this.restFrom = cursor.position
    this.offsetDelta = cursor.varint()
    const keyLength = cursor.varint()
    this.keyFrom = keyLength < 0 ? -1 : cursor.position
    this.keyTo = keyLength < 0 ? -1 : cursor.position + keyLength
    if (keyLength > 0) cursor.position += keyLength
    this.isTombstone = cursor.varint() < 0
    const isWhole = !cursor.failed && length > 0 && this.to <= this.bytes.length
    if (!isWhole || cursor.position > this.to) throw new DecodeError('A record is cut off')
    cursor.position = this.to
  }
}

/** Calls `visit` for each record of an undamaged batch. Throws DecodeError when its records are not what the header says. */
export function visitRecords(
  batch: Buffer,
  header: BatchHeader,
  visit: (record: RecordPlace) => void,
): void {
  const reader = new RecordReader(contentOf(batch, header))
  for (let i = 0; i < header.recordCount; i++) {
    reader.next()
    visit(reader)
  }
}

/** The records of an undamaged batch, decompressed. */
export function contentOf(
  batch: Buffer,
  { attributes }: BatchHeader,
  maxBytes = decompressedBytesMax,
): Buffer {
  const type = compressionOf(attributes)
  if (type === undefined) throw new DecodeError('The compression is unknown')
  return decompress(type, batch.subarray(batchHeaderBytes), maxBytes)
}

/** Like {@link contentOf}, but undefined for a batch that is larger than `maxBytes` in any form. */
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
