import {
  Failure,
  interruptSignal,
  printHint,
  type RowStream,
  usageError,
  warn,
} from '@naru/cli-kit'
import { checkPartition, requireTopic, withClient } from '@naru/cli-kit/client'
import { clientCommand, examples, integer, Option, type OptionsOf } from '@naru/cli-kit/program'
import type { Client, ConsumedRecord, GroupRecord, OpenTransaction, TopicView } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { type OffsetRange, offsetGrammar, parseOffsetRange } from '../records/offset-range.ts'
import { recordOutput, recordView } from '../records/record-output.ts'
import { parseTemplate, templateGrammar } from '../records/record-template.ts'
import { lazyDecoder } from '../schemas/lazy-codecs.ts'
import { registryOption } from '../schemas/registry-options.ts'

interface ConsumeContext {
  readonly topic: string
  readonly options: ConsumeOptions
  readonly output: RowStream<ConsumedRecord>
  readonly signal: AbortSignal
}

export const command = clientCommand('consume', recordView)
  .description('consume records; follows the topic until interrupted')
  .argument('<topic>')
  .option(
    '-o, --offset <range>',
    'start offset or range, see below (default: end, or start with --exit or --group)',
    parseOffsetOption,
  )
  .option('-p, --partition <n>', 'read this partition only', integer('--partition', 0))
  .option('-n, --number <n>', 'stop after this many records', integer('--number', 0))
  .option('-e, --exit', 'stop at the current end of the topic')
  .addOption(
    new Option(
      '-g, --group <name>',
      'consume as a member of this group; -o applies only if the group is new to the topic',
    ).conflicts(['partition', 'exit']),
  )
  .addOption(
    new Option('--group-protocol <name>', 'rebalance protocol; consumer is KIP-848')
      .choices(['classic', 'consumer'])
      .default('classic'),
  )
  .addOption(
    new Option('--isolation <level>', 'read_uncommitted also prints open and aborted transactions')
      .choices(['read_uncommitted', 'read_committed'])
      .default('read_committed'),
  )
  .option('--rack <name>', 'client rack, for fetching from a follower if the brokers allow it')
  .addOption(
    new Option('-f, --template <text>', 'output template for each record')
      .argParser(parseTemplateOption)
      .conflicts(['json', 'format']),
  )
  .option('--raw', 'do not decode records that have a schema')
  .option('--skip-rules', 'decode although the schema has rules, which are not run')
  .addOption(registryOption())
  .addHelpText('after', `\nOffsets:\n${offsetGrammar}\n\nTemplates:\n${templateGrammar}`)
  .addHelpText(
    'after',
    examples(
      'naru consume orders -o start -n 5',
      "naru consume orders -o @-10m:end -f '%p %o %k %v\\n'",
      'naru consume orders -o start -e --rack eu-west-1a',
      'naru consume orders -g billing -n 3',
    ),
  )

type ConsumeOptions = OptionsOf<typeof command>

/** Prints records until a limit is reached or the user interrupts. */
command.action(async (topic, options) => {
  const output = recordOutput(options.format, options.template)
  const signal = interruptSignal()
  try {
    await withClient(options, `read topic ${topic}`, (client) =>
      read(client, { topic, options, output, signal }),
    )
    await output.end()
  } catch (error) {
    await output.end(error instanceof Failure ? error : undefined)
    throw error
  }
})

async function read(client: Client, context: ConsumeContext): Promise<void> {
  const { topic, options, output } = context
  const { number: limit = Number.POSITIVE_INFINITY, partition } = options
  const operation = `read topic ${topic}`
  const metadata = await requireTopic(client, topic, operation)
  checkPartition(metadata, partition, operation)
  const records: AsyncIterable<ConsumedRecord | GroupRecord> = await (options.group === undefined
    ? consumeStandalone(client, metadata, context)
    : consumeInGroup(client, options.group, context))
  if (limit === 0) return
  const decode = options.raw === true ? undefined : lazyDecoder(options)
  let count = 0
  for await (const record of records) {
    const decoded = decode?.(record)
    const backpressure = output.write(decoded === undefined ? record : await decoded)
    if (backpressure !== undefined) await backpressure
    if (++count < limit) continue
    await output.flush()
    if ('commit' in record) await record.commit()
    return
  }
}

