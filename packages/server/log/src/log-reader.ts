/**
 * Reads record batches by offset from a partition's log, which is a sequence of segment files.
 *
 * Two things make this harder than reading a file. First, reads take no lock, so truncation,
 * retention or compaction may change the segments during a read. `readConsistently` detects that
 * afterwards, and discards the result. Second, the disk may return damaged bytes. Each batch has a
 * CRC, but the CRC does not cover its base offset or its leader epoch, so these are checked against
 * the neighboring batches and the log's list of epochs.
 *
 * Invariant: a read returns nothing, or intact and consecutive batches of which the first contains
 * the requested offset. A reader therefore never skips records without an error.
 *
 * Example: a segment has batches with the offsets 0-9, 10-19 and 20-29, and a bit has flipped in
 * the second. A read at offset 5 returns only the first batch. A read at 10 fails with LOG_CORRUPT,
 * and adds 10-19 to `log.damage`, so that the broker repairs that range from another replica. A
 * read at 20 returns the third batch.
 */
import { assert, crashOnAssertion, type File, FileSystemError } from '@naru/base'
import {
  type BatchHeader,
  baseOffsetAt,
  batchHeaderBytes,
  batchSizeAt,
  isCrcValid,
  lastOffsetAt,
  leaderEpochAt,
  magicAt,
} from '@naru/records'
import { expectedEpoch, firstRetainedOffset, isMediaError, surveyOffset } from './damage/survey.ts'
import { isCorruption, LogDirectoryError } from './errors.ts'
import { scanHeaders } from './header-scan.ts'
import type { LogEnd } from './journal/checkpoint.ts'
import { nextSegment, readableBytes, readableRange, segmentOf } from './log-view.ts'
import type { ReadableLog } from './readable-log.ts'
import type { Segment } from './segment.ts'
import { maxUnconfirmedBatchBytes } from './verified-scan.ts'

/** Reads up to this size are synchronous near the log end, where the data is in the page cache. */
const maxSyncReadBytes = 65_536
const nearEndBytes = 8 << 20
const empty = Buffer.alloc(0)

export interface ReadRequest {
  /** The fetch offset. The batch that contains it is returned in full. */
  readonly offset: bigint
  readonly maxBytes: number
  /** Exclusive: batches that start at or above this offset are omitted. */
  readonly upTo: bigint
  /** The first batch is returned even when it is larger than `maxBytes` (KIP-74). */
  readonly minOneBatch: boolean
  /** Also reads below the log start offset, as long as the segment exists. */
  readonly ignoreStartOffset?: boolean
  /** Supplies the read buffer. Defaults to a fresh allocation. */
  readonly allocate?: (size: number) => Buffer
}

/** Returns the batches in `[offset, upTo)`, possibly none. The caller must range-check `offset`. */
export async function readBatches(log: ReadableLog, request: ReadRequest): Promise<Buffer> {
  const { offset } = request
  const bytes = (await readConsistently(log, () => readIntact(log, request))) ?? empty
  assert(
    bytes.length === 0 || (baseOffsetAt(bytes, 0) <= offset && offset <= lastOffsetAt(bytes, 0)),
    () => `The first batch read from ${log.name} must contain offset ${offset}`,
  )
  return bytes
}

/**
 * Runs `read` optimistically, and retries if compaction or retention changed the segments during
 * the call. Returns undefined if the log was truncated or deleted concurrently.
 */
export async function readConsistently<T>(
  log: ReadableLog,
  read: () => Promise<T>,
): Promise<T | undefined> {
  for (;;) {
    if (log.isTruncating) return undefined
    const { truncationCount, replacementCount } = log
    const oldest = log.segments[0]
    try {
      const result = await read()
      // The paths of a deleted log may already lead to the files of a new log with its name.
      if (log.truncationCount !== truncationCount || log.storage.isDetached(log)) return undefined
      if (log.replacementCount === replacementCount) return result
    } catch (error) {
      if (log.truncationCount !== truncationCount || log.storage.isDetached(log)) return undefined
      if (log.replacementCount !== replacementCount) continue
      if (log.segments[0] !== oldest) continue
      crashOnAssertion(error)
      throw error instanceof FileSystemError ? log.storage.unreadable(log, error) : error
    }
  }
}

/**
 * Reads through the index, and falls back to a *survey* if that meets damage. A survey is a slow
 * scan that verifies every batch and records the damaged ranges. It may find the requested batch
 * intact: the first attempt also fails for a corrupt header before it, or a bad sector after it.
 */
