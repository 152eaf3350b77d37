/** Bytes in use. */
export interface MemoryUse {
  /** Without buffers. */
  readonly heap: number
  readonly buffers: number
}

export interface Collection {
  /** What it has left. */
  readonly used: MemoryUse
  readonly isFull: boolean
  /** Monotonic. */
  readonly atMs: number
}

/** A quarter where the heap is large. */
const heapGrowthBytes = 8 << 20
/** For all buffers, dead or alive, while those that are alive leave `roomBytesMin` of it. */
const bufferBudgetBytes = 32 << 20
const roomBytesMin = 16 << 20
/** Fewer new buffers are not worth a young collection. */
const youngBytesMin = 6 << 20
/** Young collections in quick succession would make all that is in flight old. They rest so long, but for so many new buffers. */
const youngRestMs = 100
const youngBytesMax = 32 << 20
/** A full collection takes about a millisecond of CPU for a MiB of heap. Those for buffers rest ten times as long. */
const fullRestMsPerByte = 10 / 2 ** 20

/**
 * Tells when to collect. The C library keeps the memory of freed buffers, so the most that there ever were is what the process holds from
 * then on. Hence one budget for young and old ones: when the disk is slow, batches outlive two young collections, and then stay until a full
 * one, long after they are written.
 */
export class MemoryBudget {
  /** At the end of the last full collection, or less: what is gone since then was not all alive. */
  #alive: MemoryUse
  /** Buffers after the last collection. */
  #survivedBytes: number
  #collectedMs = 0
  #fullRestsUntilMs = 0
  #isFullDue = false

  constructor(used: MemoryUse) {
    this.#alive = used
    this.#survivedBytes = used.buffers
  }

  get isFullCollectionDue(): boolean {
    return this.#isFullDue
  }

  isYoungCollectionDue({ buffers }: MemoryUse, nowMs: number): boolean {
    const newBytes = nowMs < this.#collectedMs + youngRestMs ? youngBytesMax : youngBytesMin
    return buffers > Math.max(this.#limitBytes, this.#survivedBytes + newBytes)
  }

  collected({ used, isFull, atMs }: Collection): void {
    // What only one collection finds may just be in flight.
    const oldBytes = Math.min(this.#survivedBytes, used.buffers)
    this.#survivedBytes = used.buffers
    this.#collectedMs = atMs
    const { heap, buffers } = isFull ? used : this.#alive
    this.#alive = { heap, buffers: Math.min(buffers, used.buffers) }
    if (isFull) this.#fullRestsUntilMs = atMs + heap * fullRestMsPerByte
    const hasHeapGrown = used.heap > heap + Math.max(heapGrowthBytes, heap / 4)
    const isHalfOfRoomOld = oldBytes > (this.#alive.buffers + this.#limitBytes) / 2
    this.#isFullDue = hasHeapGrown || (isHalfOfRoomOld && atMs >= this.#fullRestsUntilMs)
  }

  get #limitBytes(): number {
    return Math.max(bufferBudgetBytes, this.#alive.buffers + roomBytesMin)
  }
}
