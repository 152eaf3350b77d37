/** Reads whole written batches of a log, by offset and by time. */
import { type File, FileSystemError, max, min } from '@naru/base'
import {
  type BatchHeader,
  baseOffsetAt,
  batchesOf,
  batchHeaderBytes,
  batchSizeAt,
  isCrcValid,
  lastOffsetAt,
  leaderEpochAt,
  magicAt,
  maxTimestampAt,
} from '@naru/records'
import { isCorruption, LogDirectoryError } from './errors.ts'
import { scanHeaders } from './header-scan.ts'
import type { LogEnd } from './journal/checkpoint.ts'
import type { Log } from './log.ts'
import type { Segment } from './segment.ts'
import { maxUnconfirmedBatchBytes, scanIntactBatches } from './verified-scan.ts'

/** Reads up to this size on the calling thread when they are near the end of the log, hence in the page cache. */
const syncReadBytesMax = 65_536
const nearEndBytes = 8 << 20
const timestampScanBytes = 65_536
const empty = Buffer.alloc(0)

export interface ReadRequest {
  /** First offset wanted: the batch that holds it is returned whole. */
  readonly offset: bigint
  readonly maxBytes: number
  /** Exclusive: batches that begin at or above it are left out. */
  readonly upTo: bigint
  /** The first batch is returned even when it is larger than `maxBytes` (KIP-74). */
  readonly atLeastOne: boolean
  /** Gives the memory to read into; by default it is new. */
  readonly allocate?: (size: number) => Buffer
}

/** Empty when there is nothing between `offset` and `upTo`. The caller has checked the offset against the log's bounds. */
export async function readBatches(log: Log, request: ReadRequest): Promise<Buffer> {
  return (await unlessCut(log, () => readIntact(log, request))) ?? empty
}

/**
 * The result of `look`. Undefined when the log was cut meanwhile, as the result may be wrong then, or when it was deleted under the reader.
 * Looks again when compaction has replaced segments, or retention has deleted some.
 */
export async function unlessCut<T>(log: Log, look: () => Promise<T>): Promise<T | undefined> {
  for (;;) {
    if (log.isTruncating) return undefined
    const { cuts, replacements } = log
    const oldest = log.segments[0]
    try {
      const found = await look()
      if (log.cuts !== cuts) return undefined
      if (log.replacements === replacements) return found
    } catch (error) {
      if (log.cuts !== cuts || log.storage.isForgotten(log)) return undefined
      if (log.replacements !== replacements) continue
      if (log.segments[0] !== oldest) continue
      log.noteFailure(error)
      throw error instanceof FileSystemError ? log.storage.unreadable(log, error) : error
    }
  }
}

/** A corrupt header hides the batches after it from the header walk, so a failed read searches. */
async function readIntact(log: Log, request: ReadRequest): Promise<Buffer> {
  const { cuts, replacements } = log
  try {
    return await readSegments(log, request)
  } catch (error) {
    if (!isCorruption(error) || log.cuts !== cuts || log.replacements !== replacements) throw error
    const segment = log.segmentOf(request.offset)
    const place = await searchBatch(log, segment, request.offset)
    if (place === undefined) throw error
    return readFrom(log, segment, { ...request, ...place, end: log.readableBytes(segment) })
  }
}

/** Undefined if no intact batch holds `offset`. */
async function searchBatch(log: Log, segment: Segment, offset: bigint): Promise<Place | undefined> {
  const indexes = await log.storage.indexesOf(log, segment)
  const from = Math.max(0, indexes.offset.floorPosition(Number(offset - segment.baseOffset)))
  let place: Place | undefined
  const lease = await log.storage.openSegment(segment, { create: false })
  try {
    const range = { ...log.readableRange(segment), from }
    await scanIntactBatches(lease.file, range, ({ baseOffset, lastOffset }, position) => {
      if (baseOffset <= offset && offset <= lastOffset) place = { from: position, baseOffset }
      return lastOffset < offset
    })
  } finally {
    lease.release()
  }
  return place
}

