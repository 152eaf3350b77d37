import type { Log } from './log.ts'
import { unlessCut } from './log-reader.ts'
import type { RetainedSegment } from './retention.ts'
import type { Segment } from './segment.ts'

/** What retention and compaction need to know of the segments of a log. Empty during a truncation. */
export async function segmentFacts(log: Log): Promise<readonly RetainedSegment[]> {
  const facts = await unlessCut(log, async () => {
    const writeTimes = new Map<Segment, WriteTime | undefined>()
    for (const segment of [...log.segments]) {
      await learnNewest(log, segment)
      if (segment.maxTimestamp < 0n) writeTimes.set(segment, await lastWrite(log, segment))
    }
    const nowMs = log.storage.clock.now()
    return log.segments.map((segment) => ({
      baseOffset: segment.baseOffset,
      sizeBytes: segment.sizeBytes,
      newestMs: newestMs(segment, writeTimes.get(segment), nowMs),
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

/** When a segment had been written up to `sizeBytes`. */
interface WriteTime {
  readonly sizeBytes: number
  readonly modifiedMs: number
}

async function lastWrite(log: Log, segment: Segment): Promise<WriteTime | undefined> {
  const sizeBytes = log.readableBytes(segment)
  const stat = sizeBytes === 0 ? undefined : await log.storage.fileSystem.stat(segment.path)
  return stat && { sizeBytes, modifiedMs: stat.modifiedMs }
}

/** Like Kafka's `LogSegment.largestTimestamp`. */
function newestMs(
  segment: Segment,
  written: WriteTime | undefined,
  nowMs: number,
): number | undefined {
  if (segment.maxTimestamp >= 0n) return Number(segment.maxTimestamp)
  if (segment.sizeBytes === 0) return undefined
  // The file's time does not cover appends that are still in flight.
  return written?.sizeBytes === segment.sizeBytes ? written.modifiedMs : nowMs
}
