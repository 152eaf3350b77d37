import { FileSystemError } from '@naru/base'
import { readFileIfPresent } from './atomic-file.ts'
import type { DerivedState } from './derived-state.ts'
import { leaderEpochCheckpointName, offsetOfFileName, segmentFileName } from './file-names.ts'
import type { Log } from './log.ts'
import { join } from './paths.ts'
import type { Segment } from './segment.ts'
import { attachPages } from './transactions/abort-pages.ts'

/** Returns the offset of the restored snapshot, where replay must begin. */
export async function restoreLatestSnapshot(log: Log, derived: DerivedState): Promise<bigint> {
  const { fileSystem } = log.storage
  const start = (log.segments[0] as Segment).baseOffset
  const names = await fileSystem.list(log.path)
  const epochs = names.includes(leaderEpochCheckpointName)
    ? await readFileIfPresent(fileSystem, join(log.path, leaderEpochCheckpointName))
    : undefined
  for (const offset of snapshotOffsets(log, names, log.logEndOffset)) {
    const producers = await fileSystem.readFile(snapshotPath(log, offset))
    log.snapshotBytes = producers.length
    const isValid = await derived.restore({ producers, epochs, offset })
    if (isValid && attachPages(log, derived.aborted, names)) return offset
    derived.reset()
    // Replay stores earlier snapshots, with leader epochs that would not reach this one.
    await fileSystem.remove(snapshotPath(log, offset))
  }
  await derived.restore({ producers: undefined, epochs, offset: start })
  attachPages(log, derived.aborted, names)
  return start
}

/** Yields the producer snapshots at or below `maxOffset`, latest first. Throws LOG_UNREADABLE. */
export async function* readSnapshots(
  log: Log,
  maxOffset: bigint,
): AsyncGenerator<{ offset: bigint; producers: Buffer }> {
  const { storage } = log
  await storage.waitForIdle(log)
  try {
    for (const offset of snapshotOffsets(log, await storage.fileSystem.list(log.path), maxOffset)) {
      const producers = await readFileIfPresent(storage.fileSystem, snapshotPath(log, offset))
      if (producers !== undefined) yield { offset, producers }
    }
  } catch (error) {
    throw error instanceof FileSystemError ? storage.unreadable(log, error) : error
  }
}

function snapshotPath(log: Log, offset: bigint): string {
  return join(log.path, segmentFileName(offset, '.snapshot'))
}

/** Snapshots below the first segment are useless: the batches after them are deleted. */
function snapshotOffsets(log: Log, names: readonly string[], maxOffset: bigint): bigint[] {
  const start = (log.segments[0] as Segment).baseOffset
  return names
    .flatMap((name) => offsetOfFileName(name, '.snapshot') ?? [])
    .filter((offset) => offset >= start && offset <= maxOffset)
    .sort((a, b) => Number(b - a))
}
