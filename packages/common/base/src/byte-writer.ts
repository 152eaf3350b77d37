import { writeInt64BE } from './int64.ts'
import { zigzag, zigzag64 } from './varint.ts'

/** Below this size, copying is cheaper than emitting a separate chunk. */
const minReferenceBytes = 1024

/** A growable buffer with a cursor. Out-of-range values are caller bugs and throw RangeError. */
export class ByteWriter {
  #buffer: Buffer
  #position = 0
  /** Completed chunks. Used only when large values are written by reference. */
  readonly #chunks: Buffer[] = []
  #chunksBytes = 0
  #chunkStart = 0

  constructor(initialBytes = 256) {
    this.#buffer = Buffer.allocUnsafe(initialBytes)
  }

  /** Bytes written so far. */
  get position(): number {
    return this.#chunksBytes + this.#position - this.#chunkStart
  }

  /** Everything written so far as one buffer, valid until the next write. */
  finish(): Buffer {
    if (this.#chunks.length > 0) return Buffer.concat(this.finishChunks())
    return this.#buffer.subarray(0, this.#position)
  }

  /** Returns the output as chunks. Values written by reference are not copied. */
  finishChunks(): Buffer[] {
    this.#sealChunk()
    return this.#chunks
  }

  /**
   * Writes bytes without a copy when they are large: they must not change until the chunks are
   * sent.
   */
  reference(value: Buffer): void {
    if (value.length < minReferenceBytes) {
      this.bytes(value)
      return
    }
    this.#sealChunk()
    this.#chunks.push(value)
    this.#chunksBytes += value.length
  }

  int8(value: number): void {
    const position = this.#reserve(1)
    this.#buffer.writeInt8(value, position)
  }

  int16(value: number): void {
    const position = this.#reserve(2)
    this.#buffer.writeInt16BE(value, position)
  }

  uint16(value: number): void {
    const position = this.#reserve(2)
    this.#buffer.writeUInt16BE(value, position)
  }

  int32(value: number): void {
    const position = this.#reserve(4)
    this.#buffer.writeInt32BE(value, position)
  }

  uint32(value: number): void {
    const position = this.#reserve(4)
    this.#buffer.writeUInt32BE(value, position)
  }

  int64(value: bigint): void {
    const position = this.#reserve(8)
    writeInt64BE(this.#buffer, value, position)
  }

  float64(value: number): void {
    const position = this.#reserve(8)
    this.#buffer.writeDoubleBE(value, position)
  }

  unsignedVarint(value: number): void {
    let rest = value >>> 0
    while (rest > 0x7f) {
      this.#byte((rest & 0x7f) | 0x80)
      rest >>>= 7
    }
    this.#byte(rest)
  }

  varint(value: number): void {
    this.unsignedVarint(zigzag(value))
  }

  varlong(value: bigint): void {
    let rest = zigzag64(value)
    while (rest > 0x7fn) {
      this.#byte(Number(rest & 0x7fn) | 0x80)
      rest >>= 7n
    }
    this.#byte(Number(rest))
  }

  bytes(value: Uint8Array): void {
    const position = this.#reserve(value.length)
    this.#buffer.set(value, position)
  }

  /** Writes no length prefix; the caller writes `Buffer.byteLength(value)` first. */
  utf8(value: string): void {
    const size = Buffer.byteLength(value)
    const position = this.#reserve(size)
    this.#buffer.write(value, position, size, 'utf8')
  }

  /** Returns an empty writer for a size-prefixed section. */
  nested(): ByteWriter {
    return new ByteWriter(64)
  }

  #byte(value: number): void {
    const position = this.#reserve(1)
    this.#buffer[position] = value
  }

  #sealChunk(): void {
    if (this.#position === this.#chunkStart) return
    this.#chunks.push(this.#buffer.subarray(this.#chunkStart, this.#position))
    this.#chunksBytes += this.#position - this.#chunkStart
    this.#chunkStart = this.#position
  }

  /**
   * Reserves `size` bytes and returns their position. May reallocate, so call it before reading
   * `#buffer`.
   */
  #reserve(size: number): number {
    const start = this.#position
    if (start + size > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.#buffer.length * 2, start + size))
      this.#buffer.copy(larger, this.#chunkStart, this.#chunkStart, start)
      this.#buffer = larger
    }
    this.#position = start + size
    return start
  }
}
