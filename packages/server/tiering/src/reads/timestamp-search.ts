/**
 * Finds a batch by timestamp in the object store. A partition's manifest lists pages and segments
 * (partition-objects.ts), and a segment's index lists chunks of batches. Each of these *spans* is
 * listed with its largest timestamp, so the older ones are skipped without a download.
 */
import { max, min } from '@naru/base'
import { batchesOf, noTimestamp, readBatchHeader } from '@naru/records'
import type { Extent, Manifest } from '@naru/remote-log'
import type { RemoteSearch } from '@naru/replicas'
import type { Block } from './block.ts'
import type { CachedObjects } from './cached-objects.ts'
import type { Ticket } from './ticket.ts'

/** A page, a segment, a chunk or a batch. */
type Span = Pick<Extent, 'baseOffset' | 'endOffset' | 'maxTimestamp'>

/** False if the manifest alone shows that the search would find nothing. */
export function mayMatch({ extents }: Manifest, request: RemoteSearch): boolean {
  return extents.some((span) => overlaps(span, request) && span.maxTimestamp >= request.timestamp)
}

/** Descends from the manifest to a batch, and downloads only what may hold a match. */
export class TimestampSearch {
  readonly #objects: CachedObjects
  readonly #manifest: Manifest
  readonly #request: RemoteSearch
  readonly #ticket: Ticket
  #timestamp: bigint
  /** The largest timestamp that was too small in this pass. */
  #runnerUp = noTimestamp

  constructor(objects: CachedObjects, manifest: Manifest, request: RemoteSearch, ticket: Ticket) {
    this.#objects = objects
    this.#ticket = ticket
    this.#manifest = manifest
    this.#request = request
    this.#timestamp = request.timestamp
  }

  async run(): Promise<Buffer | undefined> {
    if (!this.#request.isNewest) return this.#firstBatch()
    // Finds the newest batch by trying the spans' timestamps in descending order. The largest may
    // find nothing, because it can belong to a record outside the searched offsets.
    for (this.#timestamp = 1n << 63n; this.#timestamp >= this.#request.timestamp;) {
      this.#runnerUp = noTimestamp
      const batch = await this.#firstBatch()
      if (batch !== undefined || this.#runnerUp === noTimestamp) return batch
      this.#timestamp = this.#runnerUp
    }
    return undefined
  }

  async #firstBatch(): Promise<Buffer | undefined> {
    for (const extent of this.#manifest.extents) {
      if (!this.#isCandidate(extent)) continue
      for (const segment of await this.#objects.segmentsOf(extent, this.#ticket)) {
        const batch = this.#isCandidate(segment) ? await this.#searchSegment(segment) : undefined
        if (batch !== undefined) return batch
      }
    }
    return undefined
  }

  async #searchSegment(segment: Extent): Promise<Buffer | undefined> {
    let { baseOffset } = segment
    for (const chunk of (await this.#objects.indexAndBatchesOf(segment, this.#ticket)).chunks) {
      const endOffset = min(chunk.endOffset, segment.endOffset)
      const span = { baseOffset, endOffset, maxTimestamp: chunk.maxTimestamp }
      const batch = this.#isCandidate(span) ? await this.#searchChunk(span) : undefined
      if (batch !== undefined) return batch
      baseOffset = endOffset
    }
    return undefined
  }

  /** Blocks that were cached before a merge may each have only a part of the chunk. */
  async #searchChunk({ baseOffset, endOffset }: Span): Promise<Buffer | undefined> {
    for (let offset = max(baseOffset, this.#request.from); offset < endOffset;) {
      const request = { offset, ticket: this.#ticket }
      const { batch, nextOffset } = await this.#objects.read(this.#manifest, request, (block) => ({
        batch: this.#searchBlock(block, offset, endOffset),
        nextOffset: block.endOffset,
      }))
      if (batch !== undefined) return batch
      offset = nextOffset
    }
    return undefined
  }

  #searchBlock(block: Block, offset: bigint, upTo: bigint): Buffer | undefined {
    const request = { offset, upTo, maxBytes: Infinity, minOneBatch: true }
    for (const batch of batchesOf(block.read(request))) {
      const { baseOffset, lastOffset, maxTimestamp, recordCount } = readBatchHeader(batch)
      const span = { baseOffset, endOffset: lastOffset + 1n, maxTimestamp }
      if (recordCount > 0 && this.#isCandidate(span)) return Buffer.from(batch)
    }
    return undefined
  }

  #isCandidate(span: Span): boolean {
    if (!overlaps(span, this.#request)) return false
    if (span.maxTimestamp >= this.#timestamp) return true
    this.#runnerUp = max(this.#runnerUp, span.maxTimestamp)
    return false
  }
}

function overlaps({ baseOffset, endOffset }: Span, { from, upTo }: RemoteSearch): boolean {
  return max(baseOffset, from) < min(endOffset, upTo)
}
