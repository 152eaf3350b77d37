import type { Clock, Timer } from '@naru/base'

const maxBlockBytes = 4 << 20
const maxDownloads = 8
/** Per principal. */
const maxQueuedDownloads = 4_096
/** Charged for each entry besides its content, so that small ones are limited too. */
const overheadBytes = 1_024

export interface CacheEntry {
  readonly sizeBytes: number
  readonly onEvicted: () => void
}

/** Adds what it downloads to the cache, and must not reject. */
export type Download = () => Promise<void>

/**
 * One broker's memory for remote reads: an LRU cache, and the downloads that fill it. A download
 * starts only when there is room for a block, and a held entry is not evicted. Readers that do not
 * fit together therefore take turns, instead of evicting each other's blocks before they are read.
 */
export class ReadCache {
  /** The size of a ranged request, unless one chunk is larger. */
  readonly blockBytes: number
  readonly #capacityBytes: number
  readonly #clock: Clock
  /** From least to most recently used. */
  readonly #entries = new Set<CacheEntry>()
  /** The monotonic time at which each hold ends. */
  readonly #holds = new Map<CacheEntry, number>()
  /** By principal, in the order of their turns. */
  readonly #queues = new Map<string, Download[]>()
  #cachedBytes = 0
  #downloads = 0
  #timer: Timer | undefined

  constructor(capacityBytes: number, clock: Clock) {
    this.#capacityBytes = capacityBytes
    this.#clock = clock
    this.blockBytes = Math.min(maxBlockBytes, Math.ceil(capacityBytes / 8))
  }

  /** Includes the room that running downloads have reserved. */
  get usedBytes(): number {
    return this.#cachedBytes + this.#downloads * this.blockBytes
  }

  /** Queues a download. Principals take turns. Returns false if this one has too many. */
  schedule(principal: string, download: Download): boolean {
    const queue = this.#queues.get(principal) ?? []
    if (queue.length >= maxQueuedDownloads) return false
    queue.push(download)
    this.#queues.set(principal, queue)
    this.#dispatch()
    return true
  }

  /** Starts a download now or not at all. Half of the cache is left to the readers that wait. */
  prefetch(download: Download): boolean {
    if (this.#queues.size > 0 || this.#downloads >= maxDownloads - 1) return false
    this.#expireHolds()
    let busyBytes = (this.#downloads + 1) * this.blockBytes
    for (const entry of this.#holds.keys()) busyBytes += entry.sizeBytes + overheadBytes
    if (busyBytes > this.#capacityBytes / 2) return false
    this.#makeRoom(this.blockBytes)
    this.#start(download)
    return true
  }

  /** Must be called by a download, at whose end the cache returns to its capacity. */
  add(entry: CacheEntry): void {
    this.#entries.add(entry)
    this.#cachedBytes += entry.sizeBytes + overheadBytes
  }

  /** Marks an entry as used. */
  touch(entry: CacheEntry): void {
    if (this.#entries.delete(entry)) this.#entries.add(entry)
  }

  /** Protects an entry from eviction until the monotonic time `untilMs`, and no longer. */
  hold(entry: CacheEntry, untilMs: number): void {
    if (!this.#entries.has(entry)) return
    this.#holds.set(entry, untilMs)
    if (this.#queues.size > 0) this.#dispatch()
  }

  evict(entry: CacheEntry): void {
    if (!this.#entries.delete(entry)) return
    this.#holds.delete(entry)
    this.#cachedBytes -= entry.sizeBytes + overheadBytes
    entry.onEvicted()
  }

  #dispatch(): void {
    this.#timer?.cancel()
    this.#expireHolds()
    // A principal that is added again is visited again, after the others.
    for (const [principal, queue] of this.#queues) {
      if (this.#downloads >= maxDownloads) break
      if (!this.#makeRoom(this.blockBytes)) {
        this.#awaitHolds()
        return
      }
      const download = queue.shift() as Download
      this.#queues.delete(principal)
      if (queue.length > 0) this.#queues.set(principal, queue)
      this.#start(download)
    }
    this.#makeRoom(0)
  }

  #start(download: Download): void {
    this.#downloads++
    void Promise.resolve()
      .then(download)
      .then(() => {
        this.#downloads--
        this.#dispatch()
      })
  }

  #makeRoom(bytes: number): boolean {
    const fits = () => this.usedBytes + bytes <= this.#capacityBytes
    for (const entry of this.#entries) {
      if (fits()) break
      if (!this.#holds.has(entry)) this.evict(entry)
    }
    return fits()
  }

  #expireHolds(): void {
    const nowMs = this.#clock.monotonic()
    for (const [entry, untilMs] of this.#holds) if (untilMs <= nowMs) this.#holds.delete(entry)
  }

  #awaitHolds(): void {
    if (this.#holds.size === 0) return
    const delayMs = this.#holds.values().reduce((a, b) => Math.min(a, b)) - this.#clock.monotonic()
    this.#timer = this.#clock.setTimer(Math.max(1, Math.ceil(delayMs)), () => this.#dispatch())
  }
}
