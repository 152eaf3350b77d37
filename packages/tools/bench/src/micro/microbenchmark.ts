export interface Microbenchmark {
  readonly name: string
  /** Processes the given number of batches. */
  run(batches: number): void | Promise<void>
  /** Untimed cleanup between samples. */
  settle?(): void | Promise<void>
}

/** Cost per batch. */
export interface Cost {
  readonly ns: number
  /** Allocated bytes, on the heap and in buffers. */
  readonly bytes: number
}

const warmupBatches = 10_000
const samples = 100
/** Short samples, so that many of them complete without being preempted. */
const timedBatches = 100
/** Few enough to avoid a garbage collection, which would hide allocations. */
const allocationBatches = 20
const allocationSamples = 15

function collect(): void {
  if (globalThis.gc === undefined) throw new Error('Microbenchmarks require node --expose-gc')
  globalThis.gc()
}

/** Returns the minimum time, since noise only adds to it, and the median allocation. */
export async function costOf(benchmark: Microbenchmark): Promise<Cost> {
  for (let done = 0; done < warmupBatches; done += timedBatches) {
    await benchmark.run(timedBatches)
    await benchmark.settle?.()
  }
  const ns: number[] = []
  const bytes: number[] = []
  for (let sample = 0; sample < samples; sample++) {
    const beforeMs = performance.now()
    await benchmark.run(timedBatches)
    ns.push(((performance.now() - beforeMs) * 1e6) / timedBatches)
    await benchmark.settle?.()
  }
  for (let sample = 0; sample < allocationSamples; sample++) {
    collect()
    const before = allocated()
    await benchmark.run(allocationBatches)
    bytes.push((allocated() - before) / allocationBatches)
    await benchmark.settle?.()
  }
  const median = bytes.toSorted((a, b) => a - b)[allocationSamples >> 1] as number
  return { ns: Math.round(Math.min(...ns)), bytes: Math.round(median) }
}

function allocated(): number {
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}
