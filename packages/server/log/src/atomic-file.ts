import { type FileSystem, FileSystemError } from '@naru/base'
import { dirname } from './paths.ts'

/**
 * Atomically and durably replaces a small file: write a temporary file, fsync, rename, fsync the
 * directory. A function as `content` receives the path of the temporary file.
 */
export async function replaceFile(
  fileSystem: FileSystem,
  path: string,
  content: Buffer | ((temporary: string) => Promise<Buffer>),
): Promise<void> {
  const temporary = `${path}.tmp`
  await fileSystem.remove(temporary)
  const file = await fileSystem.open(temporary, 'create')
  try {
    await file.write([typeof content === 'function' ? await content(temporary) : content], 0)
    await file.datasync()
  } finally {
    await file.close()
  }
  await fileSystem.rename(temporary, path)
  await fileSystem.syncDirectory(dirname(path))
}

/** Creates a directory and its missing ancestors, and fsyncs the parent of each. */
export async function makeDurableDirectory(fileSystem: FileSystem, path: string): Promise<void> {
  if (path === '' || (await fileSystem.stat(path)) !== undefined) return
  const parent = dirname(path)
  await makeDurableDirectory(fileSystem, parent)
  await fileSystem.makeDirectory(path)
  await fileSystem.syncDirectory(parent || '/')
}

/** Reads a small file. Returns undefined on ENOENT; an existence check would race with deletion. */
export async function readFileIfPresent(
  fileSystem: FileSystem,
  path: string,
): Promise<Buffer | undefined> {
  try {
    return await fileSystem.readFile(path)
  } catch (error) {
    if (error instanceof FileSystemError && error.code === 'ENOENT') return undefined
    throw error
  }
}
