/**
 * Reads and checks a segment in the object store. It consists of chunks of batches, followed by an
 * index with the checksum of each.
 */
import {
  type Chunk,
  type Extent,
  isChunkIntact,
  type SegmentContents,
  type SegmentIndex,
  segmentIndexCodec,
} from '@naru/remote-log'
import type { PartitionObjects } from '../partition-objects.ts'

export interface VerificationOptions {
  /** Also downloads every chunk, one at a time for each segment, and compares its checksum. */
  readonly isDeep: boolean
  /** Ends the verification early, with a partial result. */
  readonly signal: AbortSignal
}

/** Rejects with RemoteLogError unless the segment exists, with the right size and index. */
export async function verifySegment(
  objects: PartitionObjects,
  segment: Extent,
  { isDeep, signal }: VerificationOptions,
): Promise<void> {
  const { name, sizeBytes, indexBytes } = segment
  // The extra byte exposes an object that is too long.
  const tail = await getRange(objects, name, Number(sizeBytes), indexBytes + 1)
  if (tail.length !== indexBytes)
    throw objects.corrupt(name, `Its size is not ${Number(sizeBytes) + indexBytes} bytes`)
  const index = decodeIndex(objects, segment, tail)
  for (const chunk of isDeep ? index.chunks : []) {
    if (signal.aborted) return
    verifyChunk(
      objects,
      name,
      chunk,
      await getRange(objects, name, chunk.position, chunk.sizeBytes),
    )
    // A restore may have cut off the later chunks because they are corrupt.
    if (chunk.endOffset >= segment.endOffset) return
  }
}

/** Rejects with RemoteLogError unless the index is intact, and its chunks cover `segment`. */
export async function readSegmentIndex(
  objects: PartitionObjects,
  segment: Extent,
): Promise<SegmentIndex> {
  const { name, sizeBytes, indexBytes } = segment
  return decodeIndex(objects, segment, await getRange(objects, name, Number(sizeBytes), indexBytes))
}

/** Downloads a segment by one request. Rejects with RemoteLogError unless its chunks are intact. */
export async function readSegment(
  objects: PartitionObjects,
  segment: Extent,
): Promise<SegmentContents> {
  const { name, sizeBytes, indexBytes } = segment
  const bytes = await getRange(objects, name, 0, Number(sizeBytes) + indexBytes)
  const index = decodeIndex(objects, segment, bytes.subarray(Number(sizeBytes)))
  const chunks: Buffer[] = []
  for (const chunk of index.chunks) {
    const batches = bytes.subarray(chunk.position, chunk.position + chunk.sizeBytes)
    verifyChunk(objects, name, chunk, batches)
    chunks.push(batches)
    if (chunk.endOffset >= segment.endOffset) break
  }
  return { chunks, aborted: index.aborted }
}

function verifyChunk(objects: PartitionObjects, name: string, chunk: Chunk, bytes: Buffer): void {
  if (isChunkIntact(chunk, bytes)) return
  const reason = `The checksum of the chunk that ends at offset ${chunk.endOffset} does not match`
  throw objects.corrupt(name, reason)
}

async function getRange(objects: PartitionObjects, name: string, position: number, length: number) {
  const bytes = await objects.store.getRange(objects.keyOf(name), { position, length })
  if (bytes === undefined) throw objects.missing(name)
  return bytes
}

function decodeIndex(objects: PartitionObjects, segment: Extent, bytes: Buffer): SegmentIndex {
  const index = objects.decode(segment.name, segmentIndexCodec, bytes)
  const mismatch = findMismatch(segment, index)
  if (mismatch !== undefined) throw objects.corrupt(segment.name, mismatch)
  return index
}

function findMismatch(segment: Extent, { name, chunks }: SegmentIndex): string | undefined {
  if (name !== segment.name) return `It holds segment ${name}`
  let position = 0
  let offset = segment.baseOffset
  for (const chunk of chunks) {
    if (chunk.position !== position || chunk.endOffset <= offset)
      return `Its index has a gap at offset ${offset}`
    position += chunk.sizeBytes
    offset = chunk.endOffset
  }
  // The chunks may reach beyond the extent, because a truncation shortens only the extent.
  if (offset >= segment.endOffset && position === Number(segment.sizeBytes)) return undefined
  return `Its index must reach offset ${segment.endOffset} in ${segment.sizeBytes} bytes, got ${offset} in ${position}`
}
