/** Picks the acquired records from the whole batches of a ShareFetch response. */
import { kafkaErrors } from '@naru/model'
import {
  batchesOf,
  isControl,
  isCrcValid,
  readBatchHeader,
  recordChunksOf,
  type StoredRecord,
} from '@naru/records'

export interface OffsetRange {
  readonly firstOffset: bigint
  /** Inclusive. */
  readonly lastOffset: bigint
}

export interface AcquiredRange extends OffsetRange {
  readonly deliveryCount: number
}

/** Accounts for every acquired offset exactly once. */
export interface Acquisition {
  readonly records: { readonly record: StoredRecord; readonly deliveryCount: number }[]
  /** Offsets without a record: transaction markers, and records that compaction has removed. */
  readonly gaps: OffsetRange[]
  /** Offsets that may have a record, and so must never be acknowledged as gaps. */
  readonly unreadable: (OffsetRange & { readonly reason: string })[]
}

/** Small, because a fetch often acquires only a few records of a large batch. */
const chunkRecords = 32

export function decodeAcquisition(
  bytes: Buffer,
  acquired: readonly AcquiredRange[],
  maxBatchBytes?: number,
  chunksOf: (
    ...args: Parameters<typeof recordChunksOf>
  ) => Iterable<Iterable<StoredRecord>> = recordChunksOf,
): Acquisition {
  const result: Acquisition = { records: [], gaps: [], unreadable: [] }
  // The offsets that are not accounted for yet, with the lowest range last.
  const ranges = acquired
    .map((range) => ({ ...range }))
    .sort((a, b) => Number(b.firstOffset - a.firstOffset))
  const takeBefore = (endOffset: bigint, reason?: string) => {
    for (let next = ranges.at(-1); next && next.firstOffset < endOffset; next = ranges.at(-1)) {
      const { firstOffset } = next
      const lastOffset = next.lastOffset < endOffset ? next.lastOffset : endOffset - 1n
      if (reason === undefined) result.gaps.push({ firstOffset, lastOffset })
      else result.unreadable.push({ firstOffset, lastOffset, reason })
      if (lastOffset === next.lastOffset) ranges.pop()
      else next.firstOffset = endOffset
    }
  }
  const takeRecords = (chunks: Iterable<Iterable<StoredRecord>>) => {
    for (const chunk of chunks) {
      for (const record of chunk) {
        takeBefore(record.offset)
        const next = ranges.at(-1)
        if (next === undefined) return
        if (next.firstOffset !== record.offset) continue
        result.records.push({ record, deliveryCount: next.deliveryCount })
        if (next.firstOffset++ === next.lastOffset) ranges.pop()
      }
    }
  }
  for (const batch of batchesOf(bytes)) {
    const fromOffset = ranges.at(-1)?.firstOffset
    if (fromOffset === undefined) break
    const header = readBatchHeader(batch)
    if (header.lastOffset < fromOffset) continue
    try {
      if (!isCrcValid(batch, 0, batch.length)) throw new Error(kafkaErrors.CORRUPT_MESSAGE.message)
      const limits = { fromOffset, maxRecords: chunkRecords, maxBytes: maxBatchBytes }
      if (!isControl(header.attributes)) takeRecords(chunksOf(batch, header, limits))
      takeBefore(header.lastOffset + 1n)
    } catch (error) {
      takeBefore(header.lastOffset + 1n, (error as Error).message)
    }
  }
  takeBefore((ranges[0]?.lastOffset ?? 0n) + 1n, 'the response has no batch with this offset')
  return result
}
