/**
 * An idempotent producer: batches by partition, one batch in flight for each partition, sequences kept over retries, so that a
 * record is written once and in order whatever happens on the way.
 */
import type { Timer } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import type { CompressionType, Record as KafkaRecord, RecordHeader } from '@naru/records'
import { type Acks, newProducer, type ProducerIdentity, writeBatch } from './batch-write.ts'
import { buildBatch } from './build-batch.ts'
import type { Cluster } from './cluster.ts'
import { NaruError } from './errors.ts'
import type { NamedPartition } from './partition-views.ts'
import { partitionForKey } from './partitioner.ts'
import { partitionIn, type TopicView } from './topic-view.ts'

export interface ProducerOptions {
  readonly compression?: CompressionType
  /** How long records wait for company, in milliseconds. */
  readonly lingerMs?: number
  /** Size at which a batch is sent at once. */
  readonly batchBytes?: number
  /** Bytes that may wait to be sent, most of them for one partition; beyond that `send` rejects with NARU_OVERLOADED. */
  readonly bufferBytes?: number
  readonly acks?: Acks
}

export interface NewRecord extends RecordContent {
  readonly topic: string
  readonly partition?: number
}

/** Buffers are not copied: they may change again when the record is acknowledged. */
export interface RecordContent {
  readonly key?: Buffer | string | null
  /** Null is a tombstone. */
  readonly value: Buffer | string | null
  /** By name, or in a row where names come more than once. */
  readonly headers?: Readonly<Record<string, Buffer | string>> | readonly RecordHeader[]
  /** Now when not given. */
  readonly timestamp?: bigint | undefined
}

export interface Sent {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
}

/** Records that stay together: one batch has all of them. */
interface Queued {
  readonly records: readonly KafkaRecord[]
  readonly bytes: number
  /** Takes the offset of the first one. */
  resolve(baseOffset: bigint): void
  reject(error: unknown): void
}

interface Lane {
  readonly topic: string
  readonly partition: number
  queued: Queued[]
  bytes: number
  isSending: boolean
  linger?: Timer | undefined
  /** The latest send. A lane settles its sends in order. */
  last?: Promise<bigint>
}

/** A producer id, and what it has numbered in each partition: with another id all begin anew. */
interface Session {
  readonly identity: Promise<ProducerIdentity>
  readonly nextSequences: Map<Lane, number>
}

/**
 * A partition may have so many times what is free of the buffer: one that is stuck leaves room for others, and the more there are, the less each
 * has (dynamic thresholds, Choudhury and Hahne 1998).
 */
const sharePerFreeByte = 8
const defaults = { lingerMs: 0, batchBytes: 256 << 10, bufferBytes: 32 << 20 }

export class Producer implements AsyncDisposable {
  readonly #cluster: Cluster
  readonly #options: ProducerOptions
  readonly #lanes = new Map<string, Lane>()
  /** By topic, those under way. */
  readonly #lookups = new Map<string, Promise<TopicView>>()
  #session: Session | undefined
  #bytes = 0
  #turn = 0
  #flushesInProgress = 0
  #isClosed = false

  constructor(cluster: Cluster, options: ProducerOptions = {}) {
    this.#cluster = cluster
    this.#options = options
  }