async function readSegments(log: Log, request: ReadRequest): Promise<Buffer> {
  const { offset } = request
  const isWritten = offset < log.confirmedOffset
  let segment: Segment | undefined = log.segmentOf(offset)
  while (segment !== undefined) {
    const bytes: Buffer | undefined = await readSegment(log, segment, request)
    if (bytes !== undefined) return bytes
    segment = log.nextSegment(segment)
  }
  if (!isWritten || isGone(log, offset)) return empty
  const position = log.readableBytes(log.activeSegment)
  throw corrupt(log, log.activeSegment, { position, offset, what: 'no batch' })
}

/** Whether the offset was deleted meanwhile. Its file may belong to another log then. */
function isGone(log: Log, offset: bigint): boolean {
  return offset < log.logStartOffset || log.storage.isForgotten(log)
}

/** Undefined when what is wanted lies in a later segment. */
async function readSegment(
  log: Log,
  segment: Segment,
  request: ReadRequest,
): Promise<Buffer | undefined> {
  const end = log.readableBytes(segment)
  try {
    const place = await placeOf(log, segment, request.offset)
    if (place.from >= end) return undefined
    const bytes = await readFrom(log, segment, { ...request, ...place, end })
    return isGone(log, request.offset) ? empty : bytes
  } catch (error) {
    if (isGone(log, request.offset)) return empty
    throw error
  }
}

async function readFrom(
  log: Log,
  segment: Segment,
  request: ReadRequest & Place & { end: number },
): Promise<Buffer> {
  const { from, end, offset, maxBytes, atLeastOne, upTo, allocate } = request
  const bytes = await readAt(log, segment, {
    from,
    bytes: Math.min(maxBytes, end - from),
    allocate,
  })
  const cut = wholeBatches(bytes, upTo)
  if (cut > 0 || !atLeastOne) {
    return finishRead(log, segment, { ...request, bytes: bytes.subarray(0, cut) })
  }
  const headerBytes = Math.min(batchHeaderBytes, end - from)
  const header =
    bytes.length >= headerBytes ? bytes : await readAt(log, segment, { from, bytes: headerBytes })
  const size = header.length < batchHeaderBytes ? 0 : batchSizeAt(header, 0)
  if (size < batchHeaderBytes || size > end - from || baseOffsetAt(header, 0) > offset) {
    throw corrupt(log, segment, { position: from, offset, what: 'no batch' })
  }
  if (baseOffsetAt(header, 0) >= upTo) return empty
  if (size > maxUnconfirmedBatchBytes && from + size < end) {
    const next = await readAt(log, segment, { from: from + size, bytes: 8 })
    if (next.length < 8 || baseOffsetAt(next, 0) !== lastOffsetAt(header, 0) + 1n) {
      throw corrupt(log, segment, { position: from, offset, what: 'invalid batch length' })
    }
  }
  const whole = await readAt(log, segment, { from, bytes: size, allocate })
  return finishRead(log, segment, { ...request, bytes: whole })
}

/** Where a batch begins, and its expected offset: the checksum does not cover the base offset. */
interface Place {
  readonly from: number
  readonly baseOffset?: bigint | undefined
  readonly lastOffset?: bigint | undefined
}

/** Where the batch that holds `offset` begins, or the end of what is readable when it lies in a later segment. */
async function placeOf(log: Log, segment: Segment, offset: bigint): Promise<Place> {
  if (offset <= segment.baseOffset) return { from: 0, baseOffset: segment.baseOffset }
  const known = segment.positionOfNext(offset)
  if (known !== undefined) return { from: known, baseOffset: offset }
  const to = log.readableBytes(segment)
  const written = log.writtenEnd
  const isEnd = offset >= written.endOffset && segment.baseOffset === written.segmentBaseOffset
  if (isEnd) return { from: to }
  const indexes = await log.storage.indexesOf(log, segment)
  const relative = Number(offset - segment.baseOffset)
  const entry = indexes.offset.floorOffset(relative)
  const lease = await log.storage.openSegment(segment, { create: false })
  try {
    const walk = (start: Place) => walkTo(lease.file, start, { offset, to })
    const start = { from: 0, baseOffset: segment.baseOffset }
    if (entry === undefined) return (await walk(start)) ?? start
    const lastOffset = segment.baseOffset + BigInt(entry)
    const named = { from: indexes.offset.floorPosition(relative), lastOffset }
    // A damaged index entry: walks from the start of the segment.
    return (await walk(named)) ?? (await walk(start)) ?? start
  } finally {
    lease.release()
  }
}

