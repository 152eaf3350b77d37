import { executionAsyncResource } from 'node:async_hooks'
import {
  constants,
  type NodeGCPerformanceDetail,
  type PerformanceEntry,
  PerformanceObserver,
} from 'node:perf_hooks'
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { MemoryBudget, type MemoryUse } from './memory-budget.ts'

/**
 * Allocation allowed between full GCs, including buffers. At 300 MB/s a broker allocates 115 MB of
 * buffers between young GCs. With less headroom, V8 runs several full GCs per second, at 40 ms each
 * on two cores.
 */
const headroomBytes = 256 << 20
/**
 * V8 doubles the young generation, up to 128 MB, when many requests wait for the disk, and rarely
 * shrinks it.
 */
const maxYoungBytes = 16 << 20

/** How often a busy process samples its buffer usage. */
const checkMs = 10

/** See {@link keepTickShape}. */
const keptTicks: object[] = []

interface CollectionEntry extends PerformanceEntry {
  readonly detail: NodeGCPerformanceDetail
}

/**
 * Tunes V8 for workloads with many short-lived buffers. By default, every 32 MB of buffer
 * allocation triggers a full GC, which under load meant up to twenty per second and two thirds of
 * the broker's CPU. With these flags, buffers count like heap memory, and cheap young GCs reclaim
 * the dead ones.
 */
export function collectForThroughput(): void {
  setFlagsFromString('--external-memory-accounted-in-global-limit')
  // With concurrent sweeping, dead buffers count until a background thread frees them, which hides
  // the live size.
  setFlagsFromString('--no-concurrent-array-buffer-sweeping')
  keepTickShape()
  const initialUse = memoryUse()
  const budget = new MemoryBudget(initialUse)
  tuneFlags(initialUse, false)
  const observer = new PerformanceObserver((list) => {
    const entries = list.getEntries() as CollectionEntry[]
    const used = memoryUse()
    budget.onCollection({ used, isFull: entries.some(isFull), atMs: performance.now() })
    tuneFlags(used, budget.isFullCollectionDue)
  })
  observer.observe({ entryTypes: ['gc'] })
  collectYoungWithin(budget)
}

/**
 * V8 triggers young GCs by heap allocation and ignores buffer sizes: with 256 KB batches, 150 MB of
 * garbage accumulated.
 */
function collectYoungWithin(budget: MemoryBudget): void {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as (options: { type: 'minor' }) => void
  let dueMs = 0
  const check = () => {
    // An unref'd immediate runs only when the event loop is active anyway. A timer would wake an
    // idle process, or fire too late for a burst.
    setImmediate(check).unref()
    const nowMs = performance.now()
    if (nowMs < dueMs) return
    dueMs = nowMs + checkMs
    if (budget.isYoungCollectionDue(memoryUse(), nowMs)) collect({ type: 'minor' })
  }
  check()
}

/**
 * Node allocates an object per `process.nextTick`, several per request. If none survives a full GC,
 * V8 drops their hidden class and each later call takes 600 ns instead of 140. Retaining one
 * prevents that.
 */
function keepTickShape(): void {
  process.nextTick(() => keptTicks.push(executionAsyncResource()))
}

/** Runs after each GC. V8 reads these flags dynamically. */
function tuneFlags({ heap, buffers }: MemoryUse, isFullCollectionDue: boolean): void {
  // Relative to the live size. Also updated after young GCs, since the heap may grow substantially
  // between full GCs.
  const percent = Math.max(100, Math.round((100 * headroomBytes) / (heap + buffers)))
  setFlagsFromString(`--heap-growing-percent=${percent}`)
  // 1 starts incremental marking once 1% of the headroom is used; 0 restores V8's heuristic.
  setFlagsFromString(`--incremental-marking-soft-trigger=${isFullCollectionDue ? 1 : 0}`)
  setFlagsFromString(`--semi-space-growth-factor=${youngBytes() < maxYoungBytes ? 2 : 1}`)
}

function memoryUse(): MemoryUse {
  const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics()
  return { heap, buffers }
}

function isFull({ detail }: CollectionEntry): boolean {
  return detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR
}

function youngBytes(): number {
  const spaces = getHeapSpaceStatistics()
  return spaces.find(({ space_name: name }) => name === 'new_space')?.space_size ?? 0
}
