/** Decompresses and compresses batches chunk by chunk, in memory that does not grow with them. */
import { DecodeError, type TimeSlicer } from '@naru/base'
import {
  attributesAt,
  batchHeaderBytes,
  type CompressionType,
  compressedParts,
  compressionOf,
  createCompressor,
  DecompressionLimitError,
  decompressionError,
  maxDecompressedBytes,
  recordCountAt,
  slicesOf,
  VarintCursor,
} from '@naru/records'

export const chunkBytes = 256 << 10
const maxVarintBytes = 5

export interface StreamLimits {
  /**
   * The most that a stream holds in one piece: a block, a zstd window or a record. A batch that
   * decompresses to no more than this has no larger piece.
   */
  readonly maxHeldBytes: number
  /** Lets the event loop turn, which also frees the buffers of the native codecs. */
  readonly slicer: Pick<TimeSlicer, 'shouldYield' | 'yield'>
}

/**
 * The decompressed records of a batch, in chunks that may end anywhere. Tells `onHeld` how much the
 * codec holds. Throws DecodeError, or DecompressionLimitError beyond the limits.
 */
export async function* contentChunksOf(
  batch: Buffer,
  { maxHeldBytes, slicer }: StreamLimits,
  onHeld?: (bytes: number) => void,
): AsyncGenerator<Buffer> {
  const attributes = attributesAt(batch, 0)
  const type = compressionOf(attributes)
  if (type === undefined) throw new DecodeError(`Unknown compression type ${attributes & 7}`)
  let totalBytes = 0
  try {
    for (const part of compressedParts(type, batch.subarray(batchHeaderBytes), maxHeldBytes)) {
      if (slicer.shouldYield()) await slicer.yield()
      const startBytes = totalBytes
      for await (const output of part.stream?.() ?? [part.decompress(maxHeldBytes)]) {
        totalBytes += output.length
        // A window takes memory as it fills. Encoders declare a large one for small inputs too.
        const windowBytes = Math.min(part.windowBytes ?? 0, totalBytes - startBytes)
        if (windowBytes > maxHeldBytes) throw new DecompressionLimitError(maxHeldBytes)
        if (totalBytes > maxDecompressedBytes)
          throw new DecompressionLimitError(maxDecompressedBytes)
        onHeld?.(windowBytes + output.length)
        for (const chunk of slicesOf(output, chunkBytes)) {
          if (slicer.shouldYield()) await slicer.yield()
          yield chunk
        }
      }
    }
  } catch (error) {
    throw decompressionError(type, error)
  }
}

/** One or more whole records. */
export interface RecordBlock {
  readonly bytes: Buffer
  readonly recordCount: number
}

/** Like {@link contentChunksOf}, but divides the content between records. */
export async function* recordBlocksOf(
  batch: Buffer,
  limits: StreamLimits,
): AsyncGenerator<RecordBlock> {
  let remaining = recordCountAt(batch, 0)
  /** The start of a length that continues in the next chunk. */
  let rest: Buffer = Buffer.alloc(0)
  /** A record that continues in the next chunk. */
  let partial: { readonly bytes: Buffer; filled: number } | undefined
  for await (const chunk of contentChunksOf(batch, limits)) {
    let bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    if (partial !== undefined) {
      const copied = bytes.copy(partial.bytes, partial.filled)
      partial.filled += copied
      if (partial.filled < partial.bytes.length) continue
      remaining--
      yield { bytes: partial.bytes, recordCount: 1 }
      partial = undefined
      bytes = bytes.subarray(copied)
    }
    const { end, recordCount, nextBytes } = wholeRecordsOf(bytes, remaining)
    remaining -= recordCount
    if (recordCount > 0) yield { bytes: bytes.subarray(0, end), recordCount }
    rest = bytes.subarray(end)
    if (nextBytes === undefined) continue
    if (nextBytes > limits.maxHeldBytes)
      throw new DecompressionLimitError(limits.maxHeldBytes, `A record of ${nextBytes} bytes`)
    const record = Buffer.allocUnsafe(nextBytes)
    partial = { bytes: record, filled: rest.copy(record) }
    rest = Buffer.alloc(0)
  }
  if (remaining > 0) throw new DecodeError(`The batch lacks its last ${remaining} records`)
}

/** `nextBytes` is the size of the record at `end`, if its length is complete. */
function wholeRecordsOf(
  bytes: Buffer,
  maxCount: number,
): { end: number; recordCount: number; nextBytes?: number } {
  const cursor = new VarintCursor(bytes, 0)
  let end = 0
  let recordCount = 0
  for (; end < bytes.length; recordCount++) {
    if (recordCount >= maxCount) throw new DecodeError('The batch exceeds its record count')
    const length = cursor.varint()
    if (cursor.failed && bytes.length - end < maxVarintBytes) break
    if (length <= 0) throw new DecodeError(`The length of a record must be > 0, got ${length}`)
    cursor.position += length
    if (cursor.position > bytes.length)
      return { end, recordCount, nextBytes: cursor.position - end }
    end = cursor.position
  }
  return { end, recordCount }
}

/** Compresses `chunks` as the payload of one batch. Beyond `maxBytes`, returns only its size. */
export async function compressChunks(
  type: CompressionType,
  chunks: AsyncIterable<Buffer>,
  maxBytes: number,
): Promise<Buffer[] | number> {
  const payload: Buffer[] = []
  let size = batchHeaderBytes
  for await (const chunk of compressedChunksOf(type, chunks)) {
    size += chunk.length
    // A native codec returns a view of a buffer that is as large as its input.
    if (size <= maxBytes) payload.push(Buffer.from(chunk))
  }
  return size > maxBytes ? size : payload
}

async function feed(stream: NodeJS.WritableStream, chunks: AsyncIterable<Buffer>): Promise<void> {
  for await (const chunk of chunks) await new Promise((resolve) => stream.write(chunk, resolve))
  stream.end()
}

async function* compressedChunksOf(
  type: CompressionType,
  chunks: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  const compressor = createCompressor(type)
  if (!('blocksOf' in compressor)) {
    // A failure destroys the stream, and so surfaces in the iteration.
    feed(compressor, chunks).catch((error: Error) => compressor.destroy(error))
    yield* compressor as AsyncIterable<Buffer>
    return
  }
  if (compressor.header !== undefined) yield compressor.header
  for await (const chunk of chunks) yield* compressor.blocksOf(chunk)
  if (compressor.trailer !== undefined) yield compressor.trailer
}