  /** Resolves when the record is acknowledged. */
  async send(record: NewRecord): Promise<Sent> {
    const { topic } = record
    const view = await this.#topic(topic)
    const stored = toRecord(record, BigInt(this.#cluster.clock.now()))
    const partition = record.partition ?? this.#choose(stored.key, view.partitions.length)
    partitionIn(view, partition)
    return { topic, partition, offset: await this.#enqueue({ topic, partition }, [stored]) }
  }

  /**
   * Writes records of one partition as one batch: all of them, or none. Resolves with the offset of the first when they are acknowledged;
   * the others follow it.
   */
  async sendTogether(where: NamedPartition, records: readonly RecordContent[]): Promise<bigint> {
    partitionIn(await this.#topic(where.topic), where.partition)
    const now = BigInt(this.#cluster.clock.now())
    return this.#enqueue(
      where,
      records.map((record) => toRecord(record, now)),
    )
  }

  /**
   * Sends buffered records without lingering. Resolves when every earlier `send` has been
   * acknowledged or has failed; failures reject that `send`, not the flush.
   */
  async flush(): Promise<void> {
    this.#flushesInProgress++
    for (const lane of this.#lanes.values()) this.#schedule(lane)
    // Earlier sends await the same lookups, so they are in their lanes when this continues.
    await Promise.allSettled(this.#lookups.values())
    await Promise.allSettled([...this.#lanes.values()].map(({ last }) => last))
    this.#flushesInProgress--
  }

  /** Flushes. Later sends reject with NARU_CLOSED. */
  close(): Promise<void> {
    this.#isClosed = true
    return this.flush()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** The first records of a topic wait for it together, so that none overtakes another when somebody else has looked the topic up meanwhile. */
  #topic(name: string): Promise<TopicView> {
    if (this.#isClosed) throw new NaruError('NARU_CLOSED', 'The producer is closed')
    const underWay = this.#lookups.get(name)
    if (underWay !== undefined) return underWay
    const lookup = this.#cluster.topic(name, { create: true })
    this.#lookups.set(name, lookup)
    const over = () => this.#lookups.delete(name)
    lookup.then(over, over)
    return lookup
  }

  /** Keys decide; records without one stay together for a batch, then move on. */
  #choose(key: Buffer | null, partitions: number): number {
    return key === null ? this.#turn % partitions : partitionForKey(key, partitions)
  }

  #enqueue(where: NamedPartition, records: readonly KafkaRecord[]): Promise<bigint> {
    let bytes = 0
    for (const record of records) bytes += sizeOf(record)
    const lane = this.#lane(where)
    const free = (this.#options.bufferBytes ?? defaults.bufferBytes) - this.#bytes
    if (bytes > free || lane.bytes > sharePerFreeByte * free) {
      const message = `${this.#bytes} bytes wait to be sent, and there are ${bytes} more`
      throw new NaruError('NARU_OVERLOADED', message, { reason: 'OVERLOADED' })
    }
    this.#bytes += bytes
    lane.last = new Promise((resolve, reject) => {
      lane.queued.push({ records, bytes, resolve, reject })
      lane.bytes += bytes
      this.#schedule(lane)
    })
    return lane.last
  }

  #lane({ topic, partition }: NamedPartition): Lane {
    const key = `${topic}-${partition}`
    let lane = this.#lanes.get(key)
    if (lane === undefined) {
      lane = { topic, partition, queued: [], bytes: 0, isSending: false }
      this.#lanes.set(key, lane)
    }
    return lane
  }

  #schedule(lane: Lane): void {
    if (lane.isSending || lane.queued.length === 0) return
    const { lingerMs = defaults.lingerMs, batchBytes = defaults.batchBytes } = this.#options
    const mayLinger = lingerMs > 0 && lane.bytes < batchBytes && this.#flushesInProgress === 0
    if (mayLinger) lane.linger ??= this.#cluster.clock.setTimer(lingerMs, () => this.#start(lane))
    else this.#start(lane)
  }

  #start(lane: Lane): void {
    lane.linger?.cancel()
    lane.linger = undefined
    lane.isSending = true
    // Sends of the same tick join the batch.
    queueMicrotask(() => void this.#drain(lane))
  }

  /** Sends one batch after the other until nothing waits. Failures reach the senders, never this promise. */
  async #drain(lane: Lane): Promise<void> {
    while (lane.queued.length > 0) {
      const batch = this.#take(lane)
      this.#turn++
      await this.#deliver(lane, batch)
      for (const { bytes } of batch) this.#bytes -= bytes
    }
    lane.isSending = false
  }

  /** A batch that the topic finds too large is halved until it fits, or one record is left that does not. */
  async #deliver(lane: Lane, batch: readonly Queued[]): Promise<void> {
    try {
      let offset = await this.#write(lane, batch)
      for (const { records, resolve } of batch) {
        resolve(offset)
        offset += BigInt(records.length)
      }
    } catch (error) {
      if (isTooLarge(error) && batch.length > 1) {
        const half = batch.length >> 1
        await this.#deliver(lane, batch.slice(0, half))
        return this.#deliver(lane, batch.slice(half))
      }
      for (const { reject } of batch) reject(error)
    }
  }

  #take(lane: Lane): Queued[] {
    const limit = this.#options.batchBytes ?? defaults.batchBytes
    let bytes = 0
    let count = 0
    while (count < lane.queued.length) {
      bytes += (lane.queued[count] as Queued).bytes
      if (count > 0 && bytes > limit) break
      count++
    }
    const taken = lane.queued.splice(0, count)
    for (const { bytes: size } of taken) lane.bytes -= size
    return taken
  }

  async #write(lane: Lane, batch: readonly Queued[]): Promise<bigint> {
    this.#session ??= { identity: newProducer(this.#cluster), nextSequences: new Map() }
    const session = this.#session
    const { compression = 'none', acks = 'all' } = this.#options
    const records = batch.flatMap((queued) => queued.records)
    try {
      const identity = await session.identity
      const baseSequence = session.nextSequences.get(lane) ?? 0
      const bytes = await buildBatch(records, { compression, ...identity, baseSequence })
      const offset = await writeBatch(this.#cluster, lane, { records: bytes, acks })
      session.nextSequences.set(lane, (baseSequence + records.length) % 0x80000000)
      return offset
    } catch (error) {
      // Whether the broker has counted the batch is not known. What others have under way goes on with the old id.
      if (this.#session === session && !isTooLarge(error)) this.#session = undefined
      throw error
    }
  }
}

function isTooLarge(error: unknown): boolean {
  if (!NaruError.is(error, 'NARU_BROKER')) return false
  const { MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE } = kafkaErrors
  return error.kafka === MESSAGE_TOO_LARGE || error.kafka === RECORD_LIST_TOO_LARGE
}

function toRecord(
  { key = null, value, headers = [], timestamp }: RecordContent,
  now: bigint,
): KafkaRecord {
  return {
    key: bytesOf(key),
    value: bytesOf(value),
    headers: rowOf(headers),
    timestamp: timestamp ?? now,
  }
}

function bytesOf(content: Buffer | string | null): Buffer | null {
  return typeof content === 'string' ? Buffer.from(content) : content
}

function rowOf(headers: NonNullable<RecordContent['headers']>): readonly RecordHeader[] {
  if (isRow(headers)) return headers
  return Object.entries(headers).map(([key, value]) => ({ key, value: Buffer.from(value) }))
}

function isRow(headers: NonNullable<NewRecord['headers']>): headers is readonly RecordHeader[] {
  return Array.isArray(headers)
}

/** An upper bound of what the record takes in a batch. */
function sizeOf({ key, value, headers }: KafkaRecord): number {
  let bytes = 32 + (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers) bytes += 8 + header.key.length * 3 + (header.value?.length ?? 0)
  return bytes
}
