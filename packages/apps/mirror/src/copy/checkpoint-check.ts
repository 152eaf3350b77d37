/**
 * Checks that a copied partition ends where its checkpoint says, before copying resumes (see
 * transactional-copy.ts). The two are in different topics of the target. A restore or an unclean
 * election can take either back without the other, and the mirror would then skip or repeat
 * records.
 */
import { max } from '@naru/base'
import { type Client, formatPartition, type TopicPartition } from '@naru/client'
import { type BatchHeader, isTransactional } from '@naru/records'
import { DivergenceError } from '../errors.ts'
import { batchAt, checksumAt, committedIn, offsetOf } from '../logs.ts'

const isolationLevel = 'read_committed'

export interface CopyBounds {
  /** The offset after the last record that the checkpoint covers. */
  readonly copiedEnd: bigint
  /** The result of {@link stableEndOf}, from before the checkpoint was read. */
  readonly stableEnd: bigint
  readonly isCompacted: boolean
}

/**
 * The end of the copy. Throws a retriable error while a transaction below it is open: if its marker
 * was lost, the next marker of the same producer would decide its outcome.
 */
export async function stableEndOf(target: Client, at: TopicPartition): Promise<bigint> {
  const end = await offsetOf(target, at, 'latest')
  const stable = await offsetOf(target, at, 'latest', isolationLevel)
  if (stable >= end) return end
  throw new Error(
    `Target partition ${formatPartition(at)} must have no open transaction, got one at offset ${stable}`,
  )
}

/** Throws a `DivergenceError` unless the last copied record is the one before `copiedEnd`. */
export async function checkCopy(
  target: Client,
  at: TopicPartition,
  { copiedEnd, stableEnd, isCompacted }: CopyBounds,
): Promise<void> {
  const mismatch = (found: string) =>
    new DivergenceError(
      `The copied records of target partition ${formatPartition(at)} must end at offset ${copiedEnd} according to its checkpoint, but ${found}`,
    )
  // Read again, because the checkpoint may be more recent than `stableEnd`.
  const end = await offsetOf(target, at, 'latest')
  if (end < copiedEnd) throw mismatch(`its log ends at offset ${end}`)
  const start = await offsetOf(target, at, 'earliest')
  const firstCopyFrom = (from: bigint) =>
    firstCopiedRecord(target, at, { from, to: stableEnd, isCompacted })
  const extra = await firstCopyFrom(max(start, copiedEnd))
  if (extra !== undefined) throw mismatch(`it has a committed record at offset ${extra}`)
  // The log may have been truncated and grown again, so check that its last copied offset still has
  // a copied record. That is impossible if retention or compaction has removed the offset.
  const last = copiedEnd - 1n
  if (last < start || last >= stableEnd || (await firstCopyFrom(last)) === last) return
  if ((await checksumAt(target, at, last)) !== undefined)
    throw mismatch(`offset ${last} holds a marker, an aborted record or another producer's record`)
}

/** The offset of the first committed record in a range that a worker may have written. */
async function firstCopiedRecord(
  target: Client,
  at: TopicPartition,
  { from, to, isCompacted }: { from: bigint; to: bigint; isCompacted: boolean },
): Promise<bigint | undefined> {
  let checkedEnd = from
  for await (const { offset } of committedIn(target, at, [from, to])) {
    if (offset < checkedEnd) continue
    const header = (await batchAt(target, at, offset))?.header
    if (header !== undefined && mayBeCopy(header, isCompacted)) return offset
    checkedEnd = (header?.lastOffset ?? offset) + 1n
  }
  return undefined
}

/** Workers write only in transactions, but the backup of a compacted topic drops producer ids. */
function mayBeCopy({ attributes, producerId }: BatchHeader, isCompacted: boolean): boolean {
  return isTransactional(attributes) || (isCompacted && producerId === -1n)
}
