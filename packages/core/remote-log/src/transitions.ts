/**
 * The changes of a remote log's manifest, as pure functions. Each returns the next version, which
 * the caller stores with a conditional write. Rules T3, T6, T9, T10, T11 and T12 are in
 * docs/internals/TIERED-STORAGE.md. Rule B2 is in docs/internals/CLUSTER-RESTORE.md.
 */
import { assert, max, min } from '@naru/base'
import { findInconsistency } from './consistency.ts'
import {
  type EpochStart,
  type Extent,
  isPage,
  type Loss,
  latestTimes,
  type Manifest,
  noFingerprint,
  sizeOf,
  type WriterEpoch,
} from './manifest.ts'

/** The segments before a page get a page of their own once they exceed this part of `pageSize`. */
const maxInlineShare = 1 / 8
const noLastBatch = { lastFingerprint: noFingerprint, hasDiverged: false }

/** The manifest of a partition whose records are all local. It must be claimed to be written. */
export function emptyManifest(log: { startOffset: bigint; endOffset: bigint }): Manifest {
  return {
    sequence: 0n,
    ownerEpoch: -1,
    leaderEpoch: -1,
    isDeleted: false,
    startOffset: log.startOffset,
    endOffset: log.startOffset,
    initialEndOffset: log.endOffset,
    epochs: [],
    extents: [],
    losses: [],
    lostEndOffset: 0n,
    isReplaceable: false,
    minRunEpoch: 0,
    ...noLastBatch,
  }
}

/** Makes `writer` the only one whose writes can succeed. It must not be fenced. */
export function claim(manifest: Manifest, { ownerEpoch, leaderEpoch }: WriterEpoch): Manifest {
  return next(manifest, { ownerEpoch, leaderEpoch })
}

/** Rule T9: fences every leader for good. */
export function markDeleted(manifest: Manifest): Manifest {
  return next(manifest, { isDeleted: true })
}

/** Rule T10: passes the known losses on to later leaders. */
export function recordLosses(manifest: Manifest, losses: readonly Loss[]): Manifest {
  return next(manifest, { losses })
}

/** Rules T6 and B2: records for later leaders that the log lacks records of the manifest. */
export function markDiverged(manifest: Manifest): Manifest {
  return next(manifest, { hasDiverged: true })
}

/** An uploaded segment, and the leader epochs of its batches. */
export interface UploadedSegment {
  readonly extent: Extent
  readonly epochs: readonly EpochStart[]
  readonly lastFingerprint: bigint
}

/** Rule T3: adds segments that continue the remote log. */
export function append(manifest: Manifest, segments: readonly UploadedSegment[]): Manifest {
  let { endOffset } = manifest
  const epochs = [...manifest.epochs]
  for (const segment of segments) {
    const { name, baseOffset } = segment.extent
    assert(
      baseOffset === endOffset,
      `Segment ${name} must start at ${endOffset}, got ${baseOffset}`,
    )
    endOffset = segment.extent.endOffset
    for (const start of segment.epochs)
      if (start.epoch > (epochs.at(-1)?.epoch ?? -1)) epochs.push(start)
  }
  const extents = [...manifest.extents, ...segments.map(({ extent }) => extent)]
  const { lastFingerprint } = segments.at(-1) ?? manifest
  return next(manifest, { endOffset, epochs, extents, lastFingerprint, lostEndOffset: 0n })
}

/** Deletes the records below `offset`. Beyond the end offset, uploads continue from `offset`. */
export function advanceStart(manifest: Manifest, offset: bigint): Manifest {
  const startOffset = max(manifest.startOffset, offset)
  const extents = manifest.extents.filter(({ endOffset }) => endOffset > startOffset)
  const first = manifest.epochs.findLastIndex((start) => start.startOffset <= startOffset)
  const epochs = extents.length === 0 ? [] : manifest.epochs.slice(Math.max(0, first))
  const endOffset = max(manifest.endOffset, startOffset)
  return next(manifest, { startOffset, endOffset, epochs, extents })
}

/** Discards the records from `offset` on, for a mirror reversal or because they are lost. */
export function truncateEnd(manifest: Manifest, offset: bigint): Manifest {
  const endOffset = min(manifest.endOffset, offset)
  const startOffset = min(manifest.startOffset, endOffset)
  const isEmpty = startOffset === endOffset
  const extents = isEmpty ? [] : clipExtents(manifest.extents, endOffset)
  const epochs = isEmpty ? [] : manifest.epochs.filter((start) => start.startOffset < endOffset)
  const initialEndOffset = min(manifest.initialEndOffset, offset)
  return next(manifest, { startOffset, endOffset, initialEndOffset, epochs, extents })
}

