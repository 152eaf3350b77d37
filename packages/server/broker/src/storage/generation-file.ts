/**
 * The generation file of a log directory or metadata log. It holds the storage generation and its
 * own file id, which a copy of the file does not share.
 */
import type { FileSystem } from '@naru/base'
import { readFileIfPresent, replaceFile } from '@naru/log'

export const generationName = 'naru-generation'

export interface StoredGeneration {
  /** 0 if the directory has none. */
  readonly generation: bigint
  /** Whether the file was copied after it was written, or is corrupt. */
  readonly isCopy: boolean
}

export function writeGeneration(
  fileSystem: FileSystem,
  directory: string,
  generation: bigint,
): Promise<void> {
  return replaceFile(fileSystem, `${directory}/${generationName}`, async (temporary) =>
    Buffer.from(`${generation} ${await fileSystem.fileId(temporary)}\n`),
  )
}

export async function readGeneration(
  fileSystem: FileSystem,
  directory: string,
): Promise<StoredGeneration> {
  const path = `${directory}/${generationName}`
  const content = await readFileIfPresent(fileSystem, path)
  if (content === undefined) return { generation: 0n, isCopy: false }
  const [, generation = 0, fileId] = /^(\d{1,18}) (\S+)\n$/.exec(content.toString()) ?? []
  return { generation: BigInt(generation), isCopy: fileId !== (await fileSystem.fileId(path)) }
}
