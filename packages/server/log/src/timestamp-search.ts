/**
 * Finds batches of a log by timestamp. Producers choose the timestamps, so they need not ascend. A
 * search skips the segments whose largest timestamp is too old, looks up a starting offset in the
 * next segment's time index, and scans the batches from there.
 */
import { max, min } from '@naru/base'
import { baseOffsetAt, batchesOf, lastOffsetAt, maxTimestampAt } from '@naru/records'
import { batchAt, readConsistently, readIntact } from './log-reader.ts'
import { readableBytes, readableRange, segmentOf } from './log-view.ts'
import type { ReadableLog } from './readable-log.ts'
import type { Segment } from './segment.ts'

const timestampScanBytes = 65_536

/** Returns the first batch in `[from, upTo)` with a record at or after `timestamp`, if any. */
export async function batchForTimestamp(
  log: ReadableLog,
  request: { timestamp: bigint; from: bigint; upTo: bigint },
): Promise<Buffer | undefined> {
  const batch = await readConsistently(log, () => searchByTimestamp(log, request))
  // If a segment file has been lost, the search passes over its records without noticing. When the
  // result is the first batch of a segment, reading the preceding offset reveals such a gap by
  // throwing. The read is unnecessary if the previous segment is known to reach that offset.
  const offset = batch === undefined ? request.upTo : baseOffsetAt(batch, 0)
  if (offset <= request.from || offset !== segmentOf(log, offset).baseOffset) return batch
  if (!segmentOf(log, offset - 1n).hasMaxTimestampAt(offset - 1n)) await batchAt(log, offset - 1n)
  return batch
}

async function searchByTimestamp(
  log: ReadableLog,
  { timestamp, from: first, upTo }: { timestamp: bigint; from: bigint; upTo: bigint },
): Promise<Buffer | undefined> {
  for (const segment of [...log.segments]) {
    // A segment has no file until its first append is written.
    if (readableBytes(log, segment) === 0) continue
    const isOlder = (await confirmedMaxTimestamp(log, segment)) < timestamp
    // A segment whose records are all too old is skipped. The exception is an active segment with
    // an unverified index, because its largest timestamp cannot be confirmed while it grows.
    if (isOlder && (segment !== log.activeSegment || segment.indexState !== 'unverified')) continue
    const result = await findBatch(log, timestamp, {
      from: max(first, await searchStart(log, segment, timestamp)),
      upTo: min(upTo, readableRange(log, segment).endOffset),
    })
    if (result !== undefined) return result
  }
  return undefined
}

async function confirmedMaxTimestamp(log: ReadableLog, segment: Segment): Promise<bigint> {
  await log.storage.maxTimestampOf(log, segment)
  await log.storage.confirmMaxTimestamp(log, segment)
  return segment.maxTimestamp
}

/**
 * Looks up where to start scanning: all records of the segment below the result are older than
 * `timestamp`. If the index has no checksum, its entry is used only if it matches the batch.
 */
async function searchStart(log: ReadableLog, segment: Segment, timestamp: bigint): Promise<bigint> {
  const { time } = await log.storage.indexesOf(log, segment)
  const { baseOffset, endOffset } = readableRange(log, segment)
  const entry = time.lowerEntry(timestamp)
  if (entry === undefined) return baseOffset
  const offset = baseOffset + BigInt(entry.relativeOffset)
  if (segment.indexState !== 'unverified') return offset + 1n
  // The entry's batch may not be written yet. It cannot be checked then, so use an earlier entry.
  if (offset >= endOffset) return searchStart(log, segment, entry.timestamp)
  const batch = offset < baseOffset ? undefined : await batchAt(log, offset)
  return batch && maxTimestampAt(batch, 0) === entry.timestamp ? offset + 1n : baseOffset
}

/**
 * Returns the last offset of the earliest batch with the largest timestamp, or undefined if the log
 * is empty.
 */
export async function offsetOfMaxTimestamp(log: ReadableLog): Promise<bigint | undefined> {
  return readConsistently(log, () => searchMaxTimestamp(log))
}

async function searchMaxTimestamp(log: ReadableLog): Promise<bigint | undefined> {
  let newest: Segment | undefined
  for (const segment of [...log.segments]) {
    if (segment.sizeBytes === 0) continue
    const maxTimestamp = await confirmedMaxTimestamp(log, segment)
    if (newest === undefined || maxTimestamp > newest.maxTimestamp) newest = segment
  }
  return newest?.maxTimestampOffset
}

/**
 * Scans for `timestamp`. Reads whole batches in order to check their CRCs, because a damaged
 * timestamp in a header could make the scan skip the right batch.
 */
async function findBatch(
  log: ReadableLog,
  timestamp: bigint,
  { from, upTo }: { from: bigint; upTo: bigint },
): Promise<Buffer | undefined> {
  let offset = from
  while (offset < upTo) {
    const request = { offset, maxBytes: timestampScanBytes, upTo, minOneBatch: true }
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
