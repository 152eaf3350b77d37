import type { JournalFiles } from './journal-files.ts'

export interface JournalLimits {
  /** Maximum journal bytes per flush cycle, in which every dirty log is flushed once. */
  readonly maxCycleBytes: number
  /** Maximum journal bytes between two checkpoints. */
  readonly maxCheckpointBytes: number
}

/**
 * Derives limits from the journal's capacity at `maxFileCount` files. The journal must hold two
 * flush cycles (a log may wait for the rest of one and all of the next), one checkpoint interval,
 * and two partially used files.
 */
export function journalLimits(
  files: Pick<JournalFiles, 'count' | 'totalBytes' | 'largestBytes'>,
  { maxFileBytes, maxFileCount }: { maxFileBytes: number; maxFileCount: number },
): JournalLimits {
  let capacityBytes = files.totalBytes
  let nextFileBytes = files.largestBytes
  for (let { count } = files; count < maxFileCount; count++) {
    nextFileBytes = Math.min(nextFileBytes * 2, maxFileBytes)
    capacityBytes += nextFileBytes
  }
  const cycleBytes = ((capacityBytes - 2 * nextFileBytes) * 2) / 5
  // A small journal occasionally fills up, which forces a full flush.
  return {
    maxCycleBytes: Math.max(cycleBytes, capacityBytes / 6),
    maxCheckpointBytes: capacityBytes / 16,
  }
}
