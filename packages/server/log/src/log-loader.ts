/**
 * Restores a log's derived state from the latest valid snapshot and replays the batch headers after
 * it. See snapshotter.ts for what bounds that replay.
 */
import type { File } from '@naru/base'
import { type BatchHeader, isControl, isCrcValid } from '@naru/records'
import { findReplayDamage } from './damage/replay-damage.ts'
import type { DerivedState } from './derived-state.ts'
import { isCorruption, LogDirectoryError } from './errors.ts'
import { type HeaderVisitor, scanHeaders } from './header-scan.ts'
import { resetIndexes, resumeIndexes } from './index-loader.ts'
import type { Log } from './log.ts'
import { readableRange, segmentOf } from './log-view.ts'
import type { Segment } from './segment.ts'
import { restoreLatestSnapshot } from './snapshot-loader.ts'
import { maxUnconfirmedBatchBytes, type ScanRange, scanIntactBatches } from './verified-scan.ts'

/** Producers whose last header a replay remembers. A forgotten one only costs a CRC check. */
const maxLastHeaders = 4096

/**
 * Loads the log for appends and reads. A damaged log is loaded from its intact batches, and must be
 * replayed again after its repair.
 */
export async function loadLog(log: Log, derived: DerivedState): Promise<void> {
  try {
    await load(log, derived, { isDamaged: log.damage.ranges.length > 0 })
  } catch (error) {
    if (!isCorruption(error)) throw error
    // The first attempt may still be storing the files that the second one reads.
    await log.storage.waitForIdle(log)
    await load(log, derived, { isDamaged: true })
  }
}

type Scan = (file: File, range: ScanRange, visit: HeaderVisitor) => Promise<void>

/** Skips the damaged ranges. */
function intactScan({ damage }: Log): Scan {
  return (file, range, visit) =>
    scanIntactBatches(file, { ...range, from: 0 }, (header, position) => {
      const isSkipped = position < range.from || damage.at(header.baseOffset) !== undefined
      return isSkipped || visit(header, position)
    })
}

/** Throws LOG_CORRUPT unless the headers fill the range with offsets and epochs in order. */
function headerScan(log: Log, derived: DerivedState, from: bigint): Scan {
  let epoch = derived.epochOf(from - 1n) ?? -1
  return async (file, range, visit) => {
    let expected = range.from === 0 ? range.baseOffset : undefined
    const result = await scanHeaders(file, range, (header, position, buffered) => {
      const { baseOffset, lastOffset } = header
      if (baseOffset !== (expected ?? baseOffset) || lastOffset >= range.endOffset) return false
      expected = lastOffset + 1n
      if (baseOffset >= from && header.leaderEpoch < epoch) return false
      if (baseOffset >= from) epoch = header.leaderEpoch
      return visit(header, position, buffered)
    })
    if (result.position === range.to && expected === range.endOffset) return
    const { path } = segmentOf(log, range.baseOffset)
    const message = `Corrupt batch header at position ${result.position} of ${path}`
    throw new LogDirectoryError('LOG_CORRUPT', log.path, message)
  }
}

async function load(
  log: Log,
  derived: DerivedState,
  { isDamaged }: { isDamaged: boolean },
): Promise<void> {
  derived.reset()
  const { offset: from, isRebuild } = await restoreLatestSnapshot(log, derived)
  if (isDamaged) await findReplayDamage(log, derived, from)
  log.damage.onReplay(from)
  const scan = isDamaged ? intactScan(log) : headerScan(log, derived, from)
  const first = segmentOf(log, from)
  for (const segment of log.segments) {
    if (segment.baseOffset < first.baseOffset) continue
    await replaySegment(log, segment, { derived, from, scan, isRebuild })
  }
  log.derivedOffset = from
  log.attach(derived)
}

