/**
 * Downloads and caches what a read of one partition needs from the object store. The manifest leads
 * to a segment, possibly through a page, and the segment's index to a block of batches (block.ts).
 * Each download waits for its turn with a ticket (ticket.ts). A *pinned* block cannot be evicted
 * from the cache.
 */
import { firstIndexWhere, max, min, ObjectStoreError } from '@naru/base'
import {
  type Extent,
  extentOf,
  isPage,
  type Manifest,
  type SegmentIndex,
  segmentIndexCodec,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { Block, type BlockPlan, decodedIndexBytes, decodedItemBytes, planBlock } from './block.ts'
import type { CacheEntry, ReadCache } from './read-cache.ts'
import type { BlockRequest } from './read-stream.ts'
import type { Ticket } from './ticket.ts'

/** The offsets of a block, and the memory that it takes. */
interface BlockRange {
  readonly baseOffset: bigint
  readonly endOffset: bigint
  readonly sizeBytes: number
}

interface BlockDownload extends BlockRange {
  readonly run: () => Promise<Block>
}

/** A block, from the start of its download until its eviction. */
interface BlockSlot extends BlockRange, CacheEntry {
  endOffset: bigint
  readonly downloaded: Promise<void>
  block?: Block
}

interface CachedValue<T> {
  readonly value: Promise<T>
  entry?: CacheEntry
}

/**
 * The pages, indexes and blocks of one partition during one leader epoch, in which an offset never
 * changes its record. Blocks are found by offset, and so stay valid when a merge replaces their
 * segments. The asynchronous methods throw ObjectStoreError, TicketClosedError, and RemoteLogError
 * for an object that is proven to be lost.
 */
export class CachedObjects {
  readonly #objects: PartitionObjects
  readonly #cache: ReadCache
  readonly #onDownloaded: (bytes: number) => void
  /** Disjoint and ascending. */
  readonly #slots: BlockSlot[] = []
  readonly #pages = new Map<string, CachedValue<readonly Extent[]>>()
  readonly #indexes = new Map<string, CachedValue<SegmentIndex>>()
  #isClosed = false

  constructor(objects: PartitionObjects, cache: ReadCache, onDownloaded: (bytes: number) => void) {
    this.#objects = objects
    this.#cache = cache
    this.#onDownloaded = onDownloaded
  }

  /** The cached block with `offset`. An eviction frees it, so it must be read at once. */
  blockAt(offset: bigint): Block | undefined {
    const slot = this.#slotAt(offset)
    if (slot !== undefined) this.#cache.touch(slot)
    return slot?.block
  }

  /** The segments that `extent` stands for. */
  async segmentsOf(extent: Extent, ticket: Ticket): Promise<readonly Extent[]> {
    if (!isPage(extent)) return [extent]
    const download = () => this.#objects.segmentsOf(extent)
    const sizeOf = (segments: readonly Extent[]) => segments.length * decodedItemBytes
    return this.#metadata(this.#pages, extent, { ticket, download, sizeOf })
  }

  indexOf(segment: Extent, ticket: Ticket): Promise<SegmentIndex> {
    const { name, sizeBytes, indexBytes } = segment
    const download = async () =>
      this.#decodeIndex(name, await this.#getRange(name, Number(sizeBytes), indexBytes))
    const sizeOf = () => decodedIndexBytes(segment)
    return this.#metadata(this.#indexes, segment, { ticket, download, sizeOf })
  }

  /** Like `indexOf`. The batches of a small segment come with the same request. */
  async indexAndBatchesOf(segment: Extent, ticket: Ticket): Promise<SegmentIndex> {
    const request = { offset: segment.baseOffset, maxBytes: 0, ticket }
    if (!this.#isDownloadedWhole(segment, request)) return this.indexOf(segment, ticket)
    let index: SegmentIndex | undefined
    const download = this.#wholeSegment(segment, (decoded) => {
      index = decoded
    })
    await this.#hold(download, request).catch((error: unknown) => {
      // The caller may not need the damaged chunk.
      if (!(error instanceof RemoteLogError) || index === undefined) throw error
    })
    return index ?? this.indexOf(segment, ticket)
  }

  /**
   * Downloads the block with an offset of `manifest`, or joins its download. Resolves with the
   * offset up to which it is cached. That is `offset` itself if the caller must try again.
   */
  async load(manifest: Manifest, request: BlockRequest): Promise<bigint> {
    return this.#hold(
      this.#slotAt(request.offset) ?? (await this.#plan(manifest, request)),
      request,
    )
  }

  /** Calls `read` with the block of an offset of `manifest`, and downloads little for that. */
  async read<T>(
    manifest: Manifest,
    { offset, ticket }: Pick<BlockRequest, 'offset' | 'ticket'>,
    read: (block: Block) => T,
  ): Promise<T> {
    for (;;) {
      const block = this.blockAt(offset)
      if (block !== undefined) return read(block)
      await this.load(manifest, { offset, maxBytes: 0, ticket })
    }
  }

  /** Evicts everything. Downloads that have begun add nothing, and later ones fail. */
  close(): void {
    this.#isClosed = true
    const values = [...this.#pages.values(), ...this.#indexes.values()]
    const entries = [...values.map(({ entry }) => entry), ...this.#slots]
    for (const entry of entries) if (entry !== undefined) this.#cache.evict(entry)
  }

  async #plan({ extents }: Manifest, request: BlockRequest): Promise<BlockDownload> {
    const { offset, ticket } = request
    const extent = extentOf(extents, offset)
    if (extent === undefined) throw unlisted(offset)
    const segment = extentOf(await this.segmentsOf(extent, ticket), offset)
    if (segment === undefined) throw this.#objects.corrupt(extent.name, `It lacks offset ${offset}`)
    if (this.#isDownloadedWhole(segment, request)) return this.#wholeSegment(segment)
    const index = await this.indexOf(segment, ticket)
    const upTo = this.#slots[this.#slotIndexOf(offset)]?.baseOffset ?? segment.endOffset
    const maxBytes = this.#maxBytesOf(request)
    const plan = this.#planBlock(segment, index, { offset, upTo, maxBytes })
    const download = async () =>
      this.#verify(segment, plan, await this.#getRange(segment.name, plan.position, plan.length))
    const { baseOffset, endOffset, sizeBytes } = plan
    return { baseOffset, endOffset, sizeBytes, run: () => this.#confirmingLoss(segment, download) }
  }

  #isDownloadedWhole(segment: Extent, request: BlockRequest): boolean {
    const { name, baseOffset, sizeBytes } = segment
    const isSmall = sizeBytes <= this.#maxBytesOf(request)
    return isSmall && request.offset === baseOffset && !this.#indexes.has(name)
  }

  #maxBytesOf({ maxBytes }: BlockRequest): number {
    return Math.max(maxBytes, this.#cache.limits.minBlockBytes)
  }

  /** Downloads batches and index together. No index is awaited first, so many can run at once. */
  #wholeSegment(segment: Extent, onIndex?: (index: SegmentIndex) => void): BlockDownload {
    const { name, baseOffset, endOffset, indexBytes } = segment
    const batchBytes = Number(segment.sizeBytes)
    const download = async () => {
      const bytes = await this.#getRange(name, 0, batchBytes + indexBytes)
      const index = this.#decodeIndex(name, bytes.subarray(batchBytes))
      onIndex?.(index)
      const range = { offset: baseOffset, upTo: endOffset, maxBytes: batchBytes }
      return this.#verify(segment, this.#planBlock(segment, index, range), bytes)
    }
    const sizeBytes = batchBytes + indexBytes + decodedIndexBytes(segment)
    return { baseOffset, endOffset, sizeBytes, run: () => this.#confirmingLoss(segment, download) }
  }

  /**
   * Waits for the ticket's turn, downloads the block, and pins it until the ticket closes. If
   * another reader has begun a block with that offset meanwhile, that one is pinned instead.
   */
  #hold(planned: BlockDownload | BlockSlot, request: BlockRequest): Promise<bigint> {
    const { offset, ticket, onPlanned } = request
    return ticket.download(planned.sizeBytes, async (keep) => {
      if (this.#isClosed) throw unlisted(offset)
      const joined = this.#slotAt(offset)
      const slot = joined ?? ('run' in planned ? this.#begin(planned, offset) : undefined)
      if (slot === undefined || slot.sizeBytes > planned.sizeBytes) return offset
      if (joined !== undefined) this.#cache.pin(slot)
      keep(() => this.#cache.unpin(slot))
      onPlanned?.(slot)
      await slot.downloaded.catch((error: unknown) => {
        // The failure of another reader's download may not apply to this offset or manifest, so
        // this reader tries again.
        if (joined === undefined || !isAboutOneRead(error)) throw error
      })
      return slot.block === undefined ? offset : max(offset, slot.endOffset)
    })
  }

  /** After a merge, a chunk may overlap cached blocks. Its slot has only the other offsets. */
  #begin({ run, sizeBytes, ...range }: BlockDownload, offset: bigint): BlockSlot {
    const slots = this.#slots
    const slotIndex = this.#slotIndexOf(offset)
    const onDownloaded = (block: Block) => {
      slot.endOffset = min(slot.endOffset, block.endOffset)
      if (!this.#isClosed) slot.block = block
    }
    const slot: BlockSlot = {
      baseOffset: max(range.baseOffset, slots[slotIndex - 1]?.endOffset ?? 0n),
      endOffset: min(range.endOffset, slots[slotIndex]?.baseOffset ?? range.endOffset),
      sizeBytes,
      isMetadata: false,
      downloaded: run().then(onDownloaded, (error: unknown) => {
        this.#cache.evict(slot)
        throw error
      }),
      onEvicted: () => {
        slots.splice(slots.indexOf(slot), 1)
        slot.block?.free()
      },
    }
    slots.splice(slotIndex, 0, slot)
    this.#cache.add(slot)
    return slot
  }

  #planBlock(...[segment, index, range]: Parameters<typeof planBlock>): BlockPlan {
    const plan = planBlock(segment, index, range)
    if (plan !== undefined) return plan
    throw this.#objects.corrupt(segment.name, `It lacks offset ${range.offset}`)
  }

  #verify({ name }: Extent, plan: BlockPlan, bytes: Buffer): Block {
    const block = Block.verify(plan, bytes)
    if (block !== undefined) return block
    const reason = `The checksum of the chunk at offset ${plan.baseOffset} does not match`
    throw this.#objects.corrupt(name, reason)
  }

  #decodeIndex(name: string, bytes: Buffer): SegmentIndex {
    const index = this.#objects.decode(name, segmentIndexCodec, bytes)
    if (index.name !== name) throw this.#objects.corrupt(name, `It holds segment ${index.name}`)
    return index
  }

  async #getRange(name: string, position: number, length: number): Promise<Buffer> {
    const objects = this.#objects
    const bytes = await objects.store.getRange(objects.keyOf(name), { position, length })
    if (bytes === undefined) throw objects.missing(name)
    this.#onDownloaded(bytes.length)
    return bytes
  }

  /** A download is shared only once it runs, so that no reader waits in the queue of another. */
  async #metadata<T>(
    values: Map<string, CachedValue<T>>,
    extent: Extent,
    source: { ticket: Ticket; download: () => Promise<T>; sizeOf: (value: T) => number },
  ): Promise<T> {
    const { name } = extent
    const existing = values.get(name)
    if (existing?.entry !== undefined) this.#cache.touch(existing.entry)
    if (existing !== undefined) return existing.value
    const begin = () => {
      const onDownloaded = (value: T) => {
        if (this.#isClosed) return value
        const onEvicted = () => void values.delete(name)
        cached.entry = { sizeBytes: source.sizeOf(value), isMetadata: true, onEvicted }
        this.#cache.add(cached.entry)
        this.#cache.unpin(cached.entry)
        return value
      }
      const cached: CachedValue<T> = {
        value: this.#confirmingLoss(extent, source.download).then(onDownloaded, (error) => {
          values.delete(name)
          throw error
        }),
      }
      values.set(name, cached)
      return cached
    }
    return source.ticket.download(extent.indexBytes, () => (values.get(name) ?? begin()).value)
  }

  /**
   * Reports an object as lost only if the store's current manifest still lists it. Otherwise a
   * merge or retention has just deleted it, and the read is retried.
   */
  async #confirmingLoss<T>(extent: Extent, download: () => Promise<T>): Promise<T> {
    try {
      return await download().catch((error: unknown) => {
        // The damage may have happened in transit.
        if (error instanceof RemoteLogError && error.code === 'CORRUPT') return download()
        throw error
      })
    } catch (error) {
      if (!(error instanceof RemoteLogError) || (await this.#objects.isListed(extent))) throw error
      throw unlisted(extent.baseOffset)
    }
  }

  #slotAt(offset: bigint): BlockSlot | undefined {
    const slot = this.#slots[this.#slotIndexOf(offset)]
    return slot !== undefined && slot.baseOffset <= offset ? slot : undefined
  }

  #slotIndexOf(offset: bigint): number {
    const slots = this.#slots
    return firstIndexWhere(slots.length, (i) => (slots[i] as BlockSlot).endOffset > offset)
  }
}

function isAboutOneRead(error: unknown): boolean {
  const isConflict = error instanceof ObjectStoreError && error.code === 'CONFLICT'
  return isConflict || error instanceof RemoteLogError
}

/** The next attempt uses a later manifest, which tells whether the offset is out of range. */
function unlisted(offset: bigint): ObjectStoreError {
  return new ObjectStoreError('CONFLICT', `The manifest has changed at offset ${offset}`)
}
