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
import type { DiskReserve } from './disk-reserve.ts'

export interface RetryOptions {
  readonly clock: Clock
  readonly logger: Logger
  /** Bounds concurrent `readFile`, `syncDirectory`, and temporary files (mode `create`). */
  readonly maxTransientFiles: number
  readonly reserves: readonly Pick<DiskReserve, 'path' | 'reclaimSpace'>[]
}

type Retry = <T>(path: string, operation: () => Promise<T>) => Promise<T>

const shortageBackoffMs = 50
const warningIntervalMs = 10_000

/**
 * Retries operations that run out of file descriptors or disk space, since neither indicates a disk
 * failure. Only idempotent operations are retried, and never a failed fsync: the kernel may have
 * dropped the dirty pages.
 */
export function retryingFileSystem(inner: FileSystem, options: RetryOptions): FileSystem {
  const { retryOpen, retryWrite } = retryPolicies(options)
  const descriptors = new Semaphore(options.maxTransientFiles)
  const transient: Retry = async (path, operation) => {
    await descriptors.acquire()
    return retryOpen(path, operation).finally(() => descriptors.release())
  }
  return {
    async open(path, mode) {
      const isTransient = mode === 'create'
      const onClosed = () => (isTransient ? descriptors.release() : undefined)
      if (isTransient) await descriptors.acquire()
      try {
        const file = await retryWrite(path, () => retryOpen(path, () => inner.open(path, mode)))
        return new RetryingFile(file, path, retryWrite, onClosed)
      } catch (error) {
        onClosed()
        throw error
      }
    },
    openDirect: (path) => retryOpen(path, () => inner.openDirect(path)),
    list: (path) => retryOpen(path, () => inner.list(path)),
    makeDirectory: (path, options) => retryWrite(path, () => inner.makeDirectory(path, options)),
    rename: (from, to) => retryWrite(to, () => inner.rename(from, to)),
    remove: (path) => retryWrite(path, () => inner.remove(path)),
    removeDirectoryIfEmpty: (path) => retryWrite(path, () => inner.removeDirectoryIfEmpty(path)),
    syncDirectory: (path) => transient(path, () => inner.syncDirectory(path)),
    setModifiedTime: (path, modifiedMs) => inner.setModifiedTime(path, modifiedMs),
    readFile: (path) => transient(path, () => inner.readFile(path)),
    stat: (path) => inner.stat(path),
    lstat: (path) => inner.lstat(path),
    fileId: (path) => inner.fileId(path),
    realPath: (path) => inner.realPath(path),
    isLocked: (path) => inner.isLocked(path),
    diskSpace: (path) => inner.diskSpace(path),
  }
}

function retryPolicies({ clock, logger, reserves }: RetryOptions) {
  let nextWarningMs = 0
  return {
    retryOpen: retryWhile(async ({ code }, path) => {
      if (code !== 'EMFILE' && code !== 'ENFILE') return false
      if (clock.monotonic() >= nextWarningMs) {
        nextWarningMs = clock.monotonic() + warningIntervalMs
        logger.warn('descriptors-exhausted', { path, code })
      }
      await sleep(clock, shortageBackoffMs)
      return true
    }),
    retryWrite: retryWhile(async (error, path) => {
      // Waiting would hold on to the space of a copy that can simply be abandoned.
      if (isFuturePath(path)) return false
      const reserve = reserves.find((candidate) =>
        path.startsWith(candidate.path.replace(/\/*$/, '/')),
      )
      return error.isOutOfSpace && (reserve?.reclaimSpace() ?? false)
    }),
  }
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
  readonly #retry: Retry
  readonly #onClosed: () => void

  constructor(inner: File, path: string, retry: Retry, onClosed: () => void) {
    this.#inner = inner
    this.#path = path
    this.#retry = retry
    this.#onClosed = onClosed
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return this.#inner.read(target, position)
  }

  readSync(target: Uint8Array, position: number): number {
    return this.#inner.readSync(target, position)
  }

  write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    return this.#retry(this.#path, () => this.#inner.write(buffers, position))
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
    return this.#retry(this.#path, () => this.#inner.truncate(sizeBytes))
  }

  datasync(): Promise<void> {
    return this.#inner.datasync()
  }

  sizeBytes(): Promise<number> {
    return this.#inner.sizeBytes()
  }

  close(): Promise<void> {
    return this.#inner.close().finally(this.#onClosed)
  }
}
