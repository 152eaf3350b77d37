/** Client reads from a log that may contain empty batches after compaction. */
import type { Log, ReadRequest } from '@naru/log'
import { batchSizeAt, endOffsetOf, recordCountAt } from '@naru/records'

/**
 * Batches from `offset` on, without the empty ones. The log needs those for contiguous offsets,
 * leader epochs and producer state, but some clients stall on a response without records, and
 * kafka-go panics on two in a row. Only a final one is returned, so that the consumer's position
 * reaches the end of the log.
 */
export async function readRecords(log: Log, request: ReadRequest): Promise<Buffer> {
  let { offset } = request
  for (;;) {
    const bytes = dropEmptyBatches(await log.read({ ...request, offset }))
    if (hasRecords(bytes)) return bytes
    const next = endOffsetOf(bytes) ?? request.upTo
    if (next >= request.upTo) return bytes
    offset = next
  }
}

/** For a result of {@link readRecords}. */
export function hasRecords(bytes: Buffer): boolean {
  return bytes.length > 0 && recordCountAt(bytes, 0) > 0
}

/** Works in place, and keeps the last batch even if it is empty. */
function dropEmptyBatches(bytes: Buffer): Buffer {
  let keptBytes = 0
  for (let position = 0; position < bytes.length; ) {
    const end = position + batchSizeAt(bytes, position)
    if (recordCountAt(bytes, position) > 0 || end === bytes.length) {
      if (keptBytes < position) bytes.copyWithin(keptBytes, position, end)
      keptBytes += end - position
    }
    position = end
  }
  return keptBytes === bytes.length ? bytes : bytes.subarray(0, keptBytes)
}
