/**
 * Runs the handlers of one call of `Queue.process`.
 *
 * A broker *locks* each record that it delivers, so that no other worker gets it. The worker then
 * *accepts* the record, *rejects* it for good, or *releases* it for another attempt. A worker that
 * fetched more than it can run would keep jobs from idle workers. It therefore gives its consumer
 * one credit for each free handler. If jobs are quick, it also prefetches a few records to hide the
 * latency of a fetch. A record that it cannot start soon is *given back*: released without counting
 * as an attempt. Apache Kafka cannot do that, so the worker does not prefetch there.
 *
 * Invariant: a record that is due waits only while all handlers are busy. A shutdown that has
 * waited for the running handlers therefore leaves no such record behind.
 *
 * For example, a worker with a concurrency of 2 starts with 2 credits, and each finished job
 * returns one. If jobs take 10 ms, the worker prefetches 8 more records, which is 40 ms of work. If
 * both handlers then get slow jobs, it gives those records back after about 100 ms, and stops
 * prefetching until it has measured further jobs. Far from its brokers, both times are longer.
 */
import { unlessAborted } from '@naru/async'
import { assert, type Clock, sleep, type Timer, TimeSlicer } from '@naru/base'
import type { Cluster } from '../cluster.ts'
import { Condition } from '../consumer/condition.ts'
import {
  type BatchRecord,
  DeserializationError,
  isDeserializerOutage,
} from '../consumer/consumed.ts'
import { type Chunk, deserializeChunks } from '../consumer/decode.ts'
import { deliveryTimeOf } from '../consumer/delivery-time.ts'
import { NaruError } from '../errors.ts'
import { Handlers } from '../groups/handlers.ts'
import { resolvesWithin } from '../resources.ts'
import type { TypedTopic } from '../typed/index.ts'
import { describeJobError } from './job-error.ts'
import { Prefetch } from './prefetch.ts'
import {
  type QueueContext,
  type QueueOptions,
  type QueueProcessOptions,
  type QueueRecord,
  RejectError,
  RetryError,
} from './queue-options.ts'
import { setUpQueue } from './queue-setup.ts'
import { type AcknowledgeType, givenBack, type Outcome } from './record-lock.ts'
import { ShareConsumer } from './share-consumer.ts'
import type { AcquiredRecord } from './share-record.ts'
import { checkTypedJob } from './typed-jobs.ts'

export type QueueHandler<K, V> = (record: QueueRecord<K, V>, context: QueueContext) => unknown

export interface WorkerSettings<K, V> extends QueueOptions<K, V>, QueueProcessOptions {
  readonly groupId: string
  readonly topics: readonly string[] | RegExp
  readonly typedTopics?: readonly TypedTopic[]
}

/**
 * The time at the end of a shutdown that is reserved for sending acknowledgements and leaving the
 * group. Handlers get the rest of the timeout, and at least half of it.
 */
const leaveReserveMs = 2_000
/** The longest time for leaving the group, even in a shutdown without a timeout. */
const maxLeaveMs = 30_000
/** A long delay is slept in steps, because the wall clock may jump, and timers have a limit. */
const maxSleepMs = 60_000
const accepted: Outcome = { type: 'accept' }
/**
 * The consumers that share an event loop. A handler that blocks the loop delays the lock renewals
 * of all queues, so a worker flushes all these consumers after each job.
 */
const consumersByClock = new WeakMap<Clock, Set<ShareConsumer>>()

export class QueueWorker<K, V> {
  readonly #cluster: Cluster
  readonly #settings: WorkerSettings<K, V>
  readonly #handle: QueueHandler<K, V>
  readonly #handlers: Handlers
  readonly #slicer: TimeSlicer
  readonly #neighbors: Set<ShareConsumer>
  readonly #concurrency: number
  readonly #prefetch: Prefetch
  readonly #stopping = new AbortController()
  readonly #closed = Promise.withResolvers<void>()
  readonly #handlerEnded = new Condition()
  /** The records that wait for a handler, oldest first. */
  readonly #waiting: { readonly acquired: AcquiredRecord; readonly sinceMs: number }[] = []
  #consumer: ShareConsumer | undefined
  #runningCount = 0
  /** The credit beyond the concurrency that the consumer was given. */
  #prefetchCount = 0
  #giveBackTimer: Timer | undefined
  #outageReportedAtMs = Number.NEGATIVE_INFINITY
  #failure: { readonly error: unknown } | undefined

