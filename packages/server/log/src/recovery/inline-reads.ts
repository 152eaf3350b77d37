/**
 * Recovery looks at the directory of every log. After a crash of the process most are still cached,
 * and the hop to the thread pool then costs several times as much as the call. Such reads run on
 * the event loop. Reads that wait for the disk stay in the pool, where they run in parallel.
 */
import { type Clock, type FileSystem, TimeSlicer } from '@naru/base'
import type { DiskQueue } from '../resources/disk-queue.ts'

/** A small directory gains nothing from the risk of blocking the event loop. */
const initialPooledReads = 1_000
/** A read that took longer has probably waited for the disk. */
const maxCachedMs = 0.2
const pooledReadsAfterMiss = 32

export interface InlineReadsOptions {
  readonly fileSystem: FileSystem
  readonly clock: Clock
  readonly disk?: Pick<DiskQueue, 'isBusy'> | undefined
}

/** For startup only: a disk that hangs during an inline read blocks the event loop. */
export function withInlineReads({ fileSystem, clock, disk }: InlineReadsOptions): FileSystem {
  const { sync } = fileSystem
  if (sync === undefined) return fileSystem
  const slicer = new TimeSlicer(clock)
  let pooledReads = initialPooledReads
  const inline =
    <T>(read: (path: string) => T, pooled: (path: string) => Promise<T>) =>
    async (path: string): Promise<T> => {
      if (slicer.shouldYield()) await slicer.yield()
      if (pooledReads-- > 0 || disk?.isBusy === true) return pooled(path)
      const startMs = clock.monotonic()
      try {
        return read(path)
      } catch {
        // The pooled read retries or reports the failure.
        return pooled(path)
      } finally {
        if (clock.monotonic() - startMs > maxCachedMs) pooledReads = pooledReadsAfterMiss
      }
    }
  return {
    ...fileSystem,
    list: inline(sync.list, fileSystem.list),
    stat: inline(sync.stat, fileSystem.stat),
    readFile: inline(sync.readFile, fileSystem.readFile),
  }
}
