import type { SeededRandom } from '@naru/fakes'
import type { MaxDirtyBytes } from '../flusher.ts'
import type { JournalSize } from '../log-directory-options.ts'
import type { SnapshotLimits } from '../snapshotter.ts'

export interface Sizes {
  readonly journal: JournalSize
  readonly maxDirtyBytes: MaxDirtyBytes
  readonly minInPlaceBytes: number
  readonly snapshotLimits: SnapshotLimits
}

/** Picks small sizes, so that journal files are reused often and flushes interleave with rounds. */
export function randomSizes(random: SeededRandom): Sizes {
  const maxFileCount = random.pick([3, 3, 5])
  const maxFileBytes = maxFileCount === 3 ? 16 << 10 : 32 << 10
  const dirty = random.pick([1_000, 5_000, 1 << 20])
  return {
    journal: {
      fileCount: 3,
      fileBytes: 16 << 10,
      maxFileBytes,
      maxFileCount,
      checkpointBytes: random.pick([4 << 10, 16 << 10, 1 << 20]),
    },
    maxDirtyBytes: { ack: dirty, async: dirty, never: 4 * dirty },
    minInPlaceBytes: random.pick([1, 1_000, 3_000, 1 << 20]),
    snapshotLimits: { maxReplayBytes: dirty, minLogBytes: 500, intervalMs: 20, maxSnapshots: 3 },
  }
}
