/**
 * Determines the sizes and ages of segments for retention and compaction. A segment is *dated* by
 * its largest record timestamp or, if that is unusable, by its file's last write. A damaged segment
 * must not seem older than it is, or all replicas would delete records that could be repaired.
 */
import { type Clock, max } from '@naru/base'
import { isCorruption } from './errors.ts'
import type { Log } from './log.ts'
import { batchAt, batchBoundary, readConsistently } from './log-reader.ts'
import { nextSegment, readableBytes } from './log-view.ts'
import type { RetainedSegment } from './retention.ts'
import type { Segment } from './segment.ts'

/** The size of the written batches from the one with `offset` on. Undefined during a truncation. */
export function bytesFrom(log: Log, offset: bigint): Promise<number | undefined> {
  return readConsistently(log, async () => {
    const { segmentBaseOffset, position } = await batchBoundary(
      log,
      max(offset, log.logStartOffset),
    )
    const segments = log.segments.filter(({ baseOffset }) => baseOffset >= segmentBaseOffset)
    return segments.reduce((sum, segment) => sum + readableBytes(log, segment), -position)
  })
}

export interface DatingOptions {
  /** A segment with a later timestamp is dated by its last write instead. */
  readonly maxTimestampMs?: number | undefined
  /**
   * The age at which the caller removes records; negative for never. Before a closed segment is
   * reported as this old, its timestamp and its last batch are verified.
   */
  readonly removalAgeMs?: number
  /** Whether to report `appendedMs`. See append-times.ts. */
  readonly countsFromAppend?: boolean | undefined
}

/** Returns the segment metadata that retention and compaction use. Empty during a truncation. */
export async function describeSegments(
  log: Log,
  {
    maxTimestampMs = Number.POSITIVE_INFINITY,
    removalAgeMs = -1,
    countsFromAppend,
  }: DatingOptions = {},
): Promise<readonly RetainedSegment[]> {
  const { storage } = log
  const hasTimestamp = ({ maxTimestamp }: Segment) =>
    maxTimestamp >= 0n && maxTimestamp <= maxTimestampMs
  // A `partial` index lacks the timestamp of a corrupt batch, which may be the segment's newest.
  const isDated = (segment: Segment) => hasTimestamp(segment) && segment.indexState !== 'partial'
  const metadata = await readConsistently(log, async () => {
    const writeTimes = new Map<Segment, WriteTime | undefined>()
    const writtenMsOf = (segment: Segment) =>
      lastWriteMs(segment, writeTimes.get(segment), storage.clock)
    const dateOf = (segment: Segment) => {
      const timestampMs = hasTimestamp(segment) ? Number(segment.maxTimestamp) : 0
      if (isDated(segment)) return timestampMs
      const writtenMs = writtenMsOf(segment)
      return writtenMs === undefined ? undefined : Math.max(timestampMs, writtenMs)
    }
    const undated = new Set<Segment>()
    for (const segment of [...log.segments]) {
      await unlessDeleted(log, segment, storage.maxTimestampOf(log, segment))
      if (countsFromAppend || !isDated(segment))
        writeTimes.set(segment, await lastWrite(log, segment))
      if (removalAgeMs < 0 || storage.clock.now() - (dateOf(segment) ?? 0) < removalAgeMs) continue
      await unlessDeleted(log, segment, storage.confirmMaxTimestamp(log, segment))
      if (await hasLostEnd(log, segment)) undated.add(segment)
    }
    // A segment with a lost end takes the date of the next one, which was written after that end.
    const latest = (timeOf: typeof dateOf, segment: Segment): number | undefined => {
      const next = undated.has(segment) ? nextSegment(log, segment) : undefined
      if (next === undefined) return timeOf(segment)
      return Math.max(timeOf(segment) ?? 0, latest(timeOf, next) ?? storage.clock.now())
    }
    return log.segments.map((segment) => ({
      baseOffset: segment.baseOffset,
      sizeBytes: segment.sizeBytes,
      largestTimestampMs: latest(dateOf, segment),
      appendedMs: countsFromAppend ? latest(writtenMsOf, segment) : undefined,
    }))
  })
  return metadata ?? []
}

const withIntactEnd = new WeakSet<Segment>()

/**
 * Whether the offsets just before the next segment are damaged. If a segment file is deleted, its
 * offsets fall to its predecessor, and would expire with that one on all replicas.
 */
async function hasLostEnd(log: Log, segment: Segment): Promise<boolean> {
  const next = withIntactEnd.has(segment) ? undefined : nextSegment(log, segment)
  if (next === undefined) return false
  const lastOffset = next.baseOffset - 1n
  try {
    if (!segment.hasMaxTimestampAt(lastOffset)) await batchAt(log, lastOffset)
  } catch (error) {
    if (isCorruption(error)) return true
    throw error
  }
  withIntactEnd.add(segment)
  return false
}

/** Ignores the error of `read` if retention deleted the segment concurrently. */
async function unlessDeleted(log: Log, segment: Segment, read: Promise<unknown>): Promise<void> {
  try {
    await read
  } catch (error) {
    if (log.segments.includes(segment)) throw error
  }
}

/** The modification time of a segment at size `sizeBytes`. */
interface WriteTime {
  readonly sizeBytes: number
  readonly modifiedMs: number
  readonly truncationCount: number
  /** The monotonic time at which the file was found to have this size. */
  readonly seenAtMs: number
}

/** Every check of retention and compaction would otherwise `stat` each of these segments. */
const lastWrites = new WeakMap<Segment, WriteTime>()

async function lastWrite(log: Log, segment: Segment): Promise<WriteTime | undefined> {
  const sizeBytes = readableBytes(log, segment)
  const { truncationCount } = log
  const known = lastWrites.get(segment)
  const isSameFile = known?.sizeBytes === sizeBytes && known.truncationCount === truncationCount
  if (isSameFile && known.modifiedMs === (segment.appendedMs ?? known.modifiedMs)) return known
  if (sizeBytes === 0) return undefined
  const modifiedMs =
    segment.appendedMs ?? (await log.storage.fileSystem.stat(segment.path))?.modifiedMs
  if (modifiedMs === undefined) return undefined
  const seenAtMs = log.storage.clock.monotonic()
  const written = { sizeBytes, modifiedMs, truncationCount, seenAtMs }
  lastWrites.set(segment, written)
  return written
}

/** The fallback of Kafka's `LogSegment.largestTimestamp`. */
function lastWriteMs(
  segment: Segment,
  written: WriteTime | undefined,
  clock: Clock,
): number | undefined {
  if (segment.sizeBytes === 0) return undefined
  const nowMs = clock.now()
  // The file's time does not cover appends that are still in flight.
  if (written?.sizeBytes !== segment.sizeBytes) return nowMs
  // A clock that was far ahead must not keep this segment, and all later ones, for as long.
  const { modifiedMs, seenAtMs } = written
  return modifiedMs > nowMs ? nowMs - (clock.monotonic() - seenAtMs) : modifiedMs
}
