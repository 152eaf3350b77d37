import { scheduler } from 'node:timers/promises'
import { Failure } from '@naru/cli-kit'
import { cpuSeconds, residentMb } from './process-usage.ts'
import type { Measurement } from './streams/measure.ts'

export interface Backlog {
  readonly records: number
  /** Records that are written before the measurement starts. Default: 0. */
  readonly warmUpRecords?: number
  /** The number of records that the process has written so far. */
  written(): Promise<number>
}

const sampleIntervalMs = 100
const stallTimeoutMs = 120_000

/** Measures a process that works off a backlog. Memory also covers its startup and warm-up. */
export async function measureBacklog(
  pid: number,
  { records, warmUpRecords = 0, written }: Backlog,
  signal: AbortSignal,
): Promise<Measurement> {
  const sample = async () => ({
    count: await written(),
    timeMs: performance.now(),
    cpuS: await cpuSeconds(pid),
  })
  let first = await sample()
  let last = first
  let peakRssMb = 0
  while (last.count < records) {
    await scheduler.wait(sampleIntervalMs, { signal })
    peakRssMb = Math.max(await residentMb(pid), peakRssMb)
    const next = await sample()
    if (next.count <= warmUpRecords) first = next
    if (next.count > last.count) last = next
    if (next.timeMs - last.timeMs > stallTimeoutMs) {
      const message = `The worker stalled after ${last.count} of ${records} records`
      throw new Failure('SERVICE_EXITED', message)
    }
  }
  const measured = records - first.count
  return {
    recordsPerS: (measured * 1000) / (last.timeMs - first.timeMs),
    recordsPerCpuS: measured / (last.cpuS - first.cpuS),
    peakRssMb,
  }
}
