import { encodeBatch } from '@naru/records'

export interface EncodedRecord {
  readonly key: Buffer
  readonly value: Buffer | null
}

/** Size at which a batch is closed. */
const batchBytes = 512 * 1024

/** Encodes records into as few batches as possible. */
export function* encodeBatches(
  records: readonly EncodedRecord[],
  timestampMs: number,
): Generator<Buffer> {
  let from = 0
  let bytes = 0
  for (const [index, { key, value }] of records.entries()) {
    bytes += key.length + (value?.length ?? 0)
    if (bytes < batchBytes && index < records.length - 1) continue
    yield encodeBatch(
      records.slice(from, index + 1).map((record) => ({
        ...record,
        headers: [],
        timestamp: BigInt(timestampMs),
      })),
    )
    from = index + 1
    bytes = 0
  }
}