/** Walks from the batch at `start` to the one that holds `offset`. Undefined when there is no such batch. */
async function walkTo(
  file: File,
  start: Place,
  { offset, to }: { offset: bigint; to: number },
): Promise<Place | undefined> {
  let first: BatchHeader | undefined
  let next: bigint | undefined
  const stop = await scanHeaders(file, { from: start.from, to }, (header) => {
    first ??= header
    if (header.lastOffset >= offset) return false
    next = header.lastOffset + 1n
    return true
  })
  const { baseOffset = first?.baseOffset, lastOffset = first?.lastOffset } = start
  if (first?.baseOffset !== baseOffset || first?.lastOffset !== lastOffset) return undefined
  return next === undefined ? start : { from: stop.position, baseOffset: next }
}

async function readAt(
  log: Log,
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
    const read =
      isNearEnd && bytes <= syncReadBytesMax
        ? lease.file.readSync(target, from)
        : await lease.file.read(target, from)
    return target.subarray(0, read)
  } finally {
    lease.release()
  }
}

/** Bytes of the whole batches at the start of `bytes` that begin below `upTo`. */
function wholeBatches(bytes: Buffer, upTo: bigint): number {
  let at = 0
  while (at + batchHeaderBytes <= bytes.length) {
    const size = batchSizeAt(bytes, at)
    if (size < batchHeaderBytes || at + size > bytes.length) break
    if (baseOffsetAt(bytes, at) >= upTo) break
    at += size
  }
  return at
}

/**
 * Returns the batches before the first corrupt one, and remembers where the next read begins.
 * Throws LOG_CORRUPT if there are none. Every read from a segment ends here.
 */
function finishRead(
  log: Log,
  segment: Segment,
  request: Place & { bytes: Buffer; offset: bigint },
): Buffer {
  const { bytes, offset, from } = request
  if (bytes.length === 0) return bytes
  let at = 0
  let next = baseOffsetAt(bytes, 0)
  let epoch: number | undefined
  const end = beginsAt(bytes, request) ? bytes.length : 0
  while (at < end) {
    const size = batchSizeAt(bytes, at)
    // The CRC covers neither the magic, nor the base offset, nor the leader epoch.
    if (magicAt(bytes, at) !== 2 || baseOffsetAt(bytes, at) !== next) break
    if (!isCrcValid(bytes, at, size)) break
    const stored = leaderEpochAt(bytes, at)
    if (stored !== epoch && !isEpochPlausible(log, next, stored)) break
    epoch = stored
    next = lastOffsetAt(bytes, at) + 1n
    at += size
  }
  if (at === 0) throw corrupt(log, segment, { position: from, offset, what: 'damaged batch' })
  segment.notePositionOfNext(next, from + at)
  return at === bytes.length ? bytes : bytes.subarray(0, at)
}

/** Whether the first batch holds `offset`, and has the offsets that its position implies. */
function beginsAt(bytes: Buffer, expected: Place & { offset: bigint }): boolean {
  const baseOffset = baseOffsetAt(bytes, 0)
  const lastOffset = lastOffsetAt(bytes, 0)
  return (
    baseOffset <= expected.offset &&
    lastOffset >= expected.offset &&
    baseOffset === (expected.baseOffset ?? baseOffset) &&
    lastOffset === (expected.lastOffset ?? lastOffset)
  )
}

/**
 * Compares a stored leader epoch with the epoch cache. A lower one counts as corrupt only until
 * the log is reported: the cache may have been rebuilt from a corrupt earlier header, and must
 * not make the rest of the last replica unreadable.
 */
function isEpochPlausible(log: Log, offset: bigint, stored: number): boolean {
  const cached = log.derived?.epochOf(offset) ?? stored
  return stored === cached || (log.corruption !== undefined && stored >= 0 && stored < cached)
}

function corrupt(
  log: Log,
  segment: Segment,
  { position, offset, what }: { position: number; offset: bigint; what: string },
): LogDirectoryError {
  const message = `Cannot read ${log.name} at offset ${offset}: ${what} at position ${position} of ${segment.path}`
  return new LogDirectoryError('LOG_CORRUPT', log.path, message)
}

