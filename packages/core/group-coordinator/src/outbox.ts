import type { KafkaError, Result } from '@naru/model'
import type { GroupRecord } from './records.ts'

/** Responds to a request. Called once, after the preceding records are committed. */
export type Responder<T> = (result: Result<T>) => void

/** Sends a prepared response, or `commitError` if the records could not be committed. */
export type DeferredResponse = (commitError?: KafkaError) => void

/** Records to append in order, and responses to send once the records are committed. */
export interface GroupOutput {
  readonly records: readonly GroupRecord[]
  readonly responses: readonly DeferredResponse[]
}

export class Outbox {
  #records: GroupRecord[] = []
  #responses: DeferredResponse[] = []

  write(record: GroupRecord): void {
    this.#records.push(record)
  }

  respond<T>(responder: Responder<T> | undefined, result: Result<T>): void {
    if (responder !== undefined)
      this.#responses.push((commitError) => responder(commitError ?? result))
  }

  drain(): GroupOutput {
    const output = { records: this.#records, responses: this.#responses }
    this.#records = []
    this.#responses = []
    return output
  }
}
