import type { HistogramState } from '../samples.ts'

const bounds = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10]

/** Counts durations in seconds. Unlike prom-client's histogram, it neither hashes nor allocates. */
export class DurationHistogram implements HistogramState {
  readonly bounds = bounds
  readonly counts = new Float64Array(bounds.length + 1)
  sum = 0

  observe(durationMs: number): void {
    const seconds = durationMs / 1_000
    let index = 0
    while (index < bounds.length && seconds > (bounds[index] as number)) index++
    this.counts[index] = (this.counts[index] as number) + 1
    this.sum += seconds
  }
}