export async function readIntact(log: ReadableLog, request: ReadRequest): Promise<Buffer> {
  const { offset } = request
  const isUnchanged = watchChanges(log)
  try {
    if (log.damage.at(offset) === undefined) return await readSegments(log, request)
  } catch (error) {
    if (!(isCorruption(error) || isMediaError(error)) || !isUnchanged()) throw error
  }
  const segment = segmentOf(log, offset)
  const batch = await findIntactBatch(log, segment, offset)
  if (batch === undefined) throw damageError(log, segment, offset)
  return readFrom(log, segment, { ...request, ...batch })
}

/** Surveys the segment for an intact batch that contains `offset`, and records any damage. */
async function findIntactBatch(log: ReadableLog, segment: Segment, offset: bigint) {
  if (log.damage.at(offset) !== undefined) return undefined
  const isUnchanged = watchChanges(log)
  const { batch, damaged } = await surveyOffset(log, segment, offset)
  if (isUnchanged()) for (const range of damaged) log.damage.add(range)
  return batch
}

/** Returns a function that tells whether the segments are still as they are now. */
function watchChanges(log: ReadableLog): () => boolean {
  const { truncationCount, replacementCount } = log
  return () =>
    log.truncationCount === truncationCount &&
    log.replacementCount === replacementCount &&
    !log.storage.isDetached(log)
}

async function readSegments(log: ReadableLog, request: ReadRequest): Promise<Buffer> {
  const { offset } = request
  const isWritten = offset < log.confirmedOffset
  let segment: Segment | undefined = segmentOf(log, offset)
  while (segment !== undefined) {
    const bytes: Buffer | undefined = await readSegment(log, segment, request)
    if (bytes !== undefined) return bytes
    segment = nextSegment(log, segment)
  }
  if (!isWritten || isDeleted(log, request)) return empty
  const position = readableBytes(log, log.activeSegment)
  throw corruptionError(log, log.activeSegment, { position, offset, reason: 'no valid batch' })
}

/** Whether the offset was deleted concurrently. Its file path may then belong to another log. */
function isDeleted(log: ReadableLog, { offset, ignoreStartOffset }: ReadRequest): boolean {
  const startOffset = ignoreStartOffset ? segmentOf(log, offset).baseOffset : log.logStartOffset
  return offset < startOffset || log.storage.isDetached(log)
}

/** Returns undefined if the requested offset is in a later segment. */
async function readSegment(
  log: ReadableLog,
  segment: Segment,
  request: ReadRequest,
): Promise<Buffer | undefined> {
  const end = readableBytes(log, segment)
  try {
    const location = await locateBatch(log, segment, request.offset)
    if (location.from >= end) return undefined
    const bytes = await readFrom(log, segment, { ...request, ...location, end })
    return isDeleted(log, request) ? empty : bytes
  } catch (error) {
    if (isDeleted(log, request)) return empty
    throw error
  }
}

async function readFrom(
  log: ReadableLog,
  segment: Segment,
  request: ReadRequest & BatchLocation & { end: number },
): Promise<Buffer> {
  const { from, end, offset, maxBytes, minOneBatch, upTo, allocate } = request
  const bytes = await readAt(log, segment, {
    from,
    bytes: Math.min(maxBytes, end - from),
    allocate,
  })
  const completeBytes = completeBatchBytes(bytes, upTo)
  if (completeBytes > 0 || !minOneBatch) {
    return finishRead(log, segment, { ...request, bytes: bytes.subarray(0, completeBytes) })
  }
  const headerBytes = Math.min(batchHeaderBytes, end - from)
  const header =
    bytes.length >= headerBytes ? bytes : await readAt(log, segment, { from, bytes: headerBytes })
  const size = header.length < batchHeaderBytes ? 0 : batchSizeAt(header, 0)
  if (size < batchHeaderBytes || size > end - from || baseOffsetAt(header, 0) > offset) {
    throw corruptionError(log, segment, { position: from, offset, reason: 'no valid batch' })
  }
  if (baseOffsetAt(header, 0) >= upTo) return empty
  if (size > maxUnconfirmedBatchBytes && from + size < end) {
    const next = await readAt(log, segment, { from: from + size, bytes: 8 })
    if (next.length < 8 || baseOffsetAt(next, 0) !== lastOffsetAt(header, 0) + 1n) {
      throw corruptionError(log, segment, {
        position: from,
        offset,
        reason: 'invalid batch length',
      })
    }
  }
  const batch = await readAt(log, segment, { from, bytes: size, allocate })
  if (batch.length < size)
    throw corruptionError(log, segment, { position: from, offset, reason: 'short file' })
  return finishRead(log, segment, { ...request, bytes: batch })
}

