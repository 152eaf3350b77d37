/**
 * The stamp file of a log directory or metadata log. It holds the storage stamp and its
 * own file id, which a copy of the file does not share.
 */
import type { FileSystem } from '@naru/base'
import { readFileIfPresent, replaceFile } from '@naru/log'

/** The name predates the term "storage stamp". */
export const stampName = 'naru-generation'

export interface StoredStamp {
  /** 0 if the directory has none. */
  readonly stamp: bigint
  /** Whether the file was copied after it was written, or is corrupt. */
  readonly isCopy: boolean
}

export function writeStamp(
  fileSystem: FileSystem,
  directory: string,
  stamp: bigint,
): Promise<void> {
  return replaceFile(fileSystem, `${directory}/${stampName}`, async (temporary) =>
    Buffer.from(`${stamp} ${await fileSystem.fileId(temporary)}\n`),
  )
}

export async function readStamp(fileSystem: FileSystem, directory: string): Promise<StoredStamp> {
  const path = `${directory}/${stampName}`
  const content = await readFileIfPresent(fileSystem, path)
  if (content === undefined) return { stamp: 0n, isCopy: false }
  const [, stamp = 0, fileId] = /^(\d{1,18}) (\S+)\n$/.exec(content.toString()) ?? []
  return { stamp: BigInt(stamp), isCopy: fileId !== (await fileSystem.fileId(path)) }
}
