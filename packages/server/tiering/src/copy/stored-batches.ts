/**
 * Reads one partition from an object store, to restore a single topic. The older records are in the
 * `original` store, as `manifest` lists them. stored-topic.ts has copied the newest ones into
 * segments of a scratch store (`copy`), and `folded` lists both.
 */
import { DecodeError, max } from '@naru/base'
import { AbortedBatches } from '@naru/log'
import { batchesOf, fillerBatch, readBatchHeader } from '@naru/records'
import { clipExtents, type Extent, type Manifest } from '@naru/remote-log'
import { committedForm } from '../backup/committed-batches.ts'
import { RemoteLogError, withRemedy } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { readSpans } from '../status/damage.ts'
import { readSegmentIndex } from '../status/verify-segment.ts'
import { rejection } from './source-store.ts'

export interface PartitionSource {
  readonly original: PartitionObjects
  readonly manifest: Manifest
  /** The scratch store, with the segments by which `folded` extends `manifest`. */
  readonly copy: PartitionObjects
  readonly folded: Manifest
  readonly isBackup: boolean
}

interface Chunk {
  readonly batches: Buffer
  readonly endOffset: bigint
}

/**
 * Yields the batches from the one that contains `from` up to the end of `folded`, in the form of a
 * backup: without producers, markers or aborted records. Skips what the source deletes meanwhile.
 */
export async function* readCommitted(
  source: PartitionSource,
  from: bigint,
): AsyncGenerator<Buffer> {
  const { original, copy, folded, isBackup } = source
  let { manifest } = source
  let offset = max(from, folded.startOffset)
  for (;;) {
    try {
      for await (const chunk of readChunks(original, manifest, offset, folded.endOffset)) {
        offset = chunk.endOffset
        yield chunk.batches
      }
      break
    } catch (error) {
      if (!(error instanceof RemoteLogError)) throw error
      const current = (await original.readManifest())?.manifest ?? manifest
      if (current.sequence === manifest.sequence) throw withRemedy(error, 'Put back an intact copy')
      if (isBackup || current.isDeleted || current.endOffset < manifest.endOffset)
        throw rejection(
          `The objects below ${original.keyOf('')} were replaced while they were read. Delete the unfinished topic, and restore it from a copy of the store`,
        )
      manifest = current
    }
  }
  offset = max(offset, manifest.endOffset)
  for await (const chunk of readChunks(copy, folded, offset, folded.endOffset)) yield chunk.batches
}

async function* readChunks(
  objects: PartitionObjects,
  { extents, startOffset }: Manifest,
  from: bigint,
  upTo: bigint,
): AsyncGenerator<Chunk> {
  const offset = max(from, startOffset)
  const needed = (list: readonly Extent[]) =>
    offset < upTo ? clipExtents(list, upTo).filter(({ endOffset }) => endOffset > offset) : []
  for (const extent of needed(extents))
    for (const segment of needed(await objects.segmentsOf(extent)))
      yield* readSegment(objects, segment, offset)
}

async function* readSegment(
  objects: PartitionObjects,
  segment: Extent,
  from: bigint,
): AsyncGenerator<Chunk> {
  const index = await readSegmentIndex(objects, segment)
  const transactions = new AbortedBatches(index.aborted)
  const rest = { ...segment, baseOffset: max(segment.baseOffset, from) }
  for await (const { startOffset, endOffset, bytes } of readSpans(objects, rest, index)) {
    if (bytes === undefined)
      throw objects.corrupt(segment.name, `The chunk at offset ${startOffset} is damaged`)
    const restored = (batch: Buffer) => {
      const header = readBatchHeader(batch)
      if (header.lastOffset < startOffset || header.baseOffset >= endOffset) return []
      if (header.lastOffset < endOffset) return committedForm(batch, header, transactions)
      // The batch straddles the offset at which a mirror reversal has truncated the partition.
      return fillerBatch({ ...header, lastOffsetDelta: Number(endOffset - 1n - header.baseOffset) })
    }
    try {
      yield { batches: Buffer.concat([...batchesOf(bytes)].flatMap(restored)), endOffset }
    } catch (error) {
      throw error instanceof DecodeError ? objects.corrupt(segment.name, error.message) : error
    }
  }
}