/**
 * The file position of a batch and its expected offsets, since the CRC does not cover the base
 * offset.
 */
interface BatchLocation {
  readonly from: number
  readonly baseOffset?: bigint | undefined
  readonly lastOffset?: bigint | undefined
}

/**
 * Locates the batch that contains `offset`. Returns the readable end if it is in a later segment.
 */
async function locateBatch(
  log: ReadableLog,
  segment: Segment,
  offset: bigint,
): Promise<BatchLocation> {
  if (offset <= segment.baseOffset) return { from: 0, baseOffset: segment.baseOffset }
  const cachedPosition = segment.cachedPosition(offset)
  if (cachedPosition !== undefined) return { from: cachedPosition, baseOffset: offset }
  const to = readableBytes(log, segment)
  const written = log.writtenEnd
  const isEnd = offset >= written.endOffset && segment.baseOffset === written.segmentBaseOffset
  if (isEnd) return { from: to }
  const indexes = await log.storage.indexesOf(log, segment)
  const relative = Number(offset - segment.baseOffset)
  const entry = indexes.offset.floorOffset(relative)
  const lease = await log.storage.openSegment(segment, { create: false })
  try {
    const scanFrom = (start: BatchLocation) => scanToOffset(lease.file, start, { offset, to })
    const start = { from: 0, baseOffset: segment.baseOffset }
    if (entry === undefined) return (await scanFrom(start)) ?? start
    const lastOffset = segment.baseOffset + BigInt(entry)
    const indexed = { from: indexes.offset.floorPosition(relative), lastOffset }
    // If the index entry is corrupt, scan from the start of the segment.
    return (await scanFrom(indexed)) ?? (await scanFrom(start)) ?? start
  } finally {
    lease.release()
  }
}

/**
 * Scans from `start` to the batch that contains `offset`. Returns undefined if `start` does not
 * match the file.
 */
async function scanToOffset(
  file: File,
  start: BatchLocation,
  { offset, to }: { offset: bigint; to: number },
): Promise<BatchLocation | undefined> {
  let first: BatchHeader | undefined
  let next: bigint | undefined
  const result = await scanHeaders(file, { from: start.from, to }, (header) => {
    first ??= header
    if (header.lastOffset >= offset) return false
    next = header.lastOffset + 1n
    return true
  })
  const { baseOffset = first?.baseOffset, lastOffset = first?.lastOffset } = start
  if (first?.baseOffset !== baseOffset || first?.lastOffset !== lastOffset) return undefined
  return next === undefined ? start : { from: result.position, baseOffset: next }
}

async function readAt(
  log: ReadableLog,
  segment: Segment,
  {
    from,
    bytes,
    allocate = Buffer.allocUnsafeSlow,
  }: { from: number; bytes: number; allocate?: ReadRequest['allocate'] | undefined },
): Promise<Buffer> {
  const target = allocate(bytes)
  const lease = await log.storage.openSegment(segment, { create: false })
  try {
    const isNearEnd = segment === log.activeSegment && segment.sizeBytes - from < nearEndBytes
    const bytesRead =
      isNearEnd && bytes <= maxSyncReadBytes && !lease.file.mayBlock
        ? lease.file.readSync(target, from)
        : await lease.file.read(target, from)
    return target.subarray(0, bytesRead)
  } finally {
    lease.release()
  }
}

/** Returns the total size of the leading complete batches that start below `upTo`. */
function completeBatchBytes(bytes: Buffer, upTo: bigint): number {
  let position = 0
  while (position + batchHeaderBytes <= bytes.length) {
    const size = batchSizeAt(bytes, position)
    if (size < batchHeaderBytes || position + size > bytes.length) break
    if (baseOffsetAt(bytes, position) >= upTo) break
    position += size
  }
  return position
}

/**
 * Returns the batches before the first corrupt one, and remembers where the next read begins.
 * Throws LOG_CORRUPT if there are none. Every read from a segment ends here.
 */
