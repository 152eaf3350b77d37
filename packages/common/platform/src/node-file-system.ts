/**
 * FileSystem on raw descriptors and callbacks. `FileHandle` promises cost several times as much as
 * the system call.
 */
import fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type DirectFile, type File, type FileSystem, FileSystemError } from '@naru/base'
import { isFileLocked } from './file-locks.ts'

/** Linux takes at most 1024 buffers in one writev. */
const buffersPerWrite = 1024
const { O_DIRECT = 0, O_DSYNC, O_RDONLY, O_RDWR, O_CREAT, O_EXCL } = fs.constants

const openFlags = {
  read: O_RDONLY,
  update: O_RDWR,
  write: O_RDWR | O_CREAT,
  create: O_RDWR | O_CREAT | O_EXCL,
}

type Callback<T> = (error: NodeJS.ErrnoException | null, value: T) => void

/** Turns one callback operation into a promise that rejects with a FileSystemError. */
function operate<T>(name: string, path: string, start: (done: Callback<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => {
      if (error === null || error === undefined) resolve(value)
      else reject(toFileSystemError(error, name, path))
    })
  })
}

function toFileSystemError(
  error: NodeJS.ErrnoException,
  operation: string,
  path: string,
): FileSystemError {
  return new FileSystemError(error.code ?? 'EIO', operation, path, error)
}

/** Resolves to undefined when the operation fails with one of `codes`. */
async function ignoreErrorCodes<T>(
  codes: readonly string[],
  operation: Promise<T>,
): Promise<T | undefined> {
  try {
    return await operation
  } catch (error) {
    if (error instanceof FileSystemError && codes.includes(error.code)) return undefined
    throw error
  }
}

/** Logs hold credentials, such as SCRAM verifiers and the configs of connectors. */
const fileMode = 0o600
const directoryMode = 0o700

function statusOf(stats: fs.Stats | undefined) {
  if (stats === undefined) return undefined
  return { sizeBytes: stats.size, isDirectory: stats.isDirectory(), modifiedMs: stats.mtimeMs }
}

export const nodeFileSystem: FileSystem = {
  sync: {
    list: (directory) => fs.readdirSync(directory),
    stat: (path) => statusOf(fs.statSync(path, { throwIfNoEntry: false })),
    readFile: (path) => fs.readFileSync(path),
  },

  async open(path, mode) {
    const fd = await operate<number>('open', path, (done) =>
      fs.open(path, openFlags[mode], fileMode, done),
    )
    return new NodeFile(fd, path)
  },

  async openDirect(path) {
    // Windows lacks the flag. `O_RDWR | undefined` would open the file for buffered writes, which
    // the caller would acknowledge as durable.
    if (O_DSYNC === undefined) throw new FileSystemError('ENOTSUP', 'open with O_DSYNC', path)
    const open = (flags: number) =>
      operate<number>('open', path, (done) => fs.open(path, O_RDWR | O_DSYNC | flags, done))
    try {
      return new NodeDirectFile(await open(O_DIRECT), path)
    } catch (error) {
      // tmpfs and some network file systems do not support direct I/O.
      if (!(error instanceof FileSystemError) || error.code !== 'EINVAL') throw error
      return new NodeDirectFile(await open(0), path)
    }
  },

  list: (directory) => operate<string[]>('list', directory, (done) => fs.readdir(directory, done)),

  async makeDirectory(path, options) {
    const recursive = !options?.requiresParent
    await operate<unknown>('make directory', path, (done) =>
      fs.mkdir(path, { recursive, mode: directoryMode }, (error) =>
        done(!recursive && error?.code === 'EEXIST' ? null : error, undefined),
      ),
    )
  },

  rename: (from, to) =>
    operate<void>('rename', from, (done) => fs.rename(from, to, done as fs.NoParamCallback)),

  remove: (path) =>
    operate<void>('remove', path, (done) =>
      fs.rm(path, { force: true }, done as fs.NoParamCallback),
    ),

  removeDirectoryIfEmpty: (path) =>
    ignoreErrorCodes(
      ['ENOENT', 'ENOTEMPTY', 'EEXIST'],
      operate<void>('remove directory', path, (done) => fs.rmdir(path, done as fs.NoParamCallback)),
    ),

  async syncDirectory(path) {
    const fd = await operate<number>('open', path, (done) => fs.open(path, O_RDONLY, done))
    try {
      await operate<void>('sync', path, (done) => fs.fsync(fd, done as fs.NoParamCallback))
    } finally {
      await operate<void>('close', path, (done) => fs.close(fd, done as fs.NoParamCallback))
    }
  },

  async stat(path) {
    const stats = await ignoreErrorCodes(
      ['ENOENT'],
      operate<fs.Stats>('stat', path, (done) => fs.stat(path, done)),
    )
    return statusOf(stats)
  },

  async lstat(path) {
    const stats = await ignoreErrorCodes(
      ['ENOENT'],
      operate<fs.Stats>('stat', path, (done) => fs.lstat(path, done)),
    )
    if (stats === undefined) return undefined
    const kind = stats.isDirectory() ? 'directory' : 'file'
    return {
      kind: stats.isSymbolicLink() ? 'symlink' : kind,
      sizeBytes: stats.size,
      linkCount: stats.nlink,
    }
  },

  async fileId(path) {
    const stat = (target: string) =>
      operate<fs.BigIntStats>('stat', target, (done) => fs.stat(target, { bigint: true }, done))
    const [file, parent] = await Promise.all([stat(path), stat(dirname(path))])
    // Inodes are reused, so the creation time is included. Without `statx`, Node reports the change
    // time in its place, which shows on the directory: it changed when the file was created.
    const hasCreationTime = parent.birthtimeNs !== parent.ctimeNs
    return hasCreationTime ? `${file.ino}:${file.birthtimeNs}` : `${file.ino}`
  },

  async realPath(path) {
    const resolved = await ignoreErrorCodes(
      dirname(path) === path ? [] : ['ENOENT'],
      operate<string>('resolve', path, (done) => fs.realpath.native(path, done)),
    )
    return resolved ?? join(await nodeFileSystem.realPath(dirname(path)), basename(path))
  },

  isLocked: isFileLocked,

  setModifiedTime: (path, modifiedMs) =>
    operate<void>('set the time of', path, (done) =>
      fs.utimes(path, modifiedMs / 1000, modifiedMs / 1000, done as fs.NoParamCallback),
    ),

  readFile: async (path) => {
    const fd = await operate<number>('open', path, (done) => fs.open(path, O_RDONLY, done))
    try {
      return await readAll(fd, path)
    } finally {
      fs.closeSync(fd)
    }
  },

  async diskSpace(path) {
    const stats = await operate<fs.StatsFs>('stat', path, (done) => fs.statfs(path, done))
    // POSIX counts blocks in units of `frsize`. `bsize` is the preferred size of a transfer, which
    // on virtiofs, as in Docker Desktop's bind mounts, is 256 times as large.
    return { totalBytes: stats.blocks * stats.frsize, usableBytes: stats.bavail * stats.frsize }
  },
}

