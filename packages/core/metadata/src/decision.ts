import type { KafkaError } from '@naru/model'
import type { MetadataRecord } from './records/records.ts'

/** A command's result: the records to append, and the response to send once they commit. */
export interface Decision<R> {
  readonly records: readonly MetadataRecord[]
  readonly response: R
  /** The command must be re-evaluated after these records. Only the final response is sent. */
  readonly isPartial?: boolean
}

/** An expected failure, with a human-readable message. */
export interface Rejection {
  readonly error: KafkaError
  readonly message: string
}

export function rejectWith(error: KafkaError, message: string): Rejection {
  return { error, message }
}

export function isRejection(value: object): value is Rejection {
  return 'error' in value
}

export function asRejection(response: object): Rejection | undefined {
  return isRejection(response) ? response : undefined
}
