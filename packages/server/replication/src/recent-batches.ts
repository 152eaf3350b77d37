/**
 * A cache of a leader's most recent batches. It lets replication run in parallel with the local
 * write, and serves slightly lagging followers without a disk read.
 */
interface RecentBatch {
  readonly baseOffset: bigint
  readonly nextOffset: bigint
  readonly bytes: Buffer
}

/** Per-partition limit. Batches that the log has not confirmed are retained regardless. */
const maxCachedBytes = 4 << 20

/** The cache budget shared by all leaders on a broker. */
export class BatchCacheBudget {
  readonly #max: number
  #used = 0

  constructor(max = 32 << 20) {
    this.#max = max
  }

  get isExceeded(): boolean {
    return this.#used > this.#max
  }

  add(bytes: number): void {
    this.#used += bytes
  }
}

export class RecentBatches {
  readonly #budget: BatchCacheBudget
  /** Contiguous, oldest first. */
  #batches: RecentBatch[] = []
  #bytes = 0

  constructor(budget: BatchCacheBudget) {
    this.#budget = budget
  }

  /** The base offset of the oldest cached batch. */
  get startOffset(): bigint | undefined {
    return this.#batches[0]?.baseOffset
  }

  append(batch: RecentBatch): void {
    this.#batches.push(batch)
    this.#account(batch.bytes.length)
  }

  /**
   * Only batches below `confirmedOffset` can be evicted: always if they are below
   * `minNeededOffset`, otherwise while the cache is over its limit.
   */
  evict(confirmedOffset: bigint, minNeededOffset: bigint): void {
    let count = 0
    for (const { nextOffset, bytes } of this.#batches) {
      const isWithinLimits = this.#bytes <= maxCachedBytes && !this.#budget.isExceeded
      if (nextOffset > confirmedOffset || (isWithinLimits && nextOffset > minNeededOffset)) break
      this.#account(-bytes.length)
      count++
    }
    if (count > 0) this.#batches.splice(0, count)
  }

  clear(): void {
    this.#batches = []
    this.#account(-this.#bytes)
  }

  #account(bytes: number): void {
    this.#bytes += bytes
    this.#budget.add(bytes)
  }

  /** Batches from `offset` on, at least one. Undefined when they are not in memory. */
  from(offset: bigint, maxBytes: number): { batches: Buffer[]; nextOffset: bigint } | undefined {
    const first = this.#indexOf(offset)
    if (first === undefined) return undefined
    const batches: Buffer[] = []
    let bytes = 0
    let nextOffset = offset
    for (let index = first; index < this.#batches.length; index++) {
      const batch = this.#batches[index] as RecentBatch
      if (batches.length > 0 && bytes + batch.bytes.length > maxBytes) break
      batches.push(batch.bytes)
      bytes += batch.bytes.length
      nextOffset = batch.nextOffset
    }
    return { batches, nextOffset }
  }

  #indexOf(offset: bigint): number | undefined {
    let low = 0
    let high = this.#batches.length - 1
    while (low <= high) {
      const middle = (low + high) >>> 1
      const { baseOffset } = this.#batches[middle] as RecentBatch
      if (baseOffset === offset) return middle
      if (baseOffset < offset) low = middle + 1
      else high = middle - 1
    }
    return undefined
  }
}
