import type { StoredRecord } from '@naru/records'
import { runOf } from './wrapped-runs.ts'

/** A value, and the memory that it holds until it is disposed of. */
export interface Budgeted<T> extends Disposable {
  readonly value: T
}

/** Lets a process with many readers bound their memory together. Methods may wait, or reject. */
export interface ReadBudget {
  readonly allowsPrefetch: boolean
  /** Reading fails with MESSAGE_TOO_LARGE at a batch that decompresses to more. */
  readonly maxBatchBytes?: number | undefined
  /** May discard the result of `run` and repeat it once memory is available. */
  fetch<T>(run: () => Promise<T>, sizeOf: (value: T) => number): Promise<Budgeted<T>>
  /** Calls `run` once memory is available. The result holds memory until the next `decode`. */
  decode<T>(run: () => T, sizeOf: (value: T) => number): Promise<T>
}

export const unlimitedBudget: ReadBudget = {
  allowsPrefetch: true,
  fetch: async (run) => ({ value: await run(), [Symbol.dispose]() {} }),
  decode: async (run) => run(),
}

/** Estimated heap size of a decoded record or header, without its content. */
const objectBytes = 256

/** Memory that records keep alive besides `fetched`: each is a view of a decompressed batch. */
export function retainedBytes(records: readonly StoredRecord[], fetched: Buffer): number {
  let bytes = 0
  const shared = fetched.buffer
  let counted = shared
  let lastView: Buffer | null = null
  const count = (view: Buffer | null) => {
    if (view === lastView) return
    lastView = view
    const buffer = view?.buffer ?? shared
    if (buffer === counted || buffer === shared) return
    counted = buffer
    bytes += counted.byteLength
  }
  for (const record of records) {
    bytes += objectBytes + (runOf(record)?.rows.byteLength ?? 0)
    count(record.value ?? record.key)
    for (const header of record.headers) {
      bytes += objectBytes + header.key.length
      count(header.value)
    }
  }
  return bytes
}
