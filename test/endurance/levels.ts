/** Measures a broker, and decides whether its use of resources has levelled off. */
import { execFile } from 'node:child_process'
import { readdir } from 'node:fs/promises'
import { promisify } from 'node:util'
import { memory } from '../support/process-memory.ts'

/** The growth that each measure may show from the second quarter of a run to the last. */
const maxGrowth = {
  residentMb: 0.1,
  descriptors: 0.05,
  diskMb: 0.1,
  p50Ms: 0.25,
  p99Ms: 0.5,
  p50Ratio: 0.25,
  p99Ratio: 0.5,
}

/**
 * The latencies of the writes since the previous sample, in milliseconds.
 *
 * The speed of a shared virtual machine can halve for half an hour, which looks just like a broker
 * that gets slower with age. The control tells them apart: its partition is only on brokers that
 * keep being restarted. A slower machine delays both kinds of writes, and leaves their ratio alone.
 */
export interface Latencies {
  /** To partitions that have a replica on the measured broker. */
  readonly measured: readonly number[]
  readonly control: readonly number[]
}

export type Sample = Readonly<Record<keyof typeof maxGrowth, number>>

export interface Level {
  readonly measure: string
  /** The median of the samples in each quarter of the run. */
  readonly quarters: readonly number[]
  readonly growth: number
  readonly maxGrowth: number
  readonly isLevel: boolean
}

export async function takeSample(
  { pid, dataDirectory }: { pid: number; dataDirectory: string },
  { measured, control }: Latencies,
): Promise<Sample> {
  // `du` fails if a file is deleted while it runs, but still prints the total.
  const du = promisify(execFile)('du', ['-sk', dataDirectory]).catch((error) => error)
  const ratio = (fraction: number) =>
    control.length === 0
      ? Number.POSITIVE_INFINITY
      : quantile(measured, fraction) / quantile(control, fraction)
  return {
    residentMb: (await memory(pid)).residentMb,
    descriptors: (await readdir(`/proc/${pid}/fd`)).length,
    diskMb: Number.parseInt((await du).stdout, 10) / 1024,
    p50Ms: quantile(measured, 0.5),
    p99Ms: quantile(measured, 0.99),
    p50Ratio: ratio(0.5),
    p99Ratio: ratio(0.99),
  }
}

/** The first quarter is a warm-up, in which the logs fill up to their retention. */
export function levelsOf(samples: readonly Sample[]): Level[] {
  const boundary = (quarter: number) => Math.round((quarter * samples.length) / 4)
  return (Object.keys(maxGrowth) as (keyof Sample)[]).map((measure) => {
    const values = samples.map((sample) => sample[measure])
    const median = (quarter: number) =>
      quantile(values.slice(boundary(quarter), boundary(quarter + 1)), 0.5)
    const growth = median(3) / median(1) - 1
    return {
      measure,
      quarters: [0, 1, 2, 3].map(median),
      growth,
      maxGrowth: maxGrowth[measure],
      isLevel: growth <= maxGrowth[measure],
    }
  })
}

/** Infinite without values, because a period in which no write completes is the slowest. */
function quantile(values: readonly number[], fraction: number): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.floor(fraction * sorted.length)] ?? Number.POSITIVE_INFINITY
}
