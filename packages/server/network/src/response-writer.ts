import type { ByteSocket, MemoryLease, MemoryPool } from '@naru/base'

/** A connection with more unsent bytes starts no requests until its client reads. */
const maxUnsentBytes = 4 << 20
/** A socket reports only complete writes, so large responses are sliced to observe progress. */
const writeWindowBytes = 2 << 20
/** Responses up to this size are sent even while the pool is overdrawn. */
const smallResponseBytes = 64 << 10

/** Resources that a handler attached to its response. */
export interface ResponseResources {
  readonly lease: MemoryLease | undefined
  readonly onSent: (() => void) | undefined
}

interface UnsentResponse extends ResponseResources {
  readonly lease: MemoryLease
  /** End position of the response in the output stream. */
  readonly end: number
}

/** Writes responses to a socket, and charges them to the pool until they are sent. */
export class ResponseWriter {
  readonly #socket: ByteSocket
  readonly #memory: MemoryPool
  readonly #onProgress: () => void
  /** Not yet written to the socket. */
  readonly #chunks: Buffer[] = []
  readonly #unsent: UnsentResponse[] = []
  /** Positions in the output stream: sentBytes <= writtenBytes <= enqueuedBytes. */
  sentBytes = 0
  #writtenBytes = 0
  #enqueuedBytes = 0

  /** `onProgress` must lead to another `flush`. */
  constructor(socket: ByteSocket, memory: MemoryPool, onProgress: () => void) {
    this.#socket = socket
    this.#memory = memory
    this.#onProgress = onProgress
  }

  get heldBytes(): number {
    return this.#unsent.reduce((sum, { lease }) => sum + lease.bytes, 0)
  }

  /** Whether the client must read before it gets more responses. */
  get isBlocked(): boolean {
    const unsentBytes = this.#enqueuedBytes - this.sentBytes
    return (
      unsentBytes > maxUnsentBytes || (unsentBytes > 0 && this.#memory.isUnderPressure('response'))
    )
  }

  get isFlushed(): boolean {
    return this.#chunks.length === 0
  }

  /** Takes over the lease. Returns false if there is no memory to keep the response. */
  enqueue(chunks: readonly Buffer[], resources: ResponseResources): boolean {
    const bytes = chunks.reduce((sum, { length }) => sum + length, 0)
    const { lease = this.#memory.charge('response', 0), onSent } = resources
    if (bytes - lease.bytes > smallResponseBytes && this.#memory.isOverdrawn('response')) {
      lease.release()
      return false
    }
    if (bytes > lease.bytes) lease.resize(bytes)
    for (const chunk of chunks) this.#chunks.push(chunk)
    this.#enqueuedBytes += bytes
    this.#unsent.push({ lease, onSent, end: this.#enqueuedBytes })
    return true
  }

  flush(): void {
    const end = Math.min(this.#enqueuedBytes, this.sentBytes + writeWindowBytes)
    if (end === this.#writtenBytes) return
    const slice = takeBytes(this.#chunks, end - this.#writtenBytes)
    this.#writtenBytes = end
    this.#socket.write(slice, () => this.#handleSent(end))
  }

  /** Does not call `onSent`: the kernel may still refer to the buffers. */
  close(): void {
    this.#chunks.length = 0
    for (const { lease } of this.#unsent.splice(0)) lease.release()
  }

  #handleSent(end: number): void {
    this.sentBytes = end
    while (this.#unsent[0] !== undefined && this.#unsent[0].end <= end) {
      const { lease, onSent } = this.#unsent.shift() as UnsentResponse
      lease.release()
      onSent?.()
    }
    this.#onProgress()
  }
}

/** Removes the first `bytes` from `chunks`, without copying. */
function takeBytes(chunks: Buffer[], bytes: number): Buffer[] {
  let remaining = bytes
  for (const [index, chunk] of chunks.entries()) {
    if (chunk.length > remaining) {
      chunks[index] = chunk.subarray(remaining)
      return [...chunks.splice(0, index), chunk.subarray(0, remaining)]
    }
    remaining -= chunk.length
  }
  return chunks.splice(0)
}
