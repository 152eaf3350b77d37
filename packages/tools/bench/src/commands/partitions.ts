import type { WriteOptions } from '../bench-options.ts'
import { benchView } from '../bench-report.ts'
import { runInterleaved } from '../interleaved-runs.ts'
import { measureWrites } from './produce.ts'

export const view = benchView

/** Runs the same load at several partition counts. The cost per record should stay constant. */
export function run(counts: readonly number[], options: WriteOptions): Promise<void> {
  return runInterleaved(options, (trial) => measureWrites(trial, options), counts)
}
