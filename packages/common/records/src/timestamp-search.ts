import { type BatchHeader, timestampOf } from './batch-header.ts'
import { RecordScanner } from './record-scanner.ts'

export interface TimestampAndOffset {
  readonly timestamp: bigint
  readonly offset: bigint
}

/** The first record at or after both values, or the first with the largest timestamp. */
export type TimestampTarget = TimestampAndOffset | 'newest'

/** Searches the records that are written to its `scanner`. */
export class TimestampSearch {
  readonly scanner: RecordScanner
  match: TimestampAndOffset | undefined

  constructor(header: BatchHeader, target: TimestampTarget) {
    this.scanner = new RecordScanner(header.recordCount, (record) => {
      const timestamp = timestampOf(header, record.timestampDelta)
      const offset = header.baseOffset + BigInt(record.offsetDelta)
      const isMatch =
        target === 'newest'
          ? this.match === undefined || timestamp > this.match.timestamp
          : this.match === undefined && timestamp >= target.timestamp && offset >= target.offset
      if (isMatch) this.match = { timestamp, offset }
    })
  }
}
