import type { StoredRecord } from '@naru/records'
import { WireWriter } from '@naru/rpc'
import { recordKind } from './record-kind.ts'

/** The number of the field `ConsumedBatch.records`. Its tag takes one byte. */
const recordsField = 3

/**
 * Records in the wire format of `ConsumedBatch.records`. Unlike decoded records, they keep no fetch
 * response alive, and any run of them can be sent as it is.
 */
export interface EncodedRecords {
  readonly bytes: Buffer
  /** Where each record ends in `bytes`. */
  readonly ends: readonly number[]
  readonly offsets: readonly bigint[]
}

export interface EncodeLimits {
  readonly maxRecords: number
  readonly maxBytes: number
  /** Whether the first record may exceed `maxBytes`. */
  readonly allowsOversized: boolean
}

/** Encodes as many records from index `from` on as the limits allow. Undefined if that is none. */
export function encodeRecords(
  records: readonly StoredRecord[],
  from: number,
  { maxRecords, maxBytes, allowsOversized }: EncodeLimits,
): EncodedRecords | undefined {
  const ends: number[] = []
  const offsets: bigint[] = []
  let size = 0
  for (let index = from; index < records.length && ends.length < maxRecords; index++) {
    const record = records[index] as StoredRecord
    const end = size + 1 + recordKind.size(record)
    if (end > maxBytes && !(allowsOversized && index === from)) break
    size = end
    ends.push(end)
    offsets.push(record.offset)
  }
  if (size === 0) return undefined
  const writer = new WireWriter(Buffer.allocUnsafe(size))
  for (let index = from + ends.length - 1; index >= from; index--) {
    recordKind.write(writer, records[index] as StoredRecord)
    writer.tag(recordsField, recordKind.wireType)
  }
  return { bytes: writer.buffer, ends, offsets }
}
