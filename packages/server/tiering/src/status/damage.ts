/**
 * Finds the offsets of a partition that can no longer be read from the object store, for a repair
 * or a restore. Each chunk of a segment has its own checksum, so a corrupt segment may have lost
 * only a part. Never writes or deletes.
 */
import { mapConcurrently } from '@naru/async'
import { max, min } from '@naru/base'
import {
  type Extent,
  isChunkIntact,
  isPreview,
  type Loss,
  type Manifest,
  type SegmentIndex,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { readSegmentIndex, type VerificationOptions, verifySegment } from './verify-segment.ts'

const maxConcurrentSegments = 4

export interface OffsetRange {
  readonly startOffset: bigint
  /** Exclusive. */
  readonly endOffset: bigint
}

/** A segment or a page that is missing or corrupt. */
export interface Damage {
  readonly extent: Extent
  readonly loss: Loss
  /** The offsets that cannot be read, ascending. The other chunks of a segment are intact. */
  readonly ranges: readonly OffsetRange[]
}

/** A chunk, or a whole segment that has no index. */
interface Span extends OffsetRange {
  /** Undefined if the batches are lost. */
  readonly bytes: Buffer | undefined
}

/**
 * The damaged objects of `manifest`, in offset order. Reads its pages, its recorded losses, the
 * segments that the listing lacks or has with another size, and the last segment with an intact
 * record. Rejects with ObjectStoreError, and with FENCED once `signal` aborts.
 */
export async function findDamage(
  objects: PartitionObjects,
  manifest: Manifest,
  signal: AbortSignal,
): Promise<Damage[]> {
  if (manifest.extents.length === 0) return []
  const { segments, found } = await readPages(objects, manifest)
  for (let last = segments.pop(); last !== undefined; last = segments.pop()) {
    const damage = await examine(objects, last, { isDeep: true, signal })
    if (damage !== undefined) found.push(damage)
    const [range] = damage?.ranges ?? []
    if (range?.startOffset !== last.baseOffset || range.endOffset !== last.endOffset) break
  }
  const sizes = await listSizes(objects)
  const recorded = new Set(manifest.losses.map(({ name }) => name))
  const isSuspect = ({ name, sizeBytes, indexBytes }: Extent) =>
    recorded.has(name) || sizes.get(name) !== Number(sizeBytes) + indexBytes
  await mapConcurrently(segments.filter(isSuspect), maxConcurrentSegments, async (segment) => {
    const damage = await examine(objects, segment, { isDeep: recorded.has(segment.name), signal })
    if (damage !== undefined) found.push(damage)
  })
  found.sort((a, b) => Number(a.extent.baseOffset - b.extent.baseOffset))
  return stillListed(objects, manifest, found)
}

/** Joins the adjacent ones of ascending `ranges`, and drops the offsets below `from`. */
export function mergeRanges(ranges: readonly OffsetRange[], from = 0n): OffsetRange[] {
  const merged: OffsetRange[] = []
  for (const { startOffset, endOffset } of ranges.filter((range) => range.endOffset > from)) {
    const previous = merged.at(-1)?.endOffset === startOffset ? merged.pop() : undefined
    merged.push({ startOffset: previous?.startOffset ?? max(startOffset, from), endOffset })
  }
  return merged
}

/**
 * Yields spans that cover `segment`. Without the index, all batches count as lost, because only the
 * index says which of them were aborted.
 */
export async function* readSpans(
  objects: PartitionObjects,
  segment: Extent,
  index: SegmentIndex | undefined,
): AsyncGenerator<Span> {
  let startOffset = segment.baseOffset
  if (index === undefined) yield { startOffset, endOffset: segment.endOffset, bytes: undefined }
  for (const chunk of index?.chunks ?? []) {
    if (startOffset === segment.endOffset) return
    if (chunk.endOffset <= startOffset) continue
    const range = { position: chunk.position, length: chunk.sizeBytes }
    const bytes = await objects.store.getRange(objects.keyOf(segment.name), range)
    const endOffset = min(chunk.endOffset, segment.endOffset)
    const isIntact = bytes !== undefined && isChunkIntact(chunk, bytes)
    yield { startOffset, endOffset, bytes: isIntact ? bytes : undefined }
    startOffset = endOffset
  }
}

/** The size of each object of the partition, by name. */
export async function listSizes(objects: PartitionObjects): Promise<Map<string, number>> {
  const sizes = new Map<string, number>()
  for await (const listing of objects.list())
    for (const { name, sizeBytes } of listing) sizes.set(name, sizeBytes)
  return sizes
}

/** For `catch`: turns the error of a missing or corrupt object into undefined. */
export function ignoreLoss(error: unknown): undefined {
  lossOf(error)
}

async function readPages(objects: PartitionObjects, { extents, startOffset }: Manifest) {
  const segments: Extent[] = []
  const found: Damage[] = []
  for (const extent of extents.filter((it) => !isPreview(it))) {
    try {
      const listed = await objects.segmentsOf(extent)
      segments.push(...listed.filter(({ endOffset }) => endOffset > startOffset))
    } catch (error) {
      const ranges = [{ startOffset: extent.baseOffset, endOffset: extent.endOffset }]
      found.push({ extent, loss: lossOf(error), ranges })
    }
  }
  return { segments, found }
}

/** The ranges come from a second read, because the first may have been damaged in transit. */
export async function examine(
  objects: PartitionObjects,
  extent: Extent,
  options: VerificationOptions,
): Promise<Damage | undefined> {
  const loss = await verifySegment(objects, extent, options).then(() => undefined, lossOf)
  // An interrupted `verifySegment` resolves early, which must not count as an intact segment.
  if (options.signal.aborted) throw new RemoteLogError('FENCED', 'The check has been interrupted')
  if (loss === undefined) return undefined
  const index = await readSegmentIndex(objects, extent).catch(ignoreLoss)
  const ranges: OffsetRange[] = []
  for await (const span of readSpans(objects, extent, index))
    if (span.bytes === undefined) ranges.push(span)
  return { extent, loss, ranges: mergeRanges(ranges) }
}

/** Omits the objects that a running leader has meanwhile dropped from the manifest and deleted. */
async function stillListed(objects: PartitionObjects, { sequence }: Manifest, found: Damage[]) {
  if (found.length === 0 || (await objects.readManifest())?.manifest.sequence === sequence)
    return found
  const isListed = await mapConcurrently(found, maxConcurrentSegments, ({ extent }) =>
    objects.isListed(extent),
  )
  return found.filter((_, index) => isListed[index])
}

/** Rethrows any other error. */
function lossOf(error: unknown): Loss {
  if (error instanceof RemoteLogError && error.loss !== undefined) return error.loss
  throw error
}
