/**
 * The codecs that Node provides. Node writes their output into chunks, of 16 KiB by default, and
 * then concatenates those. One chunk that is large enough saves that copy, and can be taken away
 * from Node afterwards.
 */

import zlib from 'node:zlib'
import { type Codec, type CompressedPart, DecompressionLimitError } from './codec.ts'
import { checkZstdFraming, zstdFrames } from './zstd-frame.ts'

const streamOptions = { chunkSize: 256 << 10 }
const maxConcatenatedBytes = 16 << 20
/** A payload that overstates its size gets a chunk of at most this multiple of its length. */
const maxTrustedRatio = 32
/** Assumed for a payload that does not declare its size. JSON shrinks about sixfold. */
const typicalRatio = 8

export const gzipCodec: Codec = {
  // zlib reads concatenated members by itself.
  split: (bytes) => [zlibPart(bytes, gzipContentBytes(bytes), zlib.gunzipSync, zlib.createGunzip)],
  compress(bytes) {
    // zlib clears its tables for every stream, which a small input would not fill.
    // A match reaches 262 bytes less far than the window is long.
    const windowBits = Math.min(Math.ceil(Math.log2(bytes.length + 262)), 15)
    const memLevel = Math.min(windowBits - 6, 8)
    return inOneChunk(bytes.length >>> 2, (chunkSize) =>
      zlib.gzipSync(bytes, { windowBits, memLevel, chunkSize }),
    )
  },
  createCompressor: () => zlib.createGzip(),
}

export const zstdCodec: Codec = {
  // Node stops after the first frame, and does not notice a truncated one.
  *split(bytes) {
    for (const { bytes: frame, contentBytes, windowBytes } of zstdFrames(bytes)) {
      const expectedBytes = contentBytes ?? frame.length * typicalRatio
      const { zstdDecompressSync, createZstdDecompress } = zlib
      const { decompress, stream } = zlibPart(
        frame,
        expectedBytes,
        zstdDecompressSync,
        createZstdDecompress,
      )
      yield { decompress, stream, windowBytes }
    }
  },
  checkFraming: checkZstdFraming,
  compress(bytes) {
    return inOneChunk(bytes.length >>> 2, (chunkSize) =>
      zlib.zstdCompressSync(bytes, { chunkSize }),
    )
  },
  createCompressor: () => zlib.createZstdCompress(),
}

/**
 * Runs a synchronous call of `node:zlib`, and moves its output out of Node's reach.
 *
 * Each call creates a stream, which refers to its last chunk, and which only a full garbage
 * collection frees. A broker that validates 7 MB of records per second would thus pile up dead
 * chunks, and stop for a full collection every few seconds. A transfer leaves the stream with an
 * empty buffer, and the output dies young.
 */
function inOneChunk(expectedBytes: number, call: (chunkSize: number) => Buffer): Buffer {
  // Node allocates another chunk as soon as one is full, and takes small ones from a shared pool.
  const chunkSize = Math.max(expectedBytes, Buffer.poolSize) + 1
  const output = call(chunkSize)
  const { buffer: chunk, length } = output as Buffer<ArrayBuffer>
  if (chunk.byteLength !== chunkSize) return output
  // Memory budgets count the whole backing store of a view.
  const keptBytes = chunkSize > length * 2 ? length : chunkSize
  return Buffer.from(chunk.transfer(keptBytes), 0, length)
}

/** ISIZE, the size of the last member (RFC 1952 §2.3.1). */
function gzipContentBytes(bytes: Buffer): number {
  return bytes.length < 4 ? 0 : bytes.readUInt32LE(bytes.length - 4)
}

/** `expectedBytes` is a hint from the payload. It sizes the chunks, and may be wrong. */
function zlibPart(
  bytes: Buffer,
  expectedBytes: number,
  decompressSync: (
    bytes: Buffer,
    options: { maxOutputLength: number; chunkSize: number },
  ) => Buffer,
  createStream: (options: { chunkSize: number }) => zlib.Gunzip,
): Required<Omit<CompressedPart, 'windowBytes'>> {
  const attempt = (maxBytes: number, chunkBytes: number) => {
    try {
      return inOneChunk(chunkBytes, (chunkSize) =>
        decompressSync(bytes, { maxOutputLength: maxBytes + 1, chunkSize }),
      )
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') return undefined
      throw error
    }
  }
  return {
    decompress(maxBytes) {
      const maxSmallBytes = Math.min(maxBytes, maxConcatenatedBytes)
      const trustedBytes = Math.min(expectedBytes, bytes.length * maxTrustedRatio, maxSmallBytes)
      const small = attempt(maxSmallBytes, trustedBytes)
      if (small !== undefined) return small
      // Concatenating chunks needs twice the memory. One chunk costs only the pages it fills.
      const large = maxBytes > maxConcatenatedBytes ? attempt(maxBytes, maxBytes + 1) : undefined
      if (large === undefined) throw new DecompressionLimitError(maxBytes)
      return large
    },
    stream: () => createStream(streamOptions).end(bytes),
  }
}
