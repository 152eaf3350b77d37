/**
 * Stores when each segment was last appended to, as the modification time of its file. That is
 * normally right by itself. It is *overridden* if the machine's clock was wrong during the write,
 * or if the segment is a copy of records that another replica has had for longer.
 */
import { FileSystemError } from '@naru/base'
import type { Log } from './log.ts'
import { nextSegment } from './log-view.ts'
import type { Segment } from './segment.ts'
import { describeSegments } from './segment-metadata.ts'

/** The records below `endOffset`, back to the preceding entry, were appended by `appendedMs`. */
export interface AppendTime {
  readonly endOffset: bigint
  readonly appendedMs: number
}

/** Called after a write to the segment's file, which has reset its time. */
export function recordAppend(segment: Segment, nowMs: number, isClockWrong: boolean): void {
  segment.appendedMs = nowMs
  if (isClockWrong || segment.fileTime !== 'natural') segment.fileTime = 'stale'
}

/** A file system that refuses to set times costs only their precision after a restart. */
export async function storeAppendTimes(log: Log): Promise<void> {
  for (const segment of log.segments.filter(({ fileTime }) => fileTime === 'stale')) {
    segment.fileTime = 'overridden'
    try {
      await log.storage.fileSystem.setModifiedTime(segment.path, segment.appendedMs as number)
    } catch (error) {
      if (!(error instanceof FileSystemError)) throw error
    }
  }
}

/** The append times of the records that the log has at the time of the call, in offset order. */
export async function appendTimesOf(log: Log): Promise<AppendTime[]> {
  const { logEndOffset } = log
  const all = await describeSegments(log, { countsFromAppend: true })
  const segments = all.filter(({ baseOffset }) => baseOffset < logEndOffset)
  return segments.map(({ appendedMs = 0 }, index) => ({
    endOffset: segments[index + 1]?.baseOffset ?? logEndOffset,
    appendedMs,
  }))
}

/** Backdates the segments whose records another replica had at the earlier `times`. */
export async function inheritAppendTimes(log: Log, times: readonly AppendTime[]): Promise<void> {
  const { truncationCount } = log
  const described = await describeSegments(log, { countsFromAppend: true })
  if (log.truncationCount !== truncationCount) return
  const ownTimes = new Map(described.map((it) => [it.baseOffset, it.appendedMs]))
  let [index, inheritedMs] = [0, times[0]?.appendedMs ?? 0]
  for (const segment of log.segments) {
    const endOffset = nextSegment(log, segment)?.baseOffset ?? log.logEndOffset
    // The replicas may have rolled at different offsets.
    while ((times[index]?.endOffset ?? endOffset) < endOffset)
      inheritedMs = Math.max(inheritedMs, times[++index]?.appendedMs ?? 0)
    if (index === times.length || endOffset > log.confirmedOffset) break
    if (inheritedMs >= (ownTimes.get(segment.baseOffset) ?? 0)) continue
    segment.appendedMs = inheritedMs
    segment.fileTime = 'stale'
  }
  await storeAppendTimes(log)
}
