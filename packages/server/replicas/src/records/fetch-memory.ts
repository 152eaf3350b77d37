/**
 * Charges the records of a fetch response to the broker's memory pool, which bounds the memory of
 * all requests and responses.
 */
import type { BufferPool, MemoryLease, MemoryPool } from '@naru/base'

const largeBufferBytes = 4 << 20

/**
 * The memory to reserve for records that a broker relays to a gRPC client. Relaying copies them,
 * and large copies stay in memory until a full garbage collection.
 */
export function relayFootprint(bytes: number): number {
  return bytes > largeBufferBytes ? 4 * bytes : bytes
}

/**
 * The record buffers of one fetch response. Only the first read waits for the pool, while nothing
 * is held. Later reads take what is available, so responses shrink under pressure.
 */
export class FetchMemory {
  readonly principal: string
  readonly #pool: MemoryPool
  readonly #bufferPool: BufferPool
  readonly #buffers: Buffer[] = []
  readonly #footprint: (bytes: number) => number
  #allocatedBytes = 0
  /** Record bytes that the lease covers. */
  #reservedBytes = 0
  #lease: MemoryLease | undefined
  #wait: AbortController | undefined
  #isCancelled = false

  /**
   * A forwarded fetch also reserves for the copies in transit, since the broker that relays it to a
   * gRPC client learns their size only on arrival.
   */
  constructor(
    pool: MemoryPool,
    bufferPool: BufferPool,
    { isForwarded = false, principal = '' } = {},
  ) {
    this.principal = principal
    this.#footprint = isForwarded ? relayFootprint : (bytes) => bytes
    this.#pool = pool
    this.#bufferPool = bufferPool
  }

  /** Reserves `bytes` unless there is a reservation. False if that requires `acquire`. */
  tryAcquire(bytes: number): boolean {
    if (this.#lease !== undefined) return true
    this.#reservedBytes = bytes
    this.#lease = this.#pool.tryAcquire('response', this.#footprint(bytes))
    return this.#lease !== undefined
  }

  /** Waits for the first reservation. False if cancelled. */
  async acquire(bytes: number): Promise<boolean> {
    if (this.#isCancelled) return false
    this.#wait = new AbortController()
    this.#reservedBytes = bytes
    this.#lease = await this.#pool.acquire(
      'response',
      this.#footprint(bytes),
      this.#wait.signal,
      this.principal,
    )
    return this.#lease !== undefined
  }

  cancel(): void {
    this.#isCancelled = true
    this.#wait?.abort()
  }

  /**
   * Extends the reservation for a read of up to `bytes`, and returns how many may be read. A
   * response grows to at most half of the memory that it could take, and leaves the rest to other
   * responses.
   */
  extend(bytes: number): number {
    const reservedBytes = this.#reservedBytes
    const fairShare = Math.floor((reservedBytes + this.#pool.available('response')) / 2)
    const granted = Math.min(bytes, Math.max(reservedBytes, fairShare) - this.#allocatedBytes)
    this.#reserveAtLeast(this.#allocatedBytes + granted)
    return granted
  }

  readonly allocate = (size: number): Buffer => {
    const buffer = this.#bufferPool.allocate(size)
    this.#buffers.push(buffer)
    this.#allocatedBytes += size
    this.#reserveAtLeast(this.#allocatedBytes)
    return buffer
  }

  /** Returns the lease, reduced to what was allocated. */
  finish(): MemoryLease | undefined {
    this.#lease?.resize(this.#footprint(this.#allocatedBytes))
    return this.#lease
  }

  /** Keeps the buffers so far from being recycled, because an abandoned read may yet fill one. */
  disown(): void {
    this.#buffers.length = 0
  }

  /** Recycles the buffers, which must no longer be in use. */
  release(): void {
    for (const buffer of this.#buffers.splice(0)) this.#bufferPool.release(buffer)
    this.#allocatedBytes = 0
    this.#lease?.release()
    this.#lease = undefined
  }

  #reserveAtLeast(bytes: number): void {
    if (bytes <= this.#reservedBytes) return
    this.#reservedBytes = bytes
    this.#lease?.resize(this.#footprint(bytes))
  }
}
