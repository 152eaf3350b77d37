import { type ByteReader, DecodeError } from '@naru/base'

/** The records may be valid, but decompressing them exceeds the caller's limit. */
export class DecompressionLimitError extends DecodeError {
  constructor(maxBytes: number, subject = 'Decompressing the records') {
    super(`${subject} exceeds the limit of ${maxBytes} bytes`)
  }
}

/** A part of a compressed payload, such as a frame or block. Parts are decompressed in order. */
export interface CompressedPart {
  /** May stop with DecompressionLimitError once the output exceeds `maxBytes`. */
  decompress(maxBytes: number): Buffer
  /** For parts whose output has no bound: decompresses in chunks, on the thread pool. */
  stream?(): AsyncIterable<Buffer>
  /** How much of its output `stream` keeps, where that can be large. */
  readonly windowBytes?: number
}

/** A format whose blocks are compressed independently of each other. */
export interface BlockFormat {
  readonly header?: Buffer
  blocksOf(bytes: Buffer): Iterable<Buffer>
  readonly trailer?: Buffer
}

export type Compressor = (NodeJS.ReadWriteStream & { destroy(error: Error): void }) | BlockFormat

export interface Codec {
  split(bytes: Buffer): Iterable<CompressedPart>
  /**
   * Throws DecodeError for a payload that `split` reads, but that a broker must not accept. A batch
   * is stored as it was sent, so one that Kafka's Java client cannot decompress would stop every
   * Java consumer at its offset.
   */
  checkFraming?(bytes: Buffer): void
  compress(bytes: Buffer): Buffer
  /** Writes a single frame, since not every client reads more than one. */
  createCompressor(): Compressor
}

/** Consumes the little-endian magic number of a frame. Throws DecodeError on a mismatch. */
export function readMagic(reader: ByteReader, format: string, expected: number): void {
  const magic = reader.buffer.readUInt32LE(reader.advance(4))
  if (magic === expected) return
  throw new DecodeError(
    `${format} frame magic must be 0x${expected.toString(16)}, got 0x${magic.toString(16)}`,
  )
}

/** Skips a frame of user data, if one is next. zstd and LZ4 share its format (RFC 8878 §3.1.2). */
export function skipSkippableFrame(reader: ByteReader): boolean {
  const { buffer, position, remaining } = reader
  if (remaining < 8 || buffer.readUInt32LE(position) >>> 4 !== 0x184d2a5) return false
  reader.advance(8 + buffer.readUInt32LE(position + 4))
  return true
}

export function* slicesOf(bytes: Buffer, sliceBytes: number): Generator<Buffer> {
  for (let position = 0; position < bytes.length; position += sliceBytes)
    yield bytes.subarray(position, position + sliceBytes)
}
