import { type Producer, partitionForKey, type TopicPartition, type TopicView } from '@naru/client'
import { clientTracing, mapRecordErrors, traceSend } from '@naru/client/internal'
import type { Record } from '@naru/records'
import type { Caller, HttpRequest } from '@naru/service-kit'
import { type CallerContext, forCaller, type ProxyContext } from '../context.ts'
import { requirePartition, requireTopic } from '../topics.ts'
import { type KeyClaims, type KeyedRequest, keyReused } from './key-claims.ts'

export interface OutgoingRecord extends Omit<Record, 'timestamp'> {
  readonly partition: number | undefined
  readonly timestamp: bigint | undefined
}

export interface WrittenRecord {
  readonly partition: number
  readonly offset: bigint
  readonly timestamp: bigint
}

/** The writer of each caller. Its producer closes with the caller's client. */
export class RecordWriters {
  readonly #context: ProxyContext
  readonly #claims: KeyClaims
  readonly #writers = new WeakMap<Caller, RecordWriter>()

  constructor(context: ProxyContext, claims: KeyClaims) {
    this.#context = context
    this.#claims = claims
  }

  of(request: Pick<HttpRequest, 'caller'>): RecordWriter {
    const writer =
      this.#writers.get(request.caller) ??
      new RecordWriter(forCaller(this.#context, request), this.#claims)
    this.#writers.set(request.caller, writer)
    return writer
  }
}

/**
 * Writes one caller's records with acks=all. Requests without an `Idempotency-Key` share a
 * producer. A request with one (`keyed`) is written to the partitions that key-claims.ts has fixed
 * for it.
 */
export class RecordWriter {
  readonly context: CallerContext
  readonly #producer: Producer
  readonly #claims: KeyClaims

  constructor(context: CallerContext, claims: KeyClaims) {
    this.context = context
    this.#claims = claims
    // The proxy's memory pool already bounds the requests, so the producer needs no limit.
    this.#producer = context.client.producer({ acks: 'all', bufferMemory: Infinity })
  }

  /**
   * Submits records, and resolves with a promise per record once later submissions cannot overtake
   * them. The caller must attach a handler to every promise at once. If the call rejects, no record
   * was written.
   */
  async submit(
    name: string,
    records: readonly OutgoingRecord[],
    keyed?: KeyedRequest,
  ): Promise<Promise<WrittenRecord>[]> {
    const topic = await this.topic(name, records)
    if (keyed !== undefined) return this.#writeOnce(topic, records, keyed)
    const now = BigInt(this.context.clock.now())
    return records.map(async (record) => {
      if (record.partition !== undefined) requirePartition(topic, record.partition)
      const { key, value, headers, timestamp = now } = record
      const sent = { topic: name, partition: record.partition, key, value, headers, timestamp }
      const { partition, offset } = await this.#producer.send(sent)
      return { partition, offset, timestamp }
    })
  }

  /** Cached metadata, unless a record names a partition that may have been added since. */
  async topic(
    name: string,
    records: readonly Pick<OutgoingRecord, 'partition'>[],
  ): Promise<TopicView> {
    const { client } = this.context
    const cached = await client.topic(name)
    const isSufficient = records.every(({ partition = 0 }) => partition < cached.partitions.length)
    return isSufficient ? cached : requireTopic(client, name)
  }

  async #writeOnce(topic: TopicView, records: readonly OutgoingRecord[], keyed: KeyedRequest) {
    const { clock, random } = this.context
    const count = topic.partitions.length
    const keyless = random.uint32() % count
    const plan = await this.#claims.claim(keyed, {
      timestamp: clock.now(),
      partitions: records.map(({ partition, key }) => {
        if (partition !== undefined) return requirePartition(topic, partition).partition
        return key === null ? keyless : partitionForKey(key, count)
      }),
    })
    if (plan.partitions.length !== records.length) throw keyReused()
    const planned = records.map((record, index) => ({
      ...record,
      index,
      timestamp: record.timestamp ?? BigInt(plan.timestamp),
    }))
    const acknowledgements = new Array<Promise<WrittenRecord>>(records.length)
    for (const [partition, batch] of Map.groupBy(
      planned,
      ({ index }) => plan.partitions[index] as number,
    )) {
      const target = { topic: topic.name, partition }
      const write = this.#writeBatch(target, batch, keyed)
      batch.forEach(({ index, timestamp }, offsetDelta) => {
        acknowledgements[index] = write.then(
          (baseOffset) => ({ partition, offset: baseOffset + BigInt(offsetDelta), timestamp }),
          (error: unknown) => {
            throw mapRecordErrors(error, (invalid) => (invalid === offsetDelta ? 0 : undefined))
          },
        )
      })
    }
    // Each idempotency key has its own producer id, so sequence numbers do not order two requests.
    // Wait for these writes to settle before the next request starts.
    await Promise.allSettled(acknowledgements)
    return acknowledgements
  }

  /**
   * Tracing adds headers that differ in a retry. The retry is still recognized, because the
   * fingerprint covers only the request's body.
   */
  #writeBatch(
    target: TopicPartition,
    batch: readonly Record[],
    keyed: KeyedRequest,
  ): Promise<bigint> {
    const { client } = this.context
    const { key, fingerprint } = keyed
    const write = async (records: readonly Record[]) => {
      const baseOffset = await key.write(client, target, { records, fingerprint })
      if (baseOffset === undefined) throw keyReused()
      return baseOffset
    }
    const tracer = client[clientTracing]?.tracer
    if (tracer === undefined) return write(batch)
    const records = batch.map((record) => ({ ...record, ...target }))
    return traceSend(tracer, records, write, { isBatch: true })
  }
}
