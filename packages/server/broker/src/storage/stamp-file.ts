/**
 * The stamp file of a log directory or metadata log. It holds the storage stamp and its
 * own file id, which a copy of the file does not share.
 */
import type { FileSystem } from '@naru/base'
import { readFileIfPresent, replaceFile, verifiedText, withChecksum } from '@naru/log'

/** The name predates the term "storage stamp". */
export const stampName = 'naru-generation'

export interface StoredStamp {
  /** 0 if the directory has none. */
  readonly stamp: bigint
  /** Whether the file was copied after it was written, or is corrupt. */
  readonly isCopy: boolean
}

/**
 * One wrong digit can make the metadata log look older than a log directory, and so restored. The
 * baseline cannot read the checksum that reveals this, so it is omitted below feature level 15.
 */
export function writeStamp(
  fileSystem: FileSystem,
  directory: string,
  stamp: bigint,
  { hasChecksum = true } = {},
): Promise<void> {
  return replaceFile(fileSystem, `${directory}/${stampName}`, async (temporary) => {
    const text = `${stamp} ${await fileSystem.fileId(temporary)}\n`
    return hasChecksum ? withChecksum(text) : Buffer.from(text)
  })
}

export async function readStamp(fileSystem: FileSystem, directory: string): Promise<StoredStamp> {
  const path = `${directory}/${stampName}`
  const content = await readFileIfPresent(fileSystem, path)
  if (content === undefined) return { stamp: 0n, isCopy: false }
  // With a wrong checksum, the text has a second line and does not match.
  const text = verifiedText(content) ?? content.toString()
  const [, stamp = 0, fileId] = /^(\d{1,18}) (\S+)\n$/.exec(text) ?? []
  return { stamp: BigInt(stamp), isCopy: fileId !== (await fileSystem.fileId(path)) }
}
