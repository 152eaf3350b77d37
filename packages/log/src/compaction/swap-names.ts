/**
 * Names on the disk while one segment takes the place of several. `.cleaned` is being written, and counts for nothing; `.swap` is whole, and
 * names the range whose segments it replaces: whoever finds it finishes that.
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
 * At a start: finishes the swaps that were begun in a log's directory, and removes what was being written for others. Gives the names that are
 * there then. It may be interrupted anywhere.
 */
export async function finishSwaps(
  fileSystem: FileSystem,
  path: string,
  names: readonly string[],
): Promise<readonly string[]> {
  const isLeftOver = (name: string) => name.endsWith(cleanedSuffix) || swapFile.test(name)
  if (!names.some(isLeftOver)) return names
  for (const name of names) {
    const range = swapFile.exec(name)
    if (range !== null) {
      // It may have got this name only just before the process ended.
      await fileSystem.syncDirectory(path)
      const [from, to] = [BigInt(range[1] as string), BigInt(range[2] as string)]
      await removeSegments(fileSystem, path, names, { from, to })
      await fileSystem.rename(join(path, name), join(path, segmentFileName(from, '.log')))
      await fileSystem.syncDirectory(path)
    } else if (name.endsWith(cleanedSuffix)) await fileSystem.remove(join(path, name))
  }
  return listLogFiles(fileSystem, path)
}

/** Durably: the next step takes one of their names. */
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
