import { batchesOf, fillerBatch, readBatchHeader } from '@naru/records'
import { type Extent, isChunkIntact, segmentIndexCodec } from '@naru/remote-log'
import type { PartitionObjects } from '../partition-objects.ts'

/** The verified batches of one segment of a backup, up to the end of `extent`. */
export async function readBackupSegment(
  objects: PartitionObjects,
  { name, sizeBytes, endOffset }: Extent,
): Promise<Buffer[]> {
  const { bytes } = (await objects.store.get(objects.keyOf(name))) ?? {}
  if (bytes === undefined) throw objects.missing(name)
  const index = objects.decode(name, segmentIndexCodec, bytes.subarray(Number(sizeBytes)))
  if (index.name !== name) throw objects.corrupt(name, `It holds segment ${index.name}`)
  const batches: Buffer[] = []
  for (const chunk of index.chunks) {
    const content = bytes.subarray(chunk.position, chunk.position + chunk.sizeBytes)
    if (!isChunkIntact(chunk, content))
      throw objects.corrupt(name, `The chunk at position ${chunk.position} has a wrong checksum`)
    for (const batch of batchesOf(content)) {
      const header = readBatchHeader(batch)
      // A demotion may have cut the segment short.
      const lastOffsetDelta = Number(endOffset - 1n - header.baseOffset)
      if (header.lastOffset < endOffset) batches.push(batch)
      else if (lastOffsetDelta >= 0) batches.push(fillerBatch({ ...header, lastOffsetDelta }))
    }
  }
  return batches
}
