import { usageError } from '@naru/cli-kit'
import { requireTopic } from '@naru/cli-kit/client'
import { examples, Option } from '@naru/cli-kit/program'
import { partitionsOption, writeCommand } from '../bench-commands.ts'
import { type BenchContext, createBenchContext, withNewTopic } from '../bench-context.ts'
import type { WriteOptions } from '../bench-options.ts'
import type { BenchStats } from '../bench-stats.ts'
import { addConsumers } from '../consume-load.ts'
import { runInterleaved } from '../interleaved-runs.ts'
import { Load } from '../load.ts'
import { addProducers } from '../produce-load.ts'

export const command = writeCommand('consume', { batch: 64, size: 1024, megabytes: 500 })
  .description('measure fetch throughput by reading a topic repeatedly')
  .addOption(
    new Option(
      '--topic <name>',
      'existing topic to read (default: populate a temporary topic)',
    ).conflicts([
      'partitions',
      'replicas',
      'config',
      'againstConfig',
      'batch',
      'size',
      'megabytes',
      'acks',
    ]),
  )
  .addOption(partitionsOption(6))
  .addHelpText(
    'after',
    examples('npm run bench -- consume', 'npm run bench -- consume --topic orders'),
  )

/** Measures fetch throughput by reading a topic repeatedly. */
command.action((options) => {
  const { topic: name } = options
  return runInterleaved(
    options,
    [options.partitions],
    async ({ client, target, partitions, signal }) => {
      if (name !== undefined) {
        const topic = await requireTopic(client, name, `read ${name}`)
        return measureReads(await createBenchContext(client, topic, target), options, signal)
      }
      return withNewTopic(client, target, { ...options, partitions }, async (context) => {
        await fill(context, options, signal)
        return measureReads(context, options, signal)
      })
    },
  )
})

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
