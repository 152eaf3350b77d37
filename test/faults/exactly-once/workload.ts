/** Kafka's TransactionalMessageCopier and a Kafka Streams application, with their shared input. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, serdes } from '@naru/client'
import { javaOptions } from '../../support/java-tools.ts'
import type { TestCluster } from '../../support/test-cluster.ts'
import { compileJava } from '../clients/clients.ts'
import { type OutputRecord, partitions } from './output-checker.ts'
import { Processor } from './processor.ts'

export const input = 'numbers'
/** Each name is also the processor's group, output topic and transactional id prefix. */
export const processorNames = ['copier', 'streams'] as const
export type ProcessorName = (typeof processorNames)[number]

const sendIntervalMs = 200
export const recordsPerSend = 6
/** Keeps a copier running for over two minutes. */
const paddingRecords = 4_000

export async function startProcessors(
  { bootstrap, directory }: TestCluster,
  client: Client,
  output: { readonly directory: string; log(line: string): void },
): Promise<Record<ProcessorName, Processor>> {
  const jvm = [
    ...javaOptions([await compileJava(['RunningCount'])]),
    '-XX:+UseSerialGC',
    '-XX:-UsePerfData',
    // A killed JVM leaves RocksDB's extracted library behind.
    `-Djava.io.tmpdir=${directory}`,
  ]
  const copier = [
    'org.apache.kafka.tools.TransactionalMessageCopier',
    `--broker-list=${bootstrap}`,
    `--input-topic=${input}`,
    '--input-partition=-1',
    '--output-topic=copier',
    '--consumer-group=copier',
    '--transactional-id=copier',
    '--transaction-size=50',
    '--group-mode',
    '--use-group-metadata',
    '--enable-random-aborts',
  ]
  const streams = ['RunningCount', bootstrap, 'streams', input, 'streams', `${directory}/state`]
  return {
    copier: new Processor([...jvm, ...copier], {
      beforeStart: () => padInput(client),
      logFile: `${output.directory}/copier.log`,
      onExit: () => output.log('copier exited'),
    }),
    streams: new Processor([...jvm, ...streams], {
      logFile: `${output.directory}/streams.log`,
      onExit: () => output.log('streams exited'),
    }),
  }
}

/**
 * The copier exits after as many records as its initial lag. Aborted records add to that lag, and
 * must not reach either output.
 */
async function padInput(client: Client): Promise<void> {
  await using producer = client.producer({ transactionalId: 'padding' })
  const transaction = await producer.beginTransaction()
  await transaction.sendAll(Array(paddingRecords).fill({ topic: input, value: 'aborted' }))
  await transaction.abort()
}

/** Writes consecutive numbers to the input topic. */
export class Feeder implements AsyncDisposable {
  acknowledged = 0
  #isStopped = false
  readonly #feeding: Promise<void>

  constructor(client: Client) {
    this.#feeding = this.#feed(client)
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#feeding
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #feed(client: Client): Promise<void> {
    await using producer = client.producer()
    while (!this.#isStopped) {
      const numbers = Array.from({ length: recordsPerSend }, (_, at) => this.acknowledged + at)
      await producer.sendAll(
        numbers.map((n) => ({ topic: input, partition: n % partitions, value: String(n) })),
      )
      this.acknowledged += numbers.length
      await sleep(sendIntervalMs)
    }
  }
}

/** Appends a topic's committed records to `output`, up to its end or until the signal aborts. */
export async function readCommitted(
  client: Client,
  topic: string,
  output: OutputRecord[],
  end: { untilEnd: true } | { signal: AbortSignal },
): Promise<void> {
  const records = client.consume(topic, {
    from: 'earliest',
    isolationLevel: 'read_committed',
    valueDeserializer: serdes.string,
    ...end,
  })
  for await (const { partition, value } of records) output.push({ partition, value })
}