function finishRead(
  log: ReadableLog,
  segment: Segment,
  request: BatchLocation & { bytes: Buffer; offset: bigint },
): Buffer {
  const { bytes, offset, from } = request
  if (bytes.length === 0) return bytes
  let position = 0
  let next = baseOffsetAt(bytes, 0)
  const end = matchesLocation(bytes, request) ? bytes.length : 0
  while (position < end) {
    const size = batchSizeAt(bytes, position)
    // The CRC covers neither the magic, nor the base offset, nor the leader epoch.
    if (magicAt(bytes, position) !== 2 || baseOffsetAt(bytes, position) !== next) break
    if (!isCrcValid(bytes, position, size)) break
    const storedEpoch = leaderEpochAt(bytes, position)
    const lastOffset = lastOffsetAt(bytes, position)
    const epoch = expectedEpoch(log, firstRetainedOffset(log, next, lastOffset))
    if (storedEpoch !== (epoch ?? storedEpoch)) break
    if (log.damage.at(next) !== undefined) break
    next = lastOffset + 1n
    position += size
  }
  if (position === 0)
    throw corruptionError(log, segment, { position: from, offset, reason: 'corrupt batch' })
  segment.cachePosition(next, from + position)
  return position === bytes.length ? bytes : bytes.subarray(0, position)
}

/** Whether the first batch holds `offset`, and has the offsets that its position implies. */
function matchesLocation(bytes: Buffer, expected: BatchLocation & { offset: bigint }): boolean {
  const baseOffset = baseOffsetAt(bytes, 0)
  const lastOffset = lastOffsetAt(bytes, 0)
  return (
    baseOffset <= expected.offset &&
    lastOffset >= expected.offset &&
    baseOffset === (expected.baseOffset ?? baseOffset) &&
    lastOffset === (expected.lastOffset ?? lastOffset)
  )
}

function damageError(log: ReadableLog, segment: Segment, offset: bigint): LogDirectoryError {
  const position = log.damage.at(offset)?.from ?? 0
  return corruptionError(log, segment, { position, offset, reason: 'corrupt batch' })
}

function corruptionError(
  log: ReadableLog,
  segment: Segment,
  { position, offset, reason }: { position: number; offset: bigint; reason: string },
): LogDirectoryError {
  const message = `Cannot read ${log.name} at offset ${offset}: ${reason} at position ${position} of ${segment.path}`
  return new LogDirectoryError('LOG_CORRUPT', log.path, message)
}

/** The batch that holds `offset`. Undefined if its segment is deleted or it is not written yet. */
export async function batchAt(log: ReadableLog, offset: bigint): Promise<Buffer | undefined> {
  if (offset >= log.confirmedOffset) return undefined
  const request = { offset, maxBytes: batchHeaderBytes, upTo: offset + 1n, minOneBatch: true }
  const batch = await readBatches(log, { ...request, ignoreStartOffset: true })
  return batch.length === 0 ? undefined : batch
}

/**
 * Returns the last batch boundary at or below `endOffset`. No append may be in flight. Throws
 * LOG_CORRUPT inside a damaged range, whose boundaries are unknown until it is repaired.
 */
export async function batchBoundary(log: ReadableLog, endOffset: bigint): Promise<LogEnd> {
  if (endOffset >= log.writtenEnd.endOffset) return log.writtenEnd
  const segment = segmentOf(log, endOffset)
  const segmentBaseOffset = segment.baseOffset
  if (endOffset <= segmentBaseOffset)
    return { endOffset: segmentBaseOffset, segmentBaseOffset, position: 0 }
  const found =
    (await boundaryByHeaders(log, segment, endOffset)) ??
    (await findIntactBatch(log, segment, endOffset)) ??
    log.damage.ranges.find(({ baseOffset }) => baseOffset === endOffset)
  if (found === undefined) throw damageError(log, segment, endOffset)
  return { endOffset: found.baseOffset, segmentBaseOffset, position: found.from }
}

/**
 * Finds the start of the batch that contains `offset`, reading only headers. No CRC is checked, so
 * the result is undefined unless the next batch, or the segment's end, continues its offsets.
 */
async function boundaryByHeaders(log: ReadableLog, segment: Segment, offset: bigint) {
  const { from } = await locateBatch(log, segment, offset)
  const { to, endOffset } = readableRange(log, segment)
  const headers: BatchHeader[] = []
  const lease = await log.storage.openSegment(segment, { create: false })
  const scan = scanHeaders(lease.file, { from, to }, (header) => headers.push(header) < 2)
  const { isComplete } = await scan.finally(() => lease.release())
  const [batch, next] = headers
  if (!isComplete || batch === undefined) return undefined
  const { baseOffset, lastOffset } = batch
  const isConfirmed = lastOffset + 1n === (next?.baseOffset ?? endOffset)
  return isConfirmed && baseOffset <= offset && offset <= lastOffset
    ? { from, baseOffset }
    : undefined
}
