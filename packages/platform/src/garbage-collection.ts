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
 * What may be allocated from one full collection to the next, buffers included. A broker that moves 300 MB/s makes 115 MB of buffers from
 * one young collection to the next. With less room than that V8 collects the whole heap several times a second, 40 ms each on two cores.
 */
const headroomBytes = 256 << 20
/** V8 doubles the young generation, up to 128 MB, whenever much waits for the disk, and seldom gives it back. */
const youngBytesMax = 16 << 20

/** How often a busy process counts its buffers. */
const checkMs = 10

/** See {@link keepTickShape}. */
const keptTicks: object[] = []

interface CollectionEntry extends PerformanceEntry {
  readonly detail: NodeGCPerformanceDetail
}

/**
 * For a process that moves bytes through short-lived buffers. V8 collects the whole heap whenever 32 MB of them were made since the last
 * time, dead or alive; a broker under load did so up to twenty times a second, and spent two thirds of its CPU on it. With this they count
 * like the heap itself: those that are dead already go with the young generation, which costs next to nothing.
 */
export function collectForThroughput(): void {
  setFlagsFromString('--external-memory-accounted-in-global-limit')
  // Else dead buffers count until a thread has freed them, and nobody knows how many have survived.
  setFlagsFromString('--no-concurrent-array-buffer-sweeping')
  keepTickShape()
  const atStart = memoryUse()
  const budget = new MemoryBudget(atStart)
  adapt(atStart, false)
  const observer = new PerformanceObserver((list) => {
    const entries = list.getEntries() as CollectionEntry[]
    const used = memoryUse()
    budget.collected({ used, isFull: entries.some(isFull), atMs: performance.now() })
    adapt(used, budget.isFullCollectionDue)
  })
  observer.observe({ entryTypes: ['gc'] })
  collectYoungWithin(budget)
}

/** V8 begins a young collection after so many objects, however large their buffers: of batches of 256 KB it let 150 MB wait, nearly all dead. */
function collectYoungWithin(budget: MemoryBudget): void {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as (options: { type: 'minor' }) => void
  let dueMs = 0
  const check = () => {
    // At the end of the next turn of the loop, without causing one. A timer would wake an idle process, or be late for a sudden load.
    setImmediate(check).unref()
    const nowMs = performance.now()
    if (nowMs < dueMs) return
    dueMs = nowMs + checkMs
    if (budget.isYoungCollectionDue(memoryUse(), nowMs)) collect({ type: 'minor' })
  }
  check()
}

/**
 * Node makes an object for each `process.nextTick`, several for a request. When a full collection finds none of them alive, V8 forgets their
 * hidden class, and from then on each call takes 600 ns in place of 140. So one of them lives on.
 */
function keepTickShape(): void {
  process.nextTick(() => keptTicks.push(executionAsyncResource()))
}

/** After each collection. V8 reads these options whenever it needs them. */
function adapt({ heap, buffers }: MemoryUse, isFullCollectionDue: boolean): void {
  // A share of what is alive. Not only after full collections, since the heap may have grown much before the next one.
  const percent = Math.max(100, Math.round((100 * headroomBytes) / (heap + buffers)))
  setFlagsFromString(`--heap-growing-percent=${percent}`)
  // With 1 V8 begins a full collection beside the other work as soon as a hundredth of the room is used, with 0 it decides itself.
  setFlagsFromString(`--incremental-marking-soft-trigger=${isFullCollectionDue ? 1 : 0}`)
  setFlagsFromString(`--semi-space-growth-factor=${youngBytes() < youngBytesMax ? 2 : 1}`)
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
