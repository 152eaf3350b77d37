/** The codecs that Node provides. */

import zlib from 'node:zlib'
import { ByteReader } from '@naru/base'
import {
  type Codec,
  type CompressedPart,
  DecompressionLimitError,
  readMagic,
  skipSkippableFrame,
} from './codec.ts'

const streamOptions = { chunkSize: 256 << 10 }
const maxConcatenatedBytes = 16 << 20
const zstdMagic = 0xfd2fb528

export const gzipCodec: Codec = {
  // zlib reads concatenated members by itself.
  split: (bytes) => [zlibPart(bytes, zlib.gunzipSync, zlib.createGunzip)],
  compress: (bytes) => zlib.gzipSync(bytes),
  createCompressor: () => zlib.createGzip(),
}

export const zstdCodec: Codec = {
  // Node stops after the first frame, and does not notice a truncated one.
  *split(bytes) {
    const reader = new ByteReader(bytes)
    while (reader.remaining > 0) {
      const start = reader.position
      if (!skipSkippableFrame(reader)) skipZstdFrame(reader)
      const frame = bytes.subarray(start, reader.position)
      yield zlibPart(frame, zlib.zstdDecompressSync, zlib.createZstdDecompress)
    }
  },
  compress: (bytes) => zlib.zstdCompressSync(bytes),
  createCompressor: () => zlib.createZstdCompress(),
}

function zlibPart(
  bytes: Buffer,
  decompressSync: (
    bytes: Buffer,
    options: { maxOutputLength: number; chunkSize: number },
  ) => Buffer,
  createStream: (options: { chunkSize: number }) => zlib.Gunzip | zlib.ZstdDecompress,
): CompressedPart {
  const attempt = (maxBytes: number, chunkSize: number) => {
    try {
      return decompressSync(bytes, { maxOutputLength: maxBytes + 1, chunkSize })
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') return undefined
      throw error
    }
  }
  return {
    decompress(maxBytes) {
      const small = attempt(
        Math.min(maxBytes, maxConcatenatedBytes),
        zlib.constants.Z_DEFAULT_CHUNK,
      )
      if (small !== undefined) return small
      // Concatenating chunks needs twice the memory. One chunk costs only the pages it fills.
      const large = maxBytes > maxConcatenatedBytes ? attempt(maxBytes, maxBytes + 2) : undefined
      if (large === undefined) throw new DecompressionLimitError(maxBytes)
      // Memory budgets count the whole backing store of a view.
      return large.length < maxBytes / 2 ? Buffer.from(large) : large
    },
    stream: () => createStream(streamOptions).end(bytes),
  }
}

/** RFC 8878 §3.1.1 */
function skipZstdFrame(reader: ByteReader): void {
  const { buffer } = reader
  readMagic(reader, 'zstd', zstdMagic)
  const descriptor = buffer.readUInt8(reader.advance(1))
  const isSingleSegment = (descriptor & 0x20) !== 0
  const sizeFlag = descriptor >> 6
  const contentSizeBytes = sizeFlag > 0 || isSingleSegment ? 1 << sizeFlag : 0
  const dictionaryIdBytes = (1 << (descriptor & 3)) >> 1
  reader.advance((isSingleSegment ? 0 : 1) + dictionaryIdBytes + contentSizeBytes)
  for (let isLast = false; !isLast; ) {
    const blockHeader = buffer.readUIntLE(reader.advance(3), 3)
    const isRunLength = (blockHeader & 6) === 2
    reader.advance(isRunLength ? 1 : blockHeader >> 3)
    isLast = (blockHeader & 1) !== 0
  }
  const hasChecksum = (descriptor & 4) !== 0
  if (hasChecksum) reader.advance(4)
}