/** Drops all segments before an {@link append} of their replacements. Keeps the sequence. */
export function clear(manifest: Manifest, startOffset: bigint): Manifest {
  const empty = { epochs: [], extents: [], isReplaceable: false, ...noLastBatch }
  return { ...manifest, ...empty, startOffset, endOffset: startOffset }
}

/** The part of `extents` below `endOffset`. A truncation may have cut a page or a segment short. */
export function clipExtents(extents: readonly Extent[], endOffset: bigint): Extent[] {
  return extents
    .filter(({ baseOffset }) => baseOffset < endOffset)
    .map((extent) => (extent.endOffset > endOffset ? { ...extent, endOffset } : extent))
}

/**
 * The segments to move to a new page, if there are enough. The oldest `pageSize` segments stay in
 * the manifest, where retention removes them, so that a page is not rewritten after every deletion.
 * So do the newest, and the few that a merge has left of a page.
 */
export function segmentsToPage({ extents }: Manifest, pageSize: number): Extent[] | undefined {
  let first = pageSize
  for (const [index, extent] of extents.entries()) {
    if (!isPage(extent)) continue
    if (index - first > Math.ceil(pageSize * maxInlineShare))
      return extents.slice(first, Math.min(index, first + pageSize))
    first = index + 1
  }
  const isDue = extents.length - first >= 2 * pageSize
  return isDue ? extents.slice(first, first + pageSize) : undefined
}

/** Replaces a result of {@link segmentsToPage} by the page `name`, which lists them. */
export function addPage(manifest: Manifest, name: string, segments: readonly Extent[]): Manifest {
  const index = manifest.extents.indexOf(segments[0] as Extent)
  const extents = manifest.extents.toSpliced(index, segments.length, pageExtent(name, segments))
  return next(manifest, { extents })
}

/** The extent of the page `name`, which lists `segments`. */
export function pageExtent(name: string, segments: readonly Extent[]): Extent {
  return {
    name,
    baseOffset: (segments[0] as Extent).baseOffset,
    endOffset: (segments.at(-1) as Extent).endOffset,
    sizeBytes: sizeOf(segments),
    indexBytes: 0,
    ...latestTimes(segments),
  }
}

/** Rule T11: completes a repair, whose `extents` cover the same offsets with intact objects. */
export function replaceExtents(manifest: Manifest, extents: readonly Extent[]): Manifest {
  return next(manifest, { extents, losses: [] })
}

/**
 * Rule T12: replaces consecutive extents by their `segments`, and some of those by `merged`.
 * Undefined if the manifest no longer has the extents, or all records of `merged`.
 */
export function mergeSegments(
  manifest: Manifest,
  { replaced, segments }: { replaced: readonly Extent[]; segments: readonly Extent[] },
  merged: Extent,
): Manifest | undefined {
  const { extents, startOffset } = manifest
  const index = extents.findIndex(({ name }) => name === replaced[0]?.name)
  const isListed = ({ name, endOffset }: Extent, position: number) =>
    extents[index + position]?.name === name && extents[index + position]?.endOffset === endOffset
  if (!replaced.every(isListed) || merged.baseOffset < startOffset) return undefined
  const before = segments.filter(
    (it) => it.endOffset > startOffset && it.baseOffset < merged.baseOffset,
  )
  const after = segments.filter(({ baseOffset }) => baseOffset >= merged.endOffset)
  return next(manifest, {
    extents: extents.toSpliced(index, replaced.length, ...before, merged, ...after),
  })
}

/**
 * Replaces the first extent, a page, by its `segments`. Retention thus applies one rule to all
 * segments, however old they are.
 */
export function inlineFirstPage(manifest: Manifest, segments: readonly Extent[]): Manifest {
  const retained = segments.filter(({ endOffset }) => endOffset > manifest.startOffset)
  return next(manifest, { extents: [...retained, ...manifest.extents.slice(1)] })
}

function next(manifest: Manifest, change: Partial<Manifest>): Manifest {
  const { endOffset, ownerEpoch } = { ...manifest, ...change }
  // The fingerprint describes the last batch in the leader's log, so a new end offset voids it. So
  // does a new owner: a restored log may have the batches of a backup, without producer ids.
  const isSameBatch = endOffset === manifest.endOffset && ownerEpoch === manifest.ownerEpoch
  const base = isSameBatch ? manifest : { ...manifest, ...noLastBatch }
  const successor = { ...base, ...change, sequence: manifest.sequence + 1n }
  const inconsistency = findInconsistency(successor)
  assert(
    inconsistency === undefined,
    () => `Manifest ${successor.sequence} is inconsistent. ${inconsistency}`,
  )
  return successor
}
