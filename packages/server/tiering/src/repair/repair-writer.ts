/**
 * Uploads new segments for the pieces of a repair plan (repair-plan.ts). Lost records become empty
 * batches (fillers), which consumers pass over. The uploads take effect only when the caller lists
 * them in the partition's manifest.
 */
import type { Semaphore } from '@naru/async'
import { DecodeError, min, type Random } from '@naru/base'
import { fillerBatch, type TransactionRange } from '@naru/records'
import {
  type BuiltSegment,
  type Extent,
  type Manifest,
  newObjectName,
  pageCodec,
  pageExtent,
  SegmentBuilder,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { readSpans } from '../status/damage.ts'
import { readSegmentIndex } from '../status/verify-segment.ts'
import type { Piece, Run } from './repair-plan.ts'

/** A batch's last offset delta is an int32. */
const maxFillerOffsets = 2n ** 31n - 1n
const maxFillersPerSegment = 10_000

export interface RepairWriterOptions {
  readonly objects: PartitionObjects
  /** The version that the repair is to replace. */
  readonly manifest: Manifest
  readonly random: Pick<Random, 'bytes'>
  /** Counts the segments that this broker holds in memory. */
  readonly uploads: Semaphore
  /** A segment of the leader's log that starts at `from`. Undefined if the records are gone. */
  readonly readLocal: (from: bigint, upTo: bigint) => Promise<BuiltSegment | undefined>
}

export class RepairWriter {
  readonly #options: RepairWriterOptions

  constructor(options: RepairWriterOptions) {
    this.#options = options
  }

  /** Resolves with the extents of the repaired manifest. */
  async write(runs: readonly Run[]): Promise<Extent[]> {
    const extents: Extent[] = []
    for (const { isPage, pieces } of runs) {
      const segments: Extent[] = []
      for (const piece of pieces)
        segments.push(...(piece.source === 'kept' ? [piece.extent] : await this.#upload(piece)))
      extents.push(...(isPage ? [await this.#uploadPage(segments)] : segments))
    }
    return extents
  }

  /**
   * No segment has records from both sides of a gap. A fetch could otherwise return an aborted
   * batch without its lost marker, and the consumer would discard the producer's next transaction.
   */
  async #upload(piece: Piece): Promise<Extent[]> {
    const { objects, uploads } = this.#options
    const segments: Extent[] = []
    for (let startOffset = piece.startOffset; startOffset < piece.endOffset;) {
      await uploads.acquire()
      try {
        const { extent, parts } = await this.#build({ ...piece, startOffset })
        await objects.store.put(objects.keyOf(extent.name), parts)
        // A truncation may have cut the last chunk short.
        startOffset = min(extent.endOffset, piece.endOffset)
        segments.push({ ...extent, endOffset: startOffset })
      } finally {
        uploads.release()
      }
    }
    return segments
  }

  async #build(piece: Piece): Promise<BuiltSegment> {
    if (piece.source === 'copied') return this.#copy(piece)
    if (piece.source === 'skipped') return this.#fill(piece)
    const built = await this.#options.readLocal(piece.startOffset, piece.endOffset)
    if (built !== undefined) return built
    const message = `The leader's log no longer has offset ${piece.startOffset}`
    throw new RemoteLogError('MISSING', message)
  }

  async #copy(piece: Piece): Promise<BuiltSegment> {
    const { objects } = this.#options
    const { extent, startOffset, endOffset } = piece
    const index = await readSegmentIndex(objects, extent)
    const builder = new SegmentBuilder(startOffset)
    const part = { ...extent, baseOffset: startOffset, endOffset }
    for await (const span of readSpans(objects, part, index)) {
      try {
        if (span.bytes !== undefined) builder.addChunk(span.bytes)
      } catch (error) {
        throw error instanceof DecodeError ? objects.corrupt(extent.name, error.message) : error
      }
      if (builder.endOffset < span.endOffset)
        throw objects.corrupt(extent.name, `It lacks offset ${span.startOffset}`)
    }
    const overlaps = (it: TransactionRange) =>
      it.firstOffset < endOffset && it.lastOffset >= startOffset
    return this.#finish(builder, piece, index.aborted.filter(overlaps))
  }

  /**
   * Builds the fillers for lost offsets. Each offset keeps its leader epoch, by which consumers
   * validate their positions (KIP-320).
   */
  #fill(piece: Piece): BuiltSegment {
    const { epochs } = this.#options.manifest
    const batches: Buffer[] = []
    for (let baseOffset = piece.startOffset; baseOffset < piece.endOffset;) {
      const index = epochs.findLastIndex(({ startOffset }) => startOffset <= baseOffset)
      const epochEnd = min(epochs[index + 1]?.startOffset ?? piece.endOffset, piece.endOffset)
      const count = min(epochEnd - baseOffset, maxFillerOffsets)
      const leaderEpoch = epochs[index]?.epoch ?? -1
      batches.push(fillerBatch({ baseOffset, lastOffsetDelta: Number(count) - 1, leaderEpoch }))
      baseOffset += count
      if (batches.length === maxFillersPerSegment) break
    }
    const builder = new SegmentBuilder(piece.startOffset)
    builder.addChunk(Buffer.concat(batches))
    return this.#finish(builder, piece, [])
  }

  /** The segment expires no later than the replaced one would have. */
  #finish(builder: SegmentBuilder, { extent }: Piece, aborted: readonly TransactionRange[]) {
    const name = this.#name('segment', builder.endOffset)
    const built = builder.build(name, aborted, Number(extent.retainedFromMs))
    return { ...built, extent: { ...built.extent, uploadedMs: extent.uploadedMs } }
  }

  async #uploadPage(extents: readonly Extent[]): Promise<Extent> {
    const { objects } = this.#options
    const name = this.#name('page', (extents.at(-1) as Extent).endOffset)
    await objects.store.put(objects.keyOf(name), [pageCodec.encode({ name, extents })])
    return pageExtent(name, extents)
  }

  #name(kind: 'segment' | 'page', endOffset: bigint): string {
    const { manifest, random } = this.#options
    return newObjectName(manifest, { kind, endOffset }, random)
  }
}
