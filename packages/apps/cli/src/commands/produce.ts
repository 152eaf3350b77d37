import { pluralize } from '@naru/base'
import {
  exitCodes,
  Failure,
  formats,
  interruptSignal,
  print,
  printHint,
  printRows,
  type View,
  warn,
} from '@naru/cli-kit'
import { checkPartition, unknownTopicHint, withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  duration,
  examples,
  integer,
  keyValue,
  Option,
  type OptionsOf,
} from '@naru/cli-kit/program'
import { type Client, formatPartition, type ProducerRecord } from '@naru/client'
import { kafkaErrors, nearestName } from '@naru/model'
import { type LineSender, sendLines } from '../records/line-sender.ts'
import { ProduceReport, type WrittenRange } from '../records/produce-report.ts'
import { type Input, openInput, parseRecordLine, tombstoneInput } from '../records/record-input.ts'
import { loadEncoder } from '../schemas/lazy-codecs.ts'
import { registryOption } from '../schemas/registry-options.ts'

const view: View<WrittenRange> = {
  kind: 'ProduceResult',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'records', type: 'int64', value: ({ records }) => records },
    { name: 'first', type: 'int64, an offset', value: ({ first }) => first },
    { name: 'last', type: 'int64, an offset', value: ({ last }) => last },
  ],
  ndjson:
    'one line when a record is acknowledged: line (int64), topic, partition (int32), offset (int64)',
}

/** Maximum number of partitions listed individually in the summary. */
const maxListedPartitions = 4

