/** Verifies a log against its reference model. */
import { max } from '@naru/base'
import { batchesOf, endOffsetOf, readBatchHeader, recordsOf } from '@naru/records'
import { LogDirectoryError } from '../errors.ts'
import type { Log } from '../log.ts'
import { nextSegment } from '../log-view.ts'
import type { LogModel } from './log-model.ts'
import type { NewestBatches } from './newest-batches.ts'

export interface AuditResult {
  /** Data that must not exist. Always a bug. */
  readonly unexpected: readonly string[]
  /**
   * Durably acknowledged data that is missing. A bug, unless the disk was corrupted and the log
   * reports it.
   */
  readonly missing: readonly string[]
  /** Whether the log reports corruption. */
  readonly isReported: boolean
}

/** `requiredEnd` is the exclusive end of the records that must exist. */
export async function inspectLog(
  log: Log,
  model: LogModel,
  requiredEnd: number,
): Promise<AuditResult> {
  const unexpected: string[] = []
  const missing: string[] = []
  const start = Number(log.logStartOffset)
  const end = Number(log.logEndOffset)
  if (end < requiredEnd) missing.push(`log end offset is ${end}, expected >= ${requiredEnd}`)
  if (start < model.start) missing.push(`log start offset is ${start}, expected >= ${model.start}`)
  if (start > model.maxStartOffset)
    unexpected.push(`log start offset is ${start}, expected <= ${model.maxStartOffset}`)
  const stored = await readAll(log)
  for (const [offset, value] of stored.values) {
    // If the disk lost a truncation, the records reappear and the log is marked corrupt.
    const isExplained = log.isCorrupt && model.wasTruncated(offset, value)
    if (model.valueAt(offset) !== value && !isExplained)
      unexpected.push(`unexpected record at offset ${offset}`)
  }
  const isLonger = end > (log.isCorrupt ? model.maxEndOffset : model.end)
  if (isLonger) unexpected.push(`log end offset is ${end}, expected <= ${model.end}`)
  for (let offset = start; offset < end; offset++) {
    const isAccountedFor = stored.values.has(offset) || model.mayBeCompacted(offset, end)
    if (!isAccountedFor) missing.push(`missing record at offset ${offset}`)
  }
  if (!stored.isCorrupt) unexpected.push(...compactionViolations(log, model, stored.values))
  // Sequential reads bypass the indexes, so also seek into each segment.
  for (const segment of log.segments) {
    const offset = middleOf(log, segment)
    const isExpected = offset !== undefined && stored.values.has(Number(offset))
    const isLookupFailed = !stored.isCorrupt && isExpected && !(await containsOffset(log, offset))
    if (isLookupFailed) missing.push(`index lookup failed for offset ${offset}`)
  }
  return { unexpected, missing, isReported: log.isCorrupt || stored.isCorrupt }
}

/**
 * Checks that keys are unique below the clean offset, and that no record outlives its successor.
 */
function compactionViolations(
  log: Log,
  model: LogModel,
  values: ReadonlyMap<number, string>,
): string[] {
  const end = Number(log.logEndOffset)
  const seen = new Set<string>()
  const unexpected: string[] = []
  for (const offset of values.keys()) {
    const key = model.keyAt(offset)
    const isRepeated = BigInt(offset) < log.cleanOffset && seen.has(key)
    if (isRepeated) unexpected.push(`duplicate compacted key ${key} at offset ${offset}`)
    if (!values.has(model.latestOffsetOf(key, end)))
      unexpected.push(`key ${key} at offset ${offset} outlived its latest record`)
    seen.add(key)
  }
  return unexpected
}

/** Verifies the derived state at the log end offset. */
export function inspectDerived(log: Log, model: LogModel, derived: NewestBatches): string[] {
  const end = Number(log.logEndOffset)
  const unexpected: string[] = []
  for (const [baseOffset, serial] of derived.serials) {
    const isKnown = baseOffset < end && model.serialAt(baseOffset) === serial
    if (!isKnown)
      unexpected.push(`derived state contains a nonexistent batch at offset ${baseOffset}`)
  }
  const last = model.lastBatchOffset
  const firstStored = Number(log.segments[0]?.baseOffset)
  if (last !== undefined && last >= firstStored && !derived.serials.has(last)) {
    unexpected.push(`derived state is missing the last batch at offset ${last}`)
  }
  return unexpected
}

/** Returns the midpoint of a segment's readable offsets, or undefined if it has none. */
function middleOf(log: Log, segment: Log['segments'][number]): bigint | undefined {
  const end = nextSegment(log, segment)?.baseOffset ?? log.confirmedOffset
  const start = max(segment.baseOffset, log.logStartOffset)
  return start < end ? (start + end) / 2n : undefined
}

async function containsOffset(log: Log, offset: bigint): Promise<boolean> {
  const upTo = log.confirmedOffset
  const bytes = await log.read({ offset, maxBytes: 1, upTo, minOneBatch: true })
  return valuesIn(bytes).has(Number(offset))
}

async function readAll(log: Log): Promise<{ values: Map<number, string>; isCorrupt: boolean }> {
  const values = new Map<number, string>()
  let offset = log.logStartOffset
  try {
    while (offset < log.confirmedOffset) {
      const upTo = log.confirmedOffset
      const bytes = await log.read({ offset, maxBytes: 4_000, upTo, minOneBatch: true })
      if (bytes.length === 0) break
      for (const [recordOffset, value] of valuesIn(bytes))
        if (recordOffset >= offset) values.set(recordOffset, value)
      const end = endOffsetOf(bytes)
      if (end === undefined || end <= offset) break
      offset = end
    }
  } catch (error) {
    if (!(error instanceof LogDirectoryError && error.code === 'LOG_CORRUPT')) throw error
    return { values, isCorrupt: true }
  }
  return { values, isCorrupt: false }
}

/** Returns the record values of complete batches, by offset. */
export function valuesIn(bytes: Buffer): Map<number, string> {
  const values = new Map<number, string>()
  for (const batch of batchesOf(bytes)) {
    for (const record of recordsOf(batch, readBatchHeader(batch))) {
      values.set(Number(record.offset), String(record.value))
    }
  }
  return values
}
