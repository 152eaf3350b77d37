/**
 * Compares the log on a replica's disk with the manifest of its remote log (`manifest.ts`). After
 * an unclean election or a restore, the two may have different records at the same offsets.
 * Uploading would then mix both, and deleting local segments would lose records. Rule T6 is in
 * docs/internals/TIERED-STORAGE.md.
 */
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
 * - `continues`: the local log agrees with the remote log, and has every record after it.
 * - `expired`: plain retention deleted the records between the two before tiering began.
 * - `gap`: the local log starts after the remote one ends, so the store has lost records.
 * - `diverged`: the local log is shorter, or has other records, so the store is ahead.
 */
export type Lineage = 'continues' | 'expired' | 'gap' | 'diverged'

/**
 * Rule T6: compares the leader epochs of both logs at the last remote record (KIP-101).
 * `fingerprint` is that of the local batch there, if it has one. It detects different records of
 * the same leader epoch, which occur if all disks are rolled back without the brokers noticing.
 */
export function compareLog(
  manifest: Manifest,
  local: LocalLog,
  fingerprint = noFingerprint,
): Lineage {
  const { endOffset, initialEndOffset, epochs, hasDiverged, lastFingerprint } = manifest
  if (local.endOffset < endOffset) return 'diverged'
  if (local.startOffset > endOffset)
    return local.startOffset <= initialEndOffset ? 'expired' : 'gap'
  // The logs have no record in common to compare. But the local ones were deleted only after they
  // had been reconciled with a leader that knew the manifest.
  if (local.startOffset === endOffset) return 'continues'
  const isComparable = fingerprint !== noFingerprint && lastFingerprint !== noFingerprint
  if (hasDiverged || (isComparable && fingerprint !== lastFingerprint)) return 'diverged'
  const last = epochs.at(-1)
  return last === undefined || local.epochOf(endOffset - 1n) === last.epoch
    ? 'continues'
    : 'diverged'
}

/**
 * For a local log that has diverged, the offset below which both logs are known to agree. That is
 * the local end offset if the log is merely shorter, and otherwise the local start offset. The
 * result is 0 if the logs differ even there, or have a gap between them.
 */
export function sharedEndOffset(manifest: Manifest, local: LocalLog): bigint {
  const isSharedBefore = (offset: bigint) => {
    const remote = manifest.epochs.findLast(({ startOffset }) => startOffset < offset)
    const epoch = local.epochOf(offset - 1n)
    return offset <= manifest.startOffset || epoch < 0 || epoch === remote?.epoch
  }
  if (local.startOffset > manifest.endOffset) return 0n
  const isShorter = local.endOffset < manifest.endOffset && !manifest.hasDiverged
  if (isShorter && isSharedBefore(local.endOffset)) return local.endOffset
  return isSharedBefore(local.startOffset) ? local.startOffset : 0n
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
