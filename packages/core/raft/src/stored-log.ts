import type { Entry, Snapshot } from './entry.ts'

/**
 * The stored entries that continue `snapshot`. After installing a leader's snapshot, storage may
 * still hold entries of a divergent log, which are discarded.
 */
export function entriesAfter(snapshot: Snapshot, entries: readonly Entry[]): readonly Entry[] {
  const boundary = entries.find(({ index }) => index === snapshot.index)
  const isSameLog =
    boundary === undefined
      ? entries[0]?.index === snapshot.index + 1n
      : boundary.term === snapshot.term
  return isSameLog ? entries.filter(({ index }) => index > snapshot.index) : []
}
