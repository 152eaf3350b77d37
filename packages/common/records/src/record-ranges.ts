/** Records whose keys and values are still in the message that has carried them. */

import type { RecordHeader } from './record.ts'
import { type BatchOptions, batchOf } from './record-batch.ts'
import { RecordWriter, recordSize, varintSize } from './record-writer.ts'

/** Holds a column for each field, so that a record needs no object, nor a buffer for its value. */
export interface RecordRanges {
  readonly bytes: Buffer
  /** The start and end in `bytes` of each record's key, and then of its value. -1 for null. */
  readonly ranges: readonly number[]
  readonly headers: readonly (readonly RecordHeader[])[]
  readonly timestamps: readonly (bigint | undefined)[]
}

/** Some of the records, by index. */
export interface SelectedRanges {
  readonly source: RecordRanges
  readonly indexes: readonly number[]
  readonly defaultTimestamp: bigint
}

/** Like `encodeBatch`. */
export function encodeRanges(
  { source, indexes, defaultTimestamp }: SelectedRanges,
  options: BatchOptions = {},
): Buffer {
  const { bytes, ranges, headers, timestamps } = source
  const baseTimestamp = timestamps[indexes[0] as number] ?? defaultTimestamp
  const defaultDelta = defaultTimestamp - baseTimestamp
  const deltaOf = (index: number) => {
    const timestamp = timestamps[index]
    return timestamp === undefined ? defaultDelta : timestamp - baseTimestamp
  }
  const lengthAt = (position: number) => {
    const start = ranges[position] as number
    return start < 0 ? -1 : (ranges[position + 1] as number) - start
  }
  let maxDelta = 0n
  let totalBytes = 0
  const sizes = indexes.map((index, position) => {
    const delta = deltaOf(index)
    if (delta > maxDelta) maxDelta = delta
    const keyLength = lengthAt(4 * index)
    const valueLength = lengthAt(4 * index + 2)
    const size = recordSize(position, delta, keyLength, valueLength, headers[index] ?? [])
    totalBytes += varintSize(size) + size
    return size
  })
  const maxTimestamp = baseTimestamp + maxDelta
  const summary = { baseTimestamp, maxTimestamp, recordCount: indexes.length, totalBytes }
  return batchOf(summary, options, (target, from) => {
    const writer = new RecordWriter(target, from)
    for (let position = 0; position < indexes.length; position++) {
      const index = indexes[position] as number
      writer.begin(sizes[position] as number, position, deltaOf(index))
      writer.range(bytes, ranges[4 * index] as number, ranges[4 * index + 1] as number)
      writer.range(bytes, ranges[4 * index + 2] as number, ranges[4 * index + 3] as number)
      writer.headers(headers[index] ?? [])
    }
  })
}
