import { usageError } from '@naru/cli-kit'
import { requireTopic } from '@naru/cli-kit/client'
import { type BenchContext, createBenchContext, withNewTopic } from '../bench-context.ts'
import type { WriteOptions } from '../bench-options.ts'
import { benchView } from '../bench-report.ts'
import type { BenchStats } from '../bench-stats.ts'
import { addConsumers } from '../consume-load.ts'
import { runInterleaved } from '../interleaved-runs.ts'
import { Load } from '../load.ts'
import { addProducers } from '../produce-load.ts'

export interface ConsumeOptions extends WriteOptions {
  /** An existing topic. If undefined, a temporary topic is populated first. */
  readonly topic?: string
}

export const view = benchView

/** Measures fetch throughput by reading a topic repeatedly. */
export function run(options: ConsumeOptions): Promise<void> {
  const { topic: name } = options
  return runInterleaved(options, async ({ client, target, partitions, signal }) => {
    if (name !== undefined) {
      const topic = await requireTopic(client, name, `read ${name}`)
      return measureReads(await createBenchContext(client, topic, target), options, signal)
    }
    return withNewTopic(client, target, { ...options, partitions }, async (context) => {
      await fill(context, options, signal)
      return measureReads(context, options, signal)
    })
  })
}

async function fill(
  context: BenchContext,
  options: WriteOptions,
  signal: AbortSignal,
): Promise<void> {
  using load = new Load(signal)
  await addProducers(load, context, options)
  load.start()
  await load.waitForBytes(options.megabytes * 1e6)
}

async function measureReads(
  context: BenchContext,
  { warmUp, duration, timeout }: WriteOptions,
  signal: AbortSignal,
): Promise<BenchStats> {
  const { client, topic, processes } = context
  const bounds = await client.admin.offsets(topic)
  if ([...bounds.values()].every(({ start, end }) => start === end)) {
    throw usageError(`Topic ${topic.name} is empty; the benchmark needs at least one record`)
  }
  const starts = new Map([...bounds].map(([partition, { start }]) => [partition, start]))
  using load = new Load(signal)
  await addConsumers(load, context, starts, timeout)
  return await load.measure({ warmUp, duration, timeout }, processes)
}