  constructor(cluster: Cluster, settings: WorkerSettings<K, V>, handle: QueueHandler<K, V>) {
    this.#cluster = cluster
    this.#settings = settings
    this.#slicer = new TimeSlicer(cluster.clock)
    this.#neighbors = consumersByClock.get(cluster.clock) ?? new Set()
    consumersByClock.set(cluster.clock, this.#neighbors)
    this.#concurrency = settings.concurrency ?? 1
    this.#prefetch = new Prefetch(this.#concurrency)
    this.#handle = cluster.tracing?.forConsumer(settings)?.wrap(handle) ?? handle
    this.#handlers = new Handlers((error) => cluster.report('handler', error, settings.groupId))
  }

  /** Resolves once the worker is closed. Rejects with the error that has stopped it. */
  async run(): Promise<void> {
    const { signal } = this.#settings
    const shutDown = () => void this.#shutDown()
    if (signal?.aborted) return
    signal?.addEventListener('abort', shutDown)
    this.#join().catch((error: unknown) => {
      if (!this.#stopping.signal.aborted) this.#fail(error)
    })
    await this.#closed.promise
    signal?.removeEventListener('abort', shutDown)
    if (this.#failure !== undefined) throw this.#failure.error
  }

  /** Stops the worker after its running jobs. A second call can shorten the time that remains. */
  close(timeoutMs?: number): Promise<void> {
    this.#handlers.abandonCaller()
    return this.#shutDown(timeoutMs)
  }

  /**
   * Whether the broker can take a record back without counting an attempt, and deliver it at a
   * given time. Naru can, and Apache Kafka cannot.
   */
  get #canPostpone(): boolean {
    return this.#consumer?.hasExtensions ?? false
  }

  async #shutDown(timeoutMs = this.#settings.shutdownTimeoutMs ?? Infinity): Promise<void> {
    const { clock } = this.#cluster
    const deadlineMs = clock.monotonic() + timeoutMs
    this.#stopping.abort()
    this.#startWaiting()
    const drained = unlessAborted(this.#drain(), this.#cluster.closed)
    await resolvesWithin(clock, Math.max(timeoutMs / 2, timeoutMs - leaveReserveMs), drained)
    const leftMs = Math.max(0, deadlineMs - clock.monotonic())
    await this.#consumer?.close({ timeoutMs: Math.min(leftMs, maxLeaveMs) })
    if (this.#consumer !== undefined) this.#neighbors.delete(this.#consumer)
    this.#giveBackTimer?.cancel()
    this.#handlers.abandonAll()
    this.#closed.resolve()
  }

  async #drain(): Promise<void> {
    await this.#consumer?.stop()
    while (this.#runningCount > 0) await this.#handlerEnded.wait()
    assert(this.#waiting.length === 0, 'A record must not wait while a handler is free')
  }

  async #join(): Promise<void> {
    const { groupId } = this.#settings
    const { signal } = this.#stopping
    const cluster = this.#cluster.withSignal(signal)
    await cluster.persist(() => setUpQueue(cluster, this.#settings), {
      task: 'membership',
      groupId,
      signal,
    })
    if (signal.aborted) return
    const consumer = new ShareConsumer(this.#cluster, {
      ...this.#settings,
      onRecords: (records) => this.#onRecords(records),
    })
    this.#consumer = consumer
    this.#neighbors.add(consumer)
    consumer.failed.addEventListener('abort', () => this.#fail(consumer.failed.reason))
    consumer.request(this.#concurrency)
  }

  #fail(error: unknown): void {
    this.#failure ??= { error }
    void this.#shutDown()
  }

  #onRecords(records: readonly AcquiredRecord[]): void {
    const { clock } = this.#cluster
    const sinceMs = clock.monotonic()
    for (const acquired of records) {
      const dueAtMs = this.#canPostpone ? 0 : deliveryTimeOf(acquired.record)
      if (dueAtMs > clock.now()) void this.#delay(acquired, dueAtMs)
      else this.#waiting.push({ acquired, sinceMs })
    }
    this.#startWaiting()
  }

