import { examples } from '@naru/cli-kit/program'
import { inFlightOption, partitionsOption, rateOption, writeCommand } from '../bench-commands.ts'
import { type BenchContext, withNewTopic } from '../bench-context.ts'
import type { WriteOptions } from '../bench-options.ts'
import { FetchWorker } from '../fetch-worker.ts'
import { runInterleaved } from '../interleaved-runs.ts'
import { Load } from '../load.ts'
import { addProducers } from '../produce-load.ts'
import { UnreadBatches } from '../unread-batches.ts'

export const command = writeCommand('e2e', { batch: 1, size: 256, megabytes: 2000 })
  .description('measure end-to-end latency from producer to consumer')
  .addOption(rateOption().default<number>(1000))
  .addOption(inFlightOption())
  .addOption(partitionsOption(1))
  .addHelpText(
    'after',
    examples('npm run bench -- e2e', 'npm run bench -- e2e --rate 5000 --partitions 6'),
  )

/** Produces at a fixed rate and measures latency from the scheduled send time to consumption. */
command.action((options) => {
  return runInterleaved(options, [options.partitions], ({ client, target, partitions, signal }) =>
    withNewTopic(client, target, { ...options, partitions }, async (context) => {
      using load = new Load(signal)
      const unread = new UnreadBatches()
      await addTailReaders(load, context, unread, options)
      await addProducers(load, context, options, {
        isCounted: false,
        onSent: (partition, scheduledMs) => unread.recordSent(partition, scheduledMs),
      })
      load.add(unread)
      return await load.measure(options, context.processes)
    }),
  )
})

async function addTailReaders(
  load: Load,
  { topic, leaders }: BenchContext,
  unread: UnreadBatches,
  { batch, timeout }: WriteOptions,
): Promise<void> {
  for (const { broker, partitions } of leaders) {
    load.add(
      new FetchWorker({
        connection: await load.connect(broker, timeout),
        topic: topic.name,
        offsets: new Map(partitions.map((partition) => [partition, 0n])),
        onRead({ partition, records, bytes }, nextOffset) {
          const nowMs = performance.now()
          for (const scheduledMs of unread.recordConsumed(partition, records / batch)) {
            load.recordLatency(nowMs - scheduledMs)
          }
          load.count(records, bytes)
          return nextOffset
        },
        onFailure: load.fail,
      }),
    )
  }
}
