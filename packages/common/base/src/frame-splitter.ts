import { DecodeError } from './byte-reader.ts'

/** Size of the int32 length prefix. */
const lengthBytes = 4
/** Smaller parts are merged: a buffer for each trickled byte would cost hundreds of bytes. */
const minPartBytes = 1 << 10

/**
 * Splits a byte stream into frames, each a header ending in an int32 length followed by that many
 * bytes. A frame within one chunk is returned as a view. Other frames are concatenated once
 * complete, so a length prefix alone allocates nothing.
 */
export class FrameSplitter {
  /** Applies to the frames whose header has not been read yet. */
  maxBytes: number
  readonly #headerBytes: number
  /** Received parts of the incomplete frame. */
  #parts: Buffer[] = []
  /** Backing buffer of the last part while small parts are being coalesced. */
  #coalesceBuffer: Buffer | undefined
  #pendingBytes = 0
  /** Size of the current frame including its header. Undefined until the header is read. */
  #frameBytes: number | undefined

  constructor(maxBytes: number, headerBytes = lengthBytes) {
    this.maxBytes = maxBytes
    this.#headerBytes = headerBytes
  }

  /** Buffered bytes of the incomplete frame. */
  get pendingBytes(): number {
    return this.#pendingBytes
  }

  /** The declared length of the incomplete frame; 0 until its header has arrived. */
  get pendingLength(): number {
    return (this.#frameBytes ?? this.#headerBytes) - this.#headerBytes
  }

  /** The first `bytes` of the incomplete frame, after its header. */
  peek(bytes: number): Buffer {
    return Buffer.concat(this.#parts, this.#headerBytes + bytes).subarray(this.#headerBytes)
  }

  /** Discards the incomplete frame. */
  clear(): void {
    this.#parts = []
    this.#coalesceBuffer = undefined
    this.#pendingBytes = 0
    this.#frameBytes = undefined
  }

  /**
   * Yields the frames that `chunk` completes. Throws DecodeError on reaching a negative or
   * oversized length.
   */
  *push(chunk: Buffer): Generator<Buffer> {
    let position = 0
    while (position < chunk.length) {
      this.#frameBytes ??= this.#readHeader(chunk, position)
      const end = position + (this.#frameBytes ?? this.#headerBytes) - this.#pendingBytes
      if (end > chunk.length) {
        this.#bufferPart(position === 0 ? chunk : chunk.subarray(position))
        return
      }
      this.#frameBytes = undefined
      yield this.#pendingBytes === 0
        ? chunk.subarray(position + this.#headerBytes, end)
        : this.#join(chunk.subarray(0, end))
      position = end
    }
  }

  /**
   * Returns the size of the next frame including its header, or undefined if the header is
   * incomplete.
   */
  #readHeader(chunk: Buffer, position: number): number | undefined {
    const headerBytes = this.#headerBytes
    if (this.#pendingBytes + chunk.length - position < headerBytes) return undefined
    const bytes =
      this.#pendingBytes === 0 ? chunk : Buffer.concat([...this.#parts, chunk], headerBytes)
    const length = bytes.readInt32BE(position + headerBytes - lengthBytes)
    if (length < 0 || length > this.maxBytes) {
      throw new DecodeError(
        `Frame length must be between 0 and ${this.maxBytes} bytes, got ${length}`,
      )
    }
    return headerBytes + length
  }

  #bufferPart(part: Buffer): void {
    this.#pendingBytes += part.length
    const last = this.#parts.at(-1)
    if (last === undefined || last.length + part.length > minPartBytes) {
      this.#parts.push(part)
      this.#coalesceBuffer = undefined
      return
    }
    if (this.#coalesceBuffer === undefined) {
      this.#coalesceBuffer = Buffer.allocUnsafeSlow(minPartBytes)
      last.copy(this.#coalesceBuffer)
    }
    part.copy(this.#coalesceBuffer, last.length)
    this.#parts[this.#parts.length - 1] = this.#coalesceBuffer.subarray(
      0,
      last.length + part.length,
    )
  }

  #join(last: Buffer): Buffer {
    const frame = Buffer.concat([...this.#parts, last])
    this.clear()
    return frame.subarray(this.#headerBytes)
  }
}
