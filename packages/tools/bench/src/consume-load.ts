import { usageError } from '@naru/cli-kit'
import type { BenchContext } from './bench-context.ts'
import type { BenchStats } from './bench-stats.ts'
import { FetchWorker } from './fetch-worker.ts'
import { Load, type MeasureOptions } from './load.ts'
import { addProducers, type ProduceOptions } from './produce-load.ts'

/** Writes about `megabytes` to the topic. */
export async function fill(
  context: BenchContext,
  options: ProduceOptions & { readonly megabytes: number },
  signal: AbortSignal,
): Promise<void> {
  using load = new Load(signal)
  await addProducers(load, context, options)
  load.start()
  await load.waitForBytes(options.megabytes * 1e6)
}

export async function measureReads(
  context: BenchContext,
  { warmUp, duration, timeout }: MeasureOptions,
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

/** Adds workers that repeatedly fetch the topic from start to end. */
export async function addConsumers(
  load: Load,
  { topic, leaders }: BenchContext,
  starts: ReadonlyMap<number, bigint>,
  timeoutMs: number,
): Promise<void> {
  for (const { broker, partitions } of leaders) {
    load.add(
      new FetchWorker({
        connection: await load.connect(broker, timeoutMs),
        topic: topic.name,
        offsets: new Map(partitions.map((partition) => [partition, starts.get(partition) ?? 0n])),
        onRead({ partition, records, bytes, highWatermark }, nextOffset) {
          load.count(records, bytes)
          return nextOffset < highWatermark ? nextOffset : (starts.get(partition) ?? 0n)
        },
        onResponse: (latencyMs) => load.recordLatency(latencyMs),
        onFailure: load.fail,
      }),
    )
  }
}
