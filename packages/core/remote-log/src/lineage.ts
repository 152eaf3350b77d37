import type { Manifest } from './manifest.ts'

/** The part of a partition that a replica has on its disk. */
export interface LocalLog {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** The leader epoch in which `offset` was appended, or -1. */
  epochOf(offset: bigint): number
}

/**
 * `continues`: the local log has the same history, and every record after the remote log.
 * `expired`: plain retention deleted the records between the two before tiering began.
 * `diverged`: the local log is shorter, has other records, or starts after an unexplained gap.
 */
export type Lineage = 'continues' | 'expired' | 'diverged'

/** Rule T6: compares a leader's log with the remote log, at the latter's last record (KIP-101). */
export function compareLog(manifest: Manifest, local: LocalLog): Lineage {
  const { endOffset, initialEndOffset, epochs } = manifest
  if (local.endOffset < endOffset) return 'diverged'
  if (local.startOffset > endOffset)
    return local.startOffset <= initialEndOffset ? 'expired' : 'diverged'
  const last = epochs.at(-1)
  // A replica deletes records only after reconciling them with a leader that had the manifest.
  if (last === undefined || local.startOffset === endOffset) return 'continues'
  return local.epochOf(endOffset - 1n) === last.epoch ? 'continues' : 'diverged'
}
