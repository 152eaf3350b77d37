/** What a leader, or a history that takes the store over, makes of the manifest that it finds. */
import type { LocalLog } from './lineage.ts'
import type { Manifest, WriterEpoch } from './manifest.ts'
import { advanceStart, claim, emptyManifest, markDiverged, truncateEnd } from './transitions.ts'

/** Where the reversal of a topic (`naru mirror reverse`) has ended a partition. */
export interface Truncation {
  readonly offset: bigint
  /** The first leader epoch after the reversal. */
  readonly leaderEpoch: number
}

export interface Claimant extends WriterEpoch {
  readonly local: Pick<LocalLog, 'startOffset' | 'endOffset'>
  /** Whether the metadata knows that the partition has had a manifest. */
  readonly hadManifest: boolean
  /** An unclean election or a restore may have brought back the records that a log lacked. */
  readonly forgetsDivergence: boolean
  /** Rule S3: whether a deposed leader may yet upload a run of records that this one lacks. */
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
 * Rule T2: whether a cleanly elected `claimant` may leave its epoch to its first write. Its log has
 * whatever a deposed leader can still append, unless a reversal has truncated it. The first leader
 * of a history does not wait, because its epoch tells a slow takeover that the partition is in use.
 */
export function canDeferClaim(found: Manifest, { ownerEpoch, truncation }: Claimant): boolean {
  const minLeaderEpoch = Math.max(ownerEpoch, truncation?.leaderEpoch ?? 0)
  return found.ownerEpoch === ownerEpoch && found.leaderEpoch >= minLeaderEpoch
}

/**
 * Rules T6 and B2: the version that records a divergence, if one is needed. Later appends and
 * compaction could hide it from the next leader, unless the logs do not overlap at all.
 */
export function decideMark(manifest: Manifest, local: Claimant['local']): Manifest | undefined {
  const isNeeded = !manifest.hasDiverged && local.startOffset < manifest.endOffset
  return isNeeded ? markDiverged(manifest) : undefined
}

/**
 * Rule B5: whether an earlier history wrote `manifest` for a partition that the later one did not
 * take over. Its records have offsets that the later one has assigned again.
 */
export function isLeftover(
  manifest: Manifest,
  { ownerEpoch, hadManifest }: Pick<Claimant, 'ownerEpoch' | 'hadManifest'>,
): boolean {
  return manifest.sequence > 0n && manifest.ownerEpoch < ownerEpoch && !hadManifest
}

/** Empties `manifest`, whose objects become garbage. Like the next one, it keeps the sequence. */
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

/** A log start offset that the metadata has in place of the manifest. */
export interface RecordedDeletion {
  readonly startOffset: bigint
  /** The epoch of the leader that has deleted the records. */
  readonly leaderEpoch: number
}

/**
 * Rule T4, for a takeover. Keeps the sequence. Records of a later leader epoch below the offset are
 * those of another history, which has not deleted them.
 */
export function applyStartOffset(manifest: Manifest, deletion?: RecordedDeletion): Manifest {
  const { sequence, epochs } = manifest
  if (deletion === undefined || sequence === 0n || deletion.startOffset <= manifest.startOffset)
    return manifest
  const later = epochs.find(({ epoch }) => epoch > deletion.leaderEpoch)
  if (later !== undefined && later.startOffset < deletion.startOffset) return manifest
  return { ...advanceStart(manifest, deletion.startOffset), sequence }
}
