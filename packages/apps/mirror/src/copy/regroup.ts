/**
 * Forms the batches of a copy that produces its records again (transactional-copy.ts). Records keep
 * the codec of their source batch, so that a copy takes about the space of its source.
 */
import type { DecodedRecords } from '@naru/client/internal'
import type { CompressionType, RecordHeader, StoredRecord } from '@naru/records'

export interface Batch {
  readonly records: readonly StoredRecord[]
  readonly compression: CompressionType
  /** An upper bound for the encoded records, before compression. */
  readonly bytes: number
}

/** Small source batches are merged up to this size, because each write takes a round trip. */
const maxMergedBytes = 128 << 10
/** Larger than the batches of common producers, which would compress less well in parts. */
const maxBatchBytes = 2 << 20

/**
 * The changes of codec that may end a batch in one call, and thus in one transaction. Two producers
 * with different codecs can alternate 10,000 times in one fetch. A round trip for each change would
 * outlast the transaction's timeout on every attempt. Beyond this limit, small batches are merged
 * regardless of their codecs, and are compressed if any of them was.
 */
export const maxCodecChanges = 32

/** Only a batch with a single record can exceed `maxBytes`, the limit of the target topic. */
export function* regroup(source: Iterable<DecodedRecords>, maxBytes: number): Generator<Batch> {
  const splitBytes = Math.min(maxBytes, maxBatchBytes)
  const mergeBytes = Math.min(maxBytes, maxMergedBytes)
  let batch = emptyBatch('none')
  let codecChanges = 0
  for (const { records, compression } of source) {
    const sizes = records.map(sizeOfRecord)
    const isFull = sizes.reduce((sum, bytes) => sum + bytes, batch.bytes) > mergeBytes
    if (batch.records.length > 0) {
      const isChange = compression !== batch.compression
      if (isFull || (isChange && codecChanges++ < maxCodecChanges)) {
        yield batch
        batch = emptyBatch(compression)
      }
    }
    if (batch.compression === 'none') batch.compression = compression
    for (let at = 0; at < records.length; at++) {
      const bytes = sizes[at] as number
      if (batch.records.length > 0 && batch.bytes + bytes > splitBytes) {
        yield batch
        batch = emptyBatch(compression)
      }
      batch.records.push(records[at] as StoredRecord)
      batch.bytes += bytes
    }
  }
  if (batch.records.length > 0) yield batch
}

function emptyBatch(compression: CompressionType) {
  return { records: [] as StoredRecord[], compression, bytes: 0 }
}

function sizeOfRecord(record: StoredRecord): number {
  return record.headers.reduce((sum, header) => sum + sizeOf(header), sizeOf(record))
}

/** The estimated size of a record without its headers, or of a header. */
function sizeOf({ key, value }: StoredRecord | RecordHeader): number {
  return 32 + (key?.length ?? 0) + (value?.length ?? 0)
}
