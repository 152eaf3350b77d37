/** Measures small transactions with kafkajs, which uses the protocol before KIP-890. */

import { randomBytes } from 'node:crypto'
import { interruptSignal, printHint, printRows, quantile, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { examples, integer, type OptionsOf } from '@naru/cli-kit/program'
import kafkajs, { type Producer } from 'kafkajs'
import { comparisonCommand, partitionsOption } from '../bench-commands.ts'
import { addressesOf, type BenchContext, withNewTopic } from '../bench-context.ts'
import { benchTargets, roundsOf } from '../bench-options.ts'
import { median } from '../bench-stats.ts'

const metrics = ['transactionsPerS', 'p50Us', 'p99Us'] as const
type Stats = Record<(typeof metrics)[number], number>

interface Row {
  readonly cluster: string
  readonly rounds: Stats[]
}

/** The default backoff of 300 ms after CONCURRENT_TRANSACTIONS would dominate the result. */
const retry = { initialRetryTime: 1, multiplier: 1.5, maxRetryTime: 1_000, retries: 50 }

const view: View<Row> = {
  kind: 'TransactionBenchReport',
  name: ({ cluster }) => cluster,
  fields: [
    { name: 'cluster', type: 'string', value: ({ cluster }) => cluster },
    ...metrics.map((name) => ({
      name,
      type: 'int32',
      value: ({ rounds }: Row) => Math.round(median(rounds.map((round) => round[name]))),
    })),
  ],
}

export const command = comparisonCommand('transactions', view)
  .description('measure small transactions per second with kafkajs')
  .option('--producers <n>', 'concurrent producers', integer('--producers', 1, 1000), 1)
  .option(
    '--batch <n>',
    'records per transaction, spread over the partitions',
    integer('--batch', 1, 100_000),
    2,
  )
  .option('--size <bytes>', 'record value size', integer('--size', 0, 1 << 20), 100)
  .addOption(partitionsOption(6))
  .addHelpText(
    'after',
    examples(
      'npm run bench -- transactions --producers 16',
      'npm run bench -- transactions --against localhost:19092 --warm-up 30s',
    ),
  )

type Options = OptionsOf<typeof command>

command.action(async (options) => {
  const signal = interruptSignal()
  const rows = benchTargets(options).map((target) => ({
    target,
    cluster: target.name,
    rounds: [] as Stats[],
  }))
  for (let round = 1; round <= roundsOf(options); round++) {
    for (const { target, rounds } of round % 2 === 0 ? rows.toReversed() : rows) {
      printHint(`round ${round} of ${roundsOf(options)}: ${target.name}`)
      await withClient(target.connection, 'benchmark the cluster', async (client) => {
        rounds.push(
          await withNewTopic(client, target, options, (context) =>
            measure(context, options, signal),
          ),
        )
      })
    }
  }
  await printRows(view, rows, { format: options.format })
})

async function measure(
  context: BenchContext,
  options: Options,
  signal: AbortSignal,
): Promise<Stats> {
  const topic = context.topic.name
  const kafka = new kafkajs.Kafka({
    brokers: addressesOf(context),
    retry,
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const producers = Array.from({ length: options.producers }, (_, index) =>
    kafka.producer({ transactionalId: `${topic}-${index}`, idempotent: true, retry }),
  )
  const value = randomBytes(options.size)
  let sent = 0
  const transact = async (producer: Producer): Promise<number> => {
    signal.throwIfAborted()
    const startMs = performance.now()
    const messages = Array.from({ length: options.batch }, () => ({
      partition: sent++ % options.partitions,
      value,
    }))
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages })
    await transaction.commit()
    return (performance.now() - startMs) * 1e3
  }
  const runFor = async (durationMs: number): Promise<Stats> => {
    const latenciesUs: number[] = []
    const startMs = performance.now()
    const loops = producers.map(async (producer) => {
      do latenciesUs.push(await transact(producer))
      while (performance.now() - startMs < durationMs)
    })
    await Promise.all(loops)
    const transactionsPerS = (latenciesUs.length * 1e3) / (performance.now() - startMs)
    return { transactionsPerS, p50Us: median(latenciesUs), p99Us: quantile(latenciesUs, 0.99) ?? 0 }
  }
  try {
    await Promise.all(producers.map((producer) => producer.connect()))
    await runFor(options.warmUp)
    return await runFor(options.duration)
  } finally {
    await Promise.all(producers.map((producer) => producer.disconnect()))
  }
}