async function consumeStandalone(
  client: Client,
  topic: TopicView,
  { options, signal }: ConsumeContext,
): Promise<AsyncIterable<ConsumedRecord>> {
  const { partition, rack, exit: exitAtEnd = false } = options
  const range: OffsetRange = options.offset ?? { from: exitAtEnd ? 'earliest' : 'latest' }
  await checkRange(client, topic, { range, partition })
  const { name } = topic
  if (range.from === 'latest' && range.until === undefined && !exitAtEnd) {
    printHint(
      `Waiting for new records in ${name}; use -o start to read from the beginning, Ctrl-C to stop`,
    )
  }
  return client.consume(name, {
    ...range,
    signal,
    isolationLevel: options.isolation,
    onOpenTransaction,
    untilEnd: exitAtEnd,
    retriesForever: false,
    ...(partition === undefined ? {} : { partitions: [partition] }),
    ...(rack === undefined ? {} : { rack }),
  })
}

/** Consumes as a group member. Output is flushed before offsets are committed. */
async function consumeInGroup(
  client: Client,
  group: string,
  { topic, options, output, signal }: ConsumeContext,
): Promise<AsyncIterable<GroupRecord>> {
  const { rack, groupProtocol: protocol, offset } = options
  if (offset?.until !== undefined)
    throw usageError('--group cannot be used with an offset range; specify only a start offset')
  const onRevoked = () => output.flush()
  const consumer = client.consumer({
    groupId: group,
    protocol,
    isolationLevel: options.isolation,
    onOpenTransaction,
    onRevoked,
    ...(rack && { rack }),
  })
  return consumer.subscribe(topic, { autoOffsetReset: offset?.from, signal })
}

function onOpenTransaction(transaction: OpenTransaction): void {
  const { topic, partition, lastStableOffset, highWatermark } = transaction
  warn(
    `An open transaction hides offsets ${lastStableOffset} to ${highWatermark - 1n} of ${topic}:${partition}`,
    'They can be read once it ends, or now with --isolation read_uncommitted',
  )
}

/** Rejects an out-of-range absolute offset before any record is printed. */
async function checkRange(
  { admin }: Client,
  topic: TopicView,
  { range, partition }: { range: OffsetRange; partition: number | undefined },
): Promise<void> {
  const { name, partitions } = topic
  const { from, until } = range
  if (typeof from !== 'bigint' || from < 0n || until !== undefined) return
  const read = partitions.filter(
    (entry) => partition === undefined || entry.partition === partition,
  )
  for (const [index, { start, end }] of await admin.offsets({ ...topic, partitions: read })) {
    if (from >= start && from <= end) continue
    const message = `offset ${from} is out of range for ${name}:${index}, which ${describeRange(start, end)}`
    const hint = `-o ${from}:end reads any records from that offset; -p selects a partition`
    throw brokerError(kafkaErrors.OFFSET_OUT_OF_RANGE, `read topic ${name}`, { message, hint })
  }
}

function describeRange(start: bigint, end: bigint): string {
  return start === end ? `is empty with end offset ${end}` : `has offsets ${start} to ${end - 1n}`
}

function parseOffsetOption(text: string): OffsetRange {
  const range = parseOffsetRange(text, Date.now())
  if (range !== undefined) return range
  throw usageError(`Invalid offset "${text}"`, `Expected one of\n${offsetGrammar}`)
}

function parseTemplateOption(text: string): (record: ConsumedRecord) => Buffer {
  const printer = parseTemplate(text)
  if (typeof printer !== 'string') return printer
  throw usageError(
    `Invalid sequence "${printer}" in the template "${text}"`,
    `Valid sequences:\n${templateGrammar}`,
  )
}
