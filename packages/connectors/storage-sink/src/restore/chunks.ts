/** Reads a file as a stream of bounded chunks. */
import { pipeline, Readable, type Transform } from 'node:stream'
import { createGunzip, createZstdDecompress } from 'node:zlib'
import type { RangeSource, StoredFile } from './file-source.ts'

export type Chunks = AsyncIterable<Buffer>

/** The most memory that one record, Avro block or Parquet footer may take. */
export const maxBlockBytes = 64 << 20

const rangeBytes = 2 << 20

/** Uses ranged reads, so that a file which waits for its turn holds no connection. */
export async function* chunksOf(source: RangeSource, file: StoredFile): Chunks {
  for (let start = 0; start < file.size; start += rangeBytes)
    yield await source.readRange(file, start, Math.min(start + rangeBytes, file.size))
}

/** Decompresses a file if its extension names a compression. */
export function decompressed(path: string, chunks: Chunks): Chunks {
  const through = (input: Chunks, transform: Transform) =>
    pipeline(Readable.from(input, { highWaterMark: 1 }), transform, () => {})
  if (path.endsWith('.gz')) return through(chunks, createGunzip())
  return path.endsWith('.zst') ? through(zstdPieces(chunks), createZstdDecompress()) : chunks
}

export class ChunkReader {
  readonly #chunks: AsyncIterator<Buffer>
  #buffered: Buffer = Buffer.alloc(0)

  constructor(chunks: Chunks) {
    this.#chunks = chunks[Symbol.asyncIterator]()
  }

  /** The next `size` bytes, or as many as remain, without consuming them. */
  async peek(size: number): Promise<Buffer> {
    if (size < 0 || size > maxBlockBytes)
      throw new RangeError(`a block must have 0 to ${maxBlockBytes} bytes, got ${size}`)
    const parts = [this.#buffered]
    for (let length = this.#buffered.length; length < size;) {
      const { done, value } = await this.#chunks.next()
      if (done) break
      parts.push(value)
      length += value.length
    }
    if (parts.length > 1) this.#buffered = Buffer.concat(parts)
    return this.#buffered.subarray(0, size)
  }

  async take(size: number): Promise<Buffer> {
    const bytes = await this.peek(size)
    if (bytes.length < size) throw new RangeError('the file is truncated')
    this.#buffered = this.#buffered.subarray(size)
    return bytes
  }

  async hasMore(): Promise<boolean> {
    return (await this.peek(1)).length > 0
  }
}

/**
 * Cuts a zstd file so that every frame ends with a chunk (RFC 8878 §3.1). Node's decompressor
 * silently drops what follows a frame in the same chunk.
 */
async function* zstdPieces(chunks: Chunks): Chunks {
  const reader = new ChunkReader(chunks)
  while (await reader.hasMore()) {
    const start = await reader.take(5)
    if (start.readUInt32LE() !== 0xfd2fb528) throw new RangeError('expected a zstd frame')
    const descriptor = start.readUInt8(4)
    const isSingleSegment = (descriptor >> 5) & 1
    const contentSizeBytes = descriptor >> 6 === 0 ? isSingleSegment : 1 << (descriptor >> 6)
    const dictionaryIdBytes = (1 << (descriptor & 3)) >> 1
    yield start
    yield await reader.take(1 - isSingleSegment + dictionaryIdBytes + contentSizeBytes)
    for (let isLast = false; !isLast;) {
      const header = await reader.take(3)
      const bits = header.readUIntLE(0, 3)
      const isRepeatedByte = ((bits >> 1) & 3) === 1
      isLast = (bits & 1) === 1
      const checksumBytes = isLast ? descriptor & 4 : 0
      const content = await reader.take((isRepeatedByte ? 1 : bits >> 3) + checksumBytes)
      yield Buffer.concat([header, content])
    }
  }
}

/** Yields what precedes each separator, and a last piece if it is not empty. */
export async function* split(chunks: Chunks, separator: Buffer): Chunks {
  let parts: Buffer[] = []
  let length = 0
  // Held back, because a separator may continue in the next chunk.
  let tail: Buffer = Buffer.alloc(0)
  for await (const next of chunks) {
    let chunk = tail.length === 0 ? next : Buffer.concat([tail, next])
    for (let end = chunk.indexOf(separator); end >= 0; end = chunk.indexOf(separator)) {
      yield Buffer.concat([...parts, chunk.subarray(0, end)])
      parts = []
      length = 0
      chunk = chunk.subarray(end + separator.length)
    }
    const kept = Math.max(chunk.length - separator.length + 1, 0)
    parts.push(chunk.subarray(0, kept))
    length += kept
    tail = chunk.subarray(kept)
    if (length > maxBlockBytes) throw new RangeError(`a record exceeds ${maxBlockBytes} bytes`)
  }
  if (length + tail.length > 0) yield Buffer.concat([...parts, tail])
}
