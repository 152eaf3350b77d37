import { DecodeError } from '@naru/base'
import {
  type Codec,
  type CompressedPart,
  type Compressor,
  DecompressionLimitError,
} from './codec.ts'
import { lz4Codec } from './lz4-frame.ts'
import { snappyCodec } from './snappy-xerial.ts'
import { gzipCodec, zstdCodec } from './zlib-codecs.ts'

export const compressionTypes = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
export type CompressionType = (typeof compressionTypes)[number]

/** Per batch, which consumers hold in memory. A broker with little memory accepts less. */
export const maxDecompressedBytes = 256 << 20
/** A part takes time even when it is empty, so a size limit also limits the number of parts. */
const minPartCostBytes = 4096

const codecs: Readonly<Record<CompressionType, Codec>> = {
  none: {
    split: (bytes) => [{ decompress: () => bytes }],
    compress: (bytes) => bytes,
    createCompressor: () => ({ blocksOf: (bytes) => [bytes] }),
  },
  gzip: gzipCodec,
  snappy: snappyCodec,
  lz4: lz4Codec,
  zstd: zstdCodec,
}

/** Throws DecodeError if `bytes` is corrupt, and DecompressionLimitError beyond `maxBytes`. */
export function decompress(type: CompressionType, bytes: Buffer, maxBytes: number): Buffer {
  if (type === 'none') return bytes
  const chunks: Buffer[] = []
  let size = 0
  try {
    for (const part of compressedParts(type, bytes, maxBytes)) {
      const chunk = part.decompress(maxBytes - size)
      size += chunk.length
      if (size > maxBytes) throw new DecompressionLimitError(maxBytes)
      chunks.push(chunk)
    }
  } catch (error) {
    // A part knows only what is left of the limit.
    if (error instanceof DecompressionLimitError) throw new DecompressionLimitError(maxBytes)
    throw decompressionError(type, error)
  }
  return chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks, size)
}

/** See {@link Codec.checkFraming}. Decompresses nothing. */
export function checkFraming(type: CompressionType, bytes: Buffer): void {
  codecs[type].checkFraming?.(bytes)
}

/** Splits a payload for incremental decompression. */
export function* compressedParts(
  type: CompressionType,
  bytes: Buffer,
  maxBytes: number,
): Generator<CompressedPart> {
  let count = 0
  for (const part of codecs[type].split(bytes)) {
    if (count++ * minPartCostBytes > maxBytes) throw new DecompressionLimitError(maxBytes)
    yield part
  }
}

/** Wraps whatever a compression library has thrown. */
export function decompressionError(type: CompressionType, cause: unknown): DecodeError {
  if (cause instanceof DecompressionLimitError) return cause
  return new DecodeError(`Cannot decompress ${type} records`, { cause })
}

export function compress(type: CompressionType, bytes: Buffer): Buffer {
  return codecs[type].compress(bytes)
}

export function createCompressor(type: CompressionType): Compressor {
  return codecs[type].createCompressor()
}
