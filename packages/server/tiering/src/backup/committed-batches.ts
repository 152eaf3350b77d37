/**
 * Converts the batches of a compacted partition into the form in which its backup stores them. A
 * restore does not bring back the state of transactions, so a backup has only committed records,
 * without producer ids. Empty batches (fillers) take the place of the rest, and keep the offsets.
 */
import { AbortedBatches, readConsistently } from '@naru/log'
import {
  type BatchHeader,
  batchesOf,
  endOffsetOf,
  fillerBatch,
  isControl,
  noProducerId,
  readBatchHeader,
  withoutProducer,
} from '@naru/records'
import { fingerprintOf } from '@naru/remote-log'
import type { LocalReplica } from '@naru/replicas'

export interface CommittedChunk {
  readonly bytes: Buffer
  /** Whether compaction has removed records from it. */
  readonly isCompacted: boolean
  /** A checksum of the last batch before its conversion, for comparing the backup with the log. */
  readonly lastFingerprint: bigint
}

/**
 * Reads batches below the last stable offset, as ones without a producer. Markers and aborted
 * batches become empty, so any prefix can be restored without an open transaction. Resolves with
 * undefined if the records are gone.
 */
export function readCommittedChunk(
  { log, state }: Pick<LocalReplica, 'log' | 'state'>,
  request: { readonly offset: bigint; readonly upTo: bigint; readonly maxBytes: number },
): Promise<CommittedChunk | undefined> {
  const { offset } = request
  return readConsistently(log, async () => {
    // The replica may have become a follower, and truncated its log.
    if (request.upTo > log.logEndOffset) return undefined
    const bytes = await log.read({ ...request, minOneBatch: true })
    log.damage.checkTransactionsKnown(bytes)
    const { aborted } = await state.aborted.overlapping(offset, endOffsetOf(bytes) ?? offset)
    // If records were deleted during the read, `aborted` may lack their transactions.
    if (bytes.length === 0 || offset < log.logStartOffset) return undefined
    const transactions = new AbortedBatches(aborted)
    let isCompacted = false
    const originals = [...batchesOf(bytes)]
    const batches = originals.map((batch) => {
      const header = readBatchHeader(batch)
      isCompacted ||= header.recordCount <= header.lastOffsetDelta
      // Since the previous chunk, compaction may have merged batches across its end.
      if (header.recordCount === 0 && header.baseOffset < offset) {
        const lastOffsetDelta = Number(header.lastOffset - offset)
        return fillerBatch({ ...header, baseOffset: offset, lastOffsetDelta })
      }
      return committedForm(batch, header, transactions)
    })
    const lastFingerprint = fingerprintOf(originals.at(-1) as Buffer)
    return { bytes: Buffer.concat(batches), isCompacted, lastFingerprint }
  })
}

/** A batch without its producer, or an empty one in place of a marker or an aborted batch. */
export function committedForm(
  batch: Buffer,
  header: BatchHeader,
  transactions: AbortedBatches,
): Buffer {
  if (isControl(header.attributes) || transactions.transactionOf(header)) return fillerBatch(header)
  return header.producerId === noProducerId ? batch : withoutProducer(batch, header)
}
