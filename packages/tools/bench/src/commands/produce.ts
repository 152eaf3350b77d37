import { withNewTopic } from '../bench-context.ts'
import type { WriteOptions } from '../bench-options.ts'
import { benchView } from '../bench-report.ts'
import { runInterleaved, type Trial } from '../interleaved-runs.ts'
import { Load } from '../load.ts'
import { addProducers } from '../produce-load.ts'

export const view = benchView

/** Produces at maximum throughput or at a fixed rate. */
export function run(options: WriteOptions): Promise<void> {
  return runInterleaved(options, (trial) => measureWrites(trial, options))
}

export function measureWrites(trial: Trial, options: WriteOptions) {
  const { client, target, partitions, signal } = trial
  return withNewTopic(client, target, { ...options, partitions }, async (context) => {
    using load = new Load(signal)
    await addProducers(load, context, options)
    return await load.measure(options, context.processes)
  })
}
