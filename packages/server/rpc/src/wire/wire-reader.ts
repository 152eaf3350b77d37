/**
 * Protobuf wire format reader. Every method throws {@link DecodeError} instead of reading past the
 * end.
 */
import { isUtf8 } from 'node:buffer'
import { DecodeError } from '@naru/base'

export const wireTypes = { varint: 0, fixed64: 1, delimited: 2, fixed32: 5 } as const

export class WireReader {
  readonly buffer: Buffer
  position = 0
  /** End position of the current message. */
  end: number
  /** The last varint read: bits 0-27, 28-55 and 56-63. */
  #low = 0
  #middle = 0
  #high = 0
  #hasContinuation = false
  #varints = 0
  readonly #maxVarints: number

  /** Every tag, length and number is a varint, so `maxVarints` bounds the cost of decoding. */
  constructor(buffer: Buffer, maxVarints = Number.POSITIVE_INFINITY) {
    this.#maxVarints = maxVarints
    this.buffer = buffer
    this.end = buffer.length
  }

  /** Reads a tag or a length, which must be below 2^32. */
  uint32(): number {
    // Tags and most lengths take one byte. This much is small enough for V8 to inline.
    const first = this.position < this.end ? (this.buffer[this.position] as number) : 0x80
    if (first >= 0x80 || this.#varints >= this.#maxVarints) return this.#longUint32()
    this.#varints++
    this.position++
    return first
  }

  #longUint32(): number {
    this.#varint()
    if (this.#high !== 0 || this.#middle > 0xf)
      throw new DecodeError(`Tag or length ending at position ${this.position} exceeds 32 bits`)
    return (this.#low | (this.#middle << 28)) >>> 0
  }

  int32(): number {
    this.#varint()
    return this.#low | (this.#middle << 28)
  }

  int64(): bigint {
    this.#varint()
    if (this.#high === 0 && this.#middle < 1 << 25) {
      return BigInt(this.#middle * 0x1000_0000 + this.#low)
    }
    const upper = (BigInt(this.#high) << 28n) | BigInt(this.#middle)
    return BigInt.asIntN(64, (upper << 28n) | BigInt(this.#low))
  }

  text(): string {
    const size = this.uint32()
    const from = this.#advance(size)
    const text = this.buffer.toString('utf8', from, from + size)
    // U+FFFD is either a replacement for invalid UTF-8 or a literal character.
    if (text.includes('\ufffd') && !isUtf8(this.buffer.subarray(from, from + size))) {
      throw new DecodeError(`String at position ${from} is not valid UTF-8`)
    }
    return text
  }

  /** Returns a view, not a copy. */
  bytes(): Buffer {
    return this.buffer.subarray(this.range(), this.position)
  }

  /** Passes length-prefixed bytes, and returns their start. They end at `position`. */
  range(): number {
    return this.#advance(this.uint32())
  }

  /** Reads a length prefix and limits `read` to that many bytes. */
  delimited<T>(read: () => T): T {
    const size = this.uint32()
    const from = this.#advance(size)
    const outerEnd = this.end
    this.position = from
    this.end = from + size
    const value = read()
    this.end = outerEnd
    return value
  }

  /** Skips an unknown field. */
  skip(tag: number): void {
    const wireType = tag & 7
    if (tag < 8) throw new DecodeError('Field number must be >= 1, got 0')
    if (wireType === wireTypes.varint) this.#varint()
    else if (wireType === wireTypes.fixed64) this.#advance(8)
    else if (wireType === wireTypes.delimited) this.#advance(this.uint32())
    else if (wireType === wireTypes.fixed32) this.#advance(4)
    else throw new DecodeError(`Unsupported wire type ${wireType}`)
  }

  #varint(): void {
    if (++this.#varints > this.#maxVarints)
      throw new DecodeError(`Message must have at most ${this.#maxVarints} varints`)
    this.#low = this.#septets(4)
    this.#middle = this.#hasContinuation ? this.#septets(4) : 0
    this.#high = this.#hasContinuation ? this.#septets(2) & 0xff : 0
    if (this.#hasContinuation)
      throw new DecodeError(`Varint at position ${this.position - 10} exceeds 10 bytes`)
  }

  /** Reads up to `count` 7-bit groups of a varint. */
  #septets(count: number): number {
    let value = 0
    this.#hasContinuation = true
    for (let index = 0; index < count && this.#hasContinuation; index++) {
      const byte = this.buffer[this.#advance(1)] as number
      value |= (byte & 0x7f) << (7 * index)
      this.#hasContinuation = byte > 0x7f
    }
    return value
  }

  #advance(size: number): number {
    const from = this.position
    if (size > this.end - from) {
      throw new DecodeError(`Cannot read ${size} bytes: ${this.end - from} remain`)
    }
    this.position = from + size
    return from
  }
}
