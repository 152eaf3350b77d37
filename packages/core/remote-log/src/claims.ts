/**
 * Decides what a new writer does with the manifest (`manifest.ts`) that it finds in the store.
 *
 * A leader claims a manifest by writing its epochs into it. All writes are conditional on the
 * previous version, so the next write of a deposed leader fails, and it then finds the higher
 * epochs. A takeover does the same for all manifests when the cluster has gone back in time.
 *
 * Rules S3, T2, T4 and T6 are in docs/internals/TIERED-STORAGE.md. Rules B2 and B5 are in
 * docs/internals/CLUSTER-RESTORE.md.
 */
import type { LocalLog } from './lineage.ts'
import type { Manifest, WriterEpoch } from './manifest.ts'
import { advanceStart, claim, emptyManifest, markDiverged, truncateEnd } from './transitions.ts'

/** Where `naru mirror reverse` has truncated a partition, to make it a copy of another cluster. */
export interface Truncation {
  readonly offset: bigint
  /** The first leader epoch after the reversal. */
  readonly leaderEpoch: number
}

export interface Claimant extends WriterEpoch {
  readonly local: Pick<LocalLog, 'startOffset' | 'endOffset'>
  /** Whether the metadata knows that the partition has had a manifest. */
  readonly hadManifest: boolean
  /** Clears `hasDiverged`, as an unclean election or a restore may bring missing records back. */
  readonly forgetsDivergence: boolean
  /**
   * Whether to ignore what earlier leaders upload in shared objects (rule S3). Set if they may have
   * records that this leader lacks.
   */
  readonly voidsRuns?: boolean
  readonly truncation: Truncation | undefined
}

/** What has superseded a writer. */
export type Fence = 'deletion' | 'later-history' | 'later-leader'

/** Rule T2: returns the version that makes `claimant` the only writer, unless it is superseded. */
export function decideClaim(found: Manifest, claimant: Claimant): Manifest | Fence {
  const { ownerEpoch, leaderEpoch, local, truncation } = claimant
  if (found.isDeleted) return 'deletion'
  if (found.ownerEpoch > ownerEpoch) return 'later-history'
  if (found.ownerEpoch === ownerEpoch && found.leaderEpoch > leaderEpoch) return 'later-leader'
  let manifest = isLeftover(found, claimant) ? discard(found, local) : found
  if (truncation !== undefined && leaderEpoch >= truncation.leaderEpoch)
    manifest = applyTruncation(manifest, truncation)
  if (claimant.forgetsDivergence) manifest = { ...manifest, hasDiverged: false }
  if (claimant.voidsRuns) manifest = { ...manifest, minRunEpoch: leaderEpoch }
  return claim(manifest, claimant)
}

/**
 * Rule T2: whether a cleanly elected `claimant` may skip the claim, and let its first write carry
 * its epochs. A deposed leader can append until then, but only committed records, which the
 * claimant has too unless a reversal has truncated its log. The first leader after a takeover
 * claims at once, so that a takeover that is still running sees that the partition is in use.
 */
export function canDeferClaim(found: Manifest, { ownerEpoch, truncation }: Claimant): boolean {
  const minLeaderEpoch = Math.max(ownerEpoch, truncation?.leaderEpoch ?? 0)
  return found.ownerEpoch === ownerEpoch && found.leaderEpoch >= minLeaderEpoch
}

/**
 * Rules T6 and B2: returns the manifest with `hasDiverged` set, for a log that lacks some of its
 * records. Undefined if the flag is set already, or if the logs do not overlap, in which case later
 * appends and compaction cannot hide the difference from the next leader.
 */
export function decideMark(manifest: Manifest, local: Claimant['local']): Manifest | undefined {
  const isNeeded = !manifest.hasDiverged && local.startOffset < manifest.endOffset
  return isNeeded ? markDiverged(manifest) : undefined
}

/**
 * Rule B5: whether `manifest` was written before the cluster went back in time, and the takeover
 * has skipped it. The cluster has since given the offsets of its records to other records.
 */
export function isLeftover(
  manifest: Manifest,
  { ownerEpoch, hadManifest }: Pick<Claimant, 'ownerEpoch' | 'hadManifest'>,
): boolean {
  return manifest.sequence > 0n && manifest.ownerEpoch < ownerEpoch && !hadManifest
}

/**
 * Empties `manifest`, whose objects become garbage. The sequence is left for the claim to raise.
 */
export function discard(manifest: Manifest, local: Claimant['local']): Manifest {
  return { ...emptyManifest(local), sequence: manifest.sequence }
}

/** Truncates a manifest that no leader has claimed since the reversal. */
export function applyTruncation(manifest: Manifest, truncation: Truncation | undefined): Manifest {
  const { sequence, leaderEpoch } = manifest
  if (truncation === undefined || sequence === 0n || leaderEpoch >= truncation.leaderEpoch)
    return manifest
  const minRunEpoch = truncation.leaderEpoch
  return { ...truncateEnd(manifest, truncation.offset), sequence, minRunEpoch }
}

/** A log start offset that a leader has put in the metadata because the store was unavailable. */
export interface RecordedDeletion {
  readonly startOffset: bigint
  /** The epoch of the leader that has deleted the records. */
  readonly leaderEpoch: number
}

/**
 * Rule T4: applies `deletion` to a manifest during a takeover, without raising the sequence. The
 * deletion is ignored if a later leader epoch has records below its offset. Those were written in
 * another history of the cluster, and are not the ones that were deleted.
 */
export function applyStartOffset(manifest: Manifest, deletion?: RecordedDeletion): Manifest {
  const { sequence, epochs } = manifest
  if (deletion === undefined || sequence === 0n || deletion.startOffset <= manifest.startOffset)
    return manifest
  const later = epochs.find(({ epoch }) => epoch > deletion.leaderEpoch)
  if (later !== undefined && later.startOffset < deletion.startOffset) return manifest
  return { ...advanceStart(manifest, deletion.startOffset), sequence }
}
