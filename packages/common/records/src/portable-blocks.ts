/**
 * The block formats of Snappy (format_description.txt) and LZ4 (lz4_Block_format.md), for use
 * without the addons. Both are sequences of literals and copies of earlier output. The JavaScript
 * libraries for them return zeros for a truncated block instead of failing.
 */
import { ByteReader, DecodeError } from '@naru/base'

/** A position in a block fits into 16 bits, so every match is within both formats' reach. */
const maxInputBytes = 64 << 10
const minMatchBytes = 4
/** An LZ4 block must end with 5 literals, and no match may start in its last 12 bytes. */
const lastLiterals = 5
const lastMatchMargin = 12
const hashBits = 13
/** A loop copies fewer bytes faster than a call into the runtime does. */
const minBulkCopyBytes = 48

/** `input` must have at most 64 KiB. */
export function compressSnappyBlock(input: Buffer): Buffer {
  const output = new Output(maxCompressedBytes(input))
  let size = input.length
  for (; size >= 0x80; size >>>= 7) output.byte(size | 0x80)
  output.byte(size)
  findMatches(input, (start, literals, distance, length) => {
    if (literals > 60) {
      output.byte(61 << 2)
      output.uint16(literals - 1)
    } else if (literals > 0) output.byte((literals - 1) << 2)
    output.literals(input, start, literals)
    for (let remaining = length; remaining > 0; remaining -= 64) {
      output.byte(((Math.min(remaining, 64) - 1) << 2) | 2)
      output.uint16(distance)
    }
  })
  return output.written()
}

/** The caller must have checked the length that the block declares. Throws DecodeError. */
export function decompressSnappyBlock(block: Buffer): Buffer {
  const reader = new ByteReader(block)
  const size = reader.unsignedVarint()
  const output = new Output(size)
  const read = (bytes: number) => block.readUIntLE(reader.advance(bytes), bytes)
  while (reader.remaining > 0) {
    const tag = block[reader.advance(1)] as number
    const type = tag & 3
    const upper = tag >>> 2
    if (type === 0) {
      const length = (upper < 60 ? upper : read(upper - 59)) + 1
      output.literals(block, reader.advance(length), length)
    } else if (type === 1) output.copy(((upper >>> 3) << 8) | read(1), (upper & 7) + 4)
    else output.copy(read(type === 2 ? 2 : 4), upper + 1)
  }
  const bytes = output.written()
  if (bytes.length === size) return bytes
  throw new DecodeError(`A Snappy block must hold ${size} bytes, got ${bytes.length}`)
}

/** `input` must have at most 64 KiB. */
export function compressLz4Block(input: Buffer): Buffer {
  const output = new Output(maxCompressedBytes(input))
  const extend = (length: number) => {
    for (let rest = length - 15; rest >= 0; rest -= 255) output.byte(Math.min(rest, 255))
  }
  findMatches(input, (start, literals, distance, length) => {
    const extra = Math.max(length - minMatchBytes, 0)
    output.byte((Math.min(literals, 15) << 4) | Math.min(extra, 15))
    extend(literals)
    output.literals(input, start, literals)
    if (length === 0) return
    output.uint16(distance)
    extend(extra)
  })
  return output.written()
}

/**
 * Adds up the lengths in an LZ4 block, which does not declare its size. The result is exact for a
 * valid block, and at most 255 times the length of any other.
 */
export function lz4BlockSize(block: Buffer): number {
  return measureLz4Block(block).size
}

/**
 * Throws DecodeError if the end of an LZ4 block breaks a rule that liblz4, and so Kafka's Java
 * client, enforces. The margin of the last match applies to the end of the decoder's buffer, which
 * has `maxBytes`. Some encoders rely on that, and keep a smaller one in a block that is not full.
 */
export function checkLz4BlockEnd(block: Buffer, maxBytes: number): void {
  const { size, lastMatchStart, lastMatchEnd } = measureLz4Block(block)
  if (lastMatchEnd === 0) return
  const literals = size - lastMatchEnd
  if (literals < lastLiterals)
    throw new DecodeError(`An LZ4 block must end with ${lastLiterals} literals, got ${literals}`)
  const limit = maxBytes - lastMatchMargin
  if (lastMatchStart > limit)
    throw new DecodeError(`An LZ4 match must start at byte <= ${limit}, got ${lastMatchStart}`)
}

