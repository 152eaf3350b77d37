/** Client reads from a log that may contain empty batches after compaction. */
import {
  AbortedBatches,
  type AbortIndex,
  type Log,
  type ReadRequest,
  readConsistently,
} from '@naru/log'
import {
  batchesOf,
  batchSizeAt,
  endOffsetOf,
  readBatchHeader,
  recordCountAt,
  type TransactionRange,
} from '@naru/records'

/** A log, or its leader, which has the latest batches in memory. */
type BatchSource = Pick<Log, 'read'>

/**
 * Batches from `offset` on, without the empty ones. The log needs those for contiguous offsets,
 * leader epochs and producer state, but some clients stall on a response without records, and
 * kafka-go panics on two in a row. Only a final one is returned, so that the consumer's position
 * reaches the end of the log.
 */
export async function readRecords(source: BatchSource, request: ReadRequest): Promise<Buffer> {
  let { offset } = request
  for (;;) {
    const bytes = dropEmptyBatches(await source.read({ ...request, offset }))
    if (hasRecords(bytes)) return bytes
    const next = endOffsetOf(bytes) ?? request.upTo
    if (next >= request.upTo) return bytes
    offset = next
  }
}

export interface StableRecords {
  readonly records: Buffer
  /** The aborted transactions that have a batch in `records`, by first offset. */
  readonly abortedTransactions: readonly TransactionRange[]
}

const noStableRecords: StableRecords = { records: Buffer.alloc(0), abortedTransactions: [] }

/** Like {@link readRecords}, for read_committed. `upTo` must not exceed the last stable offset. */
export async function readStableRecords(
  log: Log,
  index: AbortIndex,
  request: ReadRequest,
  source: BatchSource = log,
): Promise<StableRecords> {
  // Compaction, retention and truncation also trim the index, so both reads must see one version.
  const result = await readConsistently(log, async () => {
    const records = await readRecords(source, request)
    log.damage.checkTransactionsKnown(records)
    const abortedTransactions = index.isEmpty ? [] : await abortedIn(records, index, request.offset)
    return { records, abortedTransactions }
  })
  return result === undefined || request.offset < log.logStartOffset ? noStableRecords : result
}

async function abortedIn(
  records: Buffer,
  index: AbortIndex,
  from: bigint,
): Promise<TransactionRange[]> {
  const { aborted } = await index.overlapping(from, endOffsetOf(records) ?? from)
  return abortedAmong(records, aborted)
}

/**
 * Omits transactions without a batch in `records`. If compaction has removed the marker of one, a
 * consumer would discard the producer's later transactions too.
 */
export function abortedAmong(
  records: Buffer,
  aborted: readonly TransactionRange[],
): TransactionRange[] {
  if (aborted.length === 0) return []
  const batches = new AbortedBatches(aborted)
  const present = new Set(
    batchesOf(records).map((batch) => batches.transactionOf(readBatchHeader(batch))),
  )
  return aborted
    .filter((range) => present.has(range))
    .sort((a, b) => Number(a.firstOffset - b.firstOffset))
}

/** Whether a result of {@link readRecords} has any record. */
export function hasRecords(bytes: Buffer): boolean {
  return bytes.length > 0 && recordCountAt(bytes, 0) > 0
}

/** Works in place, and keeps the last batch even if it is empty. */
export function dropEmptyBatches(bytes: Buffer): Buffer {
  let retainedBytes = 0
  for (let position = 0; position < bytes.length;) {
    const end = position + batchSizeAt(bytes, position)
    if (recordCountAt(bytes, position) > 0 || end === bytes.length) {
      if (retainedBytes < position) bytes.copyWithin(retainedBytes, position, end)
      retainedBytes += end - position
    }
    position = end
  }
  return retainedBytes === bytes.length ? bytes : bytes.subarray(0, retainedBytes)
}
