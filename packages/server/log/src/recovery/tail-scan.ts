import type { File, FileSystem } from '@naru/base'
import {
  batchHeaderBytes,
  batchSizeAt,
  isCrcValid,
  leaderEpochAt,
  magicAt,
  readBatchHeader,
} from '@naru/records'
import { segmentFileName } from '../file-names.ts'
import type { LogEnd } from '../journal/checkpoint.ts'
import { join } from '../paths.ts'
import { scanIntactBatches } from '../verified-scan.ts'

const windowBytes = 4 << 20
/** Indexes store offsets as int32, relative to their segment. */
const maxSegmentOffsets = 1n << 31n

interface ScanRequest {
  readonly from: LogEnd
  readonly baseOffsets: readonly bigint[]
}

interface ScanResult {
  readonly end: LogEnd
  /** The bytes to keep of each segment, by base offset. */
  readonly scanned: Map<bigint, number>
}

/**
 * Finds the end of an unjournaled log by following valid, contiguous batches from a known position,
 * across segments. Rewrites the batches, because they may exist only in the page cache.
 */
export async function scanTail(
  fileSystem: FileSystem,
  directory: string,
  { from, baseOffsets }: ScanRequest,
): Promise<ScanResult> {
  const scanned = new Map<bigint, number>()
  let end = from
  let leaderEpoch = -1
  for (const baseOffset of baseOffsets) {
    if (baseOffset < from.segmentBaseOffset) continue
    const isFirst = baseOffset === from.segmentBaseOffset
    if (!isFirst && baseOffset !== end.endOffset) break
    const file = await fileSystem.open(
      join(directory, segmentFileName(baseOffset, '.log')),
      'write',
    )
    try {
      const start = isFirst
        ? from
        : { endOffset: end.endOffset, segmentBaseOffset: baseOffset, position: 0 }
      const scan = await scanSegment(file, start, leaderEpoch)
      end = scan.end
      leaderEpoch = scan.leaderEpoch
      scanned.set(baseOffset, end.position)
    } finally {
      await file.close()
    }
  }
  return { end, scanned }
}

/**
 * Like {@link scanTail}, but ends at the last intact batch. Without a recovery point, a bad batch
 * may be damage amid acknowledged records rather than a torn write, so it is left for a repair.
 */
export async function scanPastDamage(
  fileSystem: FileSystem,
  directory: string,
  request: ScanRequest,
): Promise<ScanResult> {
  const kept = new Map<bigint, number>()
  for (let { from } = request; ;) {
    const { end, scanned } = await scanTail(fileSystem, directory, { ...request, from })
    const next = await skipDamage(fileSystem, directory, { ...request, from: end })
    for (const entry of [...scanned, ...(next?.scanned ?? [])]) kept.set(...entry)
    if (next === undefined) return { end, scanned: kept }
    from = next.end
  }
}

/** Ends after the next intact batch. Undefined if there is none. */
async function skipDamage(
  fileSystem: FileSystem,
  directory: string,
  { from, baseOffsets }: ScanRequest,
): Promise<ScanResult | undefined> {
  const scanned = new Map<bigint, number>()
  for (const base of baseOffsets) {
    const isFirst = base === from.segmentBaseOffset
    if (!isFirst && base < from.endOffset) continue
    const file = await fileSystem.open(join(directory, segmentFileName(base, '.log')), 'read')
    let end: LogEnd | undefined
    try {
      const range = {
        from: isFirst ? from.position : 0,
        to: await file.sizeBytes(),
        baseOffset: isFirst ? from.endOffset : base,
        endOffset: baseOffsets.find((next) => next > base) ?? base + maxSegmentOffsets,
        isOpenEnded: true,
      }
      scanned.set(base, range.to)
      await scanIntactBatches(file, range, ({ lastOffset, sizeBytes }, start) => {
        end = { endOffset: lastOffset + 1n, segmentBaseOffset: base, position: start + sizeBytes }
        return false
      })
    } finally {
      await file.close()
    }
    if (end !== undefined) return { end, scanned }
  }
  return undefined
}

async function scanSegment(
  file: File,
  from: LogEnd,
  previousLeaderEpoch: number,
): Promise<{ end: LogEnd; leaderEpoch: number }> {
  const size = await file.sizeBytes()
  let { endOffset, position } = from
  let leaderEpoch = previousLeaderEpoch
  while (position + batchHeaderBytes <= size) {
    const bytes = await readWindow(file, position, size)
    let cursor = 0
    while (cursor + batchHeaderBytes <= bytes.length) {
      const sizeBytes = batchSizeAt(bytes, cursor)
      if (sizeBytes < batchHeaderBytes || cursor + sizeBytes > bytes.length) break
      const isContiguous =
        magicAt(bytes, cursor) === 2 &&
        readBatchHeader(bytes, cursor).baseOffset === endOffset &&
        leaderEpochAt(bytes, cursor) >= leaderEpoch &&
        isCrcValid(bytes, cursor, sizeBytes)
      if (!isContiguous) break
      endOffset = readBatchHeader(bytes, cursor).lastOffset + 1n
      leaderEpoch = leaderEpochAt(bytes, cursor)
      cursor += sizeBytes
    }
    if (cursor === 0) break
    await file.write([bytes.subarray(0, cursor)], position)
    position += cursor
  }
  return { end: { endOffset, segmentBaseOffset: from.segmentBaseOffset, position }, leaderEpoch }
}

/** Reads a window that contains at least one complete batch, if the file has one. */
async function readWindow(file: File, position: number, size: number): Promise<Buffer> {
  const first = Buffer.allocUnsafe(Math.min(windowBytes, size - position))
  const bytesRead = await file.read(first, position)
  const batchBytes = bytesRead >= batchHeaderBytes ? batchSizeAt(first, 0) : 0
  if (batchBytes <= bytesRead || position + batchBytes > size) return first.subarray(0, bytesRead)
  const batch = Buffer.allocUnsafe(batchBytes)
  return batch.subarray(0, await file.read(batch, position))
}
