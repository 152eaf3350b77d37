import { type Clock, type FileSystem, sleep } from '@naru/base'
import type { LocalReplica } from '@naru/replicas'
import { memoize } from '../memoize.ts'
import type { Samples } from '../samples.ts'

const timeoutMs = 1_000

export interface DiskOptions {
  readonly clock: Clock
  readonly fileSystem: Pick<FileSystem, 'diskSpace'>
  readonly directories: readonly Pick<LocalReplica['directory'], 'path' | 'offline'>[]
  /** Directories that could not be opened at startup. */
  readonly failedPaths: readonly string[]
}

/** A disk that hangs or fails is omitted, and occupies at most one thread of the pool. */
export function diskCollector({ clock, fileSystem, directories, failedPaths }: DiskOptions) {
  const disks = directories.map(({ path: dir }) => ({
    dir,
    measure: memoize(clock, 0, () => fileSystem.diskSpace(dir).catch(() => undefined)),
  }))
  return async (samples: Samples): Promise<void> => {
    const offline = directories.filter((directory) => directory.offline !== undefined).length
    samples.set('kafka_log_logmanager_offlinelogdirectorycount', offline + failedPaths.length)
    const timeout = sleep(clock, timeoutMs).then(() => undefined)
    const spaces = await Promise.all(disks.map(({ measure }) => Promise.race([measure(), timeout])))
    for (const [index, { dir }] of disks.entries()) {
      const space = spaces[index]
      if (space === undefined) continue
      samples.add('naru_log_dir_capacity_bytes', { dir }, space.totalBytes)
      samples.add('naru_log_dir_free_bytes', { dir }, space.usableBytes)
    }
  }
}
