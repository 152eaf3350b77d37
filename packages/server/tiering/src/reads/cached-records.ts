/** Serves a fetch from the cached blocks (block.ts). */
import { min } from '@naru/base'
import type { ReadRequest } from '@naru/log'
import { endOffsetOf } from '@naru/records'
import type { RemoteRecords } from '@naru/replicas'
import type { CachedObjects } from './cached-objects.ts'
import type { ReadLimits } from './read-limits.ts'

export interface CachedRecords extends RemoteRecords {
  /** The offset of the reader's next fetch. */
  readonly endOffset: bigint
  /** The demand that sizes the read-ahead: the bytes read, with a minimum for each whole block. */
  readonly costBytes: number
}

/**
 * Like `Log.read`: the batches of the block at the offset, and of the whole blocks that follow it.
 * They are copied, because callers change them in place and recycle their buffer.
 */
export function readCachedRecords(
  objects: Pick<CachedObjects, 'blockAt'>,
  request: ReadRequest,
  { minLeaseBytes }: ReadLimits,
): CachedRecords | undefined {
  const { upTo, maxBytes, allocate = Buffer.allocUnsafe } = request
  const first = objects.blockAt(request.offset)
  if (first === undefined) return undefined
  const parts: Buffer[] = []
  let { offset } = request
  let sizeBytes = 0
  let costBytes = 0
  for (let block = first; ;) {
    const batches = block.read({ ...request, offset, maxBytes: maxBytes - sizeBytes })
    const endOffset = endOffsetOf(batches) ?? offset
    const isComplete = endOffset >= min(block.endOffset, upTo)
    if (block !== first && (!isComplete || sizeBytes + batches.length > maxBytes)) break
    parts.push(batches)
    offset = endOffset
    sizeBytes += batches.length
    costBytes += Math.max(batches.length, isComplete ? minLeaseBytes : 0)
    const next = isComplete && offset < upTo ? objects.blockAt(offset) : undefined
    // A block with aborted transactions is never joined with another. A repair may have lost the
    // abort marker, and the consumer would then discard the producer's later transactions too.
    if (next === undefined || block.aborted.length + next.aborted.length > 0) break
    block = next
  }
  const records = sizeBytes === 0 ? Buffer.alloc(0) : allocate(sizeBytes)
  let position = 0
  for (const part of parts) position += part.copy(records, position)
  return { records, aborted: first.aborted, endOffset: offset, costBytes }
}
