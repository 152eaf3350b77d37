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
  const offsets = names
    .map((name) => offsetOfFileName(name, '.snapshot'))
    // Older snapshots are useless: the batches after them are deleted.
    .filter((offset) => offset !== undefined && offset >= start && offset <= log.logEndOffset)
    .sort((a, b) => Number((b as bigint) - (a as bigint))) as bigint[]
  const epochs = await readFileIfPresent(fileSystem, join(log.path, leaderEpochCheckpointName))
  for (const offset of offsets) {
    const path = join(log.path, segmentFileName(offset, '.snapshot'))
    const producers = await fileSystem.readFile(path)
    const isValid = derived.restore({ producers, epochs, offset })
    if (isValid && attachPages(log, derived.aborted, names)) return offset
    derived.reset()
  }
  derived.restore({ producers: undefined, epochs, offset: start })
  attachPages(log, derived.aborted, names)
  return start
}
