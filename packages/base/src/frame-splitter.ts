import { DecodeError } from './byte-reader.ts'

/** Of an int32. */
const lengthBytes = 4
/** Smaller parts are merged: a buffer for each trickled byte would cost hundreds of bytes. */
const minPartBytes = 1 << 10

/**
 * Cuts a byte stream into frames: a head that ends with an int32 length, then that many bytes. A frame that lies in one chunk is a view of it;
 * any other is joined once, when all of it has arrived, so a length alone allocates nothing.
 */
export class FrameSplitter {
  readonly #maxBytes: number
  readonly #headBytes: number
  /** Of the frame that has not arrived whole. */
  #parts: Buffer[] = []
  /** The memory of the last part, if small parts are being gathered in it. */
  #gathered: Buffer | undefined
  #pendingBytes = 0
  /** Its size with the head. Undefined while it has not been read. */
  #wholeBytes: number | undefined

  constructor(maxBytes: number, headBytes = lengthBytes) {
    this.#maxBytes = maxBytes
    this.#headBytes = headBytes
  }

  /** Bytes of the frame that has not arrived whole. */
  get pendingBytes(): number {
    return this.#pendingBytes
  }

  /** The announced length of the incomplete frame; 0 until its head has arrived. */
  get pendingLength(): number {
    return (this.#wholeBytes ?? this.#headBytes) - this.#headBytes
  }

  /** The first `bytes` of the incomplete frame, after its head. */
  peek(bytes: number): Buffer {
    return Buffer.concat(this.#parts, this.#headBytes + bytes).subarray(this.#headBytes)
  }

  /** Discards the incomplete frame. */
  clear(): void {
    this.#parts = []
    this.#gathered = undefined
    this.#pendingBytes = 0
    this.#wholeBytes = undefined
  }

  /** The frames that `chunk` completes. Throws DecodeError where a length is negative or too large, after the frames before it. */
  *push(chunk: Buffer): Generator<Buffer> {
    let at = 0
    while (at < chunk.length) {
      this.#wholeBytes ??= this.#readHead(chunk, at)
      const to = at + (this.#wholeBytes ?? this.#headBytes) - this.#pendingBytes
      if (to > chunk.length) {
        this.#keep(at === 0 ? chunk : chunk.subarray(at))
        return
      }
      this.#wholeBytes = undefined
      yield this.#pendingBytes === 0
        ? chunk.subarray(at + this.#headBytes, to)
        : this.#join(chunk.subarray(0, to))
      at = to
    }
  }

  /** The size of the next frame with its head. Undefined while a part of the head is missing. */
  #readHead(chunk: Buffer, at: number): number | undefined {
    const headBytes = this.#headBytes
    if (this.#pendingBytes + chunk.length - at < headBytes) return undefined
    const bytes =
      this.#pendingBytes === 0 ? chunk : Buffer.concat([...this.#parts, chunk], headBytes)
    const length = bytes.readInt32BE(at + headBytes - lengthBytes)
    if (length < 0 || length > this.#maxBytes) {
      throw new DecodeError(`Frame of ${length} bytes: at most ${this.#maxBytes} are taken`)
    }
    return headBytes + length
  }

  #keep(part: Buffer): void {
    this.#pendingBytes += part.length
    const last = this.#parts.at(-1)
    if (last === undefined || last.length + part.length > minPartBytes) {
      this.#parts.push(part)
      this.#gathered = undefined
      return
    }
    if (this.#gathered === undefined) {
      this.#gathered = Buffer.allocUnsafeSlow(minPartBytes)
      last.copy(this.#gathered)
    }
    part.copy(this.#gathered, last.length)
    this.#parts[this.#parts.length - 1] = this.#gathered.subarray(0, last.length + part.length)
  }

  #join(last: Buffer): Buffer {
    const whole = Buffer.concat([...this.#parts, last])
    this.clear()
    return whole.subarray(this.#headBytes)
  }
}
