import { Semaphore } from '@naru/async'
import {
  type Clock,
  type File,
  type FileSystem,
  FileSystemError,
  type Logger,
  sleep,
} from '@naru/base'
import { isFuturePath } from '../directories/quarantine.ts'
import { DiskQueue } from './disk-queue.ts'
import type { DiskReserve } from './disk-reserve.ts'

export interface RetryOptions {
  readonly clock: Clock
  readonly logger: Logger
  /**
   * Bounds concurrent `readFile`, `syncDirectory`, and temporary files (mode `create`), for each
   * directory.
   */
  readonly maxTransientFiles: number
  readonly directories: readonly DataDirectory[]
}

export interface DataDirectory {
  readonly path: string
  readonly disk: DiskQueue
  readonly reserve?: Pick<DiskReserve, 'reclaimSpace'>
}

type Retry = <T>(path: string, operation: () => Promise<T>) => Promise<T>

const shortageBackoffMs = 50
const warningIntervalMs = 10_000

/**
 * Runs each operation in the queue of its directory, and retries those that run out of file
 * descriptors or disk space, since neither indicates a disk failure. Only idempotent operations are
 * retried, and never a failed fsync: the kernel may have dropped the dirty pages.
 */
export function retryingFileSystem(inner: FileSystem, options: RetryOptions): FileSystem {
  const retryOpen = descriptorRetries(options)
  const mount = (directory: DataDirectory) =>
    directoryFileSystem(inner, directory, retryOpen, new Semaphore(options.maxTransientFiles))
  const elsewhere = mount({ path: '/', disk: new DiskQueue(options.clock) })
  // One directory may lie within another.
  const mounts = options.directories
    .map((directory) => ({ prefix: directory.path.replace(/\/*$/, '/'), files: mount(directory) }))
    .sort((a, b) => b.prefix.length - a.prefix.length)
  const at = (path: string) =>
    mounts.find(({ prefix }) => `${path}/`.startsWith(prefix))?.files ?? elsewhere
  return {
    sync: inner.sync,
    open: (path, mode) => at(path).open(path, mode),
    openDirect: (path) => at(path).openDirect(path),
    list: (path) => at(path).list(path),
    makeDirectory: (path, options) => at(path).makeDirectory(path, options),
    rename: (from, to) => at(to).rename(from, to),
    remove: (path) => at(path).remove(path),
    removeDirectoryIfEmpty: (path) => at(path).removeDirectoryIfEmpty(path),
    syncDirectory: (path) => at(path).syncDirectory(path),
    setModifiedTime: (path, modifiedMs) => at(path).setModifiedTime(path, modifiedMs),
    readFile: (path) => at(path).readFile(path),
    stat: (path) => at(path).stat(path),
    lstat: (path) => at(path).lstat(path),
    fileId: (path) => at(path).fileId(path),
    realPath: (path) => at(path).realPath(path),
    isLocked: (path) => at(path).isLocked(path),
    diskSpace: (path) => at(path).diskSpace(path),
  }
}

function directoryFileSystem(
  inner: FileSystem,
  { disk, reserve }: DataDirectory,
  retryOpen: Retry,
  descriptors: Semaphore,
): FileSystem {
  const retryWrite = spaceRetries(disk, reserve)
  const open: Retry = (path, operation) => retryOpen(path, () => disk.run(operation))
  const write: Retry = (path, operation) => retryWrite(path, () => disk.run(operation))
  const transient: Retry = async (path, operation) => {
    await descriptors.acquire()
    return open(path, operation).finally(() => descriptors.release())
  }
  return {
    async open(path, mode) {
      const isTransient = mode === 'create'
      const onClosed = () => (isTransient ? descriptors.release() : undefined)
      if (isTransient) await descriptors.acquire()
      try {
        const file = await retryWrite(path, () => open(path, () => inner.open(path, mode)))
        return new RetryingFile(file, path, { disk, write, onClosed })
      } catch (error) {
        onClosed()
        throw error
      }
    },
    async openDirect(path) {
      const file = await open(path, () => inner.openDirect(path))
      return {
        write: (buffer, position) => disk.run(() => file.write(buffer, position)),
        close: () => disk.run(() => file.close()),
      }
    },
    list: (path) => open(path, () => inner.list(path)),
    makeDirectory: (path, options) => write(path, () => inner.makeDirectory(path, options)),
    rename: (from, to) => write(to, () => inner.rename(from, to)),
    remove: (path) => write(path, () => inner.remove(path)),
    removeDirectoryIfEmpty: (path) => write(path, () => inner.removeDirectoryIfEmpty(path)),
    syncDirectory: (path) => transient(path, () => inner.syncDirectory(path)),
    setModifiedTime: (path, modifiedMs) => disk.run(() => inner.setModifiedTime(path, modifiedMs)),
    readFile: (path) => transient(path, () => inner.readFile(path)),
    stat: (path) => disk.run(() => inner.stat(path)),
    lstat: (path) => disk.run(() => inner.lstat(path)),
    fileId: (path) => disk.run(() => inner.fileId(path)),
    realPath: (path) => disk.run(() => inner.realPath(path)),
    isLocked: (path) => disk.run(() => inner.isLocked(path)),
    diskSpace: (path) => disk.run(() => inner.diskSpace(path)),
  }
}

function descriptorRetries({ clock, logger }: RetryOptions): Retry {
  let nextWarningMs = 0
  return retryWhile(async ({ code }, path) => {
    if (code !== 'EMFILE' && code !== 'ENFILE') return false
    if (clock.monotonic() >= nextWarningMs) {
      nextWarningMs = clock.monotonic() + warningIntervalMs
      logger.warn('descriptors-exhausted', { path, code })
    }
    await sleep(clock, shortageBackoffMs)
    return true
  })
}

/** A write that waits for space stalls its disk, but leaves the queue to those that free some. */
function spaceRetries(disk: DiskQueue, reserve: DataDirectory['reserve']): Retry {
  // Waiting would hold on to the space of a copy that can simply be abandoned.
  const recover = async (error: FileSystemError, path: string) =>
    error.isOutOfSpace && !isFuturePath(path) && (reserve?.reclaimSpace() ?? false)
  const retry = retryWhile(recover)
  return (path, operation) =>
    operation().catch(async (error: unknown) => {
      if (!(error instanceof FileSystemError && (await recover(error, path)))) throw error
      return disk.track(retry(path, operation))
    })
}

function retryWhile(recover: (error: FileSystemError, path: string) => Promise<boolean>): Retry {
  return async (path, operation) => {
    for (;;) {
      try {
        return await operation()
      } catch (error) {
        if (!(error instanceof FileSystemError && (await recover(error, path)))) throw error
      }
    }
  }
}

class RetryingFile implements File {
  readonly #inner: File
  readonly #path: string
  readonly #disk: DiskQueue
  readonly #write: Retry
  readonly #onClosed: () => void

  constructor(
    inner: File,
    path: string,
    { disk, write, onClosed }: { disk: DiskQueue; write: Retry; onClosed: () => void },
  ) {
    this.#inner = inner
    this.#path = path
    this.#disk = disk
    this.#write = write
    this.#onClosed = onClosed
  }

  get mayBlock(): boolean {
    return this.#disk.isBusy
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return this.#disk.run(() => this.#inner.read(target, position))
  }

  readSync(target: Uint8Array, position: number): number {
    return this.#inner.readSync(target, position)
  }

  write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    return this.#write(this.#path, () => this.#inner.write(buffers, position))
  }

  writeSync(buffers: readonly Uint8Array[], position: number): void {
    try {
      this.#inner.writeSync(buffers, position)
    } catch (error) {
      if (!(error instanceof FileSystemError && error.isOutOfSpace)) throw error
      throw new FileSystemError('EAGAIN', 'write', this.#path, error)
    }
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#write(this.#path, () => this.#inner.truncate(sizeBytes))
  }

  datasync(): Promise<void> {
    return this.#disk.run(() => this.#inner.datasync())
  }

  sizeBytes(): Promise<number> {
    return this.#disk.run(() => this.#inner.sizeBytes())
  }

  close(): Promise<void> {
    return this.#disk.run(() => this.#inner.close()).finally(this.#onClosed)
  }
}
