import type { MetadataRecord } from './records/records.ts'

/** A command's result: the records to append, and the response to send once they commit. */
export interface Decision<R> {
  readonly records: readonly MetadataRecord[]
  readonly response: R
  /** The command must be re-evaluated after these records. Only the final response is sent. */
  readonly isPartial?: boolean
}
