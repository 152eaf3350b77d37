/** Finds the damaged ranges of a segment, as the gaps between its intact batches. */
import { type File, FileSystemError, max } from '@naru/base'
import { type BatchHeader, batchHeaderBytes, readBatchHeader } from '@naru/records'
import { readableRange } from '../log-view.ts'
import type { ReadableLog } from '../readable-log.ts'
import type { Segment } from '../segment.ts'
import { scanIntactBatches } from '../verified-scan.ts'
import type { DamagedRange } from './log-damage.ts'

const pageBytes = 4096
/** More unreadable pages in one survey mean a failing disk rather than a bad spot. */
const maxUnreadablePages = 256

/** A file position at which the batch with `baseOffset` begins, or should begin. */
export interface Boundary {
  readonly from: number
  readonly baseOffset: bigint
}

export interface SurveyRequest {
  /** Default: the start of the segment. */
  readonly start?: Boundary | undefined
  /** Called for each intact batch. Returns false to end the survey after it. */
  readonly visit?: (header: BatchHeader, position: number) => boolean
  /** The expected leader epoch of an offset, if known. Default: from the log's epoch cache. */
  readonly epochOf?: (offset: bigint) => number | undefined
}

export interface Survey {
  readonly damaged: readonly DamagedRange[]
  /** Where to continue. Undefined at the end of the segment. */
  readonly next: Boundary | undefined
}

/** The result is valid only if the log was not loaded, truncated or compacted in the meantime. */
export async function surveySegment(
  log: ReadableLog,
  segment: Segment,
  { start, visit, epochOf = (offset) => expectedEpoch(log, offset) }: SurveyRequest = {},
): Promise<Survey> {
  const range = { ...readableRange(log, segment), ...start }
  const damaged: DamagedRange[] = []
  if (range.baseOffset >= range.endOffset) return { damaged, next: undefined }
  let next: Boundary = { from: range.from, baseOffset: range.baseOffset }
  let isStopped = false
  await withReader(log, segment, (reader) =>
    scanIntactBatches(reader, range, (header, position) => {
      const { baseOffset, lastOffset, leaderEpoch } = header
      const expected = epochOf(firstRetainedOffset(log, baseOffset, lastOffset))
      if (leaderEpoch !== (expected ?? leaderEpoch)) return true
      if (baseOffset > next.baseOffset)
        damaged.push({ ...next, to: position, endOffset: baseOffset })
      next = { from: position + header.sizeBytes, baseOffset: lastOffset + 1n }
      isStopped = visit?.(header, position) === false
      return !isStopped
    }),
  )
  if (next.baseOffset >= range.endOffset) return { damaged, next: undefined }
  if (isStopped) return { damaged, next }
  return { damaged: [...damaged, { ...range, ...next }], next: undefined }
}

/** Finds the intact batch that holds `offset`, and the damage before it or in its place. */
export async function surveyOffset(
  log: ReadableLog,
  segment: Segment,
  offset: bigint,
): Promise<Pick<Survey, 'damaged'> & { batch: (Boundary & { end: number }) | undefined }> {
  let batch: (Boundary & { end: number }) | undefined
  const { damaged } = await surveySegment(log, segment, {
    start: await boundaryBefore(log, segment, offset),
    visit: ({ baseOffset, lastOffset, sizeBytes }, from) => {
      if (baseOffset <= offset && offset <= lastOffset)
        batch = { from, baseOffset, end: from + sizeBytes }
      return lastOffset < offset
    },
  })
  return { damaged, batch }
}

/** The last indexed batch up to `offset` whose header agrees with the index. */
async function boundaryBefore(
  log: ReadableLog,
  segment: Segment,
  offset: bigint,
): Promise<Boundary | undefined> {
  const { offset: index } = await log.storage.indexesOf(log, segment)
  const bytes = Buffer.alloc(batchHeaderBytes)
  return withReader(log, segment, async (reader) => {
    let entry = index.floorOffset(Number(offset - segment.baseOffset))
    for (; entry !== undefined && entry > 0; entry = index.floorOffset(entry - 1)) {
      const from = index.floorPosition(entry)
      if (from < 0 || (await reader.read(bytes, from)) < bytes.length) continue
      const { baseOffset, lastOffset } = readBatchHeader(bytes)
      if (lastOffset === segment.baseOffset + BigInt(entry)) return { from, baseOffset }
    }
    return undefined
  })
}

/** The CRC does not cover a batch's leader epoch, so only the epoch cache can confirm it. */
export function expectedEpoch(log: ReadableLog, offset: bigint): number | undefined {
  return log.damage.isSkipped(offset) ? undefined : log.derived?.epochOf(offset)
}

/**
 * The offset by which to look up a batch's epoch. The epoch cache begins at the log start offset,
 * which DeleteRecords may put inside a batch. A wholly deleted batch yields its base offset.
 */
export function firstRetainedOffset(
  { logStartOffset }: Pick<ReadableLog, 'logStartOffset'>,
  baseOffset: bigint,
  lastOffset: bigint,
): bigint {
  return lastOffset < logStartOffset ? baseOffset : max(baseOffset, logStartOffset)
}

export function isMediaError(error: unknown): boolean {
  return error instanceof FileSystemError && error.code === 'EIO'
}

/** Lends a reader that returns zeros for the pages that the disk cannot read. */
async function withReader<T>(
  log: ReadableLog,
  segment: Segment,
  task: (reader: Pick<File, 'read'>) => Promise<T>,
): Promise<T> {
  const lease = await log.storage.openSegment(segment, { create: false })
  let unreadablePages = 0
  const read = async (target: Uint8Array, position: number): Promise<number> => {
    try {
      return await lease.file.read(target, position)
    } catch (error) {
      if (!isMediaError(error) || unreadablePages === maxUnreadablePages) throw error
    }
    const skew = position % pageBytes
    const pages = Math.ceil((skew + target.length) / pageBytes)
    if (pages <= 1) {
      unreadablePages++
      return target.fill(0).length
    }
    const half = (pages >> 1) * pageBytes - skew
    const bytes = await read(target.subarray(0, half), position)
    return bytes < half ? bytes : half + (await read(target.subarray(half), position + half))
  }
  return task({ read }).finally(() => lease.release())
}
