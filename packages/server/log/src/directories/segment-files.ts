/** Reads the segment files of a partition directory without opening its log or its journal. */
import type { FileSystem } from '@naru/base'
import type { BatchHeader } from '@naru/records'
import { copyFile, makeDurableDirectory, readFileIfPresent } from '../atomic-file.ts'
import { offsetOfFileName, segmentFileName } from '../file-names.ts'
import { scanHeaders } from '../header-scan.ts'
import { basename, join } from '../paths.ts'
import { logNameOf } from './directory-names.ts'
import { readIdentity } from './log-files.ts'

export interface LogEnd {
  /** The name of the log, e.g. `orders-3`. */
  readonly name: string
  readonly topicId: string
  /** The leader epoch of the last batch; -1 if there is none. */
  readonly lastEpoch: number
  readonly endOffset: bigint
}

/**
 * Undefined if `path` is not a log. After a power loss, the journal may hold further batches.
 * Writes nothing.
 */
export async function readLogEnd(
  fileSystem: FileSystem,
  path: string,
): Promise<LogEnd | undefined> {
  const identity = await readIdentity(fileSystem, path)
  const name = identity && logNameOf(basename(path), identity)
  if (identity === undefined || name === undefined) return undefined
  const { topicId, firstOffset } = identity
  const baseOffsets = await listBaseOffsets(fileSystem, path)
  for (const baseOffset of baseOffsets.toReversed()) {
    const segment = join(path, segmentFileName(baseOffset, '.log'))
    const index = await readFileIfPresent(
      fileSystem,
      join(path, segmentFileName(baseOffset, '.index')),
    )
    const indexed =
      index !== undefined && index.length >= 8 ? index.readUInt32BE(index.length - 4) : 0
    // The index may be outdated.
    for (const from of new Set([indexed, 0])) {
      const { last } = await scanSegment(fileSystem, segment, { from })
      if (last !== undefined)
        return { name, topicId, lastEpoch: last.leaderEpoch, endOffset: last.lastOffset + 1n }
    }
  }
  return { name, topicId, lastEpoch: -1, endOffset: baseOffsets.at(-1) ?? firstOffset }
}

/**
 * Durably copies the batches from `offset` on into the directory `to`, as segment files. Keeps the
 * files of an earlier attempt, because the log may have been truncated in part since.
 */
export async function copyLogTail(
  fileSystem: FileSystem,
  path: string,
  { offset, to }: { offset: bigint; to: string },
): Promise<void> {
  const baseOffsets = await listBaseOffsets(fileSystem, path)
  const first = baseOffsets.findLastIndex((baseOffset) => baseOffset <= offset)
  await makeDurableDirectory(fileSystem, to)
  for (const baseOffset of baseOffsets.slice(Math.max(0, first))) {
    const segment = join(path, segmentFileName(baseOffset, '.log'))
    const { position, last } = await scanSegment(fileSystem, segment, { endOffset: offset })
    const copy = join(to, segmentFileName(last ? last.lastOffset + 1n : baseOffset, '.log'))
    const hasTail = position < ((await fileSystem.stat(segment))?.sizeBytes ?? 0)
    if (hasTail && (await fileSystem.stat(copy)) === undefined)
      await copyFile(fileSystem, segment, { to: copy, position })
  }
}

/** Lists the base offsets of the segments in a directory, in ascending order. */
async function listBaseOffsets(fileSystem: FileSystem, path: string): Promise<bigint[]> {
  const names = (await fileSystem.list(path)).sort()
  return names.flatMap((name) => offsetOfFileName(name, '.log') ?? [])
}

/** Finds the last batch that ends below `endOffset`, and the position after it. */
async function scanSegment(
  fileSystem: FileSystem,
  path: string,
  { from = 0, endOffset }: { from?: number; endOffset?: bigint },
): Promise<{ position: number; last: BatchHeader | undefined }> {
  const file = await fileSystem.open(path, 'read')
  try {
    let last: BatchHeader | undefined
    const range = { from, to: await file.sizeBytes() }
    const { position } = await scanHeaders(file, range, (header) => {
      if (endOffset !== undefined && header.lastOffset >= endOffset) return false
      last = header
      return true
    })
    return { position, last }
  } finally {
    await file.close()
  }
}
