/**
 * Streaming parser for Fetch v4 responses that reads only batch headers. The regular codec buffers
 * the whole response, which would use more CPU than the broker under test.
 */
import { batchHeaderBytes, batchSizeAt, lastOffsetAt, recordCountAt } from '@naru/records'
import type { Parser } from './stream-parser.ts'

export interface FetchedPartition {
  readonly partition: number
  readonly errorCode: number
  readonly highWatermark: bigint
  /** `records` and `bytes` count complete batches only. */
  readonly records: number
  readonly bytes: number
  /** Undefined if there was no complete batch. */
  readonly nextOffset: bigint | undefined
}

const abortedTransactionBytes = 16

/** Emits an event for each partition and at the end of each response. */
export function* parseFetchResponses(events: {
  partition(fetched: FetchedPartition): void
  end(): void
}): Parser {
  for (;;) {
    // Length, correlation id, throttle time.
    yield -12
    const topics = (yield 4).readInt32BE()
    for (let topic = 0; topic < topics; topic++) {
      yield -(yield 2).readInt16BE()
      const partitions = (yield 4).readInt32BE()
      for (let index = 0; index < partitions; index++) events.partition(yield* parsePartition())
    }
    events.end()
  }
}

function* parsePartition(): Generator<number, FetchedPartition, Buffer> {
  // Partition 4, error code 2, high watermark 8, last stable offset 8, count of aborted
  // transactions 4.
  const head = yield 26
  const partition = head.readInt32BE(0)
  const errorCode = head.readInt16BE(4)
  const highWatermark = head.readBigInt64BE(6)
  yield -Math.max(0, head.readInt32BE(22)) * abortedTransactionBytes
  let remaining = Math.max(0, (yield 4).readInt32BE())
  let records = 0
  let bytes = 0
  let nextOffset: bigint | undefined
  while (remaining >= batchHeaderBytes) {
    const header = yield batchHeaderBytes
    const size = batchSizeAt(header, 0)
    // The last batch may be truncated.
    if (size > remaining) {
      remaining -= batchHeaderBytes
      break
    }
    records += recordCountAt(header, 0)
    nextOffset = lastOffsetAt(header, 0) + 1n
    bytes += size
    remaining -= size
    yield batchHeaderBytes - size
  }
  yield -remaining
  return { partition, errorCode, highWatermark, records, bytes, nextOffset }
}
