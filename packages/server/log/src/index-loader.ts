/**
 * Restores a segment's indexes from their files when its log is loaded. Loading replays only the
 * batches after the latest snapshot, so the entries of the earlier ones must come from the files.
 */
import { scanHeaders } from './header-scan.ts'
import type { Log } from './log.ts'
import { readableBytes } from './log-view.ts'
import { OffsetIndex } from './offset-index.ts'
import type { Segment } from './segment.ts'
import { TimeIndex } from './time-index.ts'

export function resetIndexes(segment: Segment): void {
  segment.indexes = { offset: new OffsetIndex(), time: new TimeIndex() }
  segment.indexState = 'verified'
  segment.forgetMaxTimestamp()
}

/**
 * Loads the stored index entries below `from`, and rewinds the segment to the replay position.
 * Returns false if the files are unusable, so that the replay must rebuild them.
 */
export async function resumeIndexes(log: Log, segment: Segment, from: bigint): Promise<boolean> {
  const relative = Number(from - segment.baseOffset)
  const stored =
    relative > 0 ? await log.storage.readIndexes(log, segment, { mayHaveGrown: true }) : undefined
  stored?.offset.truncate(relative)
  const isValid = stored !== undefined && (await isLastEntryValid(log, segment, stored.offset))
  if (!isValid || stored.offset.entries === 0) {
    resetIndexes(segment)
    segment.sizeBytes = 0
    return isValid || relative <= 0
  }
  // Replay re-adds the later timestamps.
  stored.time.truncate(relative)
  segment.forgetMaxTimestamp()
  segment.load(stored)
  segment.sizeBytes = stored.offset.floorPosition(relative)
  return true
}

/**
 * Whether the last index entry points to its batch. Indexes of older versions have no checksum, and
 * nothing else confirms the base offset of the first replayed batch.
 */
async function isLastEntryValid(log: Log, segment: Segment, index: OffsetIndex): Promise<boolean> {
  const last = index.floorOffset(Number.MAX_SAFE_INTEGER)
  if (last === undefined) return true
  const range = { from: index.floorPosition(last), to: readableBytes(log, segment) }
  let actualLastOffset: bigint | undefined
  const lease = await log.storage.openSegment(segment, { create: false })
  try {
    await scanHeaders(lease.file, range, (header) => {
      actualLastOffset = header.lastOffset
      return false
    })
  } finally {
    lease.release()
  }
  return actualLastOffset === segment.baseOffset + BigInt(last)
}
