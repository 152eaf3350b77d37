/** Derives the indexes of a segment from its batches. Only headers with a valid CRC count. */
import type { File } from '@naru/base'
import { noTimestamp } from '@naru/records'
import { Segment, type SegmentIndexes } from './segment.ts'
import { type ScanRange, scanIntactBatches } from './verified-scan.ts'

/** Builds the indexes on a scratch segment, because readers use the real one concurrently. */
export async function rebuildIndexes(
  file: File,
  range: ScanRange,
  indexIntervalBytes: number,
): Promise<{ indexes: SegmentIndexes; isComplete: boolean }> {
  const { baseOffset } = range
  const scanned = new Segment({ directory: '', baseOffset, sizeBytes: 0, isNew: true })
  let intactBytes = 0
  let endOffset = baseOffset
  await scanIntactBatches(file, range, (header, position) => {
    scanned.sizeBytes = position
    scanned.append(header, indexIntervalBytes)
    intactBytes += header.sizeBytes
    endOffset = header.lastOffset + 1n
    return true
  })
  scanned.seal()
  const isComplete = intactBytes === range.to && endOffset >= range.endOffset
  return { indexes: scanned.indexes as SegmentIndexes, isComplete }
}

/**
 * Whether the last entry of a time index holds the largest timestamp of the segment. An entry that
 * matches its batch is undamaged, and so vouches for all earlier batches. Only the later ones are
 * read, in case the index has lost entries. With rising timestamps, there are hardly any.
 */
export async function hasMaxTimestamp(
  file: File,
  range: ScanRange,
  { offset, time: { last } }: SegmentIndexes,
): Promise<boolean> {
  const { timestamp, relativeOffset } = last ?? { timestamp: noTimestamp, relativeOffset: 0 }
  const entryOffset = range.baseOffset + BigInt(relativeOffset)
  const from = last === undefined ? 0 : offset.floorPosition(relativeOffset)
  let isMatched = last === undefined
  let end = from
  await scanIntactBatches(file, { ...range, from }, (header, position) => {
    const isLater = header.recordCount > 0 && header.maxTimestamp > timestamp
    if (isLater || position !== end) return false
    isMatched ||= header.lastOffset === entryOffset && header.maxTimestamp === timestamp
    end += header.sizeBytes
    return true
  })
  return isMatched && end === range.to
}