/** The first batch with a record at or after `timestamp`, or undefined; batches that hold `from` or follow it, up to `upTo`, are looked at. */
export async function batchForTimestamp(
  log: Log,
  request: { timestamp: bigint; from: bigint; upTo: bigint },
): Promise<Buffer | undefined> {
  return unlessCut(log, () => lookForTimestamp(log, request))
}

async function lookForTimestamp(
  log: Log,
  { timestamp, from: first, upTo }: { timestamp: bigint; from: bigint; upTo: bigint },
): Promise<Buffer | undefined> {
  for (const segment of [...log.segments]) {
    // A segment has no file until its first append is written.
    if (log.readableBytes(segment) === 0) continue
    if ((await log.storage.maxTimestampOf(log, segment)) < timestamp) continue
    const { time } = await log.storage.indexesOf(log, segment)
    const older = time.lowerEntry(timestamp)?.relativeOffset ?? -1
    const found = await findBatch(log, timestamp, {
      from: max(first, segment.baseOffset + BigInt(older + 1)),
      upTo: min(upTo, log.readableRange(segment).endOffset),
    })
    if (found !== undefined) return found
  }
  return undefined
}

/** The last offset of the batch with the largest timestamp, the earliest of equals; undefined when the log is empty. */
export async function offsetOfMaxTimestamp(log: Log): Promise<bigint | undefined> {
  return unlessCut(log, () => lookForMaxTimestamp(log))
}

async function lookForMaxTimestamp(log: Log): Promise<bigint | undefined> {
  let newest: Segment | undefined
  for (const segment of [...log.segments]) {
    if (segment.sizeBytes === 0) continue
    const maxTimestamp = await log.storage.maxTimestampOf(log, segment)
    if (newest === undefined || maxTimestamp > newest.maxTimestamp) newest = segment
  }
  return newest?.maxTimestampOffset
}

/** The batch that holds `offset`. Undefined if it is deleted or not written yet. */
export async function batchAt(log: Log, offset: bigint): Promise<Buffer | undefined> {
  if (offset >= log.confirmedOffset) return undefined
  const request = { offset, maxBytes: batchHeaderBytes, upTo: offset + 1n, atLeastOne: true }
  const batch = await readBatches(log, request)
  return batch.length === 0 ? undefined : batch
}

/** The last end of a batch at or below `endOffset`. Requires that no append is under way. */
export async function batchBoundary(log: Log, endOffset: bigint): Promise<LogEnd> {
  if (endOffset >= log.writtenEnd.endOffset) return log.writtenEnd
  const segment = log.segmentOf(endOffset)
  const segmentBaseOffset = segment.baseOffset
  const { from, baseOffset } = await placeOf(log, segment, endOffset)
  if (baseOffset !== undefined) return { endOffset: baseOffset, segmentBaseOffset, position: from }
  const header = await readAt(log, segment, { from, bytes: batchHeaderBytes })
  if (header.length === batchHeaderBytes && baseOffsetAt(header, 0) <= endOffset) {
    return { endOffset: baseOffsetAt(header, 0), segmentBaseOffset, position: from }
  }
  const error = corrupt(log, segment, { position: from, offset: endOffset, what: 'no batch' })
  log.noteFailure(error)
  throw error
}

/** Reads whole batches, since only the CRC shows that a skipped timestamp is the real one. */
async function findBatch(
  log: Log,
  timestamp: bigint,
  { from, upTo }: { from: bigint; upTo: bigint },
): Promise<Buffer | undefined> {
  let offset = from
  while (offset < upTo) {
    const request = { offset, maxBytes: timestampScanBytes, upTo, atLeastOne: true }
    const bytes = await readIntact(log, request)
    if (bytes.length === 0 && offset >= log.logStartOffset) break
    offset = max(offset, log.logStartOffset)
    for (const batch of batchesOf(bytes)) {
      if (maxTimestampAt(batch, 0) >= timestamp) return batch
      offset = lastOffsetAt(batch, 0) + 1n
    }
  }
  return undefined
}
