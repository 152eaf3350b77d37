/**
 * Restores a log's derived state from the latest usable snapshot, so that only the later batches
 * need a replay. Each `.snapshot` file has the producers at one offset. The epochs are in one
 * separate file.
 */
import { FileSystemError, max } from '@naru/base'
import type { DerivedState } from './derived-state.ts'
import {
  isDerivedFile,
  leaderEpochCheckpointName,
  offsetOfFileName,
  segmentFileName,
} from './file-names.ts'
import type { Log } from './log.ts'
import { join } from './paths.ts'
import type { Segment } from './segment.ts'
import { attachPages } from './transactions/abort-pages.ts'

/** Returns the offset of the restored snapshot, where replay must begin. */
export async function restoreLatestSnapshot(log: Log, derived: DerivedState): Promise<bigint> {
  const { storage } = log
  const start = (log.segments[0] as Segment).baseOffset
  const names = await storage.fileSystem.list(log.path)
  const checksums = names.some(isDerivedFile) ? await storage.checksumsOf(log) : undefined
  const epochs = checksums?.epochs === undefined ? undefined : Buffer.from(checksums.epochs)
  const offsets = snapshotOffsets(
    log,
    [...new Set([...names, ...(checksums?.names ?? [])])],
    log.logEndOffset,
  )
  const hasEpochFile = names.includes(leaderEpochCheckpointName)
  if (epochs === undefined && (hasEpochFile || offsets.some((offset) => offset > start)))
    storage.reportRebuild(log, leaderEpochCheckpointName, hasEpochFile ? 'damaged' : 'missing')
  for (const offset of offsets) {
    const file = segmentFileName(offset, '.snapshot')
    // Without the epochs, the whole log must be replayed, so only a snapshot at its start is used.
    if (epochs !== undefined || offset === start) {
      const { state, content: producers } = await storage.readChecked(log, file)
      if (producers !== undefined && (await derived.restore({ producers, epochs, offset }))) {
        log.snapshotBytes = producers.length
        checksums?.record(file, [producers])
        attachPages(log, derived.aborted, names)
        return offset
      }
      derived.reset()
      // The first snapshot stands for deleted segments, which no replay can bring back.
      if (offset === start) storage.logger.error('producer-state-lost', { log: log.name, file })
      else storage.reportRebuild(log, file, state)
      checksums?.forget(file)
      if (state === 'missing') continue
    }
    // An unused snapshot is removed. The replay rewrites the epoch file as it goes, so after a
    // crash, this snapshot could be loaded together with epochs that do not reach it.
    await storage.fileSystem.remove(join(log.path, file))
    await storage.fileSystem.syncDirectory(log.path)
  }
  await derived.restore({ producers: undefined, epochs, offset: start })
  attachPages(log, derived.aborted, names)
  return start
}

/**
 * Durably removes the snapshots above `offset`, because a repair changes the transactions of the
 * batches from there on. The derived state is incomplete until the log is replayed.
 */
export async function discardDerivedState(log: Log, offset: bigint): Promise<void> {
  log.damage.requireReplay()
  // The first snapshot stands for deleted segments, which no replay can bring back.
  await log.storage.removeSnapshotsAbove(log, max(offset, (log.segments[0] as Segment).baseOffset))
}

/** Yields the producer snapshots at or below `maxOffset`, latest first. Throws LOG_UNREADABLE. */
export async function* readSnapshots(
  log: Log,
  maxOffset: bigint,
): AsyncGenerator<{ offset: bigint; producers: Buffer }> {
  const { storage } = log
  try {
    // The queued writes may take so long that retention deletes a stored snapshot meanwhile.
    const exact = join(log.path, segmentFileName(maxOffset, '.snapshot'))
    if ((await storage.fileSystem.stat(exact)) === undefined) await storage.waitForIdle(log)
    for (const offset of snapshotOffsets(log, await storage.fileSystem.list(log.path), maxOffset)) {
      const file = segmentFileName(offset, '.snapshot')
      const { state, content: producers } = await storage.readChecked(log, file)
      if (state === 'damaged') storage.reportRebuild(log, file, state)
      if (producers !== undefined) yield { offset, producers }
    }
  } catch (error) {
    throw error instanceof FileSystemError ? storage.unreadable(log, error) : error
  }
}

/** Snapshots below the first segment are useless: the batches after them are deleted. */
function snapshotOffsets(log: Log, names: readonly string[], maxOffset: bigint): bigint[] {
  const start = (log.segments[0] as Segment).baseOffset
  return names
    .flatMap((name) => offsetOfFileName(name, '.snapshot') ?? [])
    .filter((offset) => offset >= start && offset <= maxOffset)
    .sort((a, b) => Number(b - a))
}
