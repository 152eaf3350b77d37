/** Packed aborted transactions in marker order: producer id, first offset and marker offset. */
import { firstIndexWhere, readInt64BE, writeInt64BE } from '@naru/base'
import type { TransactionRange } from '@naru/records'

export const entryBytes = 24

export function writeEntry(entries: Buffer, position: number, range: TransactionRange): void {
  writeInt64BE(entries, range.producerId, position)
  writeInt64BE(entries, range.firstOffset, position + 8)
  writeInt64BE(entries, range.lastOffset, position + 16)
}

export function* readEntries(entries: Buffer): Generator<TransactionRange> {
  for (let position = 0; position < entries.length; position += entryBytes) {
    yield {
      producerId: readInt64BE(entries, position),
      firstOffset: readInt64BE(entries, position + 8),
      lastOffset: readInt64BE(entries, position + 16),
    }
  }
}

/** The entries whose marker is at or above `offset`. */
export function entriesFrom(entries: Buffer, offset: bigint): Buffer {
  const isIncluded = (index: number) => readInt64BE(entries, index * entryBytes + 16) >= offset
  return entries.subarray(firstIndexWhere(entries.length / entryBytes, isIncluded) * entryBytes)
}
