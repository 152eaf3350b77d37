/**
 * A remote segment is a run of unchanged record batches, followed by an index. The index divides
 * the batches into chunks, which are the unit of reading and of checksums, and has all else that a
 * reader needs.
 */
import { assert, crc32c, DecodeError, max } from '@naru/base'
import { array, int32, int64, string, struct } from '@naru/protocol'
import {
  batchesOf,
  lastOffsetAt,
  leaderEpochAt,
  maxTimestampAt,
  noTimestamp,
  recordCountAt,
  type TransactionRange,
} from '@naru/records'
import { fingerprintOf } from './lineage.ts'
import { type EpochStart, timesOfUpload } from './manifest.ts'
import { sealedCodec } from './sealed-codec.ts'
import type { Run } from './shared-format.ts'
import type { UploadedSegment } from './transitions.ts'

/** Whole batches, which follow those of the previous chunk. */
export interface Chunk {
  readonly endOffset: bigint
  readonly position: number
  readonly sizeBytes: number
  /** The largest record timestamp, or -1. */
  readonly maxTimestamp: bigint
  /** Also covers the offsets and leader epochs, which a batch's own checksum does not. */
  readonly checksum: number
}

export interface SegmentIndex {
  /** Exposes a segment that was stored under another key. */
  readonly name: string
  readonly chunks: readonly Chunk[]
  /** Every aborted transaction that overlaps the segment, in marker order. */
  readonly aborted: readonly TransactionRange[]
}

export const segmentIndexCodec = sealedCodec<SegmentIndex>(
  struct({
    name: string,
    chunks: array(
      struct({
        endOffset: int64,
        position: int32,
        sizeBytes: int32,
        maxTimestamp: int64,
        checksum: int32,
      }),
    ),
    aborted: array(struct({ producerId: int64, firstOffset: int64, lastOffset: int64 })),
  }),
)

/** The index of segment `name`, if `tail`, the end of the object, has all of it. */
export function findSegmentIndex(
  name: string,
  tail: Buffer,
): { index: SegmentIndex; indexBytes: number } | undefined {
  const nameOffset = segmentIndexCodec.encode({ name, chunks: [], aborted: [] }).indexOf(name)
  const position = tail.lastIndexOf(name) - nameOffset
  if (position < 0) return undefined
  const bytes = tail.subarray(position)
  try {
    return { index: segmentIndexCodec.decode(bytes), indexBytes: bytes.length }
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

export function isChunkIntact(chunk: Chunk, bytes: Buffer): boolean {
  return bytes.length === chunk.sizeBytes && checksumOf(bytes) === chunk.checksum
}

export interface BuiltSegment extends UploadedSegment {
  /** The content of the object. */
  readonly parts: readonly Buffer[]
}

export class SegmentBuilder {
  readonly #baseOffset: bigint
  readonly #parts: Buffer[] = []
  readonly #chunks: Chunk[] = []
  readonly #epochs: EpochStart[] = []
  #endOffset: bigint
  #sizeBytes = 0
  #maxTimestamp = noTimestamp
  #lastBatch: Buffer | undefined

  /** The first batch may begin below `baseOffset`, after a deletion within it. */
  constructor(baseOffset: bigint) {
    this.#baseOffset = baseOffset
    this.#endOffset = baseOffset
  }

  get endOffset(): bigint {
    return this.#endOffset
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** What a run needs to know of its batches, and the batches. */
  toRun(): Pick<Run, 'endOffset' | 'sizeBytes' | 'maxTimestamp' | 'epochs' | 'lastFingerprint'> & {
    batches: Buffer
  } {
    assert(this.#lastBatch !== undefined, `The run at offset ${this.#baseOffset} has no batches`)
    return {
      endOffset: this.#endOffset,
      sizeBytes: this.#sizeBytes,
      maxTimestamp: this.#maxTimestamp,
      epochs: this.#epochs,
      lastFingerprint: fingerprintOf(this.#lastBatch),
      batches: Buffer.concat(this.#parts),
    }
  }

  /** Adds verified batches that continue the segment. */
  addChunk(bytes: Buffer): void {
    let maxTimestamp = noTimestamp
    for (const batch of batchesOf(bytes)) {
      const epoch = leaderEpochAt(batch, 0)
      if (epoch > (this.#epochs.at(-1)?.epoch ?? Number.NEGATIVE_INFINITY))
        this.#epochs.push({ epoch, startOffset: this.#endOffset })
      if (recordCountAt(batch, 0) > 0) maxTimestamp = max(maxTimestamp, maxTimestampAt(batch, 0))
      this.#endOffset = lastOffsetAt(batch, 0) + 1n
      this.#lastBatch = batch
    }
    this.#chunks.push({
      endOffset: this.#endOffset,
      position: this.#sizeBytes,
      sizeBytes: bytes.length,
      maxTimestamp,
      checksum: checksumOf(bytes),
    })
    this.#parts.push(bytes)
    this.#sizeBytes += bytes.length
    this.#maxTimestamp = max(this.#maxTimestamp, maxTimestamp)
  }

  build(name: string, aborted: readonly TransactionRange[], nowMs: number): BuiltSegment {
    assert(this.#lastBatch !== undefined, `Segment ${name} has no batches`)
    const index = segmentIndexCodec.encode({ name, chunks: this.#chunks, aborted })
    const extent = {
      name,
      baseOffset: this.#baseOffset,
      endOffset: this.#endOffset,
      sizeBytes: BigInt(this.#sizeBytes),
      indexBytes: index.length,
      ...timesOfUpload(this.#maxTimestamp, nowMs),
    }
    const lastFingerprint = fingerprintOf(this.#lastBatch)
    return { extent, epochs: this.#epochs, lastFingerprint, parts: [...this.#parts, index] }
  }
}

function checksumOf(bytes: Buffer): number {
  return crc32c(bytes) | 0
}
