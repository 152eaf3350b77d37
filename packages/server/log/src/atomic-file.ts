import { type FileSystem, FileSystemError } from '@naru/base'
import { dirname } from './paths.ts'

/**
 * Atomically and durably replaces a file: write a temporary file, fsync, rename, fsync the
 * directory. A function as `content` receives the path of the temporary file.
 */
export async function replaceFile(
  fileSystem: FileSystem,
  path: string,
  content: Buffer | readonly Buffer[] | ((temporary: string) => Promise<Buffer>),
): Promise<void> {
  const temporary = `${path}.tmp`
  await fileSystem.remove(temporary)
  const file = await fileSystem.open(temporary, 'create')
  try {
    await file.write([typeof content === 'function' ? await content(temporary) : content].flat(), 0)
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

const copyChunkBytes = 1 << 20

/** Like {@link replaceFile}, with the content of `source` from `position` on, of any size. */
export async function copyFile(
  fileSystem: FileSystem,
  source: string,
  { to, position = 0 }: { to: string; position?: number },
): Promise<void> {
  const temporary = `${to}.tmp`
  await fileSystem.remove(temporary)
  await using files = new AsyncDisposableStack()
  const input = files.adopt(await fileSystem.open(source, 'read'), (file) => file.close())
  const output = files.adopt(await fileSystem.open(temporary, 'create'), (file) => file.close())
  const chunk = Buffer.allocUnsafe(copyChunkBytes)
  for (let copied = 0, count = chunk.length; count === chunk.length; copied += count) {
    count = await input.read(chunk, position + copied)
    await output.write([chunk.subarray(0, count)], copied)
  }
  await output.datasync()
  await files.disposeAsync()
  await fileSystem.rename(temporary, to)
  await fileSystem.syncDirectory(dirname(to))
}
