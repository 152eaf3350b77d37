/**
 * Reveals that a log directory or metadata log was restored from a backup, and may lack data that
 * it has acknowledged. The cluster remembers the directory's storage stamp, so an old copy has too
 * low a stamp. The file also contains its own file id, which a copy of it does not share. See
 * docs/internals/RESTORED-STORAGE.md.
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
 * The checksum keeps one corrupt digit from making a directory look restored. Older versions cannot
 * read it, so it is omitted below feature level 15.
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
