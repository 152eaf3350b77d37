/**
 * Keeps a restore from trusting a manifest whose objects are missing or corrupt. Lost records at
 * the end of a partition are cut off, and earlier losses are recorded for a repair. Rule T3 is in
 * docs/internals/TIERED-STORAGE.md.
 */
import { max } from '@naru/base'
import { isPage, type Manifest, truncateEnd } from '@naru/remote-log'
import { maxLosses } from '../leader/losses.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { type Damage, findDamage, mergeRanges, type OffsetRange } from '../status/damage.ts'

/**
 * Ends `manifest` at its last intact record, and records the objects that are lost before it. The
 * result has the same sequence. Writes nothing.
 *
 * Any prefix is safe for transactions: each segment lists the aborted ones that overlap it, even if
 * their markers come later, and none was open at its upload (T3).
 */
export async function intactPrefix(
  objects: PartitionObjects,
  manifest: Manifest,
  signal: AbortSignal,
): Promise<Manifest> {
  const found = await findDamage(objects, manifest, signal)
  // The segments of a lost page may be intact, and a cut would delete them.
  const segments = found.filter(({ extent }) => !isPage(extent))
  const last = rangesOf(segments, manifest).at(-1)
  const endOffset = last?.endOffset === manifest.endOffset ? last.startOffset : manifest.endOffset
  const losses = found
    .filter((damage) => rangesOf([damage], manifest).some((it) => it.startOffset < endOffset))
    .slice(0, maxLosses)
    .map(({ loss }) => loss)
  if (endOffset === manifest.endOffset) return { ...manifest, losses }
  const lostEndOffset = max(manifest.endOffset, manifest.lostEndOffset)
  return { ...truncateEnd(manifest, endOffset), sequence: manifest.sequence, losses, lostEndOffset }
}

/** The offsets at which consumers of a result of {@link intactPrefix} fail. */
export async function damagedRanges(
  objects: PartitionObjects,
  manifest: Manifest,
  signal: AbortSignal,
): Promise<OffsetRange[]> {
  if (manifest.losses.length === 0) return []
  return rangesOf(await findDamage(objects, manifest, signal), manifest)
}

function rangesOf(found: readonly Damage[], { startOffset }: Manifest): OffsetRange[] {
  return mergeRanges(
    found.flatMap(({ ranges }) => ranges),
    startOffset,
  )
}
