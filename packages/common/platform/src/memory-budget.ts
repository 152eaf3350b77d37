/** Bytes in use. */
export interface MemoryUse {
  /** Excludes buffers. */
  readonly heap: number
  readonly buffers: number
}

export interface Collection {
  /** Memory in use after the collection. */
  readonly used: MemoryUse
  readonly isFull: boolean
  /** Monotonic. */
  readonly atMs: number
}

/** Heap growth that triggers a full GC, or 25% of the live heap if that is more. */
const heapGrowthBytes = 8 << 20
/**
 * Budget for live and dead buffers. Raised as needed to leave `minHeadroomBytes` above the live
 * ones.
 */
const bufferBudgetBytes = 32 << 20
const minHeadroomBytes = 16 << 20
/** Fewer new buffers are not worth a young collection. */
const minYoungBytes = 6 << 20
/**
 * Back-to-back young GCs would promote all in-flight buffers, so they are spaced by this interval
 * unless `maxYoungBytes` were allocated.
 */
const youngCooldownMs = 100
const maxYoungBytes = 32 << 20
/**
 * A full GC costs about 1 ms of CPU per MiB of heap. Buffer-triggered ones are spaced by ten times
 * that.
 */
const fullCooldownMsPerByte = 10 / 2 ** 20

/**
 * Decides when to trigger GC. The C allocator retains freed memory, so peak buffer usage determines
 * the RSS. One budget covers young and promoted buffers: with a slow disk, batches survive two
 * young GCs and then linger until a full GC, long after they are written.
 */
export class MemoryBudget {
  /** Estimated live size: usage after the last full GC, lowered if later usage is less. */
  #live: MemoryUse
  /** Buffers after the last collection. */
  #survivedBytes: number
  #collectedMs = 0
  #fullCooldownEndMs = 0
  #isFullDue = false

  constructor(used: MemoryUse) {
    this.#live = used
    this.#survivedBytes = used.buffers
  }

  get isFullCollectionDue(): boolean {
    return this.#isFullDue
  }

  isYoungCollectionDue({ buffers }: MemoryUse, nowMs: number): boolean {
    const newBytes = nowMs < this.#collectedMs + youngCooldownMs ? maxYoungBytes : minYoungBytes
    return buffers > Math.max(this.#limitBytes, this.#survivedBytes + newBytes)
  }

  onCollection({ used, isFull, atMs }: Collection): void {
    // Buffers that survived only one collection may just be in flight.
    const oldBytes = Math.min(this.#survivedBytes, used.buffers)
    this.#survivedBytes = used.buffers
    this.#collectedMs = atMs
    const { heap, buffers } = isFull ? used : this.#live
    this.#live = { heap, buffers: Math.min(buffers, used.buffers) }
    if (isFull) this.#fullCooldownEndMs = atMs + heap * fullCooldownMsPerByte
    const hasHeapGrown = used.heap > heap + Math.max(heapGrowthBytes, heap / 4)
    const isHeadroomHalfUsed = oldBytes > (this.#live.buffers + this.#limitBytes) / 2
    this.#isFullDue = hasHeapGrown || (isHeadroomHalfUsed && atMs >= this.#fullCooldownEndMs)
  }

  get #limitBytes(): number {
    return Math.max(bufferBudgetBytes, this.#live.buffers + minHeadroomBytes)
  }
}