/** The results are positions in the output. Without a match, its start and its end are zero. */
function measureLz4Block(block: Buffer) {
  const end = block.length
  let lastMatchStart = 0
  let lastMatchEnd = 0
  let position = 0
  while (position < end) {
    const token = block[position++] as number
    let literals = token >>> 4
    for (let byte = literals === 15 ? 255 : 0; byte === 255 && position < end; literals += byte) {
      byte = block[position++] as number
    }
    // The last sequence has no match. In the others, its distance takes two bytes.
    position += literals + 2
    if (position > end) return { size: lastMatchEnd + literals, lastMatchStart, lastMatchEnd }
    let match = token & 15
    for (let byte = match === 15 ? 255 : 0; byte === 255 && position < end; match += byte) {
      byte = block[position++] as number
    }
    lastMatchStart = lastMatchEnd + literals
    lastMatchEnd = lastMatchStart + match + minMatchBytes
  }
  return { size: lastMatchEnd, lastMatchStart, lastMatchEnd }
}

/** `window` is the output that precedes a linked block. Throws DecodeError. */
export function decompressLz4Block(block: Buffer, maxBytes: number, window: Buffer): Buffer {
  const reader = new ByteReader(block)
  const output = new Output(window.length + maxBytes)
  output.literals(window, 0, window.length)
  const readLength = (nibble: number) => {
    let length = nibble
    for (let byte = nibble === 15 ? 255 : 0; byte === 255; length += byte) {
      byte = block[reader.advance(1)] as number
    }
    return length
  }
  for (;;) {
    const token = block[reader.advance(1)] as number
    const literals = readLength(token >>> 4)
    output.literals(block, reader.advance(literals), literals)
    // Memory budgets count the whole backing store of a view.
    if (reader.remaining === 0) return Buffer.from(output.written().subarray(window.length))
    output.copy(block.readUInt16LE(reader.advance(2)), readLength(token & 15) + minMatchBytes)
  }
}

/** A match saves at least one byte, and the literals before it cost at most 1 in 60 more. */
const maxCompressedBytes = ({ length }: Buffer) => length + (length >>> 4) + 16

/** Greedy LZ77. Reports each match with the literals before it, and last the remaining literals. */
function findMatches(
  input: Buffer,
  emit: (start: number, literals: number, distance: number, length: number) => void,
): void {
  if (input.length > maxInputBytes) {
    throw new RangeError(`A block must have at most ${maxInputBytes} bytes, got ${input.length}`)
  }
  const view = new DataView(input.buffer, input.byteOffset, input.length)
  const positions = new Uint16Array(1 << hashBits)
  const end = input.length - lastLiterals
  let start = 0
  for (let position = 1; position < input.length - lastMatchMargin;) {
    const word = view.getInt32(position, true)
    const hash = Math.imul(word, 0x9e3779b1) >>> (32 - hashBits)
    const candidate = positions[hash] as number
    positions[hash] = position
    if (view.getInt32(candidate, true) !== word) {
      // Steps grow in data that does not compress.
      position += 1 + ((position - start) >>> 6)
      continue
    }
    let length = minMatchBytes
    while (position + length < end && input[candidate + length] === input[position + length]) {
      length++
    }
    emit(start, position - start, position - candidate, length)
    position += length
    start = position
  }
  emit(start, input.length - start, 0, 0)
}

class Output {
  readonly #bytes: Buffer
  #size = 0

  constructor(capacity: number) {
    this.#bytes = Buffer.allocUnsafe(capacity)
  }

  byte(value: number): void {
    this.#bytes[this.#reserve(1)] = value
  }

  uint16(value: number): void {
    this.byte(value)
    this.byte(value >>> 8)
  }

  literals(source: Buffer, start: number, length: number): void {
    const bytes = this.#bytes
    const at = this.#reserve(length)
    if (length >= minBulkCopyBytes) source.copy(bytes, at, start, start + length)
    else for (let i = 0; i < length; i++) bytes[at + i] = source[start + i] as number
  }

  /** The source may overlap the destination, which repeats it. */
  copy(distance: number, length: number): void {
    if (distance === 0 || distance > this.#size) {
      throw new DecodeError(`A match distance must be from 1 to ${this.#size}, got ${distance}`)
    }
    const bytes = this.#bytes
    const at = this.#reserve(length)
    for (let i = at; i < at + length; i++) bytes[i] = bytes[i - distance] as number
  }

  written(): Buffer {
    return this.#bytes.subarray(0, this.#size)
  }

  #reserve(length: number): number {
    const at = this.#size
    this.#size += length
    if (this.#size <= this.#bytes.length) return at
    throw new DecodeError(`A block must hold at most ${this.#bytes.length} bytes`)
  }
}
