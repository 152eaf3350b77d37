/** Compares `@naru/streams` with Kafka Streams. Each runs one processing thread. */
import { execFileSync } from 'node:child_process'
import { randomBytes, randomUUID } from 'node:crypto'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { interruptSignal, printHint, printRows, type View } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'
import { addressesOf, type BenchContext, withNewTopic } from '../bench-context.ts'
import { benchTarget } from '../bench-options.ts'
import { median } from '../bench-stats.ts'
import { type Measurement, measureProcess } from '../streams/measure.ts'

interface Options extends ConnectionOptions {
  readonly workload: readonly string[]
  readonly partitions: number
  readonly replicas?: number
  readonly records: number
  readonly keys: number
  readonly size: number
  readonly rounds: number
  readonly exactlyOnce?: boolean
  readonly kafkaLibs?: string
  readonly nodeFlags?: string
  readonly javaFlags?: string
}

interface Library {
  readonly library: string
  readonly command: readonly string[]
}

type Row = Library & { readonly workload: string; readonly rounds: Measurement[] }

const sources = join(import.meta.dirname, '../streams')
const warmUpShare = 0.25
const recordsPerSend = 5000
/** A prime, so that its multiples visit every key once per cycle, out of order. */
const keyStride = 7_368_787

const split = (flags = '') => flags.match(/\S+/g) ?? []

export const view: View<Row> = {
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

export async function run(options: Options): Promise<void> {
  const signal = interruptSignal()
  const { records, keys, kafkaLibs } = options
  const warmUp = Math.ceil(records * warmUpShare)
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-bench-'))
  const libraries: Library[] = [
    {
      library: 'naru',
      command: [process.execPath, ...split(options.nodeFlags), join(sources, 'main.ts')],
    },
  ]
  if (kafkaLibs !== undefined)
    libraries.push(compileJava(kafkaLibs, directory.path, split(options.javaFlags)))
  const rows = options.workload.flatMap((workload) =>
    libraries.map((library): Row => ({ ...library, workload, rounds: [] })),
  )
  await withClient(options, 'benchmark stream processing', (client) => {
    const withTopic = <T>(action: (context: BenchContext) => Promise<T>) =>
      withNewTopic(client, benchTarget(options), options, action)
    const measure = async (row: Row, ...topics: [BenchContext, BenchContext, BenchContext]) => {
      const applicationId = `naru-bench-${randomUUID()}`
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
          await populate(table, { ...options, records: keys }, startMs - keys, signal)
        await populate(input, { ...options, records: warmUp + records }, startMs, signal)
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
}

/** Compiles ahead, so that the compiler's memory is not measured. */
function compileJava(libraries: string, classes: string, flags: readonly string[]): Library {
  const classPath = ['-cp', [join(libraries, '*'), classes].join(delimiter)]
  execFileSync('javac', [
    ...classPath,
    '-proc:none',
    '-d',
    classes,
    join(sources, 'StreamsBench.java'),
  ])
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
  return { library: 'java', command: ['java', ...flags, ...classPath, quiet, 'StreamsBench'] }
}

/** Writes one record per millisecond of event time. */
async function populate(
  { client, topic }: BenchContext,
  { records, keys, size }: Options,
  startMs: number,
  signal: AbortSignal,
): Promise<void> {
  await using producer = client.producer()
  const values = Array.from({ length: 1000 }, (_, index) =>
    Buffer.from(`${index % 2}${randomBytes(size).toString('base64')}`.slice(0, size)),
  )
  const recordAt = (index: number) => ({
    topic: topic.name,
    key: `key-${(index * keyStride) % keys}`,
    value: values[index % values.length] as Buffer,
    timestamp: BigInt(startMs + index),
  })
  for (let sent = 0; sent < records; sent += recordsPerSend) {
    signal.throwIfAborted()
    const length = Math.min(recordsPerSend, records - sent)
    await producer.sendAll(Array.from({ length }, (_, index) => recordAt(sent + index)))
  }
}
