import { chmod } from 'node:fs/promises'
import { type FileSystem, FileSystemError } from '@naru/base'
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
  const level = await openLevel(`${directory}/.lock`).catch((error: Error) => {
    if (error instanceof MetadataStoreError) throw error
    const code = (error.cause as { code?: string } | undefined)?.code ?? 'EIO'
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
