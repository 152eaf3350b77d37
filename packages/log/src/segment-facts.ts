import type { Log } from './log.ts'
import { unlessCut } from './log-reader.ts'
import type { RetainedSegment } from './retention.ts'
import type { Segment } from './segment.ts'

/** What retention and compaction need to know of the segments of a log. Empty during a truncation. */
export async function segmentFacts(log: Log): Promise<readonly RetainedSegment[]> {
  const facts = await unlessCut(log, async () => {
    for (const segment of [...log.segments]) await learnNewest(log, segment)
    return log.segments.map(({ baseOffset, sizeBytes, maxTimestamp }) => ({
      baseOffset,
      sizeBytes,
      newestMs: maxTimestamp < 0n ? undefined : Number(maxTimestamp),
    }))
  })
  return facts ?? []
}

/** Reads the newest timestamp of a closed segment from its index, once. */
async function learnNewest(log: Log, segment: Segment): Promise<void> {
  try {
    await log.storage.maxTimestampOf(log, segment)
  } catch (error) {
    // Retention was faster.
    if (log.segments.includes(segment)) throw error
  }
}
