import { readInt64BE } from './int64.ts'
import { unzigzag, unzigzag64 } from './varint.ts'

/** Malformed input. Indicates a fault of the sender, not a bug in the reader. */
export class DecodeError extends Error {
  override readonly name = 'DecodeError'
  readonly code = 'DECODE_ERROR'
}

/**
 * A bounds-checked cursor over bytes. Every method throws {@link DecodeError} instead of reading
 * past the end.
 */
export class ByteReader {
  readonly buffer: Buffer
  readonly end: number
  position: number

  constructor(buffer: Buffer, position = 0, end: number = buffer.length) {
    this.buffer = buffer
    this.position = position
    this.end = end
  }

  get remaining(): number {
    return this.end - this.position
  }

  /** Advances by `size` bytes and returns the previous position. */
  advance(size: number): number {
    const start = this.position
    if (size < 0 || size > this.end - start) {
      throw new DecodeError(`Cannot read ${size} bytes: ${this.end - start} remain`)
    }
    this.position = start + size
    return start
  }

  int8(): number {
    return this.buffer.readInt8(this.advance(1))
  }

  int16(): number {
    return this.buffer.readInt16BE(this.advance(2))
  }

  uint16(): number {
    return this.buffer.readUInt16BE(this.advance(2))
  }

  int32(): number {
    return this.buffer.readInt32BE(this.advance(4))
  }

  uint32(): number {
    return this.buffer.readUInt32BE(this.advance(4))
  }

  int64(): bigint {
    return readInt64BE(this.buffer, this.advance(8))
  }

  float64(): number {
    return this.buffer.readDoubleBE(this.advance(8))
  }

  unsignedVarint(): number {
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.buffer[this.advance(1)] as number
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) {
        if (shift === 28 && byte > 0x0f) break
        return value >>> 0
      }
    }
    throw new DecodeError(`Varint ending at position ${this.position} exceeds 32 bits`)
  }

  varint(): number {
    return unzigzag(this.unsignedVarint())
  }

  varlong(): bigint {
    // Fast path: most values are small, and numbers are cheaper than bigints.
    let low = 0
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.buffer[this.advance(1)] as number
      low |= (byte & 0x7f) << shift
      if (byte < 0x80) return BigInt(unzigzag(low))
    }
    let value = BigInt(low)
    for (let shift = 28n; shift < 70n; shift += 7n) {
      const byte = this.buffer[this.advance(1)] as number
      value |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) {
        if (shift === 63n && byte > 1) break
        return unzigzag64(value)
      }
    }
    throw new DecodeError(`Varlong ending at position ${this.position} exceeds 64 bits`)
  }

  /** Returns a zero-copy view of the next `size` bytes, which retains the underlying buffer. */
  bytes(size: number): Buffer {
    const start = this.advance(size)
    return this.buffer.subarray(start, start + size)
  }

  utf8(size: number): string {
    const start = this.advance(size)
    return this.buffer.toString('utf8', start, start + size)
  }
}
