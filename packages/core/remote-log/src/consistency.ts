/** The invariants of a manifest. Transitions assert them, and readers reject a violation. */
import type { Extent, Manifest } from './manifest.ts'

/** Why `manifest` is not a possible result of the transitions, if it is not. */
export function findInconsistency(manifest: Manifest): string | undefined {
  const { startOffset, endOffset, extents, epochs } = manifest
  if (startOffset < 0n || startOffset > endOffset)
    return `Its start offset must be in [0, ${endOffset}], got ${startOffset}`
  const [first] = extents
  if (first !== undefined && (first.baseOffset > startOffset || first.endOffset <= startOffset))
    return `${first.name} must contain offset ${startOffset}, got [${first.baseOffset}, ${first.endOffset})`
  for (const [index, start] of epochs.entries()) {
    const next = epochs[index + 1] ?? { epoch: Infinity, startOffset: endOffset }
    if (start.epoch >= next.epoch || start.startOffset >= next.startOffset)
      return `Its leader epochs must ascend below offset ${endOffset}, got ${start.epoch} at ${start.startOffset}`
  }
  return findGap(extents, first?.baseOffset ?? startOffset, endOffset)
}

/** Why `extents` do not cover exactly the offsets from `baseOffset` up to `endOffset`. */
export function findGap(
  extents: readonly Extent[],
  baseOffset: bigint,
  endOffset: bigint,
): string | undefined {
  let next = baseOffset
  for (const extent of extents) {
    if (extent.baseOffset !== next)
      return `${extent.name} must start at offset ${next}, got ${extent.baseOffset}`
    if (extent.endOffset <= next)
      return `${extent.name} must end after offset ${next}, got ${extent.endOffset}`
    next = extent.endOffset
  }
  return next === endOffset ? undefined : `Its objects must end at offset ${endOffset}, got ${next}`
}
