/** Compares the Python and Go libraries with Kafka clients. Each measurement is a process. */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { interruptSignal, printHint, printRows, usageError, type View } from '@naru/cli-kit'
import { examples, integer, resultCommand } from '@naru/cli-kit/program'
import { type Client, connect, type TopicView } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { benchFormats, maxPartitions, nameList } from '../bench-commands.ts'
import { type BenchContext, withNewTopic } from '../bench-context.ts'
import { median } from '../bench-stats.ts'
import { cpuOf } from '../broker-processes.ts'
import { type BrokerAddresses, startDistantBroker } from '../distant-broker.ts'
import { executable } from '../executable.ts'
import { interleave } from '../interleaved-runs.ts'
import { buildProgram, type Language, languages } from '../libraries/programs.ts'
import {
  compressions,
  type Load,
  loadSizes,
  type Measurement,
  recordCountOf,
  recordsFor,
  type Shape,
} from '../libraries/protocol.ts'

/** A load with one shape of records. Its rows are measured in turns. */
interface Case extends Shape {
  readonly load: Load
}

interface Row extends Case {
  readonly language: Language
  readonly client: string
  readonly rounds: (Measurement & { readonly brokerSeconds: number })[]
  /** The Kafka client that a Naru library is compared with. */
  readonly peer?: Row | undefined
}

const loads = Object.keys(loadSizes) as Load[]
const warmUp = 20
const roundTripMs = 60
const defaultShape: Shape = { valueBytes: 100, partitions: 4, compression: 'none' }

const resultsOf = ({ rounds }: Row) =>
  rounds.map(({ medianMs, records, seconds }) => medianMs ?? records / seconds)
const rounded = (value: number, digits = 1) => Number(value.toFixed(digits))
const integers = (option: string, max: number) => (text: string) =>
  text.split(',').map((entry) => integer(option, 1, max)(entry))

const view: View<Row> = {
  kind: 'LibraryComparison',
  name: ({ load, valueBytes, partitions, compression, language, client }) =>
    [load, valueBytes, partitions, compression, language, client].join('/'),
  fields: [
    { name: 'load', type: 'string', value: ({ load }) => load },
    { name: 'valueBytes', type: 'double', value: ({ valueBytes }) => valueBytes },
    { name: 'partitions', type: 'double', value: ({ partitions }) => partitions },
    { name: 'compression', type: 'string', value: ({ compression }) => compression },
    { name: 'language', type: 'string', value: ({ language }) => language },
    { name: 'client', type: 'string', value: ({ client }) => client },
    { name: 'median', type: 'double', value: (row) => rounded(median(resultsOf(row))) },
    { name: 'min', type: 'double', value: (row) => rounded(Math.min(...resultsOf(row))) },
    { name: 'max', type: 'double', value: (row) => rounded(Math.max(...resultsOf(row))) },
    {
      name: 'unit',
      type: 'string',
      value: ({ load }) => (load === 'distant-writes' ? 'ms' : 'records/s'),
    },
    {
      name: 'ratio',
      type: 'double',
      value: (row) =>
        row.peer ? rounded(median(resultsOf(row)) / median(resultsOf(row.peer)), 2) : null,
    },
    {
      name: 'cpuUsPerRecord',
      type: 'double',
      value: ({ rounds }) =>
        rounded(median(rounds.map(({ cpuSeconds, records }) => (cpuSeconds * 1e6) / records)), 2),
    },
    {
      name: 'brokerUsPerRecord',
      type: 'double',
      value: ({ rounds }) =>
        rounded(median(rounds.map((round) => (round.brokerSeconds * 1e6) / round.records)), 2),
    },
  ],
}

export const command = resultCommand('libraries', view, benchFormats)
  .description('compare the Python and Go libraries with Kafka clients, on a temporary cluster')
  .option('--loads <names>', `loads to run, of ${loads.join(', ')}`, nameList('--loads', loads))
  .option(
    '--languages <names>',
    `languages to run, of ${languages.join(', ')}`,
    nameList('--languages', languages),
  )
  .option(
    '--value-bytes <sizes>',
    'sizes of the values (default: 100)',
    integers('--value-bytes', 1e5),
  )
  .option(
    '--partitions <counts>',
    'numbers of partitions (default: 4)',
    integers('--partitions', maxPartitions),
  )
  .option(
    '--compression <names>',
    `codecs, of ${compressions.join(', ')} (default: none)`,
    nameList('--compression', compressions),
  )
  .option('--kafka-libs <directory>', "Kafka's jars, for the Java producer; needs a JDK")
  .option(
    '--records <n>',
    'records per measurement (default: by load)',
    integer('--records', 2, 1e8),
  )
  .option('--rounds <n>', 'number of rounds; medians are reported', integer('--rounds', 1, 1000), 3)
  .addHelpText(
    'after',
    examples(
      'npm run bench -- libraries --kafka-libs /opt/kafka/libs',
      'npm run bench -- libraries --languages python --loads batched-writes,jobs',
      'npm run bench -- libraries --value-bytes 100,10000 --partitions 4,200 --compression none,zstd',
    ),
  )

