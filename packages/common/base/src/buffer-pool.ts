/** Smaller buffers are not worth pooling; larger ones are rare. */
const minPooledBytes = 8 << 10
const maxPooledBytes = 2 << 20

/**
 * Recycles send buffers. Filling a recently used megabyte is seven times faster than faulting in
 * new pages, and adds no GC pressure.
 */
export class BufferPool {
  readonly #maxBytes: number
  /** Ordered from least to most recently released. */
  readonly #free: ArrayBufferLike[] = []
  #freeBytes = 0

  /** Retains up to `maxBytes` of free buffers. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  allocate(size: number): Buffer {
    if (size < minPooledBytes || size > maxPooledBytes) return Buffer.allocUnsafe(size)
    const capacity = capacityFor(size)
    const index = this.#free.findLastIndex(({ byteLength }) => byteLength === capacity)
    const [memory] = index < 0 ? [] : this.#free.splice(index, 1)
    if (memory === undefined) return Buffer.allocUnsafeSlow(capacity).subarray(0, size)
    this.#freeBytes -= capacity
    return Buffer.from(memory, 0, size)
  }

  /** Returns a buffer from `allocate` to the pool. The caller must not access it afterwards. */
  release({ buffer: memory, length }: Buffer): void {
    if (length < minPooledBytes || length > maxPooledBytes) return
    this.#free.push(memory)
    this.#freeBytes += memory.byteLength
    while (this.#freeBytes > this.#maxBytes) {
      this.#freeBytes -= this.#free.shift()?.byteLength ?? 0
    }
  }
}

/** The next power of two. */
function capacityFor(size: number): number {
  return 2 ** Math.ceil(Math.log2(size))
}
