import type { File } from '@naru/base'
import { type BatchHeader, batchHeaderBytes, magicAt, readBatchHeader } from '@naru/records'

const windowBytes = 65_536
/** Bytes to scan before yielding to the event loop. */
const yieldIntervalBytes = 16 << 20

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
  visit: (header: BatchHeader, position: number) => boolean,
): Promise<HeaderScanResult> {
  const window = Buffer.allocUnsafe(Math.min(windowBytes, Math.max(0, to - from)))
  let windowFrom = 0
  let windowEnd = 0
  let position = from
  let lastYieldPosition = from
  while (position < to) {
    if (position + batchHeaderBytes > to) return { position, isComplete: false }
    if (position + batchHeaderBytes > windowEnd || position < windowFrom) {
      if (file.mayBlock || position - lastYieldPosition > yieldIntervalBytes) {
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
    if (!visit(header, position)) return { position, isComplete: true }
    position += header.sizeBytes
  }
  return { position, isComplete: true }
}
