/**
 * Finds the offset up to which two logs agree after a failover. The former primary may have records
 * that were never copied. The current primary has the promoted copy, with other records at those
 * offsets. Before the mirror can run backwards, the former primary must save its own records and
 * truncate them (topic-reversal.ts).
 */
import { max, min } from '@naru/base'
import type { Client, TopicPartition } from '@naru/client'
import {
  decodeMarker,
  isControl,
  isTransactional,
  producerResetMarker,
  recordsOf,
} from '@naru/records'
import { type Batch, batchesIn, checksumAt, isSameRecord, offsetOf } from '../logs.ts'
import type { Divergence, PromotedPartition } from '../store.ts'

export interface DivergedPartition extends TopicPartition {
  /** The former primary, whose log must not change. */
  readonly former: Client
  /** The current primary. Undefined if it lacks the partition. */
  readonly primary: Client | undefined
  readonly promoted: PromotedPartition | undefined
  readonly isCompacted: boolean
  /** Whether the former primary's topic uses tiered storage. */
  readonly isTiered?: boolean
  /** The current primary still has every tombstone written since this time, in epoch ms. */
  readonly tombstonesSince: number
}

interface Bounds {
  readonly start: bigint
  readonly end: bigint
}

type Batches = AsyncIterator<Batch, undefined>

async function boundsOf(client: Client, at: TopicPartition): Promise<Bounds> {
  return {
    start: await offsetOf(client, at, 'earliest'),
    end: await offsetOf(client, at, 'latest'),
  }
}

/** Where the logs cannot be compared, errs towards a lower offset, which saves and copies more. */
export async function findDivergence(diverged: DivergedPartition): Promise<Divergence> {
  const { former, topic, partition, promoted, isCompacted } = diverged
  const at = { topic, partition }
  const { start, end } = await boundsOf(former, at)
  const offset = await commonEndOf(diverged, { start, end })
  const stable = BigInt(promoted && offset >= promoted.endOffset ? promoted.lastStableOffset : 0)
  const open = await openTransactions(
    batchesIn(former, at, { from: max(start, stable), to: offset }),
  )
  const transactions = Array.from(open, ([id, first]): [string, number] => [`${id}`, Number(first)])
  const divergence = { offset: Number(offset), transactions }
  const records = await countCommitted(unmirroredBatches(former, at, divergence))
  // Truncate a tiered topic before its open transactions. A remote segment stores the outcome of
  // its transactions, and the promotion may have aborted one that was committed here.
  const keptEnd = diverged.isTiered ? open.values().reduce((a, b) => min(a, b), offset) : offset
  // A compacted log that loses records is copied again from the start: compaction may have removed
  // a record that both logs had, in favor of one that is about to be truncated.
  const mustRestart =
    keptEnd <= start || (isCompacted && offset < end) || (await mayLackTombstones(diverged, offset))
  return { ...divergence, records, truncateTo: mustRestart ? 0 : Number(keptEnd) }
}

/**
 * Whether the current primary may have removed a tombstone after `offset`. Copying from there would
 * then revive its key. The marker of the promotion is older than all such tombstones.
 */
async function mayLackTombstones(
  { primary, topic, partition, tombstonesSince }: DivergedPartition,
  offset: bigint,
): Promise<boolean> {
  if (primary === undefined || tombstonesSince <= 0) return false
  const at = { topic, partition }
  const { start, end } = await boundsOf(primary, at)
  if (start > offset) return true
  for await (const { header } of batchesIn(primary, at, { from: offset, to: end }))
    return !isControl(header.attributes) || header.maxTimestamp < tombstonesSince
  return false
}

/**
 * The batches that only the former primary has. They include the first part of a transaction that
 * was open at the divergence: the promotion has aborted what the former primary may have committed.
 */
export async function* unmirroredBatches(
  former: Client,
  at: TopicPartition,
  { offset, transactions }: Pick<Divergence, 'offset' | 'transactions'>,
): AsyncGenerator<Batch, undefined> {
  const { start, end } = await boundsOf(former, at)
  const firstOffsets = new Map(transactions.map(([id, first]) => [BigInt(id), first]))
  const first = transactions.reduce((lowest, [, first]) => Math.min(lowest, first), offset)
  for await (const batch of batchesIn(former, at, { from: max(start, BigInt(first)), to: end })) {
    const { baseOffset, producerId } = batch.header
    if (baseOffset >= (firstOffsets.get(producerId) ?? offset)) yield batch
  }
}

