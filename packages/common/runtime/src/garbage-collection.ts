import { setImmediate as nextTurn } from 'node:timers/promises'
import { getHeapStatistics } from 'node:v8'

/** Buffer growth that triggers a young GC. Much less would promote the buffers in flight. */
const maxYoungBytes = 24 << 20
/** Growth of promoted buffers that triggers a full GC, or the heap size if that is more. */
const maxPromotedBytes = 48 << 20
/** A forced full GC blocks the event loop, so the next one waits this multiple of its duration. */
const cooldownFactor = 10
const sampleIntervalMs = 10

export interface Heap {
  /** Bytes in use, live or dead. `objects` excludes `buffers`. */
  usage(): { readonly objects: number; readonly buffers: number }
  collect(type: 'minor' | 'major'): void
  /** Returns monotonic milliseconds. */
  nowMs(): number
}

/**
 * Forces garbage collections to bound the memory of dead buffers. V8 schedules young (minor) GCs
 * without regard to buffer sizes, and full GCs at a multiple of the live size, so garbage could
 * reach several times the broker's limit for requests. A buffer that survives two young GCs is
 * *promoted*, and only a full GC frees it.
 */
export class BufferCollector {
  readonly #heap: Heap
  /** The lowest buffer usage since the last forced GC of any kind, and since the last full one. */
  #survivedBytes = Number.POSITIVE_INFINITY
  #liveBytes = Number.POSITIVE_INFINITY
  #cooldownEndMs = 0

  constructor(heap: Heap) {
    this.#heap = heap
  }

  collectIfDue(): void {
    const heap = this.#heap
    const { objects, buffers } = heap.usage()
    this.#survivedBytes = Math.min(this.#survivedBytes, buffers)
    this.#liveBytes = Math.min(this.#liveBytes, buffers)
    if (buffers - this.#survivedBytes < maxYoungBytes) return

    const previousBytes = this.#survivedBytes
    heap.collect('minor')
    this.#survivedBytes = heap.usage().buffers
    // Buffers that have survived only one GC may just be in flight.
    const promotedBytes = Math.min(previousBytes, this.#survivedBytes) - this.#liveBytes
    const startMs = heap.nowMs()
    if (promotedBytes < Math.max(maxPromotedBytes, objects) || startMs < this.#cooldownEndMs) return

    heap.collect('major')
    this.#survivedBytes = heap.usage().buffers
    this.#liveBytes = this.#survivedBytes
    this.#cooldownEndMs = startMs + (heap.nowMs() - startMs) * cooldownFactor
  }
}

/** Runs a {@link BufferCollector} for the life of the process. No effect without `--expose-gc`. */
export function startBufferCollector(): void {
  const { gc } = globalThis
  if (gc === undefined) return
  const collector = new BufferCollector({
    usage: () => {
      const { used_heap_size: objects, external_memory: buffers } = getHeapStatistics()
      return { objects, buffers }
    },
    collect: (type) => gc({ type }),
    nowMs: () => performance.now(),
  })
  let dueMs = 0
  const sample = () => {
    // An unref'd immediate runs only when the event loop is active anyway. A timer would wake an
    // idle process, or fire too late for a burst.
    setImmediate(sample).unref()
    const nowMs = performance.now()
    if (nowMs < dueMs) return
    dueMs = nowMs + sampleIntervalMs
    collector.collectIfDue()
  }
  sample()
}

let reclaiming: Promise<void> | undefined

/**
 * Frees dead buffers with a full GC, for a caller that has just dropped tens of megabytes. The
 * {@link BufferCollector} would notice only at the next allocation of that size, which may be in
 * another thread. No effect without `--expose-gc`.
 */
export function reclaimBuffers(): Promise<void> {
  reclaiming ??= (async () => {
    // Lets the caller's frames unwind.
    await nextTurn()
    reclaiming = undefined
    globalThis.gc?.({ type: 'major' })
    // The finalizers of native addons run in the next turn.
    await nextTurn()
  })()
  return reclaiming
}
