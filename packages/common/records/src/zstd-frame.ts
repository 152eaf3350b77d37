/** The framing of zstd (RFC 8878 §3.1), which is read without decompressing. */
import { ByteReader, DecodeError } from '@naru/base'
import { readMagic, skipSkippableFrame } from './codec.ts'

export interface ZstdFrame {
  readonly bytes: Buffer
  readonly windowBytes: number
  /** The size that the header declares. Streaming encoders, such as Java's, declare none. */
  readonly contentBytes?: number | undefined
}

const magic = 0xfd2fb528
/** The limit of libzstd's streaming decoder (ZSTD_WINDOWLOG_LIMIT_DEFAULT), and so of Java's. */
const maxWindowBytes = 2 ** 27
/** A broker streams one large batch at a time, and each frame costs a trip to the thread pool. */
const maxFrames = 512
const runLengthBlock = 1
const skippable = { windowBytes: 0 }

export function* zstdFrames(bytes: Buffer): Generator<ZstdFrame> {
  const reader = new ByteReader(bytes)
  while (reader.remaining > 0) {
    const start = reader.position
    const layout = skipSkippableFrame(reader) ? skippable : skipFrame(reader)
    yield { bytes: bytes.subarray(start, reader.position), ...layout }
  }
}

export function checkZstdFraming(bytes: Buffer): void {
  let count = 0
  for (const { windowBytes } of zstdFrames(bytes)) {
    if (++count > maxFrames)
      throw new DecodeError(`zstd records must have at most ${maxFrames} frames, got more`)
    if (windowBytes > maxWindowBytes)
      throw new DecodeError(`A zstd window must be <= ${maxWindowBytes} bytes, got ${windowBytes}`)
  }
}

/** Decodes a Window_Descriptor (RFC 8878 §3.1.1.1.2). */
function windowBytesOf(descriptor: number): number {
  return 2 ** (10 + (descriptor >> 3)) * (1 + (descriptor & 7) / 8)
}

function skipFrame(reader: ByteReader): Omit<ZstdFrame, 'bytes'> {
  const { buffer } = reader
  readMagic(reader, 'zstd', magic)
  const descriptor = buffer.readUInt8(reader.advance(1))
  const isSingleSegment = (descriptor & 0x20) !== 0
  const sizeFlag = descriptor >> 6
  const contentSizeBytes = sizeFlag > 0 || isSingleSegment ? 1 << sizeFlag : 0
  const dictionaryIdBytes = (1 << (descriptor & 3)) >> 1
  const window = isSingleSegment ? 0 : buffer.readUInt8(reader.advance(1))
  reader.advance(dictionaryIdBytes)
  const contentSize = reader.bytes(contentSizeBytes).reduceRight((sum, byte) => sum * 256 + byte, 0)
  for (let isLast = false; !isLast;) {
    const blockHeader = buffer.readUIntLE(reader.advance(3), 3)
    const type = (blockHeader >> 1) & 3
    reader.advance(type === runLengthBlock ? 1 : blockHeader >> 3)
    isLast = (blockHeader & 1) !== 0
  }
  const hasChecksum = (descriptor & 4) !== 0
  if (hasChecksum) reader.advance(4)
  const contentBytes = contentSize + (contentSizeBytes === 2 ? 256 : 0)
  return {
    windowBytes: isSingleSegment ? contentBytes : windowBytesOf(window),
    contentBytes: contentSizeBytes === 0 ? undefined : contentBytes,
  }
}
