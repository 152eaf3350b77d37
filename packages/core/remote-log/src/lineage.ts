import { crc32c } from '@naru/base'
import { batchHeaderBytes, hasDeleteHorizon, readBatchHeader } from '@naru/records'
import { type Manifest, noFingerprint } from './manifest.ts'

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
  const { endOffset, initialEndOffset, epochs, hasDiverged } = manifest
  if (local.endOffset < endOffset) return 'diverged'
  if (local.startOffset > endOffset)
    return local.startOffset <= initialEndOffset ? 'expired' : 'diverged'
  if (hasDiverged && local.startOffset < endOffset) return 'diverged'
  const last = epochs.at(-1)
  // A replica deletes records only after reconciling them with a leader that had the manifest.
  if (last === undefined || local.startOffset === endOffset) return 'continues'
  return local.epochOf(endOffset - 1n) === last.epoch ? 'continues' : 'diverged'
}

/**
 * A checksum of the header, which has the offsets, the leader epoch and the CRC of the records.
 * A batch that compaction has rewritten has none, because replicas compact independently.
 */
export function fingerprintOf(batch: Buffer): bigint {
  const { recordCount, lastOffsetDelta, attributes } = readBatchHeader(batch)
  if (recordCount <= lastOffsetDelta || hasDeleteHorizon(attributes)) return noFingerprint
  return BigInt(crc32c(batch.subarray(0, batchHeaderBytes)))
}