command.action(async (options) => {
  const { kafkaLibs } = options
  const selected = options.languages ?? languages.filter((name) => name !== 'java' || kafkaLibs)
  if (selected.includes('java') && !kafkaLibs) throw usageError('java needs --kafka-libs')
  const shapes = (options.valueBytes ?? [defaultShape.valueBytes]).flatMap((valueBytes) =>
    (options.partitions ?? [defaultShape.partitions]).flatMap((partitions) =>
      (options.compression ?? [defaultShape.compression]).map((compression) => {
        return { valueBytes, partitions, compression }
      }),
    ),
  )
  const cases = (options.loads ?? loads)
    .flatMap((load) =>
      (load === 'distant-writes' ? [defaultShape] : shapes).map((shape) => ({ load, ...shape })),
    )
    .map((subject) => ({ subject, rows: rowsOf(subject, selected) }))
    .filter(({ rows }) => rows.length > 0)
  const rows = cases.flatMap((entry) => entry.rows)
  const programs = new Map(
    [...new Set(rows.map(({ language }) => language))].map((language) => [
      language,
      buildProgram(language, kafkaLibs),
    ]),
  )
  const signal = interruptSignal()
  await using stack = new AsyncDisposableStack()
  const local = await startCluster(stack)
  for (const { subject, rows: rivals } of cases) {
    const { load, valueBytes, partitions, compression } = subject
    const topicOptions = { partitions, timeout: 60_000 }
    const cluster = load === 'distant-writes' ? await startDistantBroker(stack, roundTripMs) : local
    await using client = await connect(cluster.kafka)
    const count = options.records ?? recordCountOf(load, subject)
    const withTopic = (action: (context: BenchContext) => Promise<void>) =>
      withNewTopic(client, { config: {}, pids: undefined }, topicOptions, action)
    const measure = async (row: Row, { topic, processes }: BenchContext) => {
      const brokerSeconds = async () => (await cpuOf(processes)).reduce((sum, cpu) => sum + cpu, 0)
      const [program, ...args] = programs.get(row.language) as [string, ...string[]]
      const usesGrpc = row.client === 'naru' && row.language !== 'typescript'
      args.push(row.client, load, usesGrpc ? cluster.grpc : cluster.kafka, topic.name)
      args.push(`${count}`, `${warmUp}`, `${valueBytes}`, compression)
      const before = await brokerSeconds()
      const { stdout } = await promisify(execFile)(program, args, { signal })
      const measurement = {
        ...(JSON.parse(stdout) as Measurement),
        brokerSeconds: (await brokerSeconds()) - before,
      }
      await verify(client, topic, row, count, measurement)
      row.rounds.push(measurement)
    }
    const runRounds = async (run: (row: Row) => Promise<void>) => {
      for (const { round, order } of interleave(options.rounds, rivals)) {
        for (const row of order) {
          printHint(`round ${round} of ${options.rounds}: ${view.name(row)}`)
          await run(row)
        }
      }
    }
    // Each writer gets an empty topic, and all readers read the same batches.
    if (isWrite(load)) await runRounds((row) => withTopic((context) => measure(row, context)))
    else {
      await withTopic(async (context) => {
        await populate(client, context.topic.name, count, subject)
        await runRounds((row) => measure(row, context))
      })
    }
  }
  await printRows(view, rows, options)
})

function isWrite(load: Load): boolean {
  return load.endsWith('-writes')
}

function rowsOf(subject: Case, selected: readonly Language[]): Row[] {
  const { load } = subject
  const row = (language: Language, client: string, peer?: Row): Row[] =>
    selected.includes(language) ? [{ ...subject, language, client, peer, rounds: [] }] : []
  if (load === 'jobs') return [...row('python', 'naru'), ...row('go', 'naru')]
  if (load === 'distant-writes') {
    const java = row('java', 'kafka-clients')
    const others = ['python', 'go', 'typescript'] as const
    return [...others.flatMap((language) => row(language, 'naru', java[0])), ...java]
  }
  const pair = (language: Language, kafkaClient: string) =>
    row(language, kafkaClient).flatMap((peer) => [...row(language, 'naru', peer), peer])
  return [...pair('python', 'confluent-kafka'), ...pair('go', 'franz-go')]
}

async function startCluster(stack: AsyncDisposableStack): Promise<BrokerAddresses> {
  const cluster = stack.use(await launchTemporaryCluster({ executable, brokers: 3 }))
  return { kafka: cluster.bootstrap, grpc: cluster.brokers.map(({ grpc }) => grpc).join() }
}

async function populate(client: Client, topic: string, count: number, shape: Shape): Promise<void> {
  const { valueBytes, compression } = shape
  const recordOf = recordsFor(topic, valueBytes)
  const step = Math.min(10_000, Math.ceil((16 << 20) / valueBytes))
  await using producer = client.producer({ compression })
  for (let first = 0; first < count; first += step) {
    const length = Math.min(step, count - first)
    await producer.sendAll(Array.from({ length }, (_, index) => recordOf(first + index)))
  }
}

/** Compares what a program wrote or read with the topic's end offsets. */
async function verify(
  { admin }: Client,
  topic: TopicView,
  row: Row,
  count: number,
  { checksum }: Measurement,
): Promise<void> {
  const ends = [...(await admin.offsets(topic)).values()].map(({ end }) => Number(end))
  const sum = (term: (end: number) => number) => ends.reduce((total, end) => total + term(end), 0)
  const [subject, expected, actual] = isWrite(row.load)
    ? ['number of stored records', warmUp + count, sum((end) => end)]
    : ['checksum', sum((end) => (end * (end - 1)) / 2 + end * row.valueBytes), checksum]
  if (actual !== expected)
    throw new Error(`The ${subject} of ${view.name(row)} must be ${expected}, got ${actual}`)
}
