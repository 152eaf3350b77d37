/**
 * A kafkajs producer that sends numbered records with one batch in flight per partition, and prints
 * operation lines until stdin closes.
 *
 * Usage: node kafkajs-writer.ts BOOTSTRAP TOPIC CLIENT RECORDS-PER-SECOND
 */
import { once } from 'node:events'
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { type OperationLine, recordValue, type Send } from '../checker/operation-log.ts'

/** The number of records that a send writes to each partition. */
const recordsPerSend = 50
/** Short, so that the producer soon refreshes its metadata when a leader stalls. */
const requestTimeoutMs = 3_000
const retryForever = { retries: Number.MAX_SAFE_INTEGER, maxRetryTime: 500 }
/**
 * A send that is pending this long will never settle: kafkajs stops checking request timeouts when
 * a connection closes, so a request queued afterwards is neither sent nor failed.
 */
const hangTimeoutMs = 60_000
/** This client runs without retries or idempotence, so an error can be definitive. */
export const nonIdempotentClient = 'kafkajs-plain'
/** The only error that guarantees that nothing was appended. */
const definitiveError = 'NOT_ENOUGH_REPLICAS'

/**
 * Thrown for good if a broker accepted the connection but its ApiVersions response timed out:
 * kafkajs then considers the broker connected, and never asks for its versions again.
 */
const stuckError = 'Broker not connected'

let isStopping = false

/** Produces to one partition at a fixed interval until shutdown. */
async function write(
  producer: Producer,
  topic: string,
  partition: number,
  client: string,
  intervalMs: number,
) {
  const isIdempotent = client !== nonIdempotentClient
  for (let first = 0; !isStopping; first += recordsPerSend) {
    const beginMs = Date.now()
    const messages = Array.from({ length: recordsPerSend }, (_, index) => {
      return { partition, value: recordValue(client, first + index) }
    })
    const sending = producer.send({ topic, messages })
    const response = sending.then(
      ([metadata]) => handleResponse(client, metadata?.baseOffset),
      (error: Error) => (isStuck(error) ? undefined : handleSendError(client, error)),
    )
    const outcome = await Promise.race([response, hangTimeout()])
    const fields = { client, isIdempotent, partition, first, count: recordsPerSend }
    emit({ kind: 'send', ...fields, beginMs, endMs: Date.now(), result: 'unknown', ...outcome })
    // After an error kafkajs reuses the sequence numbers, so the broker would discard the next
    // records as duplicates.
    if (outcome === undefined || (isIdempotent && outcome.result === 'unknown')) {
      return emit({ kind: 'leave', client, partition, atMs: Date.now() })
    }
    await new Promise((resolve) => setTimeout(resolve, beginMs + intervalMs - Date.now()))
  }
}

type Outcome = Pick<Send, 'result' | 'offset'>

function hangTimeout(): Promise<undefined> {
  return new Promise((resolve) => setTimeout(resolve, hangTimeoutMs, undefined))
}

/**
 * If its seed broker fails during a metadata refresh, kafkajs can give another broker the seed's
 * node id. It then sends that broker empty requests, and resolves each `send` without an offset. No
 * broker has acknowledged those records, and the partition is unusable, as after a hang.
 */
function handleResponse(client: string, baseOffset: string | undefined): Outcome | undefined {
  if (baseOffset !== undefined) return { result: 'acknowledged', offset: Number(baseOffset) }
  emit({ kind: 'note', atMs: Date.now(), text: `${client}: send resolved without an offset` })
  return undefined
}

function isStuck({ name, message }: Error): boolean {
  return name === 'Error' && message === stuckError
}

function handleSendError(client: string, error: Error): Outcome {
  emit({ kind: 'note', atMs: Date.now(), text: `${client}: ${error}` })
  const cause = error.cause as { readonly type?: string } | undefined
  return { result: cause?.type === definitiveError ? 'rejected' : 'unknown' }
}

function emit(line: OperationLine): void {
  console.log(JSON.stringify(line))
}

/**
 * Retries forever: there may be no controller to allocate producer ids yet, and kafkajs retries
 * InitProducerId only a few times.
 */
async function connect(producer: Producer): Promise<void> {
  for (;;) {
    try {
      return await producer.connect()
    } catch (error) {
      console.error(error)
    }
  }
}

async function main([bootstrap = '', topic = '', client = '', recordsPerSecond]: string[]) {
  const kafka = new Kafka({
    clientId: client,
    brokers: bootstrap.split(','),
    logLevel: logLevel.NOTHING,
    requestTimeout: requestTimeoutMs,
    retry: retryForever,
  })
  const idempotent = client !== nonIdempotentClient
  const retry = idempotent ? retryForever : { retries: 0 }
  const producer = kafka.producer({ idempotent, maxInFlightRequests: 1, retry })
  await connect(producer)
  const admin = kafka.admin()
  const { topics } = await admin.fetchTopicMetadata({ topics: [topic] })
  const partitions = topics[0]?.partitions ?? []
  const intervalMs = (1_000 * recordsPerSend * partitions.length) / Number(recordsPerSecond)
  const loops = partitions.map(({ partitionId }) =>
    write(producer, topic, partitionId, client, intervalMs),
  )
  await once(process.stdin.resume(), 'end')
  isStopping = true
  await Promise.all(loops)
  // kafkajs may leak the timers of lost connections.
  process.exit()
}

if (import.meta.main) await main(process.argv.slice(2))