/**
 * `fstat` and `close` of a read-only file do not touch the disk, so they run synchronously: startup
 * reads a file for each of thousands of partitions, and a thread pool hop costs ten times as much
 * as the call.
 */
async function readAll(fd: number, path: string): Promise<Buffer> {
  // Not from the pool, because callers keep the content of files such as indexes.
  const content = Buffer.allocUnsafeSlow(fs.fstatSync(fd).size)
  const size = await new NodeFile(fd, path).read(content, 0)
  return content.subarray(0, size)
}

class NodeFile implements File {
  readonly #fd: number
  readonly #path: string

  constructor(fd: number, path: string) {
    this.#fd = fd
    this.#path = path
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    let filled = 0
    while (filled < target.length) {
      const read = await operate<number>('read', this.#path, (done) =>
        fs.read(this.#fd, target, filled, target.length - filled, position + filled, done),
      )
      if (read === 0) break
      filled += read
    }
    return filled
  }

  readSync(target: Uint8Array, position: number): number {
    try {
      let filled = 0
      while (filled < target.length) {
        const length = target.length - filled
        const read = fs.readSync(this.#fd, target, filled, length, position + filled)
        if (read === 0) break
        filled += read
      }
      return filled
    } catch (error) {
      throw toFileSystemError(error as NodeJS.ErrnoException, 'read', this.#path)
    }
  }

  async write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    let rest = buffers
    let cursor = position
    while (rest.length > 0) {
      const part = rest.slice(0, buffersPerWrite)
      const written = await operate<number>('write', this.#path, (done) =>
        fs.writev(this.#fd, part, cursor, done),
      )
      rest = unwritten(rest, written)
      cursor += written
    }
  }

  writeSync(buffers: readonly Uint8Array[], position: number): void {
    try {
      let rest = buffers
      let cursor = position
      while (rest.length > 0) {
        const written = fs.writevSync(this.#fd, rest.slice(0, buffersPerWrite), cursor)
        rest = unwritten(rest, written)
        cursor += written
      }
    } catch (error) {
      throw toFileSystemError(error as NodeJS.ErrnoException, 'write', this.#path)
    }
  }

  truncate(sizeBytes: number): Promise<void> {
    return operate('truncate', this.#path, (done) =>
      fs.ftruncate(this.#fd, sizeBytes, done as fs.NoParamCallback),
    )
  }

  datasync(): Promise<void> {
    return operate('sync', this.#path, (done) => fs.fdatasync(this.#fd, done as fs.NoParamCallback))
  }

  async sizeBytes(): Promise<number> {
    const stats = await operate<fs.Stats>('stat', this.#path, (done) => fs.fstat(this.#fd, done))
    return stats.size
  }

  close(): Promise<void> {
    return operate('close', this.#path, (done) => fs.close(this.#fd, done as fs.NoParamCallback))
  }
}

class NodeDirectFile implements DirectFile {
  readonly #fd: number
  readonly #path: string

  constructor(fd: number, path: string) {
    this.#fd = fd
    this.#path = path
  }

  async write(buffer: Uint8Array, position: number): Promise<void> {
    const written = await operate<number>('write', this.#path, (done) =>
      fs.write(this.#fd, buffer, 0, buffer.length, position, done),
    )
    // A short direct write indicates a full or failing disk, and the remainder may not be aligned.
    if (written !== buffer.length) throw new FileSystemError('EIO', 'write', this.#path)
    // On macOS O_DSYNC leaves data in the drive's cache. libuv's fdatasync issues F_FULLFSYNC.
    if (process.platform === 'darwin') await new NodeFile(this.#fd, this.#path).datasync()
  }

  close(): Promise<void> {
    return operate('close', this.#path, (done) => fs.close(this.#fd, done as fs.NoParamCallback))
  }
}

/** The remainder of `buffers` after `written` bytes. */
function unwritten(buffers: readonly Uint8Array[], written: number): readonly Uint8Array[] {
  let skipped = written
  let index = 0
  while (index < buffers.length && skipped >= (buffers[index] as Uint8Array).length) {
    skipped -= (buffers[index] as Uint8Array).length
    index++
  }
  const rest = buffers.slice(index)
  if (skipped > 0) rest[0] = (rest[0] as Uint8Array).subarray(skipped)
  return rest
}
