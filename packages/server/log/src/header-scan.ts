import type { File } from '@naru/base'
import { type BatchHeader, batchHeaderBytes, magicAt, readBatchHeader } from '@naru/records'

const windowBytes = 65_536
/** Bytes or batches to scan before yielding to the event loop. */
const yieldIntervalBytes = 16 << 20
const yieldIntervalBatches = 4096

/** `buffered` returns the whole batch if the scan has read it anyway, valid during the visit. */
export type HeaderVisitor = (
  header: BatchHeader,
  position: number,
  buffered?: (sizeBytes: number) => Buffer | undefined,
) => boolean

export interface HeaderScanResult {
  /** Position after the last valid batch. */
  readonly position: number
  /** False if the scan stopped at invalid data. */
  readonly isComplete: boolean
}

/**
 * Visits the batch headers in `[from, to)` of a segment, without reading the records. Stops at
 * invalid data, and before a batch for which `visit` returns false.
 */
export async function scanHeaders(
  file: File,
  { from, to }: { from: number; to: number },
  visit: HeaderVisitor,
): Promise<HeaderScanResult> {
  const window = Buffer.allocUnsafe(Math.min(windowBytes, Math.max(0, to - from)))
  let windowFrom = 0
  let windowEnd = 0
  let position = from
  let lastYieldPosition = from
  let batchesSinceYield = 0
  const buffered = (sizeBytes: number) =>
    position + sizeBytes <= windowEnd
      ? window.subarray(position - windowFrom, position - windowFrom + sizeBytes)
      : undefined
  while (position < to) {
    if (position + batchHeaderBytes > to) return { position, isComplete: false }
    if (position + batchHeaderBytes > windowEnd || position < windowFrom) {
      const isYieldDue =
        position - lastYieldPosition > yieldIntervalBytes ||
        batchesSinceYield > yieldIntervalBatches
      if (file.mayBlock || isYieldDue) {
        batchesSinceYield = 0
        lastYieldPosition = position
        windowEnd = position + (await file.read(window, position))
      } else {
        windowEnd = position + file.readSync(window, position)
      }
      windowFrom = position
      if (windowEnd - position < batchHeaderBytes) return { position, isComplete: false }
    }
    const windowPosition = position - windowFrom
    const header = readBatchHeader(window, windowPosition)
    const isBatch =
      magicAt(window, windowPosition) === 2 &&
      header.sizeBytes >= batchHeaderBytes &&
      header.lastOffsetDelta >= 0 &&
      position + header.sizeBytes <= to
    if (!isBatch) return { position, isComplete: false }
    if (!visit(header, position, buffered)) return { position, isComplete: true }
    position += header.sizeBytes
    batchesSinceYield++
  }
  return { position, isComplete: true }
}
