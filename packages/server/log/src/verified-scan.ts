import type { File } from '@naru/base'
import {
  type BatchHeader,
  baseOffsetAt,
  batchHeaderBytes,
  isCrcValid,
  magicAt,
  readBatchHeader,
} from '@naru/records'

const windowBytes = 256 << 10
/** A larger length field is trusted only if the next batch begins where it points. */
export const maxUnconfirmedBatchBytes = 16 << 20

export interface ScanRange {
  /** File positions. */
  readonly from: number
  readonly to: number
  /** The offsets that belong between them; `endOffset` is exclusive. */
  readonly baseOffset: bigint
  readonly endOffset: bigint
  /** `endOffset` is only a bound, so the end of the file confirms a batch after corrupt bytes. */
  readonly isOpenEnded?: boolean
}

export type BatchVisitor = (header: BatchHeader, position: number, batch: Buffer) => boolean

/**
 * Visits the intact batches of a segment until `visit` returns false, and skips corrupt bytes.
 * Unlike `scanHeaders` it reads every byte.
 *
 * The CRC does not cover the base offset, and a record may contain what looks like a batch. So a
 * batch counts only if its offsets also adjoin those of its predecessor or its successor.
 */
export async function scanIntactBatches(
  file: Pick<File, 'read'>,
  range: ScanRange,
  visit: BatchVisitor,
): Promise<void> {
  const window = new FileWindow(file, range.to)
  let previous = { position: range.from, offset: range.baseOffset }
  let position = range.from
  while (position + batchHeaderBytes <= range.to) {
    const bytes = await window.from(position, batchHeaderBytes)
    if (bytes.length < batchHeaderBytes) return
    const skipped = bytesBeforeHeader(bytes, previous.offset, range.endOffset)
    position += skipped
    if (skipped > 0) continue
    const header = readBatchHeader(bytes)
    const followsPrevious = position === previous.position && header.baseOffset === previous.offset
    const batch =
      followsPrevious && header.sizeBytes >= batchHeaderBytes && header.sizeBytes <= bytes.length
        ? bytes.subarray(0, header.sizeBytes)
        : await readConfirmed(window, range, { header, position, followsPrevious })
    if (batch === undefined || !isCrcValid(batch, 0, header.sizeBytes)) {
      position++
      continue
    }
    if (!visit(header, position, batch)) return
    position += header.sizeBytes
    previous = { position, offset: header.lastOffset + 1n }
  }
}

function bytesBeforeHeader(bytes: Buffer, minOffset: bigint, endOffset: bigint): number {
  let position = 0
  for (; position + batchHeaderBytes <= bytes.length; position++) {
    if (magicAt(bytes, position) !== 2) continue
    const baseOffset = baseOffsetAt(bytes, position)
    if (baseOffset >= minOffset && baseOffset < endOffset) break
  }
  return position
}

/** Undefined unless a neighbor confirms the offsets of the batch, and its length if it is large. */
async function readConfirmed(
  window: FileWindow,
  range: ScanRange,
  candidate: { header: BatchHeader; position: number; followsPrevious: boolean },
): Promise<Buffer | undefined> {
  const { header, position, followsPrevious } = candidate
  const { sizeBytes, lastOffset } = header
  const end = position + sizeBytes
  if (sizeBytes < batchHeaderBytes || end > range.to) return undefined
  const isLast = range.isOpenEnded === true && end === range.to && position > range.from
  if ((!followsPrevious || sizeBytes > maxUnconfirmedBatchBytes) && !isLast) {
    const nextOffset = end === range.to ? range.endOffset : await window.baseOffsetAt(end)
    if (nextOffset !== lastOffset + 1n) return undefined
  }
  return (await window.from(position, sizeBytes)).subarray(0, sizeBytes)
}

/** Buffers a forward scan. */
class FileWindow {
  readonly #file: Pick<File, 'read'>
  readonly #end: number
  #bytes = Buffer.alloc(0)
  #position = 0

  constructor(file: Pick<File, 'read'>, end: number) {
    this.#file = file
    this.#end = end
  }

  /** At least `minBytes` from `position` on, unless the file ends earlier. */
  async from(position: number, minBytes: number): Promise<Buffer> {
    if (position + minBytes > this.#position + this.#bytes.length) {
      const target = Buffer.allocUnsafeSlow(
        Math.max(minBytes, Math.min(windowBytes, this.#end - position)),
      )
      this.#bytes = target.subarray(0, await this.#file.read(target, position))
      this.#position = position
    }
    return this.#bytes.subarray(position - this.#position)
  }

  /** Looks ahead without moving the window. */
  async baseOffsetAt(position: number): Promise<bigint> {
    const field = Buffer.alloc(8)
    await this.#file.read(field, position)
    return baseOffsetAt(field, 0)
  }
}
