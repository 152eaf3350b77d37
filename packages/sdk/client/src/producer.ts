/**
 * An idempotent producer. It keeps one batch in flight per partition and reuses sequence numbers on
 * retry, so retries neither duplicate nor reorder records.
 */
import type { Timer } from '@naru/base'
import { isError, kafkaErrors } from '@naru/model'
import type { CompressionType, Record as KafkaRecord, RecordHeader } from '@naru/records'
import { initProducerId, type ProducerIdentity, writeBatch } from './batch-write.ts'
import { buildBatch } from './build-batch.ts'
import type { Cluster } from './cluster.ts'
import type { Acks } from './encoded-batch.ts'
import { NaruError } from './errors.ts'
import type { TopicPartition } from './partition-views.ts'
import { partitionForKey } from './partitioner.ts'
import { requirePartition, type TopicView } from './topic-view.ts'

export interface ProducerOptions {
  readonly compression?: CompressionType
  /** Maximum batching delay (`linger.ms`). Default: 0. */
  readonly lingerMs?: number
  /** Bytes at which a batch is sent without lingering (`batch.size`). Default: 256 KiB. */
  readonly batchSize?: number
  /**
   * Maximum buffered bytes (`buffer.memory`), of which one partition may use most but not all.
   * Beyond the limit, `send` rejects with NARU_OVERLOADED. Default: 32 MiB.
   */
  readonly bufferMemory?: number
  readonly acks?: Acks
}

export interface ProducerRecord extends RecordContent {
  readonly topic: string
  readonly partition?: number
}

/** Buffers are not copied and must not be modified until the record is acknowledged. */
export interface RecordContent {
  readonly key?: Buffer | string | null
  /** Null is a tombstone. */
  readonly value: Buffer | string | null
  /** Use the array form for duplicate header keys. */
  readonly headers?: Readonly<Record<string, Buffer | string>> | readonly RecordHeader[]
  /** Epoch milliseconds. Default: the current time. */
  readonly timestamp?: bigint | undefined
}

export interface RecordMetadata {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
}

/** The records of one send, which are never split across batches. */
interface PendingSend {
  readonly records: readonly KafkaRecord[]
  readonly bytes: number
  resolve(baseOffset: bigint): void
  reject(error: unknown): void
}

interface PartitionQueue {
  readonly topic: string
  readonly partition: number
  queued: PendingSend[]
  bytes: number
  isSending: boolean
  linger?: Timer | undefined
  /** The latest send. A partition queue settles its sends in order. */
  last?: Promise<bigint>
}

/** A producer id and its next sequence per partition. A new id restarts all sequences at 0. */
interface Session {
  readonly identity: Promise<ProducerIdentity>
  readonly nextSequences: Map<PartitionQueue, number>
}

/**
 * A partition may buffer at most this multiple of the free memory, so that stalled partitions
 * cannot starve the others (dynamic thresholds, Choudhury and Hahne 1998).
 */
const sharePerFreeByte = 8
const defaults = { lingerMs: 0, batchSize: 256 << 10, bufferMemory: 32 << 20 }

export class Producer implements AsyncDisposable {
  readonly #cluster: Cluster
  readonly #options: ProducerOptions
  readonly #queues = new Map<string, PartitionQueue>()
  /** In-flight metadata lookups by topic. */
  readonly #lookups = new Map<string, Promise<TopicView>>()
  #session: Session | undefined
  #bufferedBytes = 0
  #stickyCounter = 0
  #flushesInProgress = 0
  #isClosed = false

  constructor(cluster: Cluster, options: ProducerOptions = {}) {
    this.#cluster = cluster
    this.#options = options
  }

