/**
 * Lets a reader pass on records without decoding them. It then sees one *wrapper* for each run of
 * records. As in Kafka's message format v1, a wrapper has the offset of its last record, and the
 * encoded records as its value, so positions and sizes are tracked as for any other record.
 */
import { noTimestamp, type RecordRun, type StoredRecord } from '@naru/records'

export interface RunWrapper extends StoredRecord {
  readonly run: RecordRun
}

const noHeaders: StoredRecord['headers'] = []

export function wrapRun(run: RecordRun): RunWrapper {
  const offset = run.offsetAt(run.length - 1)
  return { offset, timestamp: noTimestamp, key: null, value: run.bytes, headers: noHeaders, run }
}

/** Undefined for an ordinary record. */
export function runOf(record: Pick<StoredRecord, 'offset'>): RecordRun | undefined {
  return (record as Partial<RunWrapper>).run
}

/** The records of `wrappers` from `offset` on. The first may have been delivered in part. */
export function unwrapRuns(wrappers: readonly StoredRecord[], offset = 0n): RecordRun[] {
  return wrappers
    .filter((wrapper) => wrapper.offset >= offset)
    .map((wrapper, index) => {
      const { run } = wrapper as RunWrapper
      return index === 0 ? run.slice(run.indexOf(offset)) : run
    })
}
