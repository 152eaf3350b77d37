import { firstIndexWhere, ObjectStoreError } from '@naru/base'
import {
  type Chunk,
  type Extent,
  extentOf,
  isPage,
  type Manifest,
  type SegmentIndex,
  segmentIndexCodec,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { Block, type BlockPlan, decodedItemBytes, planBlock } from './block.ts'
import type { CacheEntry, ReadCache } from './read-cache.ts'

/** A block, from the start of its download until its eviction. */
export interface BlockSlot {
  readonly baseOffset: bigint
  endOffset: bigint
  readonly downloaded: Promise<void>
  cached?: CachedBlock
  /** Set if a caller may read the block after its eviction. */
  isBorrowed?: boolean
}

export interface CachedBlock extends CacheEntry {
  readonly block: Block
  /** The monotonic time beyond which no reader can keep the block from being evicted. */
  maxHoldMs: number
  /** The offset of the latest fetch. */
  lastReadOffset: bigint | undefined
}

export interface BlockRequest {
  readonly offset: bigint
  /** 0 asks for a single chunk, and keeps the result readable after its eviction. */
  readonly maxBytes: number
  /** Called before the batches are downloaded. */
  readonly onPlanned?: (endOffset: bigint) => void
  /** Called as the block enters the cache, before anything can evict it. */
  readonly onCached?: (cached: CachedBlock) => void
}

interface CachedValue<T> {
  readonly value: Promise<T>
  entry?: CacheEntry
}

/**
 * The pages, indexes and blocks of one partition during one leader epoch, in which an offset never
 * changes its record. The asynchronous methods must run within a download of the cache. They throw
 * ObjectStoreError, and RemoteLogError for an object that is proven to be lost.
 */
export class CachedObjects {
  downloadedBytes = 0
  readonly #objects: PartitionObjects
  readonly #cache: ReadCache
  /** Disjoint and ascending. */
  readonly #slots: BlockSlot[] = []
  readonly #pages = new Map<string, CachedValue<readonly Extent[]>>()
  readonly #indexes = new Map<string, CachedValue<SegmentIndex>>()

  constructor(objects: PartitionObjects, cache: ReadCache) {
    this.#objects = objects
    this.#cache = cache
  }

  slotOf(offset: bigint): BlockSlot | undefined {
    const slot = this.#slots[this.#slotIndexOf(offset)]
    return slot !== undefined && slot.baseOffset <= offset ? slot : undefined
  }

  /** The segments that `extent` stands for. */
  async segmentsOf(extent: Extent): Promise<readonly Extent[]> {
    if (!isPage(extent)) return [extent]
    const download = () => this.#objects.segmentsOf(extent)
    return this.#shared(this.#pages, extent, download, (segments) => segments.length)
  }

  indexOf(segment: Extent): Promise<SegmentIndex> {
    const { name, sizeBytes, indexBytes } = segment
    const download = async () => {
      const bytes = await this.#getRange(name, Number(sizeBytes), indexBytes)
      const index = this.#objects.decode(name, segmentIndexCodec, bytes)
      if (index.name !== name) throw this.#objects.corrupt(name, `It holds segment ${index.name}`)
      return index
    }
    const count = ({ chunks, aborted }: SegmentIndex) => chunks.length + aborted.length
    return this.#shared(this.#indexes, segment, download, count)
  }

  /** The block with an offset of `manifest`. Joins a download that covers the offset. */
  async blockOf(manifest: Manifest, request: BlockRequest): Promise<CachedBlock> {
    const { offset } = request
    let located: { segment: Extent; index: SegmentIndex } | undefined
    for (;;) {
      const joined = this.slotOf(offset)
      const slot = joined ?? (located && this.#begin(located, request))
      if (slot === undefined) {
        located = await this.#locate(manifest, offset)
        continue
      }
      if (request.maxBytes === 0) slot.isBorrowed = true
      request.onPlanned?.(slot.endOffset)
      await slot.downloaded.catch((error: unknown) => {
        // A damaged chunk before the offset is another reader's problem.
        if (!(error instanceof RemoteLogError) || joined === undefined) throw error
      })
      if (slot.cached !== undefined && offset < slot.endOffset) return slot.cached
    }
  }

  clear(): void {
    const values = [...this.#pages.values(), ...this.#indexes.values()]
    const entries = [...values.map(({ entry }) => entry), ...this.#slots.map((s) => s.cached)]
    for (const entry of entries) if (entry !== undefined) this.#cache.evict(entry)
  }

  async #locate({ extents }: Manifest, offset: bigint) {
    const extent = extentOf(extents, offset)
    if (extent === undefined) throw unlisted(offset)
    const segment = extentOf(await this.segmentsOf(extent), offset)
    if (segment === undefined) throw this.#objects.corrupt(extent.name, `It lacks offset ${offset}`)
    return { segment, index: await this.indexOf(segment) }
  }

  #begin(
    { segment, index }: { segment: Extent; index: SegmentIndex },
    { offset, maxBytes, onCached }: BlockRequest,
  ): BlockSlot {
    const slotIndex = this.#slotIndexOf(offset)
    const upTo = this.#slots[slotIndex]?.baseOffset ?? segment.endOffset
    const plan = planBlock(segment, index, { offset, upTo, maxBytes })
    if (plan === undefined) throw this.#objects.corrupt(segment.name, `It lacks offset ${offset}`)
    const remove = () => void this.#slots.splice(this.#slotIndexOf(slot.baseOffset), 1)
    const onDownloaded = (block: Block) => {
      const { sizeBytes, endOffset } = block
      slot.endOffset = endOffset
      const onEvicted = () => {
        remove()
        if (!slot.isBorrowed) block.free()
      }
      slot.cached = { block, sizeBytes, onEvicted, maxHoldMs: 0, lastReadOffset: undefined }
      this.#cache.add(slot.cached)
      onCached?.(slot.cached)
    }
    const download = () => this.#downloadBlock(segment, index, plan)
    const downloaded = this.#confirmingLoss(segment, download).then(onDownloaded, (error) => {
      remove()
      throw error
    })
    const slot: BlockSlot = { baseOffset: plan.baseOffset, endOffset: plan.endOffset, downloaded }
    this.#slots.splice(slotIndex, 0, slot)
    return slot
  }

  async #downloadBlock({ name }: Extent, index: SegmentIndex, plan: BlockPlan): Promise<Block> {
    const { position } = plan.chunks[0] as Chunk
    const last = plan.chunks.at(-1) as Chunk
    const bytes = await this.#getRange(name, position, last.position + last.sizeBytes - position)
    const block = Block.verify(plan, index, bytes)
    if (block !== undefined) return block
    const reason = `The checksum of the chunk at offset ${plan.baseOffset} does not match`
    throw this.#objects.corrupt(name, reason)
  }

  async #getRange(name: string, position: number, length: number): Promise<Buffer> {
    const objects = this.#objects
    const bytes = await objects.store.getRange(objects.keyOf(name), { position, length })
    if (bytes === undefined) throw objects.missing(name)
    this.downloadedBytes += bytes.length
    return bytes
  }

  #shared<T>(
    values: Map<string, CachedValue<T>>,
    extent: Extent,
    download: () => Promise<T>,
    itemCountOf: (value: T) => number,
  ): Promise<T> {
    const existing = values.get(extent.name)
    if (existing?.entry !== undefined) this.#cache.touch(existing.entry)
    if (existing !== undefined) return existing.value
    const onEvicted = () => void values.delete(extent.name)
    const onDownloaded = (value: T) => {
      cached.entry = { sizeBytes: itemCountOf(value) * decodedItemBytes, onEvicted }
      this.#cache.add(cached.entry)
      return value
    }
    const cached: CachedValue<T> = {
      value: this.#confirmingLoss(extent, download).then(onDownloaded, (error) => {
        onEvicted()
        throw error
      }),
    }
    values.set(extent.name, cached)
    return cached.value
  }

  /** Garbage is deleted at once (T7), so an object is lost only if the bucket still lists it. */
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

  #slotIndexOf(offset: bigint): number {
    const slots = this.#slots
    return firstIndexWhere(slots.length, (i) => (slots[i] as BlockSlot).endOffset > offset)
  }
}

/** The next attempt uses a later manifest, which tells whether the offset is out of range. */
function unlisted(offset: bigint): ObjectStoreError {
  return new ObjectStoreError('CONFLICT', `The manifest has changed at offset ${offset}`)
}
