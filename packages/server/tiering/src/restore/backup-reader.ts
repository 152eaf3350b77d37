/** Reads a backup as hostile input: anyone who can write to the store can compute its checksums. */
import { DecodeError } from '@naru/base'
import {
  batchesOf,
  fillerBatch,
  isControl,
  isCrcValid,
  magicAt,
  noProducerId,
  readBatchHeader,
} from '@naru/records'
import { type Extent, isChunkIntact, type Manifest, segmentIndexCodec } from '@naru/remote-log'
import type { PartitionObjects } from '../partition-objects.ts'

/** The verified, contiguous batches of one segment of a backup, up to the end of `extent`. */
export async function readBackupSegment(
  objects: PartitionObjects,
  { startOffset }: Manifest,
  extent: Extent,
): Promise<Buffer[]> {
  const { name, sizeBytes } = extent
  const { bytes } = (await objects.store.get(objects.keyOf(name))) ?? {}
  if (bytes === undefined) throw objects.missing(name)
  const index = objects.decode(name, segmentIndexCodec, bytes.subarray(Number(sizeBytes)))
  if (index.name !== name) throw objects.corrupt(name, `It holds segment ${index.name}`)
  const chunks = index.chunks.map((chunk) => {
    const content = bytes.subarray(chunk.position, chunk.position + chunk.sizeBytes)
    if (isChunkIntact(chunk, content)) return content
    throw objects.corrupt(name, `The chunk at position ${chunk.position} has a wrong checksum`)
  })
  try {
    return batchesWithin(extent, chunks, startOffset)
  } catch (error) {
    throw error instanceof DecodeError ? objects.corrupt(name, error.message) : error
  }
}

/** Throws DecodeError. */
function batchesWithin(extent: Extent, chunks: readonly Buffer[], startOffset: bigint): Buffer[] {
  const { endOffset } = extent
  const batches: Buffer[] = []
  let next = extent.baseOffset
  for (const batch of chunks.values().flatMap((chunk) => batchesOf(chunk))) {
    const header = readBatchHeader(batch)
    const { baseOffset, lastOffset } = header
    // A deletion may have moved the start of the log into its first batch.
    const isFirst = batches.length === 0 && baseOffset >= 0n && next <= startOffset
    if (lastOffset < next || (isFirst ? baseOffset > next : baseOffset !== next))
      throw new DecodeError(
        `The next batch must start at offset ${next}, got [${baseOffset}, ${lastOffset}]`,
      )
    if (magicAt(batch, 0) !== 2 || !isCrcValid(batch, 0, batch.length))
      throw new DecodeError(`The batch at offset ${baseOffset} has a wrong magic or checksum`)
    if (header.producerId !== noProducerId || isControl(header.attributes))
      throw new DecodeError(
        `The batch at offset ${baseOffset} must have no producer id and no marker`,
      )
    // A mirror reversal may have cut the segment short.
    const lastOffsetDelta = Number(endOffset - 1n - baseOffset)
    if (lastOffsetDelta < 0) break
    batches.push(lastOffset < endOffset ? batch : fillerBatch({ ...header, lastOffsetDelta }))
    next = lastOffset + 1n
    if (next >= endOffset) return batches
  }
  throw new DecodeError(`Its batches must reach offset ${endOffset}, got ${next}`)
}