  /** Resolves when the record is acknowledged. */
  async send(record: ProducerRecord): Promise<RecordMetadata> {
    const { topic } = record
    const view = await this.#topic(topic)
    const stored = toRecord(record, BigInt(this.#cluster.clock.now()))
    const partition = record.partition ?? this.#choosePartition(stored.key, view.partitions.length)
    requirePartition(view, partition)
    return { topic, partition, offset: await this.#enqueue({ topic, partition }, [stored]) }
  }

  /**
   * Writes records atomically to one partition as a single batch. Resolves with the base offset
   * once they are acknowledged.
   */
  async sendBatch(target: TopicPartition, records: readonly RecordContent[]): Promise<bigint> {
    requirePartition(await this.#topic(target.topic), target.partition)
    const now = BigInt(this.#cluster.clock.now())
    return this.#enqueue(
      target,
      records.map((record) => toRecord(record, now)),
    )
  }

  /**
   * Sends buffered records without lingering. Resolves when every earlier `send` has been
   * acknowledged or has failed; failures reject that `send`, not the flush.
   */
  async flush(): Promise<void> {
    this.#flushesInProgress++
    for (const queue of this.#queues.values()) this.#schedule(queue)
    // Earlier sends await the same lookups, so they are enqueued before this continues.
    await Promise.allSettled(this.#lookups.values())
    await Promise.allSettled([...this.#queues.values()].map(({ last }) => last))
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

  /** Sends share one lookup, so that a later send cannot overtake them through a cache hit. */
  #topic(name: string): Promise<TopicView> {
    if (this.#isClosed) throw new NaruError('NARU_CLOSED', 'The producer is closed')
    const inFlight = this.#lookups.get(name)
    if (inFlight !== undefined) return inFlight
    const lookup = this.#cluster.topic(name, { create: true })
    this.#lookups.set(name, lookup)
    const cleanup = () => this.#lookups.delete(name)
    lookup.then(cleanup, cleanup)
    return lookup
  }

  /** Hashes the key. Keyless records stick to one partition per batch (KIP-480). */
  #choosePartition(key: Buffer | null, partitions: number): number {
    return key === null ? this.#stickyCounter % partitions : partitionForKey(key, partitions)
  }

  #enqueue(target: TopicPartition, records: readonly KafkaRecord[]): Promise<bigint> {
    let bytes = 0
    for (const record of records) bytes += sizeOf(record)
    const queue = this.#queueFor(target)
    const free = (this.#options.bufferMemory ?? defaults.bufferMemory) - this.#bufferedBytes
    if (bytes > free || queue.bytes > sharePerFreeByte * free) {
      const message = `The producer buffer is full: cannot add ${bytes} bytes to ${this.#bufferedBytes} buffered bytes`
      throw new NaruError('NARU_OVERLOADED', message, { reason: 'OVERLOADED' })
    }
    this.#bufferedBytes += bytes
    queue.last = new Promise((resolve, reject) => {
      queue.queued.push({ records, bytes, resolve, reject })
      queue.bytes += bytes
      this.#schedule(queue)
    })
    return queue.last
  }

  #queueFor({ topic, partition }: TopicPartition): PartitionQueue {
    const key = `${topic}-${partition}`
    let queue = this.#queues.get(key)
    if (queue === undefined) {
      queue = { topic, partition, queued: [], bytes: 0, isSending: false }
      this.#queues.set(key, queue)
    }
    return queue
  }

  #schedule(queue: PartitionQueue): void {
    if (queue.isSending || queue.queued.length === 0) return
    const { lingerMs = defaults.lingerMs, batchSize = defaults.batchSize } = this.#options
    const mayLinger = lingerMs > 0 && queue.bytes < batchSize && this.#flushesInProgress === 0
    if (mayLinger) queue.linger ??= this.#cluster.clock.setTimer(lingerMs, () => this.#start(queue))
    else this.#start(queue)
  }

  #start(queue: PartitionQueue): void {
    queue.linger?.cancel()
    queue.linger = undefined
    queue.isSending = true
    // Sends of the same tick join the batch.
    queueMicrotask(() => void this.#drain(queue))
  }

  /** Sends batches until the queue is empty. Failures reject the sends, never this promise. */
  async #drain(queue: PartitionQueue): Promise<void> {
    while (queue.queued.length > 0) {
      const batch = this.#nextBatch(queue)
      this.#stickyCounter++
      await this.#deliver(queue, batch)
      for (const { bytes } of batch) this.#bufferedBytes -= bytes
    }
    queue.isSending = false
  }

  /** Splits and resends a batch that the broker rejects as too large, down to a single send. */
  async #deliver(queue: PartitionQueue, batch: readonly PendingSend[]): Promise<void> {
    try {
      let offset = await this.#write(queue, batch)
      for (const { records, resolve } of batch) {
        resolve(offset)
        offset += BigInt(records.length)
      }
    } catch (error) {
      if (isTooLarge(error) && batch.length > 1) {
        const half = batch.length >> 1
        await this.#deliver(queue, batch.slice(0, half))
        return this.#deliver(queue, batch.slice(half))
      }
      for (const { reject } of batch) reject(error)
    }
  }

  #nextBatch(queue: PartitionQueue): PendingSend[] {
    const limit = this.#options.batchSize ?? defaults.batchSize
    let bytes = 0
    let count = 0
    while (count < queue.queued.length) {
      bytes += (queue.queued[count] as PendingSend).bytes
      if (count > 0 && bytes > limit) break
      count++
    }
    const batch = queue.queued.splice(0, count)
    for (const { bytes: size } of batch) queue.bytes -= size
    return batch
  }

  async #write(queue: PartitionQueue, batch: readonly PendingSend[]): Promise<bigint> {
    this.#session ??= { identity: initProducerId(this.#cluster), nextSequences: new Map() }
    const session = this.#session
    const { compression = 'none', acks = 'all' } = this.#options
    const records = batch.flatMap((queued) => queued.records)
    try {
      const identity = await session.identity
      const baseSequence = session.nextSequences.get(queue) ?? 0
      const bytes = await buildBatch(records, { compression, ...identity, baseSequence })
      const offset = await writeBatch(this.#cluster, queue, { records: bytes, acks })
      session.nextSequences.set(queue, (baseSequence + records.length) % 0x80000000)
      return offset
    } catch (error) {
      // The broker may have consumed the sequence numbers, so switch to a new producer id.
      // In-flight batches of other partitions keep the old one.
      if (this.#session === session && !isTooLarge(error)) this.#session = undefined
      throw error
    }
  }
}

function isTooLarge(error: unknown): boolean {
  if (!NaruError.is(error, 'NARU_BROKER')) return false
  const { MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE } = kafkaErrors
  return isError(error.kafka, MESSAGE_TOO_LARGE) || isError(error.kafka, RECORD_LIST_TOO_LARGE)
}

function toRecord(
  { key = null, value, headers = [], timestamp }: RecordContent,
  now: bigint,
): KafkaRecord {
  return {
    key: bytesOf(key),
    value: bytesOf(value),
    headers: toHeaderArray(headers),
    timestamp: timestamp ?? now,
  }
}

function bytesOf(content: Buffer | string | null): Buffer | null {
  return typeof content === 'string' ? Buffer.from(content) : content
}

function toHeaderArray(headers: NonNullable<RecordContent['headers']>): readonly RecordHeader[] {
  if (isHeaderArray(headers)) return headers
  return Object.entries(headers).map(([key, value]) => ({ key, value: Buffer.from(value) }))
}

function isHeaderArray(
  headers: NonNullable<ProducerRecord['headers']>,
): headers is readonly RecordHeader[] {
  return Array.isArray(headers)
}

/** An upper bound on the encoded size of a record. */
function sizeOf({ key, value, headers }: KafkaRecord): number {
  let bytes = 32 + (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers) bytes += 8 + header.key.length * 3 + (header.value?.length ?? 0)
  return bytes
}
