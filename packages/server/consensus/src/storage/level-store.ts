import { access, chmod, constants, rm } from 'node:fs/promises'
import { type FileSystem, FileSystemError, isLevelCorruption } from '@naru/base'
import { Level } from 'level'
import { MetadataStoreError } from '../errors.ts'

export type BinaryLevel = Level<Buffer, Buffer>

/**
 * Opens a LevelDB with binary keys and values. A second process on the same directory gets
 * DIRECTORY_LOCKED.
 */
export async function openLevel(directory: string): Promise<BinaryLevel> {
  const level: BinaryLevel = new Level(directory, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    // The metadata log is small, so the default 8 MB cache and 4 MB write buffer would be wasted.
    cacheSize: 1 << 20,
    writeBufferSize: 1 << 20,
  })
  try {
    await level.open()
  } catch (error) {
    throw isLocked(error) ? directoryLocked(directory, error) : error
  }
  // The metadata log holds SCRAM verifiers, and LevelDB has no option for the mode of its files.
  // The call fails if the broker uses the directory as a member of its group.
  await chmod(directory, 0o700).catch(() => {})
  return level
}

/**
 * Rebuilds the manifest of a closed store from its tables and logs. LevelDB moves the files that it
 * replaces or cannot read to the subdirectory `lost`.
 */
export function repairLevel(directory: string): Promise<void> {
  // On Node, `Level` is `ClassicLevel`. Its type has only the methods that browsers have too.
  return (Level as typeof Level & { repair(location: string): Promise<void> }).repair(directory)
}

/** Calls `open`, and again after a repair if it meets damaged files. */
export async function openOrRepair<T>(
  open: () => Promise<T>,
  repair: () => Promise<void>,
): Promise<T> {
  try {
    return await open()
  } catch (error) {
    if (!isLevelCorruption(error)) throw error
    await repair()
    return open()
  }
}

function directoryLocked(directory: string, cause?: unknown): MetadataStoreError {
  return new MetadataStoreError('DIRECTORY_LOCKED', {
    directory,
    message: `Cannot open ${directory}: the directory is locked by another process`,
    hint: 'Stop the other broker, or configure a different log.dirs for this one',
    cause,
  })
}

function isLocked(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined
  return cause instanceof Error && (cause as NodeJS.ErrnoException).code === 'LEVEL_LOCKED'
}

/**
 * Locks a directory until it is disposed of or the process ends. Node has no flock, and process ids
 * differ between containers, but LevelDB holds a kernel lock on a file.
 */
export async function lockDirectory(directory: string): Promise<AsyncDisposable> {
  const path = `${directory}/.lock`
  // The store is empty, and LevelDB replaces one that has no `CURRENT`.
  const discard = () => rm(`${path}/CURRENT`, { force: true })
  const level = await openOrRepair(() => openLevel(path), discard).catch(async (error: Error) => {
    if (error instanceof MetadataStoreError) throw error
    // On a read-only file system, Node's recursive `mkdir` reports ENOENT and LevelDB has no errno.
    const denial = await access(directory, constants.W_OK).catch((denied: Error) => denied)
    const code = ((denial ?? error.cause) as { code?: string } | undefined)?.code ?? 'EIO'
    throw new FileSystemError(code, 'lock', directory, error)
  })
  return { [Symbol.asyncDispose]: () => level.close() }
}

/**
 * Throws DIRECTORY_LOCKED if the lock is visibly held. Unlike a failed {@link lockDirectory}, which
 * rotates LevelDB's diagnostic log, this writes nothing.
 */
export async function assertUnlocked(fileSystem: FileSystem, directory: string): Promise<void> {
  if (await fileSystem.isLocked(`${directory}/.lock/LOCK`)) throw directoryLocked(directory)
}
