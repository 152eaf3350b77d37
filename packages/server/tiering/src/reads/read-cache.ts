import { entryOverheadBytes, type ReadLimits } from './read-limits.ts'

export interface CacheEntry {
  readonly sizeBytes: number
  /** Whether the entry is a page or an index, which a reader needs again for each block. */
  readonly isMetadata: boolean
  readonly onEvicted: () => void
}

/** Unpinned entries of one kind. */
interface Queue {
  /** From least to most recently used. */
  readonly entries: Set<CacheEntry>
  bytes: number
}

/**
 * One broker's LRU cache of blocks, indexes and pages. Pinned entries are never evicted. Each pin
 * has a lease of the `ReadBudget`, which keeps them within the capacity.
 */
export class ReadCache {
  readonly limits: ReadLimits
  readonly #pinCounts = new Map<CacheEntry, number>()
  /** Separate, or the blocks of a fast reader would evict the indexes of a slow one. */
  readonly #blocks: Queue = { entries: new Set(), bytes: 0 }
  readonly #metadata: Queue = { entries: new Set(), bytes: 0 }
  #usedBytes = 0

  constructor(limits: ReadLimits) {
    this.limits = limits
  }

  /** Includes the blocks that are being downloaded. */
  get usedBytes(): number {
    return this.#usedBytes
  }

  /** Adds an entry, which is pinned once. */
  add(entry: CacheEntry): void {
    this.#pinCounts.set(entry, 1)
    this.#usedBytes += chargeOf(entry)
    this.#trim()
  }

  pin(entry: CacheEntry): void {
    const count = this.#pinCounts.get(entry) ?? 0
    if (count > 0 || this.#dequeue(entry)) this.#pinCounts.set(entry, count + 1)
  }

  unpin(entry: CacheEntry): void {
    const count = this.#pinCounts.get(entry) ?? 0
    if (count > 1) this.#pinCounts.set(entry, count - 1)
    else if (this.#pinCounts.delete(entry)) this.#enqueue(entry)
    this.#trim()
  }

  /** Marks an entry as used. */
  touch(entry: CacheEntry): void {
    if (this.#dequeue(entry)) this.#enqueue(entry)
  }

  /** Removes an entry, even a pinned one. */
  evict(entry: CacheEntry): void {
    if (!this.#pinCounts.delete(entry) && !this.#dequeue(entry)) return
    this.#usedBytes -= chargeOf(entry)
    entry.onEvicted()
  }

  #trim(): void {
    while (this.#usedBytes > this.limits.capacityBytes) {
      const larger = this.#metadata.bytes > this.#blocks.bytes ? this.#metadata : this.#blocks
      const [entry] = larger.entries
      if (entry === undefined) return
      this.evict(entry)
    }
  }

  #enqueue(entry: CacheEntry): void {
    const queue = this.#queueOf(entry)
    queue.entries.add(entry)
    queue.bytes += chargeOf(entry)
  }

  #dequeue(entry: CacheEntry): boolean {
    const queue = this.#queueOf(entry)
    if (!queue.entries.delete(entry)) return false
    queue.bytes -= chargeOf(entry)
    return true
  }

  #queueOf({ isMetadata }: CacheEntry): Queue {
    return isMetadata ? this.#metadata : this.#blocks
  }
}

function chargeOf({ sizeBytes }: CacheEntry): number {
  return sizeBytes + entryOverheadBytes
}
