/**
 * File names used while replacing segments. A `.cleaned` file is incomplete and may be discarded. A
 * `.swap` file is complete and is named after the offset range it replaces; recovery finishes the
 * swap.
 */
import type { FileSystem } from '@naru/base'
import { listLogFiles } from '../directories/log-files.ts'
import { offsetOfFileName, segmentFileName, swapFile } from '../file-names.ts'
import { join } from '../paths.ts'

export const cleanedSuffix = '.cleaned'

export function swapFileName(baseOffset: bigint, nextOffset: bigint): string {
  return `${digits(baseOffset)}-${digits(nextOffset)}.swap`
}

function digits(offset: bigint): string {
  return offset.toString().padStart(20, '0')
}

/**
 * Completes interrupted swaps and deletes `.cleaned` files at startup. Returns the resulting file
 * names. Safe to interrupt at any point.
 */
export async function finishSwaps(
  fileSystem: FileSystem,
  path: string,
  names: readonly string[],
): Promise<readonly string[]> {
  const isTemporaryFile = (name: string) => name.endsWith(cleanedSuffix) || swapFile.test(name)
  if (!names.some(isTemporaryFile)) return names
  for (const name of names) {
    const range = swapFile.exec(name)
    if (range !== null) {
      // The process may have died before the rename to `.swap` was durable.
      await fileSystem.syncDirectory(path)
      const [from, to] = [BigInt(range[1] as string), BigInt(range[2] as string)]
      await removeSegments(fileSystem, path, names, { from, to })
      await fileSystem.rename(join(path, name), join(path, segmentFileName(from, '.log')))
      await fileSystem.syncDirectory(path)
    } else if (name.endsWith(cleanedSuffix)) await fileSystem.remove(join(path, name))
  }
  return listLogFiles(fileSystem, path)
}

/** Deletes the segments durably, because the swap file is about to reuse one of their names. */
async function removeSegments(
  fileSystem: FileSystem,
  path: string,
  names: readonly string[],
  { from, to }: { from: bigint; to: bigint },
): Promise<void> {
  for (const name of names) {
    const offset =
      offsetOfFileName(name, '.log') ??
      offsetOfFileName(name, '.index') ??
      offsetOfFileName(name, '.timeindex') ??
      -1n
    if (offset >= from && offset < to) await fileSystem.remove(join(path, name))
  }
  await fileSystem.syncDirectory(path)
}
