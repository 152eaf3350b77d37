import type { File } from '@naru/base'
import { roundBytesLimit } from './journal-round.ts'

const chunksPerFile = 4
/** Bounds memory use, because the journal file size is configurable. */
const maxChunkBytes = 16 << 20

/**
 * A double-buffered read window over journal files. The next chunk is prefetched while the current
 * one is replayed. The two buffers are reused, because allocating one per chunk costs more than the
 * read.
 */
export class JournalWindow {
  readonly #beforeReuse: () => Promise<void>
  readonly #chunkBytes: number
  #current: Chunk
  #next: Chunk
  /** Settles when `#next` has been filled. */
  #prefetch: Promise<void> = Promise.resolve()

  /** Buffers returned by `read` stay valid until the next `beforeReuse` call completes. */
  constructor(maxFileBytes: number, beforeReuse: () => Promise<void>) {
    this.#beforeReuse = beforeReuse
    this.#chunkBytes = Math.min(Math.ceil(maxFileBytes / chunksPerFile), maxChunkBytes)
    const bufferBytes = Math.min(maxFileBytes, roundBytesLimit) + this.#chunkBytes
    this.#current = new Chunk(bufferBytes)
    this.#next = new Chunk(bufferBytes)
  }

  /**
   * Returns `bytes` bytes at `position`, or fewer at EOF. `readAheadBytes` limits the read-ahead
   * and disables prefetching.
   */
  async read(
    file: File,
    position: number,
    { bytes, readAheadBytes }: { bytes: number; readAheadBytes?: number | undefined },
  ): Promise<Buffer> {
    if (!this.#current.contains(file, position, bytes)) {
      await this.#beforeReuse()
      await this.#prefetch
      if (this.#next.prepend(this.#current, position)) {
        ;[this.#current, this.#next] = [this.#next, this.#current]
      }
      if (!this.#current.contains(file, position, bytes)) {
        const readBytes = Math.min(readAheadBytes ?? this.#chunkBytes, this.#chunkBytes)
        await this.#current.fill(file, position, Math.max(bytes, readBytes))
      }
      if (readAheadBytes === undefined) this.#readAhead(file)
    }
    return this.#current.slice(position, bytes)
  }

  /** Resolves when no prefetch is in flight. */
  async waitForIdle(): Promise<void> {
    await this.#prefetch.catch(() => {})
  }

  #readAhead(file: File): void {
    this.#prefetch = this.#next.fill(file, this.#current.endPosition, this.#chunkBytes)
    // The next read rethrows the error.
    this.#prefetch.catch(() => {})
  }
}

class Chunk {
  readonly #buffer: Buffer
  #file: File | undefined
  /** Position of the chunk's first byte in the file; `#start` is its position in the buffer. */
  #position = 0
  #start = 0
  #lengthBytes = 0

  constructor(bufferBytes: number) {
    this.#buffer = Buffer.allocUnsafeSlow(bufferBytes)
  }

  get endPosition(): number {
    return this.#position + this.#lengthBytes
  }

  contains(file: File, position: number, bytes: number): boolean {
    return file === this.#file && position >= this.#position && position + bytes <= this.endPosition
  }

  slice(position: number, bytes: number): Buffer {
    const from = this.#start + position - this.#position
    return this.#buffer.subarray(from, Math.min(from + bytes, this.#start + this.#lengthBytes))
  }

  /** Reads into the end of the buffer, leaving space for `prepend`. */
  async fill(file: File, position: number, bytes: number): Promise<void> {
    this.#file = undefined
    this.#start = this.#buffer.length - bytes
    this.#lengthBytes = await file.read(this.#buffer.subarray(this.#start), position)
    this.#position = position
    this.#file = file
  }

  /**
   * Prepends the bytes of `previous` from `position` onward. Returns false unless they are adjacent
   * and fit.
   */
  prepend(previous: Chunk, position: number): boolean {
    const isAdjacent =
      this.#file !== undefined &&
      this.#file === previous.#file &&
      this.#position === previous.endPosition
    const remainingBytes = previous.endPosition - position
    const isInRange = position >= previous.#position && remainingBytes >= 0
    if (!isAdjacent || !isInRange || remainingBytes > this.#start) return false
    this.#start -= remainingBytes
    this.#buffer.set(previous.slice(position, remainingBytes), this.#start)
    this.#position = position
    this.#lengthBytes += remainingBytes
    return true
  }
}
