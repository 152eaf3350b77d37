import { Failure, interruptSignal, printHint, type RowStream, usageError } from '@naru/cli-kit'
import { checkPartition, requireTopic, withClient } from '@naru/cli-kit/client'
import {
  type Client,
  type ConsumedRecord,
  type GroupRecord,
  type IsolationLevel,
  type TopicView,
} from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import type { OffsetRange } from '../records/offset-range.ts'
import { recordOutput, recordView } from '../records/record-output.ts'
import { type DecoderOptions, lazyDecoder } from '../schemas/lazy-codecs.ts'

export interface ConsumeOptions extends DecoderOptions {
  readonly offset?: OffsetRange
  readonly partition?: number
  readonly number?: number
  readonly exit?: boolean
  readonly isolation: IsolationLevel
  readonly rack?: string
  readonly group?: string
  readonly groupProtocol?: 'classic' | 'consumer'
  readonly template?: (record: ConsumedRecord) => Buffer
}

interface ConsumeContext {
  readonly topic: string
  readonly options: ConsumeOptions
  readonly output: RowStream<ConsumedRecord>
  readonly signal: AbortSignal
}

export const view = recordView

/** Prints records until a limit is reached or the user interrupts. */
export async function run(topic: string, options: ConsumeOptions): Promise<void> {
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
}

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
  const decode = lazyDecoder(options)
  let count = 0
  for await (const record of records) {
    const decoded = decode(record)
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
    untilEnd: exitAtEnd,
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
  const { rack, groupProtocol: protocol = 'classic', offset } = options
  if (offset?.until !== undefined)
    throw usageError('--group cannot be used with an offset range; specify only a start offset')
  const onRevoked = () => output.flush()
  const consumer = client.consumer({
    groupId: group,
    protocol,
    isolationLevel: options.isolation,
    onRevoked,
    ...(rack && { rack }),
  })
  return consumer.subscribe(topic, { autoOffsetReset: offset?.from ?? 'latest', signal })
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
