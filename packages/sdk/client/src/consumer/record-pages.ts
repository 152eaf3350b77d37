/** Decodes a fetch in pages, which bound the memory that compressed records can expand to. */
import { max } from '@naru/base'
import type { StoredRecord } from '@naru/records'
import type { TopicPartition } from '../partition-views.ts'
import type { AbortedTransaction } from './aborted-transactions.ts'
import { type DecodeOptions, decodeChunks } from './decode.ts'
import { type ReadBudget, retainedBytes } from './read-budget.ts'
import { runOf } from './wrapped-runs.ts'

/** All visible records between the previous page and `nextOffset`. There may be none. */
export interface RecordPage {
  readonly records: readonly StoredRecord[]
  readonly nextOffset: bigint
}

export interface EncodedRecords {
  /** The first batch may start before the requested offset, and the last may be partial. */
  readonly batches: Buffer
  readonly aborted: readonly AbortedTransaction[]
  /** Where the next fetch continues. */
  readonly nextOffset: bigint
}

interface Start extends TopicPartition {
  readonly offset: bigint
}

interface PageLimits extends Pick<DecodeOptions, 'asRuns'> {
  readonly maxBytes: number
  readonly budget: ReadBudget
}

/** Counted for each record and header besides its content, so that empty ones are limited too. */
const overheadBytes = 16

/**
 * Returns a function that decodes the next page. The last page ends at `fetched.nextOffset`. The
 * records before an unreadable batch are a page of their own, and the call after that rejects.
 */
export function pageDecoder(from: Start, fetched: EncodedRecords, limits: PageLimits) {
  const pages = decodePages(from, fetched, limits)
  const { batches } = fetched
  return (): Promise<RecordPage> =>
    limits.budget.decode(
      () => pages.next().value,
      ({ records }) => batches.length + retainedBytes(records, batches),
    )
}

function* decodePages(
  from: Start,
  { batches, aborted, nextOffset }: EncodedRecords,
  { maxBytes, budget, asRuns }: PageLimits,
): Generator<RecordPage, RecordPage> {
  const cursor = { ...from, stopOffset: nextOffset }
  const records: StoredRecord[] = []
  const options = { maxBatchBytes: budget.maxBatchBytes, asRuns }
  let bytes = 0
  try {
    for (const chunk of decodeChunks(cursor, batches, aborted, options)) {
      for (const record of chunk.records) {
        const size = sizeOf(record)
        // A run that crosses the limit is included, for the caller to divide.
        if (bytes + (asRuns ? 0 : size) > maxBytes && records.length > 0) {
          const firstOffset = runOf(record)?.offsetAt(0) ?? record.offset
          yield { records: records.splice(0), nextOffset: firstOffset }
          bytes = 0
        }
        bytes += size
        records.push(record)
      }
    }
  } catch (error) {
    const last = records.at(-1)
    if (last !== undefined) yield { records, nextOffset: max(cursor.offset, last.offset + 1n) }
    throw error
  }
  return { records, nextOffset }
}

function sizeOf(record: StoredRecord): number {
  const { key, value, headers } = record
  return [{ key, value }, ...headers].reduce(
    (sum, part) => sum + overheadBytes + (part.key?.length ?? 0) + (part.value?.length ?? 0),
    overheadBytes * ((runOf(record)?.length ?? 1) - 1),
  )
}
