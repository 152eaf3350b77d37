/** Compares `@naru/streams` with Kafka Streams. Each runs one processing thread. */

import { interruptSignal, printHint, printRows, usageError, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples, integer, Option } from '@naru/cli-kit/program'
import { benchFormats, partitionsOption, replicasOption } from '../bench-commands.ts'
import { addressesOf, type BenchContext, withNewTopic } from '../bench-context.ts'
import { benchTarget } from '../bench-options.ts'
import { median } from '../bench-stats.ts'
import { compileJava, type Library, naruLibrary } from '../streams/libraries.ts'
import { type Measurement, measureProcess, stateDirectory } from '../streams/measure.ts'
import { populate } from '../streams/populate.ts'

type Row = Library & { readonly workload: string; readonly rounds: Measurement[] }

const warmUpShare = 0.25

const view: View<Row> = {
  kind: 'StreamsBenchReport',
  name: ({ library }) => library,
  fields: [
    { name: 'workload', type: 'string', value: ({ workload }) => workload },
    { name: 'library', type: 'string', value: ({ library }) => library },
    ...(['recordsPerS', 'recordsPerCpuS', 'peakRssMb'] as const).map((name) => ({
      name,
      type: 'int32',
      value: ({ rounds }: Row) => Math.round(median(rounds.map((round) => round[name]))),
    })),
  ],
}

export const command = clientCommand('streams', view, benchFormats)
  .description('measure @naru/streams, optionally beside Kafka Streams')
  .addOption(
    new Option('--workload <name...>', 'topologies to run')
      .choices(['filter', 'windowed-count', 'join', 'count'])
      .default(['filter', 'windowed-count', 'join']),
  )
  .option('--kafka-libs <directory>', 'also run Kafka Streams from these jars; needs a JDK')
  .option('--records <n>', 'records after the warm-up', integer('--records', 1, 1e8), 4_000_000)
  .option('--keys <n>', 'distinct keys', integer('--keys', 1, 1e8), 10_000)
  .option('--size <bytes>', 'record value size', integer('--size', 1, 1 << 16), 100)
  .addOption(
    new Option('--partitioner <client>', 'place the keys as this client does')
      .choices(['java', 'librdkafka'])
      .default('java'),
  )
  .option('--node-flags <flags>', 'flags for Node, such as heap limits')
  .option('--java-flags <flags>', 'flags for the JVM')
  .option('--exactly-once', 'use transactions')
  .option(
    '--commit-delay <ms>',
    'delay the commit of each transaction of @naru/streams',
    integer('--commit-delay', 0, 5000),
  )
  .option('--rounds <n>', 'rounds; medians are reported', integer('--rounds', 1, 1000), 3)
  .addOption(partitionsOption(4))
  .addOption(replicasOption())
  .addHelpText('after', examples('npm run bench -- streams --kafka-libs /opt/kafka/libs'))

command.action(async (options) => {
  const signal = interruptSignal()
  const { records, keys, kafkaLibs } = options
  if (options.commitDelay !== undefined && (!options.exactlyOnce || kafkaLibs !== undefined))
    throw usageError('--commit-delay requires --exactly-once, and excludes --kafka-libs')
  const warmUp = Math.ceil(records * warmUpShare)
  using directory = stateDirectory()
  const libraries = [naruLibrary(options.nodeFlags, options.commitDelay)]
  if (kafkaLibs !== undefined)
    libraries.push(compileJava(kafkaLibs, directory.path, options.javaFlags))
  const rows = options.workload.flatMap((workload) =>
    libraries.map((library): Row => ({ ...library, workload, rounds: [] })),
  )
  await withClient(options, 'benchmark stream processing', (client) => {
    const withTopic = <T>(action: (context: BenchContext) => Promise<T>) =>
      withNewTopic(client, benchTarget(options), options, action)
    const measure = async (row: Row, ...topics: [BenchContext, BenchContext, BenchContext]) => {
      const applicationId = `naru-bench-${crypto.randomUUID()}`
      const guarantee = options.exactlyOnce ? 'exactly_once' : 'at_least_once'
      const settings = [addressesOf(topics[0]).join(), applicationId, directory.path, guarantee]
      const names = topics.map(({ topic }) => topic.name)
      const args = [row.workload, ...settings, ...names, `${warmUp}`, `${warmUp + records}`]
      try {
        row.rounds.push(await measureProcess([...row.command, ...args], records, signal))
      } finally {
        for (const { name } of await client.admin.listTopics()) {
          if (name.startsWith(applicationId)) await client.admin.deleteTopic(name)
        }
      }
    }
    return withTopic((input) =>
      withTopic(async (table) => {
        const startMs = Date.now() - warmUp - records
        if (options.workload.includes('join'))
          await populate(
            client,
            table.topic.name,
            { ...options, records: keys },
            startMs - keys,
            signal,
          )
        await populate(
          client,
          input.topic.name,
          { ...options, records: warmUp + records },
          startMs,
          signal,
        )
        for (let round = 1; round <= options.rounds; round++) {
          for (const row of round % 2 === 0 ? rows.toReversed() : rows) {
            printHint(`round ${round} of ${options.rounds}: ${row.workload} with ${row.library}`)
            await withTopic((output) => measure(row, input, table, output))
          }
        }
      }),
    )
  })
  await printRows(view, rows, { format: options.format })
})
