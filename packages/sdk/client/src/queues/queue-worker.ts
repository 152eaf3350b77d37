/** One call of `Queue.process`: a member of the group, with one credit for each free handler. */
import { unlessAborted } from '@naru/async'
import { TimeSlicer } from '@naru/base'
import type { Cluster } from '../cluster.ts'
import { Condition } from '../consumer/condition.ts'
import { type BatchRecord, isDeserializerOutage } from '../consumer/consumed.ts'
import { deserializeChunks } from '../consumer/decode.ts'
import { Handlers } from '../groups/handlers.ts'
import { resolvesWithin } from '../resources.ts'
import { initOffsetReset } from './offset-reset.ts'
import {
  type QueueContext,
  type QueueOptions,
  type QueueProcessOptions,
  type QueueRecord,
  RejectError,
} from './queue-options.ts'
import type { AcknowledgeType } from './record-locks.ts'
import { ShareConsumer } from './share-consumer.ts'
import type { AcquiredRecord } from './share-record.ts'

export type QueueHandler<K, V> = (record: QueueRecord<K, V>, context: QueueContext) => unknown

export interface WorkerSettings<K, V> extends QueueOptions<K, V>, QueueProcessOptions {
  readonly groupId: string
  readonly topics: readonly string[] | RegExp
}

/** The share of a shutdown's timeout for which it waits for handlers, as in a group consumer. */
const drainShare = 1 / 2

export class QueueWorker<K, V> {
  readonly #cluster: Cluster
  readonly #settings: WorkerSettings<K, V>
  readonly #handle: QueueHandler<K, V>
  readonly #handlers: Handlers
  readonly #slicer: TimeSlicer
  readonly #stopping = new AbortController()
  readonly #closed = Promise.withResolvers<void>()
  readonly #handlerEnded = new Condition()
  #consumer: ShareConsumer | undefined
  #runningCount = 0
  #outageReportedAtMs = Number.NEGATIVE_INFINITY
  #failure: { readonly error: unknown } | undefined

  constructor(cluster: Cluster, settings: WorkerSettings<K, V>, handle: QueueHandler<K, V>) {
    this.#cluster = cluster
    this.#settings = settings
    this.#slicer = new TimeSlicer(cluster.clock)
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

  /** A second call can shorten the time that remains. */
  close(timeoutMs: number): Promise<void> {
    this.#handlers.abandonCaller()
    return this.#shutDown(timeoutMs)
  }

  async #shutDown(timeoutMs = this.#settings.shutdownTimeoutMs ?? 30_000): Promise<void> {
    const { clock } = this.#cluster
    const deadlineMs = clock.monotonic() + timeoutMs
    this.#stopping.abort()
    const drained = unlessAborted(this.#drain(), this.#cluster.closed)
    await resolvesWithin(clock, drainShare * timeoutMs, drained)
    await this.#consumer?.close({ timeoutMs: Math.max(0, deadlineMs - clock.monotonic()) })
    this.#handlers.abandonAll()
    this.#closed.resolve()
  }

  /** Records that a fetch in flight acquires still run: a release would cost them an attempt. */
  async #drain(): Promise<void> {
    await this.#consumer?.stop()
    while (this.#runningCount > 0) await this.#handlerEnded.wait()
  }

  async #join(): Promise<void> {
    const { groupId, autoOffsetReset, concurrency = 16 } = this.#settings
    const { signal } = this.#stopping
    if (autoOffsetReset !== undefined) {
      const cluster = this.#cluster.withSignal(signal)
      const configure = () => initOffsetReset(cluster, groupId, autoOffsetReset)
      await cluster.persist(configure, { task: 'membership', groupId, signal })
    }
    if (signal.aborted) return
    const consumer = new ShareConsumer(this.#cluster, {
      ...this.#settings,
      onRecords: (records) => {
        for (const record of records) void this.#start(record)
      },
    })
    this.#consumer = consumer
    consumer.failed.addEventListener('abort', () => this.#fail(consumer.failed.reason))
    consumer.request(concurrency)
  }

  #fail(error: unknown): void {
    this.#failure ??= { error }
    void this.#shutDown()
  }

  async #start(acquired: AcquiredRecord): Promise<void> {
    this.#runningCount++
    await this.#handlers.run(() => this.#process(acquired))
    this.#runningCount--
    this.#consumer?.request(1)
    this.#handlerEnded.notify()
  }

  /** Never rejects. */
  async #process(acquired: AcquiredRecord): Promise<void> {
    let record: QueueRecord<K, V> | undefined
    try {
      record = await this.#deserializeThroughOutage(acquired)
    } catch (error) {
      this.#acknowledge(acquired, 'release')
      if (!isDeserializerOutage(error)) this.#fail(error)
      return
    }
    // Synchronous handlers would otherwise run back to back, with no renewal between them.
    if (this.#slicer.shouldYield()) await this.#slicer.yield()
    // Another worker may have the record by now. The acknowledgement only reports the loss.
    if (acquired.isLost) return this.#acknowledge(acquired, 'release')
    if (record === undefined) return this.#acknowledge(acquired, 'reject')
    try {
      await this.#handle(record, {
        get signal() {
          return acquired.signal
        },
      })
      this.#acknowledge(acquired, 'accept')
    } catch (error) {
      this.#acknowledge(acquired, error instanceof RejectError ? 'reject' : 'release')
      const { groupId, onError } = this.#settings
      const report = (cause: unknown) => this.#cluster.report('handler', cause, groupId)
      await Promise.try(onError ?? report, error, record).catch(report)
    }
  }

  /** Retries until the lock is lost or the worker stops, because a release costs an attempt. */
  async #deserializeThroughOutage(acquired: AcquiredRecord) {
    const { signal } = this.#stopping
    const { clock, retryTimeoutMs } = this.#cluster
    for (let retries = 0; ; retries++) {
      try {
        return await this.#deserialize(acquired)
      } catch (error) {
        if (!isDeserializerOutage(error)) throw error
        if (clock.monotonic() - this.#outageReportedAtMs >= retryTimeoutMs) {
          this.#outageReportedAtMs = clock.monotonic()
          this.#cluster.report('deserialize', error, this.#settings.groupId)
        }
        await this.#cluster.backOff(retries, signal)
        if (signal.aborted || acquired.isLost) throw error
      }
    }
  }

  /** Undefined if `onDeserializationError` has handled an error. */
  async #deserialize(acquired: AcquiredRecord): Promise<QueueRecord<K, V> | undefined> {
    const { topic, partition, deliveryCount } = acquired
    const chunk = { records: [acquired.record], leaderEpoch: -1 }
    for (const step of deserializeChunks(acquired, [chunk], this.#settings)) {
      if (step instanceof Promise) await step
      else {
        const { offset, timestamp, key, value, headers, raw } = step.records[0] as BatchRecord<K, V>
        return { topic, partition, offset, timestamp, key, value, headers, raw, deliveryCount }
      }
    }
    return undefined
  }

  #acknowledge(acquired: AcquiredRecord, outcome: AcknowledgeType): void {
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
          outcome,
        }),
      (error: unknown) => this.#cluster.report('acknowledge', error, groupId),
    )
  }
}