export const command = clientCommand(
  'produce',
  view,
  formats.filter((format) => format !== 'wide'),
)
  .description('produce one record per line of a file or standard input')
  .argument('<topic>')
  .argument('[file]')
  .option('-k, --key <key>', 'key of every record')
  .addOption(
    new Option('--key-separator <text>', 'separator between key and value in each line').conflicts(
      'key',
    ),
  )
  .option(
    '-H, --header <key=value>',
    'header to add to every record; may be repeated',
    keyValue('--header'),
  )
  .option('-p, --partition <n>', 'write to this partition', integer('--partition', 0))
  .addOption(
    new Option('-z, --compression <codec>', 'compression codec')
      .choices(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
      .default('none'),
  )
  .addOption(
    new Option('--tombstone', 'produce a single tombstone (null value) for --key').conflicts(
      'keySeparator',
    ),
  )
  .option('--transactional-id <id>', 'write the whole input in one transaction, or none of it')
  .option(
    '--transaction-timeout <time>',
    'time limit of the transaction (default: 1m)',
    duration('--transaction-timeout'),
  )
  .option(
    '--schema <schema>',
    'encode JSON values with a .avsc, .json or .proto file, a schema id, a subject, or "latest"',
  )
  .option('--key-schema <schema>', 'like --schema, for keys')
  .option('--message <name>', 'full name of the Protobuf message of values (default: the first)')
  .option('--skip-rules', 'write although the schema has rules, which are not run')
  .addOption(registryOption())
  .addHelpText(
    'after',
    examples(
      'echo hello | naru produce orders -k user-7',
      'naru produce orders lines.txt --key-separator : -z zstd',
      'naru produce orders lines.txt --transactional-id import',
    ),
  )

type ProduceOptions = OptionsOf<typeof command>

command.action(async (topic, file, options) => {
  checkOptions(file, options)
  // Exiting before the summary is a failure, even if the cause is a closed stdout pipe.
  process.exitCode = exitCodes.failed
  const input = options.tombstone === true ? tombstoneInput() : await openInput(file)
  using cleanup = new DisposableStack()
  // Node warns on stderr about a file that only the garbage collector closes.
  cleanup.defer(() => input.stream.destroy())
  const interrupted = interruptSignal()
  const startedAt = performance.now()
  const report = new ProduceReport()
  await withClient(options, `write to ${topic}`, async (client, asFailure) => {
    const names = await otherTopics(client, topic, options.partition)
    const { schema, keySchema, message } = options
    const encode = await loadEncoder(topic, { schema, keySchema, message }, options)
    if (input.isTerminal) printHint('Type records, one per line; press Ctrl-D to finish')
    {
      const { compression, transactionalId, transactionTimeout } = options
      await using producer = client.producer({
        compression,
        bufferMemory,
        transactionalId,
        ...(transactionTimeout && { transactionTimeoutMs: transactionTimeout }),
      })
      // Closing the producer aborts the transaction unless it has committed.
      const transaction =
        transactionalId === undefined ? undefined : await producer.beginTransaction()
      await sendLines({
        producer: transaction ?? producer,
        input,
        report,
        interrupted,
        recordOf: recordFactory(topic, options, encode),
        asFailure: (error) => withSuggestion(asFailure(error), topic, names),
        ...acknowledgements(options.format),
      })
      if (transaction !== undefined) {
        requireComplete(report, input, interrupted)
        await transaction.commit()
      }
    }
    if (names !== undefined && report.written > 0) warnAutoCreated(topic, names)
  })
  await printResult(report, { topic, input, options, elapsedMs: performance.now() - startedAt })
  if (interrupted.aborted && !input.isTerminal && options.transactionalId === undefined)
    throw interruptedAfter(report)
  process.exitCode = exitCodes.ok
})

/** Larger than both the send window and the maximum line size. */
const bufferMemory = 128 << 20

function checkOptions(file: string | undefined, options: ProduceOptions): void {
  if (options.tombstone === true && options.key === undefined) {
    command.error('--tombstone requires --key')
  }
  if (options.tombstone === true && file !== undefined)
    command.error(`--tombstone cannot be used with an input file, got ${file}`)
  if (options.message !== undefined && options.schema === undefined) {
    command.error('--message requires --schema')
  }
  if (options.transactionTimeout !== undefined && options.transactionalId === undefined)
    command.error('--transaction-timeout requires --transactional-id')
}

/** Throws unless every line of the input was written. */
function requireComplete(report: ProduceReport, input: Input, interrupted: AbortSignal): void {
  const outcome = 'nothing was committed'
  const failure = report.failure(input.name)
  if (failure !== undefined) throw failure.withMessage(failure.message, { outcome })
  if (interrupted.aborted)
    throw interruptedAfter(report).withMessage(`Interrupted after line ${report.read}`, { outcome })
}

/**
 * Returns all topic names if `topic` does not exist and may be auto-created; otherwise undefined.
 */
async function otherTopics(
  { admin }: Client,
  topic: string,
  partition: number | undefined,
): Promise<string[] | undefined> {
  const metadata = await admin.findTopic(topic)
  if (metadata === undefined) return (await admin.listTopics()).map(({ name }) => name)
  checkPartition(metadata, partition, `write to ${topic}`)
  return undefined
}

function withSuggestion(
  failure: unknown,
  topic: string,
  names: readonly string[] | undefined,
): unknown {
  const isUnknown =
    failure instanceof Failure && failure.reason === kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.name
  if (!isUnknown || names === undefined) return failure
  return failure.withMessage(failure.message, { hint: unknownTopicHint(topic, names) })
}

function recordFactory(
  topic: string,
  options: ProduceOptions,
  encode: (record: ProducerRecord) => ProducerRecord,
): LineSender['recordOf'] {
  const { keySeparator, partition, key = null, header: headers = {}, tombstone } = options
  const partitionOverride = partition === undefined ? {} : { partition }
  const template: ProducerRecord = { topic, key, value: null, headers, ...partitionOverride }
  return (line) => {
    if (tombstone === true) return encode(template)
    const record = parseRecordLine(line, template, keySeparator)
    if (record !== undefined) return encode(record)
    return `the line has no ${JSON.stringify(keySeparator)} between key and value`
  }
}

/** Prints per-record results for the `ndjson` format. */
function acknowledgements(format: string): Pick<LineSender, 'onSent' | 'onFailed'> {
  const line = (number: number, details: object) =>
    format === 'ndjson'
      ? print(`${JSON.stringify({ line: String(number), ...details })}\n`)
      : Promise.resolve()
  return {
    onSent: (number, { topic, partition, offset }) =>
      line(number, { topic, partition, offset: String(offset) }),
    onFailed: (number, error) => line(number, { error }),
  }
}

function warnAutoCreated(topic: string, names: readonly string[]): void {
  const nearest = nearestName(topic, names)
  const suggestion = nearest === undefined ? '' : `; did you mean ${nearest}?`
  warn(`topic ${topic} did not exist and was created${suggestion}`)
}

async function printResult(
  report: ProduceReport,
  {
    topic,
    input,
    options,
    elapsedMs,
  }: { topic: string; input: Input; options: ProduceOptions; elapsedMs: number },
): Promise<void> {
  const { format } = options
  const failure = report.failure(input.name)
  const document = { errors: report.errors }
  const text = () => summary(report, topic, elapsedMs)
  const isEmpty = format === 'table' && failure !== undefined && report.written === 0
  if (format !== 'ndjson' && !isEmpty) {
    await printRows(view, report.ranges, { format, text, document })
  }
  if (failure === undefined) return
  failure.isInDocument = format === 'json' || format === 'ndjson'
  throw failure
}

function summary({ ranges, written }: ProduceReport, topic: string, elapsedMs: number): string {
  const locations = ranges.map(
    ({ partition, first, last }) =>
      `${formatPartition({ topic, partition })} @${first}${first === last ? '' : `–${last}`}`,
  )
  const partitionCount = `${pluralize(locations.length, 'partition')} of ${topic}`
  const destination =
    locations.length > maxListedPartitions ? partitionCount : locations.join(', ') || topic
  return `${pluralize(written, 'record')} · ${destination} · acks=all · ${Math.round(elapsedMs)} ms\n`
}

function interruptedAfter({ read, written }: ProduceReport): Failure {
  const message = `Interrupted after line ${read}: ${pluralize(written, 'record')} written`
  return new Failure('INTERRUPTED', message, { exitCode: exitCodes.interrupted })
}
