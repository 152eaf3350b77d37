/** Divides a remote segment into blocks. */
import { firstIndexWhere, min } from '@naru/base'
import type { ReadRequest } from '@naru/log'
import { baseOffsetAt, batchSizeAt, lastOffsetAt, type TransactionRange } from '@naru/records'
import { type Chunk, type Extent, isChunkIntact, type SegmentIndex } from '@naru/remote-log'

/** The heap size of a decoded extent, chunk or transaction. */
export const decodedItemBytes = 200
/** A smaller buffer is not freed early, because it may share its memory with other buffers. */
const minFreedBytes = 64 << 10
/** The smallest entry of an encoded index: an aborted transaction. That of a chunk is larger. */
const encodedItemBytes = 24

/** An upper bound for the heap size of a segment's index. */
export function decodedIndexBytes({ indexBytes, name }: Extent): number {
  return Math.floor(Math.max(0, indexBytes - name.length) / encodedItemBytes) * decodedItemBytes
}

/** Consecutive chunks of one segment, which one request downloads. */
export interface BlockPlan {
  readonly baseOffset: bigint
  /** May be within the last chunk, if a truncation has cut the segment short. */
  readonly endOffset: bigint
  readonly chunks: readonly Chunk[]
  /** The aborted transactions that overlap the chunks, in marker order. */
  readonly aborted: readonly TransactionRange[]
  /** The range of the chunks in the object. */
  readonly position: number
  readonly length: number
  /** The memory that the block takes. */
  readonly sizeBytes: number
}

/**
 * The block that starts with the chunk of `offset`. Later chunks are added while they fit
 * `maxBytes` and start below `upTo`. Undefined if the index lacks the offset.
 */
export function planBlock(
  segment: Extent,
  { chunks, aborted: allAborted }: SegmentIndex,
  { offset, upTo, maxBytes }: { offset: bigint; upTo: bigint; maxBytes: number },
): BlockPlan | undefined {
  const first = chunkIndexOf(chunks, offset)
  let last = chunks[first]
  if (last === undefined) return undefined
  const { position } = last
  const planned = [last]
  for (const chunk of chunks.slice(first + 1)) {
    if (last.endOffset >= min(upTo, segment.endOffset)) break
    if (chunk.position + chunk.sizeBytes > position + maxBytes) break
    planned.push(chunk)
    last = chunk
  }
  const baseOffset = chunks[first - 1]?.endOffset ?? segment.baseOffset
  const endOffset = min(last.endOffset, segment.endOffset)
  const aborted = allAborted.filter(
    (range) => range.firstOffset < endOffset && range.lastOffset >= baseOffset,
  )
  const length = last.position + last.sizeBytes - position
  const sizeBytes = length + (aborted.length + planned.length) * decodedItemBytes
  return { baseOffset, endOffset, chunks: planned, aborted, position, length, sizeBytes }
}

/** Verified batches, with all that a fetch needs: it does not depend on other cache entries. */
export class Block {
  readonly endOffset: bigint
  /** The aborted transactions that overlap the block, in marker order. */
  readonly aborted: readonly TransactionRange[]
  readonly #chunks: readonly Chunk[]
  readonly #bytes: Buffer

  /** Keeps the chunks before the first corrupt one. Undefined if there are none. */
  static verify(plan: BlockPlan, bytes: Buffer): Block | undefined {
    const chunks: Chunk[] = []
    for (const chunk of plan.chunks) {
      const position = chunk.position - plan.position
      if (!isChunkIntact(chunk, bytes.subarray(position, position + chunk.sizeBytes))) break
      chunks.push({ ...chunk, position })
    }
    const last = chunks.at(-1)
    if (last === undefined) return undefined
    const verified = { ...plan, endOffset: min(plan.endOffset, last.endOffset), chunks }
    return new Block(verified, bytes)
  }

  private constructor(plan: BlockPlan, bytes: Buffer) {
    this.endOffset = plan.endOffset
    this.aborted = plan.aborted.filter((range) => range.firstOffset < plan.endOffset)
    this.#chunks = plan.chunks
    this.#bytes = bytes
  }

  /**
   * Frees the batches now, which makes the block unreadable. A fast reader would otherwise leave
   * twice the size of the cache to the garbage collector.
   */
  free(): void {
    const { buffer, length } = this.#bytes
    if (length >= minFreedBytes && buffer.byteLength === length) (buffer as ArrayBuffer).transfer(0)
  }

  /** Like `Log.read`, for an offset in this block. The result is shared and must not be changed. */
  read({ offset, upTo, maxBytes, minOneBatch }: ReadRequest): Buffer {
    const bytes = this.#bytes
    const last = this.#chunks.at(-1) as Chunk
    const limit = last.position + last.sizeBytes
    const endOffset = min(upTo, this.endOffset)
    let start = (this.#chunks[chunkIndexOf(this.#chunks, offset)] as Chunk).position
    while (lastOffsetAt(bytes, start) < offset) start += batchSizeAt(bytes, start)
    let end = start
    while (end < limit && baseOffsetAt(bytes, end) < endOffset) {
      const next = end + batchSizeAt(bytes, end)
      if (next - start > maxBytes && !(minOneBatch && end === start)) break
      end = next
    }
    return bytes.subarray(start, end)
  }
}

function chunkIndexOf(chunks: readonly Chunk[], offset: bigint): number {
  return firstIndexWhere(chunks.length, (i) => (chunks[i] as Chunk).endOffset > offset)
}
