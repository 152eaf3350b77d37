/**
 * Reconstructs a lost page of a remote log.
 *
 * Its segments are probably intact, but are now *orphans*, which nothing lists. So are the remains
 * of failed uploads and of truncations, which may have other records at the same offsets. They are
 * distinguished by their names, their indexes and the leader epochs of their batches.
 */
import { mapConcurrently } from '@naru/async'
import { DecodeError, max, min } from '@naru/base'
import { type BatchHeader, batchesOf, noTimestamp, readBatchHeader } from '@naru/records'
import {
  type Chunk,
  type Extent,
  findSegmentIndex,
  isChunkIntact,
  type Manifest,
  type ObjectName,
  parseObjectName,
} from '@naru/remote-log'
import type { PartitionObjects } from '../partition-objects.ts'
import { ignoreLoss, listSizes } from '../status/damage.ts'

const maxConcurrentSegments = 8
const initialTailBytes = 16 << 10

export interface RecoveredSegment {
  readonly extent: Extent
  /** A chunk that was read is corrupt. */
  readonly isSuspect: boolean
}

export interface Orphan extends ObjectName {
  readonly name: string
  readonly objectBytes: number
}

/** The segments in the store that neither `manifest` nor one of its intact pages lists. */
export async function listOrphans(
  objects: PartitionObjects,
  manifest: Manifest,
): Promise<Orphan[]> {
  const sizes = await listSizes(objects)
  for (const extent of manifest.extents)
    for (const { name } of (await objects.segmentsOf(extent).catch(ignoreLoss)) ?? [])
      sizes.delete(name)
  return [...sizes].flatMap(([name, objectBytes]) => {
    const parsed = name.endsWith('.segment') ? parseObjectName(name) : undefined
    return parsed === undefined ? [] : { ...parsed, name, objectBytes }
  })
}

/** The `orphans` that belong to `page`, disjoint and ascending. Their gaps are lost. */
export async function recoverPage(
  objects: PartitionObjects,
  manifest: Manifest,
  page: Extent,
  orphans: readonly Orphan[],
): Promise<RecoveredSegment[]> {
  const from = max(page.baseOffset, manifest.startOffset)
  // A name has the number of the manifest write that added it. No segment is newer than its page.
  const maxSequence = parseObjectName(page.name)?.sequence ?? 0n
  // The latest come first, because they may be the replacements of earlier ones.
  const candidates = orphans
    .filter(({ endOffset, sequence }) => endOffset > from && sequence <= maxSequence)
    .sort((a, b) => Number(b.sequence - a.sequence))
  const found = await mapConcurrently(candidates, maxConcurrentSegments, (candidate) =>
    describe(objects, manifest, page, candidate),
  )
  // Candidates may overlap. A list can omit the end of a segment but not its beginning, so the
  // chain is built backwards, and each segment is cut off where the next one begins.
  const ascending = found
    .filter((segment) => segment !== undefined)
    .sort((a, b) => Number(a.extent.endOffset - b.extent.endOffset))
  const chain: RecoveredSegment[] = []
  for (let upTo = page.endOffset; ;) {
    const earlier = ascending.filter(({ extent }) => extent.baseOffset < upTo)
    const last = earlier.find(({ extent }) => extent.endOffset >= upTo) ?? earlier.at(-1)
    if (last === undefined) return chain.reverse()
    chain.push({ ...last, extent: { ...last.extent, endOffset: min(last.extent.endOffset, upTo) } })
    upTo = last.extent.baseOffset
  }
}

/** The part of a segment that belongs to `page`, if any. */
async function describe(
  objects: PartitionObjects,
  { epochs }: Manifest,
  page: Extent,
  candidate: Orphan,
): Promise<RecoveredSegment | undefined> {
  const { name, objectBytes } = candidate
  const { index, indexBytes = 0 } = (await readIndex(objects, candidate)) ?? {}
  const first = index?.chunks[0]
  if (index === undefined || first === undefined || first.endOffset <= page.baseOffset)
    return undefined
  const [firstBatch] = await readHeaders(objects, name, first)
  const baseOffset = max(firstBatch?.baseOffset ?? first.endOffset - 1n, page.baseOffset)
  if (baseOffset >= min(page.endOffset, first.endOffset)) return undefined
  // A truncation leaves objects with other records at the same offsets. Up to a batch with the
  // manifest's leader epoch, the records are those of the manifest (KIP-101).
  const isOurs = ({ lastOffset, leaderEpoch }: BatchHeader) =>
    lastOffset >= baseOffset &&
    leaderEpoch === epochs.findLast(({ startOffset }) => startOffset <= lastOffset)?.epoch
  for (const chunk of index.chunks.toReversed()) {
    const last = (await readHeaders(objects, name, chunk)).findLast(isOurs)
    if (last === undefined) continue
    const maxTimestamp = index.chunks.reduce((a, b) => max(a, b.maxTimestamp), noTimestamp)
    const extent = {
      name,
      baseOffset,
      endOffset: last.lastOffset + 1n,
      sizeBytes: BigInt(objectBytes - indexBytes),
      indexBytes,
      maxTimestamp,
      retainedFromMs: maxTimestamp < 0n ? page.retainedFromMs : maxTimestamp,
      uploadedMs: page.uploadedMs,
    }
    return { extent, isSuspect: firstBatch === undefined || chunk !== index.chunks.at(-1) }
  }
  return undefined
}

/** Only the page knew where the index begins, so this reads ever longer tails. */
async function readIndex(objects: PartitionObjects, { name, objectBytes }: Orphan) {
  for (let limit = initialTailBytes; objectBytes > 0; limit *= 16) {
    const length = Math.min(limit, objectBytes)
    const range = { position: objectBytes - length, length }
    const tail = await objects.store.getRange(objects.keyOf(name), range)
    const found = tail && findSegmentIndex(name, tail)
    if (found !== undefined || tail === undefined || length === objectBytes) return found
  }
  return undefined
}

/** Empty if the chunk is corrupt. */
async function readHeaders(objects: PartitionObjects, name: string, chunk: Chunk) {
  if (chunk.position < 0 || chunk.sizeBytes <= 0) return []
  const range = { position: chunk.position, length: chunk.sizeBytes }
  const bytes = await objects.store.getRange(objects.keyOf(name), range)
  if (bytes === undefined || !isChunkIntact(chunk, bytes)) return []
  try {
    return Array.from(batchesOf(bytes), (batch) => readBatchHeader(batch))
  } catch (error) {
    if (error instanceof DecodeError) return []
    throw error
  }
}