async function commonEndOf(diverged: DivergedPartition, own: Bounds): Promise<bigint> {
  const { former, primary, topic, partition, promoted } = diverged
  if (primary === undefined) return 0n
  const at = { topic, partition }
  const other = await boundsOf(primary, at)
  const to = min(own.end, other.end)
  // Check the stored end of the copy against its checksum, because the former primary may since
  // have lost or replaced records that the mirror had copied.
  let copiedEnd =
    promoted !== undefined && promoted.endOffset <= to ? BigInt(promoted.endOffset) : 0n
  const checksum = copiedEnd > own.start ? await checksumAt(former, at, copiedEnd - 1n) : undefined
  const isComparable = checksum !== undefined && promoted?.checksum !== undefined
  if (isComparable && checksum !== promoted?.checksum) copiedEnd = 0n
  const from = max(isComparable ? copiedEnd : 0n, max(own.start, other.start))
  await using originals = batchesIn(former, at, { from, to })
  await using copies = batchesIn(primary, at, { from, to })
  const { matchedEnd, differsAt = to } = await compareBatches(originals, copies)
  return differsAt < copiedEnd ? matchedEnd : max(matchedEnd, copiedEnd)
}

/** Reads up to the first difference. Skips batches that compaction has removed from one log. */
async function compareBatches(
  originals: Batches,
  copies: Batches,
): Promise<{ matchedEnd: bigint; differsAt?: bigint }> {
  let matchedEnd = 0n
  let original = (await originals.next()).value
  let copy = (await copies.next()).value
  while (original !== undefined && copy !== undefined) {
    const differsAt = min(original.header.baseOffset, copy.header.baseOffset)
    const hasOriginal = original.header.baseOffset <= copy.header.lastOffset
    const hasCopy = copy.header.baseOffset <= original.header.lastOffset
    if (hasOriginal && hasCopy) {
      if (!isSameBatch(original, copy)) return { matchedEnd, differsAt }
      matchedEnd = original.header.lastOffset + 1n
    } else if (hasCopy && copy.header.producerId === producerResetMarker.producerId) {
      // The promotion wrote this marker, so the common part ends here. Compaction never removes it.
      return { matchedEnd, differsAt }
    }
    if (hasOriginal) original = (await originals.next()).value
    if (hasCopy) copy = (await copies.next()).value
  }
  return { matchedEnd }
}

function isSameBatch(a: Batch, b: Batch): boolean {
  const fields = ['baseOffset', 'lastOffset', 'producerId', 'baseSequence'] as const
  if (fields.some((field) => a.header[field] !== b.header[field])) return false
  const others = new Map(recordsOf(b.bytes).map((record) => [record.offset, record]))
  return recordsOf(a.bytes).every((record) =>
    isSameRecord(record, others.get(record.offset) ?? record),
  )
}

/** By producer id, the first offset of each transaction that has no marker in `batches`. */
async function openTransactions(batches: AsyncIterable<Batch>): Promise<Map<bigint, bigint>> {
  const open = new Map<bigint, bigint>()
  for await (const { header } of batches) {
    const { attributes, producerId, baseOffset } = header
    if (isControl(attributes)) open.delete(producerId)
    else if (isTransactional(attributes) && !open.has(producerId)) open.set(producerId, baseOffset)
  }
  return open
}

export async function countCommitted(batches: AsyncIterable<Batch>): Promise<number> {
  let count = 0
  const pending = new Map<bigint, number>()
  for await (const { bytes, header } of batches) {
    const { attributes, producerId, recordCount } = header
    const earlier = pending.get(producerId) ?? 0
    if (isControl(attributes)) {
      if (decodeMarker(bytes, header)?.isCommit) count += earlier
      pending.delete(producerId)
    } else if (isTransactional(attributes)) pending.set(producerId, earlier + recordCount)
    else count += recordCount
  }
  return count
}