  /**
   * Waits until a delayed record is due, because Apache Kafka delivers it at once. The record
   * occupies no handler meanwhile, so its credit is lent to another record.
   */
  async #delay(acquired: AcquiredRecord, dueAtMs: number): Promise<void> {
    this.#consumer?.request(1)
    if (!(await this.#hold(acquired, dueAtMs))) return
    this.#consumer?.request(-1)
    this.#onRecords([acquired])
  }

  /** Keeps a record locked until a time. Resolves with false if it is lost before. */
  async #hold({ signal }: AcquiredRecord, untilMs: number): Promise<boolean> {
    const { clock } = this.#cluster
    while (!signal.aborted && clock.now() < untilMs)
      await sleep(clock, Math.ceil(Math.min(untilMs - clock.now(), maxSleepMs)), signal)
    return !signal.aborted
  }

  /**
   * Starts waiting records on the free handlers. A stopping worker gives them back instead, except
   * on Apache Kafka, where that would cost each record an attempt.
   */
  #startWaiting(): void {
    if (this.#stopping.signal.aborted && this.#canPostpone) this.#giveBack()
    while (this.#runningCount < this.#concurrency) {
      const next = this.#waiting.shift()
      if (next === undefined) return
      void this.#start(next.acquired)
    }
    if (this.#waiting.length > 0 && this.#canPostpone)
      this.#giveBackTimer ??= this.#cluster.clock.setTimer(
        Math.ceil(this.#prefetch.maxWaitMs / 2),
        () => {
          this.#giveBackTimer = undefined
          this.#giveBackLate(this.#cluster.clock.monotonic())
          this.#startWaiting()
        },
      )
  }

  #giveBackLate(nowMs: number): void {
    const waitedMs = nowMs - (this.#waiting[0]?.sinceMs ?? nowMs)
    if (waitedMs < this.#prefetch.maxWaitMs || !this.#canPostpone) return
    this.#prefetch.reset()
    this.#giveBack()
  }

  #giveBack(): void {
    const count = this.#waiting.length
    // A failure can be ignored: the lock is lost or will expire, which also frees the record.
    for (const { acquired } of this.#waiting.splice(0))
      acquired.acknowledge(givenBack).catch(() => {})
    this.#returnCredit(count)
  }

  /** Returns the credit of `count` records, and adjusts the credit for prefetching. */
  #returnCredit(count: number): void {
    const consumer = this.#consumer
    if (consumer === undefined) return
    this.#prefetch.roundTripMs = consumer.roundTripMs
    const prefetchCount = this.#canPostpone ? this.#prefetch.count : 0
    consumer.isPrefetching = prefetchCount > 0
    consumer.request(count + prefetchCount - this.#prefetchCount)
    this.#prefetchCount = prefetchCount
  }

  async #start(acquired: AcquiredRecord): Promise<void> {
    this.#runningCount++
    await this.#handlers.run(() => this.#process(acquired))
    this.#runningCount--
    this.#returnCredit(1)
    const nowMs = this.#cluster.clock.monotonic()
    // If the handler has blocked the event loop, no timer has fired, so their work is done here.
    this.#giveBackLate(nowMs)
    for (const consumer of this.#neighbors) consumer.flush(nowMs)
    this.#startWaiting()
    this.#handlerEnded.notify()
  }

  /** Never rejects. */
  async #process(acquired: AcquiredRecord): Promise<void> {
    const { clock } = this.#cluster
    let record: QueueRecord<K, V>
    try {
      record = await this.#deserializeThroughOutage(acquired)
    } catch (error) {
      return this.#onMalformed(acquired, error)
    }
    // Synchronous handlers would otherwise run back to back, and leave no turn to renew locks.
    if (this.#slicer.shouldYield()) await this.#slicer.yield()
    const startMs = clock.monotonic()
    if (!this.#consumer?.prepare(acquired, startMs)) return this.#acknowledge(acquired, givenBack)
    try {
      await this.#run(acquired, record)
      this.#acknowledge(acquired, accepted)
    } catch (error) {
      await this.#onThrown(acquired, record, error)
    }
    this.#prefetch.onFinished(clock.monotonic() - startMs)
  }

  /**
   * Calls the handler. After `jobTimeoutMs`, the job fails even if the handler never returns, so
   * that a hung handler does not reduce the concurrency forever.
   */
  #run(acquired: AcquiredRecord, record: QueueRecord<K, V>): unknown {
    const context = {
      get signal() {
        return acquired.signal
      },
    }
    const { jobTimeoutMs } = this.#settings
    if (jobTimeoutMs === undefined) return this.#handle(record, context)
    return new Promise((resolve, reject) => {
      const timer = this.#cluster.clock.setTimer(jobTimeoutMs, () => {
        const message = `Job ${acquired.name} did not finish within ${jobTimeoutMs} ms (jobTimeoutMs)`
        const error = new NaruError('NARU_TIMEOUT', message)
        reject(error)
        acquired.abort(error)
      })
      Promise.try(this.#handle, record, context)
        .then(resolve, reject)
        .finally(() => timer.cancel())
    })
  }

  async #onThrown(acquired: AcquiredRecord, record: QueueRecord<K, V>, error: unknown) {
    if (error instanceof RetryError) return void this.#retry(acquired, error.retryAtMs)
    const { groupId, onError } = this.#settings
    const type = error instanceof RejectError ? 'reject' : 'release'
    // During a shutdown, handlers also fail because the application closes what they use.
    const isInterrupted = type === 'release' && this.#stopping.signal.aborted
    this.#acknowledge(
      acquired,
      isInterrupted ? givenBack : { type, error: describeJobError(error) },
    )
    const report = (cause: unknown) =>
      this.#cluster.report('handler', cause, groupId, acquired.name)
    await Promise.try(onError ?? report, error, record).catch(report)
  }

  async #retry(acquired: AcquiredRecord, retryAtMs: number): Promise<void> {
    if (!this.#canPostpone) await this.#hold(acquired, retryAtMs)
    this.#acknowledge(acquired, { type: 'release', retryAtMs })
  }

  /** A malformed record fails alone, unless `onDeserializationError` throws. */
  async #onMalformed(acquired: AcquiredRecord, error: unknown): Promise<void> {
    if (isOutage(error)) return this.#acknowledge(acquired, givenBack)
    const { groupId, onDeserializationError } = this.#settings
    try {
      if (onDeserializationError === undefined)
        this.#cluster.report('deserialize', error, groupId, acquired.name)
      else await onDeserializationError(error as DeserializationError)
      this.#acknowledge(acquired, { type: 'reject', error: describeJobError(error) })
    } catch (thrown) {
      this.#acknowledge(acquired, { type: 'release', error: describeJobError(thrown) })
      this.#fail(thrown)
    }
  }

  /**
   * Deserializes a record, and retries during an outage of the schema registry until the lock is
   * lost or the worker stops. Releasing the record would only use up its attempts on other workers.
   */
  async #deserializeThroughOutage(acquired: AcquiredRecord) {
    const { signal } = this.#stopping
    const { clock, retryTimeoutMs } = this.#cluster
    for (let retries = 0; ; retries++) {
      try {
        return await this.#deserialize(acquired)
      } catch (error) {
        if (!isOutage(error)) throw error
        if (clock.monotonic() - this.#outageReportedAtMs >= retryTimeoutMs) {
          this.#outageReportedAtMs = clock.monotonic()
          this.#cluster.report('deserialize', error, this.#settings.groupId)
        }
        await this.#cluster.backOff(retries, signal)
        if (signal.aborted || acquired.isLost) throw error
      }
    }
  }

  /** Rejects with DeserializationError. */
  async #deserialize(acquired: AcquiredRecord): Promise<QueueRecord<K, V>> {
    const { topic, partition, deliveryCount } = acquired
    const { keyDeserializer, valueDeserializer } = this.#settings
    checkTypedJob(acquired, this.#settings.typedTopics)
    const chunk = { records: [acquired.record], leaderEpoch: -1 }
    const steps = deserializeChunks(acquired, [chunk], { keyDeserializer, valueDeserializer })
    let step = steps.next().value
    for (; step instanceof Promise; step = steps.next().value) await step
    const { offset, timestamp, key, value, headers, raw } = (step as Chunk<K, V>)
      .records[0] as BatchRecord<K, V>
    return { topic, partition, offset, timestamp, key, value, headers, raw, deliveryCount }
  }

  #acknowledge(acquired: AcquiredRecord, outcome: Outcome): void {
    const { groupId } = this.#settings
    const { topic, partition, deliveryCount } = acquired
    const { offset } = acquired.record
    acquired.acknowledge(outcome).then(
      () =>
        this.#cluster.observe?.({
          type: 'acknowledge',
          groupId,
          topic,
          partition,
          offset,
          deliveryCount,
          outcome: outcome.type as AcknowledgeType,
        }),
      (error: unknown) => this.#cluster.report('acknowledge', error, groupId, acquired.name),
    )
  }
}

/** A registry that refuses the worker's credentials says nothing about the record. */
function isOutage(error: unknown): boolean {
  const { status } = Object(error instanceof DeserializationError && error.cause)
  return isDeserializerOutage(error) || status === 401 || status === 403
}
