import type { StoredRecord } from '@naru/records'
import { sizeOf } from './record-message.ts'

/**
 * Target size of the records in one message. Small, so that a slow consumer makes steady progress.
 */
export const chunkBytes = 128 << 10
/** The bytes charged per record in addition to its payload. */
const recordOverheadBytes = 64

export interface RecordChunk {
  readonly records: readonly StoredRecord[]
  /** The flow-control credit that the records consume. */
  readonly bytes: number
}

/** Splits records into message-sized chunks. An oversized record gets its own chunk. */
export function* chunkRecords(records: readonly StoredRecord[]): Generator<RecordChunk> {
  let from = 0
  let bytes = 0
  for (let index = 0; index < records.length; index++) {
    const size = recordOverheadBytes + sizeOf(records[index] as StoredRecord)
    if (index > from && bytes + size > chunkBytes) {
      yield { records: records.slice(from, index), bytes }
      from = index
      bytes = 0
    }
    bytes += size
  }
  yield { records: from === 0 ? records : records.slice(from), bytes }
}
