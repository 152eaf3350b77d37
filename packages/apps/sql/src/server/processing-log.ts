/** A topic of the records that queries could not process, in the layout of ksqlDB. */
import type { Timer } from '@naru/base'
import type { Producer } from '@naru/client'
import { quoteString } from '../parser/expressions.ts'
import type { ProcessingLogEntry } from '../topology/runtime.ts'
import type { ClusterContext } from './config.ts'
import { EntryBatches } from './entry-batches.ts'
import { kindOf } from './query-report.ts'

const detail = 'errorMessage STRING, topic STRING, `PARTITION` INT, offset BIGINT'
const columns = `logger STRING, level STRING, time BIGINT, message STRUCT<type INT, deserializationError STRUCT<${detail}>, recordProcessingError STRUCT<${detail}>, productionError STRUCT<${detail}>>`

const kinds = {
  read: [0, 'deserializationError'],
  deserialize: [0, 'deserializationError'],
  process: [1, 'recordProcessingError'],
  evaluate: [1, 'recordProcessingError'],
  late: [1, 'recordProcessingError'],
  warning: [1, 'recordProcessingError'],
  hint: [1, 'recordProcessingError'],
  serialize: [2, 'productionError'],
  write: [2, 'productionError'],
} as const

const slots = { failures: 0, dropped: 1, late: 2 } as const
const maxEntriesInFlight = 10_000
const flushIntervalMs = 1000

const isWarning = (entry: ProcessingLogEntry) => ['warning', 'hint'].includes(kindOf(entry))

/** Writes at most once, outside of the queries' transactions. */
export class ProcessingLog {
  readonly topic: string
  /** The memory of the counts, which the logs of all threads share. */
  readonly counters: SharedArrayBuffer
  readonly #counts: BigInt64Array
  readonly #context: ClusterContext
  readonly #producer: Producer
  readonly #batches = new EntryBatches((queryId, entry) => this.#send(queryId, entry))
  #inFlight = 0
  #timer: Timer | undefined

  constructor(context: ClusterContext, counters = new SharedArrayBuffer(24)) {
    const { config, client } = context
    this.topic =
      config['ksql.logging.processing.topic.name'] ||
      `${config['ksql.service.id']}ksql_processing_log`
    this.counters = counters
    this.#counts = new BigInt64Array(counters)
    this.#context = context
    this.#producer = client.producer({ tracing: false })
  }

  get failures(): number {
    return Number(Atomics.load(this.#counts, slots.failures))
  }

  get lateRows(): number {
    return Number(Atomics.load(this.#counts, slots.late))
  }

  /** Entries that were lost because the topic could not keep up. */
  get dropped(): number {
    return Number(Atomics.load(this.#counts, slots.dropped))
  }

  /** The statement that makes the log a stream. */
  declaration(createsTopic: boolean): string {
    const options = `KAFKA_TOPIC=${quoteString(this.topic)}, KEY_FORMAT='NONE', VALUE_FORMAT='JSON'${createsTopic ? ', PARTITIONS=1' : ''}`
    return `CREATE STREAM IF NOT EXISTS KSQL_PROCESSING_LOG (${columns}) WITH (${options});`
  }

  write(queryId: string, entry: ProcessingLogEntry): void {
    if (!isWarning(entry)) this.#count(entry.stage === 'late' ? 'late' : 'failures')
    // A query that fails on the log's own entries would otherwise feed itself.
    if (entry.position?.topic === this.topic) return
    this.#batches.add(queryId, entry)
    this.#timer ??= this.#context.clock.setTimer(flushIntervalMs, () => this.flush())
  }

  /** Hands the entries that are being combined to the producer. */
  flush(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#batches.flush()
  }

  #send(queryId: string, entry: ProcessingLogEntry): void {
    const { stage, message: errorMessage, position } = entry
    const { topic, partition, offset } = position ?? {}
    if (this.#inFlight >= maxEntriesInFlight) {
      this.#count('dropped')
      return
    }
    const [type, kind] = kinds[stage]
    const value = JSON.stringify({
      logger: `processing.${queryId}`,
      level: isWarning(entry) ? 'WARN' : 'ERROR',
      time: this.#context.clock.now(),
      message: {
        type,
        [kind]: {
          errorMessage,
          topic,
          partition,
          offset: offset === undefined ? null : Number(offset),
        },
      },
    })
    this.#inFlight++
    this.#producer
      .send({ topic: this.topic, value })
      .catch(() => this.#count('dropped'))
      .finally(() => this.#inFlight--)
  }

  #count(name: keyof typeof slots): void {
    Atomics.add(this.#counts, slots[name], 1n)
  }
}
