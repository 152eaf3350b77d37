/** Restores a segment's indexes from its index files. */
import { readFileIfPresent } from './atomic-file.ts'
import { segmentFileName } from './file-names.ts'
import { scanHeaders } from './header-scan.ts'
import type { Log } from './log.ts'
import { readableBytes } from './log-view.ts'
import { OffsetIndex } from './offset-index.ts'
import { join } from './paths.ts'
import type { Segment } from './segment.ts'
import { TimeIndex } from './time-index.ts'

export function resetIndexes(segment: Segment): void {
  segment.indexes = { offset: new OffsetIndex(), time: new TimeIndex() }
}

/** Loads the stored index entries below `from`, and rewinds the segment to the replay position. */
export async function resumeIndexes(log: Log, segment: Segment, from: bigint): Promise<void> {
  const { fileSystem } = log.storage
  const read = async (suffix: '.index' | '.timeindex') =>
    from > segment.baseOffset
      ? await readFileIfPresent(
          fileSystem,
          join(log.path, segmentFileName(segment.baseOffset, suffix)),
        )
      : undefined
  let offset = new OffsetIndex(await read('.index'))
  const time = new TimeIndex(await read('.timeindex'))
  const relative = Number(from - segment.baseOffset)
  offset.truncate(relative)
  if (!(await isLastEntryValid(log, segment, offset))) offset = new OffsetIndex()
  segment.indexes = { offset, time }
  segment.sizeBytes = offset.entries === 0 ? 0 : offset.floorPosition(relative)
  // Replay re-adds the later timestamps.
  time.truncate(offset.entries === 0 ? 0 : relative)
  const last = time.last
  if (last !== undefined) {
    segment.maxTimestamp = last.timestamp
    segment.maxTimestampOffset = segment.baseOffset + BigInt(last.relativeOffset)
  }
}

/**
 * Whether the last index entry points to its batch. If not, the index is corrupt and must be
 * rebuilt.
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