/** Rebuilds the derived state after a truncation or a repair, as at startup. */
export async function reloadLog(log: Log): Promise<void> {
  const { derived } = log
  if (derived === undefined) return
  log.detach()
  await loadLog(log, derived)
  derived.truncateEnd(log.logEndOffset)
  log.storage.persistEpochs(log, derived.capture().epochs)
}

interface Replay {
  readonly derived: DerivedState
  readonly from: bigint
  readonly scan: Scan
  /** The replay replaces a damaged file. The disk is suspect then, so every CRC is checked. */
  readonly isRebuild: boolean
}

async function replaySegment(
  log: Log,
  segment: Segment,
  { derived, from, scan, isRebuild }: Replay,
): Promise<void> {
  const range = readableRange(log, segment)
  if (range.to === 0) {
    resetIndexes(segment)
    return
  }
  const lease = await log.storage.openSegment(segment, { create: false })
  try {
    if (segment === log.activeSegment) await restoreAge(log, segment, lease.file)
    const isResumed = await resumeIndexes(log, segment, from)
    const checksAll = isRebuild || !isResumed
    let unindexedBytes = range.to - segment.sizeBytes
    const lastHeaders = new Map<bigint, BatchHeader>()
    await scan(lease.file, { ...range, from: segment.sizeBytes }, (header, position, buffered) => {
      const isSuspect = checksAll && header.sizeBytes <= maxUnconfirmedBatchBytes
      const batch =
        isSuspect || needsCrcCheck(header, lastHeaders.get(header.producerId))
          ? (buffered?.(header.sizeBytes) ?? readBatch(lease.file, header, position))
          : undefined
      if (batch !== undefined && !isCrcValid(batch, 0, batch.length)) return false
      if (lastHeaders.size === maxLastHeaders) lastHeaders.clear()
      lastHeaders.set(header.producerId, header)
      segment.sizeBytes = position
      segment.append(header, log.config.indexIntervalBytes)
      if (header.baseOffset >= from) derived.replay(header, batch)
      unindexedBytes -= header.sizeBytes
      return true
    })
    if (unindexedBytes > 0) segment.indexState = 'partial'
    if (!isResumed && segment === log.activeSegment) log.storage.persistIndexes(log, segment)
  } finally {
    lease.release()
    // Restore the size, so that a retry after a failure scans the same range.
    segment.sizeBytes = range.to
  }
  if (segment === log.activeSegment) return
  segment.seal()
  // A crash may have lost the snapshot of this roll, which outlives the segments before it.
  log.storage.persistDerived(log, segment, derived.capture(), range.endOffset)
  // Overwrite the stored indexes: they may cover a tail that was lost in a crash.
  log.storage.persistIndexes(log, segment)
}

/**
 * Keeps corrupt headers out of the producer state without reading the whole log: a header that
 * continues its producer's previous batch is confirmed by it. Markers are read for their outcome.
 */
function needsCrcCheck(header: BatchHeader, previous: BatchHeader | undefined): boolean {
  if (isControl(header.attributes)) return true
  if (header.producerId === -1n || header.sizeBytes > maxUnconfirmedBatchBytes) return false
  return (
    header.producerEpoch !== previous?.producerEpoch ||
    header.attributes !== previous.attributes ||
    header.baseSequence !== previous.baseSequence + previous.lastOffsetDelta + 1
  )
}

function readBatch(file: File, header: BatchHeader, position: number): Buffer {
  const batch = Buffer.allocUnsafe(header.sizeBytes)
  file.readSync(batch, position)
  return batch
}

/** Restores the base time for `segment.ms` and `max.compaction.lag.ms`, which replay may skip. */
async function restoreAge(log: Log, segment: Segment, file: File): Promise<void> {
  await scanHeaders(file, readableRange(log, segment), ({ recordCount, maxTimestamp }) => {
    if (recordCount > 0) segment.firstTimestamp = maxTimestamp
    return recordCount === 0
  })
  if ((segment.firstTimestamp ?? -1n) >= 0n) return
  segment.firstAppendMs = (await log.storage.fileSystem.stat(segment.path))?.modifiedMs
}
