/**
 * Rebuilds the in-memory state of a partition's log when it is opened, truncated or repaired.
 *
 * Reading the whole log would be slow, so the loader restores the latest valid snapshot of the
 * derived state and replays the batches after it. The same pass completes the segments' indexes. It
 * checks every CRC, because its results are stored with new checksums, which would make a damaged
 * value look trustworthy.
 *
 * Invariant: the replay of a segment only moves forward from where its index resumes, even when it
 * has to search for intact batches among damaged bytes. No batch is applied twice.
 *
 * Example: a log ends at offset 1,000 and has a snapshot at 800. The last index entry before 800
 * points to the batch at 790. The scan starts there, and passes the batches from 800 on to the
 * derived state. If the batch 900-909 is corrupt, this strict scan fails. A second attempt starts
 * from the snapshot again, records 900-909 as damaged, and replays the batches around it. Once that
 * range has been repaired from another replica, `reloadLog` completes the state.
 */
import { assert, type File } from '@naru/base'
import { findReplayDamage } from './damage/replay-damage.ts'
import type { DerivedState } from './derived-state.ts'
import { isCorruption, LogDirectoryError } from './errors.ts'
import { ScanReader, scanHeaders } from './header-scan.ts'
import { resetIndexes, resumeIndexes } from './index-loader.ts'
import type { Log } from './log.ts'
import { readableRange, segmentOf } from './log-view.ts'
import type { Segment } from './segment.ts'
import { restoreLatestSnapshot } from './snapshot-loader.ts'
import { type BatchVisitor, type ScanRange, scanIntactBatches } from './verified-scan.ts'

/**
 * Loads the log for appends and reads. A damaged log is loaded from its intact batches, and must be
 * replayed again after its repair.
 */
export async function loadLog(log: Log, derived: DerivedState): Promise<void> {
  const { ranges, isStateIncomplete } = log.damage
  try {
    await load(log, derived, { isDamaged: ranges.length > 0 || isStateIncomplete })
  } catch (error) {
    if (!isCorruption(error)) throw error
    // The first attempt may still be storing the files that the second one reads.
    await log.storage.waitForIdle(log)
    await load(log, derived, { isDamaged: true })
  }
  // Recovery puts an empty segment in the place of lost first ones. Reporting it before any read
  // lets the log start move before a consumer starts at the old one.
  const [first, second] = log.segments
  if (first?.sizeBytes === 0 && second !== undefined) log.damage.add(readableRange(log, first))
}

type Scan = (file: File, range: ScanRange, visit: BatchVisitor) => Promise<void>

/**
 * A scan for a damaged log, which skips the damaged ranges. `suspects` has the base offsets of
 * batches whose leader epoch is out of order. Below the log start offset, such a batch is not
 * recorded as damaged and is never repaired, so it is replayed with an unknown epoch (-1).
 */
function intactScan({ damage }: Log, suspects: ReadonlySet<bigint>): Scan {
  return (file, range, visit) =>
    scanIntactBatches(file, { ...range, from: 0 }, (header, position, batch) => {
      const isSkipped = position < range.from || damage.at(header.baseOffset) !== undefined
      const trusted = suspects.has(header.baseOffset) ? { ...header, leaderEpoch: -1 } : header
      return isSkipped || visit(trusted, position, batch)
    })
}

/** Throws LOG_CORRUPT unless intact batches fill the range with offsets and epochs in order. */
function strictScan(log: Log, derived: DerivedState, from: bigint): Scan {
  let epoch = derived.epochOf(from - 1n) ?? -1
  return async (file, range, visit) => {
    let expected = range.from === 0 ? range.baseOffset : undefined
    let end = range.from
    const reader = new ScanReader(file, range.from)
    await scanIntactBatches(reader, range, (header, position, batch) => {
      reader.batchesSinceYield++
      if (position !== end) return false
      const { baseOffset, lastOffset } = header
      if (baseOffset !== (expected ?? baseOffset) || lastOffset >= range.endOffset) return false
      expected = lastOffset + 1n
      if (baseOffset >= from && header.leaderEpoch < epoch) return false
      if (baseOffset >= from) epoch = header.leaderEpoch
      end += header.sizeBytes
      return visit(header, position, batch)
    })
    if (end === range.to && expected === range.endOffset) return
    const { path } = segmentOf(log, range.baseOffset)
    const message = `Corrupt batch at position ${end} of ${path}`
    throw new LogDirectoryError('LOG_CORRUPT', log.path, message)
  }
}

async function load(
  log: Log,
  derived: DerivedState,
  { isDamaged }: { isDamaged: boolean },
): Promise<void> {
  derived.reset()
  const from = await restoreLatestSnapshot(log, derived)
  const suspects = isDamaged ? await findReplayDamage(log, derived, from) : undefined
  log.damage.onReplay(from)
  const scan = suspects ? intactScan(log, suspects) : strictScan(log, derived, from)
  const first = segmentOf(log, from)
  for (const segment of log.segments) {
    if (segment.baseOffset < first.baseOffset) continue
    await replaySegment(log, segment, { derived, from, scan })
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
}

async function replaySegment(
  log: Log,
  segment: Segment,
  { derived, from, scan }: Replay,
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
    let replayedTo = segment.sizeBytes
    let unindexedBytes = range.to - segment.sizeBytes
    await scan(lease.file, { ...range, from: segment.sizeBytes }, (header, position, batch) => {
      assert(
        position >= replayedTo,
        () => `Replay of ${segment.path} went back from position ${replayedTo} to ${position}`,
      )
      replayedTo = position + header.sizeBytes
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
  // Store the snapshot at the end of this segment again, in case a crash has lost it. Once
  // retention deletes the segment, that snapshot is the only record of its producers.
  log.storage.persistDerived(log, segment, derived.capture(), range.endOffset)
  // Overwrite the stored indexes: they may cover a tail that was lost in a crash.
  log.storage.persistIndexes(log, segment)
}

/**
 * Restores the time of the segment's first record, from which `segment.ms` and
 * `max.compaction.lag.ms` count. A replay that starts inside the segment does not see that record.
 */
async function restoreAge(log: Log, segment: Segment, file: File): Promise<void> {
  await scanHeaders(file, readableRange(log, segment), ({ recordCount, maxTimestamp }) => {
    if (recordCount > 0) segment.firstTimestamp = maxTimestamp
    return recordCount === 0
  })
  if ((segment.firstTimestamp ?? -1n) >= 0n) return
  segment.firstAppendMs = (await log.storage.fileSystem.stat(segment.path))?.modifiedMs
}
