/** Sequential scan of a closed segment through one reused buffer. */
import type { File } from '@naru/base'
import {
  type BatchHeader,
  batchHeaderBytes,
  batchSizeAt,
  isCrcValid,
  magicAt,
  readBatchHeader,
} from '@naru/records'
import { LogDirectoryError } from '../errors.ts'
import { dirname } from '../paths.ts'
import { type DiskTurns, readInTurns } from '../resources/background-queue.ts'
import type { SegmentFile } from './compactor.ts'

/**
 * Calls `visit` for each batch until it returns false, and awaits `afterRead` between reads. A
 * batch buffer is only valid during the call. Throws LOG_CORRUPT on a corrupt or non-contiguous
 * batch.
 */
export async function visitBatches(
  file: File,
  segment: SegmentFile,
  options: {
    readonly disk: DiskTurns
    readonly bufferBytes: number
    readonly visit: (batch: Buffer, header: BatchHeader) => Promise<boolean>
    readonly afterRead: (bytes: number) => Promise<void>
  },
): Promise<void> {
  const { path, sizeBytes } = segment
  let buffer = Buffer.allocUnsafeSlow(options.bufferBytes)
  let nextOffset = segment.baseOffset
  let position = 0
  while (position < sizeBytes) {
    const target = buffer.subarray(0, sizeBytes - position)
    const bytesRead = await readInTurns(options.disk, target, (piece, offset) =>
      file.readSync(piece, position + offset),
    )
    let cursor = 0
    while (cursor + batchHeaderBytes <= bytesRead) {
      const size = batchSizeAt(buffer, cursor)
      if (size >= batchHeaderBytes && cursor + size > bytesRead) break
      const header = readBatchHeader(buffer, cursor)
      const isContiguous = magicAt(buffer, cursor) === 2 && header.baseOffset === nextOffset
      if (size < batchHeaderBytes || !isContiguous || !isCrcValid(buffer, cursor, size)) {
        throw corruptBatchError(path, position + cursor)
      }
      if (!(await options.visit(buffer.subarray(cursor, cursor + size), header))) return
      nextOffset = header.lastOffset + 1n
      cursor += size
    }
    if (cursor === 0) {
      const requiredBytes = bytesRead < batchHeaderBytes ? 0 : batchSizeAt(buffer, 0)
      if (requiredBytes <= buffer.length || position + requiredBytes > sizeBytes)
        throw corruptBatchError(path, position)
      buffer = Buffer.allocUnsafeSlow(requiredBytes)
      continue
    }
    position += cursor
    await options.afterRead(cursor)
  }
  // Otherwise a filler could span the lost offsets, as if compaction had dropped their records.
  if (nextOffset < segment.endOffset) throw corruptBatchError(path, position)
}

function corruptBatchError(path: string, position: number): LogDirectoryError {
  const message = `Cannot compact ${path}: corrupt batch at position ${position}`
  return new LogDirectoryError('LOG_CORRUPT', dirname(path), message)
}
