/** Buffers records per partition within `bufferMemory`, and decides when they form a batch. */
import type { Clock, Random, Timer } from '@naru/base'
import type { Record as KafkaRecord } from '@naru/records'
import type { WriteResult } from '../encoded-batch.ts'
import { NaruError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { nextSweepSize } from '../topic-sweep.ts'
import type { ProducerSettings } from './producer-options.ts'
import { sizeOf } from './producer-record.ts'
import { WaitGroup } from './wait-group.ts'

/** Replaces the producer's settings for one send, and reports the broker's whole response. */
export interface WriteOptions extends Pick<ProducerSettings, 'acks' | 'compression'> {
  /** How long the leader waits for its replicas. */
  readonly timeoutMs?: number | undefined
  onWritten?(result: WriteResult): void
}

/** Receives the outcome of a send. */
export interface Delivery {
  readonly options?: WriteOptions | undefined
  /** The monotonic time of the call. */
  readonly startMs: number
  /** `target` is the same object for all sends to a partition. */
  acknowledge(target: TopicPartition, baseOffset: bigint): void
  fail(error: unknown): void
}

/** Records that are never split across batches. */
export interface PendingSend {
  readonly records: readonly KafkaRecord[]
  readonly bytes: number
  readonly delivery: Delivery
}

interface BatchSender {
  /** The time until the partition's next batch may be sent. Infinity: until one has settled. */
  delayMs(target: TopicPartition, isFull: boolean): number
  /** Writes a batch that `delayMs` has just allowed, and settles its sends. Must not reject. */
  deliver(target: TopicPartition, batch: readonly PendingSend[]): Promise<void>
  /** Drops the state of an idle partition if its topic is deleted. Returns whether it did. */
  forget(target: TopicPartition): boolean
}

interface PartitionQueue extends TopicPartition {
  readonly queued: PendingSend[]
  /** Sends that wait for buffer capacity, oldest first. */
  readonly blocked: { readonly send: PendingSend; readonly deadlineMs: number }[]
  /** Size of `queued`. */
  bytes: number
  /** The batches that have not settled. */
  inFlight: number
  /** Whether `#send` is about to run. */
  isStarting: boolean
  linger?: Timer | undefined
  /** Expires when a partial batch may follow those in flight. */
  pacing?: Timer | undefined
  blockTimeout?: Timer | undefined
}

interface TopicQueues {
  readonly partitions: Map<number, PartitionQueue>
  /** The partition for records without a key, and the bytes that it has received in this turn. */
  sticky: { partition: number; bytes: number }
}

/**
 * A partition may buffer at most this multiple of the free memory, so that stalled partitions
 * cannot starve the others (dynamic thresholds, Choudhury and Hahne 1998).
 */
const sharePerFreeByte = 8

export class Accumulator {
  /** The sends that wait for buffer capacity. */
  readonly blockedSends = new WaitGroup()
  readonly #clock: Clock
  readonly #random: Random
  readonly #settings: ProducerSettings
  readonly #sender: BatchSender
  readonly #topics = new Map<string, TopicQueues>()
  readonly #lingering = new Set<PartitionQueue>()
  readonly #blocked = new Set<PartitionQueue>()
  #bufferedBytes = 0
  #flushesInProgress = 0
  #sweepSize = nextSweepSize(0)

  constructor(
    { clock, random }: { clock: Clock; random: Random },
    settings: ProducerSettings,
    sender: BatchSender,
  ) {
    this.#clock = clock
    this.#random = random
    this.#settings = settings
    this.#sender = sender
  }

  /** The partition for a record without a key. It advances with each batch (KIP-480). */
  stickyPartition(topic: string, partitionCount: number, record: KafkaRecord): number {
    const queues = this.#queuesOf(topic)
    const bytes = sizeOf(record)
    if (queues.sticky.bytes + bytes > this.#settings.batchSize) advanceSticky(queues)
    queues.sticky.bytes += bytes
    queues.sticky.partition %= partitionCount
    return queues.sticky.partition
  }

  append(
    topic: string,
    partition: number,
    records: readonly KafkaRecord[],
    delivery: Delivery,
  ): void {
    let bytes = 0
    for (const record of records) bytes += sizeOf(record)
    const send = { records, bytes, delivery }
    const queue = this.#queueOf(topic, partition)
    const { maxBlockMs, bufferMemory } = this.#settings
    if (queue.blocked.length === 0 && this.#hasCapacity(queue, send)) this.#enqueue(queue, send)
    else if (bytes > bufferMemory) delivery.fail(tooLargeError(queue, bytes, bufferMemory))
    else if (maxBlockMs > 0) this.#block(queue, send)
    else delivery.fail(this.#overloadedError(queue, send))
  }

  /** Suspends lingering until `completion` resolves. */
  async flushUntil(completion: Promise<unknown>): Promise<void> {
    this.#flushesInProgress++
    this.#endLingering()
    await completion
    this.#flushesInProgress--
  }

  #hasCapacity(queue: PartitionQueue, { bytes }: PendingSend): boolean {
    const free = this.#settings.bufferMemory - this.#bufferedBytes
    return bytes <= free && queue.bytes <= sharePerFreeByte * free
  }

  #enqueue(queue: PartitionQueue, send: PendingSend): void {
    this.#bufferedBytes += send.bytes
    queue.bytes += send.bytes
    queue.queued.push(send)
    if (queue.isStarting) return
    const { lingerMs, batchSize } = this.#settings
    if (queue.inFlight > 0) {
      // Otherwise the queue already waits for a timer or a response.
      const hasFilled = queue.bytes >= batchSize && queue.bytes - send.bytes < batchSize
      if (hasFilled || queue.queued.length === 1) this.#start(queue)
      return
    }
    const isUrgent = this.#flushesInProgress > 0 || this.#blocked.size > 0
    if (lingerMs === 0 || queue.bytes >= batchSize || isUrgent) this.#start(queue)
    else if (queue.linger === undefined) {
      queue.linger = this.#clock.setTimer(lingerMs, () => this.#start(queue))
      this.#lingering.add(queue)
    }
  }

  #block(queue: PartitionQueue, send: PendingSend): void {
    queue.blocked.push({ send, deadlineMs: this.#clock.monotonic() + this.#settings.maxBlockMs })
    this.blockedSends.add()
    if (queue.blocked.length > 1) return
    this.#watchBlocked(queue)
    this.#endLingering()
  }

  /** Admits blocked sends in order, and fails those that have waited for `maxBlockMs`. */
  #unblock(queue: PartitionQueue, nowMs: number): void {
    let count = 0
    for (const { send, deadlineMs } of queue.blocked) {
      if (this.#hasCapacity(queue, send)) this.#enqueue(queue, send)
      else if (deadlineMs <= nowMs) send.delivery.fail(this.#overloadedError(queue, send))
      else break
      this.blockedSends.done()
      count++
    }
    if (count === 0) return
    queue.blocked.splice(0, count)
    this.#watchBlocked(queue)
  }

  /**
   * Times the oldest blocked send. The queue moves to the back, so freed memory is granted to
   * partitions round-robin.
   */
  #watchBlocked(queue: PartitionQueue): void {
    queue.blockTimeout?.cancel()
    this.#blocked.delete(queue)
    const deadlineMs = queue.blocked[0]?.deadlineMs
    if (deadlineMs === undefined) return
    this.#blocked.add(queue)
    const delayMs = Math.max(0, deadlineMs - this.#clock.monotonic())
    queue.blockTimeout = this.#clock.setTimer(delayMs, () =>
      this.#unblock(queue, Math.max(deadlineMs, this.#clock.monotonic())),
    )
  }

  #overloadedError(queue: PartitionQueue, { bytes }: PendingSend): NaruError {
    const message = `The producer buffer is full: cannot add ${bytes} bytes for ${formatPartition(queue)} to ${this.#bufferedBytes} of ${this.#settings.bufferMemory} bytes`
    return new NaruError('NARU_OVERLOADED', message, { reason: 'OVERLOADED' })
  }

  #endLingering(): void {
    for (const queue of this.#lingering) this.#start(queue)
  }

  #start(queue: PartitionQueue): void {
    queue.linger?.cancel()
    queue.linger = undefined
    this.#lingering.delete(queue)
    queue.isStarting = true
    // Sends of the same tick join the batch.
    queueMicrotask(() => {
      queue.isStarting = false
      this.#send(queue)
    })
  }

  /** Sends as many batches as the sender allows now. */
  #send(queue: PartitionQueue): void {
    queue.pacing?.cancel()
    queue.pacing = undefined
    while (queue.queued.length > 0) {
      const delayMs = this.#sender.delayMs(queue, queue.bytes >= this.#settings.batchSize)
      if (delayMs === Infinity) return
      if (delayMs > 0) {
        queue.pacing = this.#clock.setTimer(delayMs, () => this.#send(queue))
        return
      }
      void this.#deliver(queue)
    }
  }

  async #deliver(queue: PartitionQueue): Promise<void> {
    const queues = this.#queuesOf(queue.topic)
    const { batch, bytes } = takeBatch(queue, this.#settings.batchSize)
    if (queues.sticky.partition === queue.partition) advanceSticky(queues)
    queue.inFlight++
    await this.#sender.deliver(queue, batch)
    this.#bufferedBytes -= bytes
    for (const blocked of [...this.#blocked]) this.#unblock(blocked, this.#clock.monotonic())
    queue.inFlight--
    if (!queue.isStarting) this.#send(queue)
  }

  #queuesOf(topic: string): TopicQueues {
    let queues = this.#topics.get(topic)
    if (queues === undefined) {
      if (this.#topics.size >= this.#sweepSize) this.#forgetDeletedTopics()
      // Random, so that short-lived producers do not all write to the same partition.
      queues = { partitions: new Map(), sticky: { partition: this.#random.uint32(), bytes: 0 } }
      this.#topics.set(topic, queues)
    }
    return queues
  }

  #forgetDeletedTopics(): void {
    for (const [topic, { partitions }] of this.#topics) {
      for (const queue of partitions.values()) {
        const isIdle = queue.inFlight + queue.queued.length + queue.blocked.length === 0
        if (isIdle && this.#sender.forget(queue)) partitions.delete(queue.partition)
      }
      if (partitions.size === 0) this.#topics.delete(topic)
    }
    this.#sweepSize = nextSweepSize(this.#topics.size)
  }

  #queueOf(topic: string, partition: number): PartitionQueue {
    const { partitions } = this.#queuesOf(topic)
    let queue = partitions.get(partition)
    if (queue === undefined) {
      queue = {
        topic,
        partition,
        queued: [],
        blocked: [],
        bytes: 0,
        inFlight: 0,
        isStarting: false,
      }
      partitions.set(partition, queue)
    }
    return queue
  }
}

function tooLargeError(target: TopicPartition, bytes: number, bufferMemory: number): NaruError {
  const message = `A send to ${formatPartition(target)} must be at most bufferMemory (${bufferMemory} bytes), got ${bytes} bytes`
  return new NaruError('NARU_INVALID', message, {
    hint: 'Send less at once, or raise bufferMemory',
  })
}

function advanceSticky(queues: TopicQueues): void {
  if (queues.sticky.bytes > 0) queues.sticky = { partition: queues.sticky.partition + 1, bytes: 0 }
}

function canShareBatch(a: WriteOptions | undefined, b: WriteOptions | undefined): boolean {
  return a?.acks === b?.acks && a?.compression === b?.compression && a?.timeoutMs === b?.timeoutMs
}

/** Removes at least one send from the queue, and otherwise at most `batchSize` bytes. */
function takeBatch(queue: PartitionQueue, batchSize: number) {
  let bytes = 0
  let count = 0
  const options = queue.queued[0]?.delivery.options
  for (const send of queue.queued) {
    if (count > 0 && bytes + send.bytes > batchSize) break
    if (!canShareBatch(options, send.delivery.options)) break
    bytes += send.bytes
    count++
  }
  queue.bytes -= bytes
  return { batch: queue.queued.splice(0, count), bytes }
}
