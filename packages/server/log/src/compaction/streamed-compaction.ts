/** Compaction of batches of any size. Those that are too large for one step are streamed. */
import { ByteWriter, largeBufferBytes } from '@naru/base'
import {
  assembleBatch,
  type BatchHeader,
  compressionOf,
  contentWithin,
  DecompressionLimitError,
  maxBatchBytes,
  maxInlineBytes,
  type RecordFilter,
  RecordReader,
  RetainedRecords,
  retainRecords,
  slicesOf,
  writeRebasedPrefix,
} from '@naru/records'
import { chunkBytes, compressChunks, recordBlocksOf, type StreamLimits } from '../batch-stream.ts'

export interface CompactionStreamLimits extends StreamLimits {
  /** Frees the large buffers of one pass over a batch, before the next allocates its own. */
  readonly reclaim?: (() => Promise<void>) | undefined
}

/** Visits each record of a CRC-checked batch. Rejects with DecodeError, perhaps after some. */
export async function visitRecords(
  batch: Buffer,
  header: BatchHeader,
  limits: CompactionStreamLimits,
  visit: (record: RecordReader) => void,
): Promise<void> {
  const content = inlineContentOf(batch, header, limits)
  if (content === undefined) await visitStreamed(batch, limits, visit)
  else visitBlock(content, header.recordCount, visit)
}

/**
 * Like `retainRecords`. Rejects with DecodeError, or with DecompressionLimitError if a piece of the
 * batch or the result exceeds the limit. `batch` is unchanged then.
 */
export async function compactRecords(
  batch: Buffer,
  header: BatchHeader,
  limits: CompactionStreamLimits,
  filter: RecordFilter,
): Promise<Buffer | undefined> {
  const content = inlineContentOf(batch, header, limits)
  if (content !== undefined) return retainRecords(batch, header, filter, content)
  // The encoding of the first record depends on whether any is a tombstone, hence two passes.
  const retained = new RetainedRecords()
  const isRetained: boolean[] = []
  let retainedBytes = 0
  const isLarge = await visitStreamed(batch, limits, (record) => {
    const shouldRetain = filter.shouldRetain(record)
    if (shouldRetain) retained.add(record)
    if (shouldRetain) retainedBytes += record.to - record.from
    isRetained.push(shouldRetain)
  })
  if (retained.count === 0) return undefined
  const rewrite = retained.rewriteOf(header, filter)
  if (rewrite === undefined) return batch
  const maxBytes = Math.min(limits.maxHeldBytes, maxBatchBytes)
  const type = compressionOf(header.attributes) ?? 'none'
  const tooLarge = () => new DecompressionLimitError(maxBytes, 'The compacted batch')
  if (type === 'none' && retainedBytes > maxBytes) throw tooLarge()
  const chunks = retainedChunksOf(batch, limits, { isRetained, shift: rewrite.shift })
  const payload = await compressChunks(type, chunks, maxBytes)
  if (isLarge) await limits.reclaim?.()
  if (typeof payload === 'number') throw tooLarge()
  return assembleBatch(rewrite.fields, payload)
}

function inlineContentOf(
  batch: Buffer,
  header: BatchHeader,
  { maxHeldBytes }: StreamLimits,
): Buffer | undefined {
  return contentWithin(batch, header, Math.min(maxInlineBytes, maxHeldBytes))
}

/** Returns whether the content was large enough to be reclaimed. */
async function visitStreamed(
  batch: Buffer,
  limits: CompactionStreamLimits,
  visit: (record: RecordReader) => void,
): Promise<boolean> {
  const isLarge = (await visitBlocks(batch, limits, visit)) >= largeBufferBytes
  if (isLarge) await limits.reclaim?.()
  return isLarge
}

/** Calls `visit` in a frame of its own, so that no block is alive when it returns. */
async function visitBlocks(
  batch: Buffer,
  limits: StreamLimits,
  visit: (record: RecordReader) => void,
): Promise<number> {
  let totalBytes = 0
  for await (const { bytes, recordCount } of recordBlocksOf(batch, limits)) {
    totalBytes += bytes.length
    visitBlock(bytes, recordCount, visit)
  }
  return totalBytes
}

function visitBlock(bytes: Buffer, count: number, visit: (record: RecordReader) => void): void {
  const reader = new RecordReader(bytes)
  for (let i = 0; i < count; i++) {
    reader.next()
    visit(reader)
  }
}

/** Gathers small records into chunks, and does not copy large ones. */
async function* retainedChunksOf(
  batch: Buffer,
  limits: StreamLimits,
  { isRetained, shift }: { isRetained: readonly boolean[]; shift: bigint | undefined },
): AsyncGenerator<Buffer> {
  let writer = new ByteWriter(chunkBytes)
  let index = 0
  for await (const { bytes, recordCount } of recordBlocksOf(batch, limits)) {
    const reader = new RecordReader(bytes)
    for (let i = 0; i < recordCount; i++) {
      reader.next()
      if (!isRetained[index++]) continue
      if (shift !== undefined) writeRebasedPrefix(writer, reader, shift)
      const rest = bytes.subarray(shift === undefined ? reader.from : reader.restStart, reader.to)
      const isLarge = rest.length >= chunkBytes
      if (writer.position + rest.length > chunkBytes && writer.position > 0) {
        yield writer.finish()
        writer = new ByteWriter(chunkBytes)
      }
      if (isLarge) yield* slicesOf(rest, chunkBytes)
      else writer.bytes(rest)
    }
  }
  if (writer.position > 0) yield writer.finish()
}
