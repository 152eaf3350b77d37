/** zstd for a Node without it, before 22.15. It can be read, but not written. */
import { createRequire } from 'node:module'
import { DecodeError } from '@naru/base'
import { type CompressedPart, DecompressionLimitError } from './codec.ts'
import { windowBytesOf, type ZstdFrame, zstdFrames } from './zstd-frame.ts'

interface Library {
  readonly Decompress: new (
    onData: (chunk: Uint8Array) => void,
  ) => { push(bytes: Uint8Array, isLast: boolean): void }
}

/** The default limit of libzstd. */
const maxWindowBytes = 2 ** 27
/**
 * Per batch. The library moves its whole window after every block, so without a limit 1 MB of tiny
 * blocks would take an hour. This admits 256 MiB in full blocks with the 8 MiB window of level 19,
 * and 40 MiB with any window.
 */
const maxMovedBytes = 2 ** 34
/** The checksum flag and the reserved bit of a Frame_Header_Descriptor. */
const keptFlags = 0x0c

export function* portableZstdParts(bytes: Buffer): Generator<CompressedPart> {
  let movedBytes = 0
  for (const frame of zstdFrames(bytes)) {
    const { windowBytes, maxContentBytes, blockCount } = frame
    if (windowBytes > maxWindowBytes) {
      throw new DecodeError(`A zstd window must be <= ${maxWindowBytes}, got ${windowBytes}`)
    }
    // The window is reduced to the size of the content, which makes it cheaper to move. A streaming
    // encoder declares the full window of its level, but no match can reach beyond the content.
    let window = 0
    while (windowBytesOf(window) < Math.min(windowBytes, maxContentBytes)) window++
    movedBytes += blockCount * windowBytesOf(window)
    if (movedBytes > maxMovedBytes) {
      throw new DecodeError(
        `Before Node.js 22.15, a batch's zstd blocks times their window must be <= ${maxMovedBytes} bytes, got ${movedBytes}`,
      )
    }
    yield { decompress: (maxBytes) => decompressFrame(withWindow(frame, window), maxBytes) }
  }
}

/** The library ignores the content size and the dictionary id, so the new header has neither. */
function withWindow({ bytes, blocksStart, blockCount }: ZstdFrame, window: number): Buffer {
  if (blockCount === 0) return bytes
  const descriptors = Buffer.of(bytes.readUInt8(4) & keptFlags, window)
  return Buffer.concat([bytes.subarray(0, 4), descriptors, bytes.subarray(blocksStart)])
}

function decompressFrame(frame: Buffer, maxBytes: number): Buffer {
  const { Decompress }: Library = createRequire(import.meta.url)('fzstd')
  const chunks: Uint8Array[] = []
  let size = 0
  new Decompress((chunk) => {
    size += chunk.length
    if (size > maxBytes) throw new DecompressionLimitError(maxBytes)
    chunks.push(chunk)
  }).push(frame, true)
  return Buffer.concat(chunks, size)
}
