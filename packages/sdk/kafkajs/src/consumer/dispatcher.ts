/**
 * Runs the application's handlers for one generation of the group. The *reader* fetches ahead of
 * the handlers, so it must be *rewound* if a handler leaves messages unprocessed. A single loop
 * both polls and moves the reader, so a batch that was fetched before a seek or rewind is never
 * queued after it.
 */
import { unlessAborted } from '@naru/async'
import { sleep } from '@naru/base'
import {
  type BatchRecord,
  type ConsumedBatch,
  NaruError,
  type PartitionConsumer,
} from '@naru/client'
import type { Tracing } from '@naru/client/internal'
import { foregroundClock, systemClock } from '@naru/platform'
import { KafkaJSNonRetriableError, KafkaJSNumberOfRetriesExceeded } from '../errors.ts'
import type { Session } from '../session.ts'
import { isRebalanceError } from '../translate-error.ts'
import { Delivery, type DeliveryContext, type Halt } from './delivery.ts'
import { summaryOf } from './messages.ts'
import type { PartitionState } from './progress.ts'
import type { ConsumerSettings } from './settings.ts'

export interface DispatcherOptions
  extends Pick<DeliveryContext, 'settings' | 'controls' | 'progress'> {
  readonly session: Session
  readonly reader: PartitionConsumer
  readonly consumer: ConsumerSettings
  readonly tracing: Tracing | undefined
  /** Called when a commit shows that the generation is over. */
  onFenced(): void
  /** Called with an error that ends the run. */
  onFailed(error: unknown): void
}

/** A partition is not fetched while this many batches wait behind its handler. */
const maxQueuedBatches = 2
/** Errors that indicate a bug in the handler, which kafkajs does not retry. */
const programmingErrors = ['RangeError', 'ReferenceError', 'SyntaxError', 'TypeError']

export class Dispatcher implements DeliveryContext {
  readonly settings
  readonly controls
  readonly progress
  readonly tracing
  halt: Halt | undefined
  readonly #options: DispatcherOptions
  readonly #session: Session
  readonly #reader: PartitionConsumer
  readonly #running = new Map<PartitionState, { delivery: Delivery; done: Promise<void> }>()
  /** The partitions with queued batches, in the order in which they get a handler. */
  readonly #waiting = new Set<PartitionState>()
  readonly #halting = new AbortController()
  /** Interrupts the wait of the loop. Replaced once it has aborted. */
  #wakeup = new AbortController()
  /** Whether a pause, seek or rewind has yet to reach the reader. */
  #isReaderOutdated = true
  #fetchStartMs: number | undefined
  #loop: Promise<void> | undefined

  constructor(options: DispatcherOptions) {
    this.settings = options.settings
    this.controls = options.controls
    this.progress = options.progress
    this.tracing = options.tracing
    this.#options = options
    this.#session = options.session
    this.#reader = options.reader
  }

  /** Whether a handler has shown no progress for the stall timeout. */
  get isStalled(): boolean {
    const limitMs = systemClock.monotonic() - this.#options.consumer.stallTimeoutMs
    return this.#running.values().some(({ delivery }) => delivery.isBlockedSince(limitMs))
  }

  start(): void {
    this.controls.onChange = () => this.#updateReaderSoon()
    // Without a handler nothing is fetched, so that no message is committed unseen.
    if (this.settings.eachMessage || this.settings.eachBatch)
      this.#loop = this.#run().catch((error: unknown) => this.#fail(error))
  }

  /** Starts no more handlers. A loss takes precedence over a leave, and that over a rebalance. */
  stop(halt: Halt): void {
    if (this.halt !== 'lost' && (this.halt === undefined || halt !== 'rebalance')) this.halt = halt
    this.#halting.abort()
    this.#wake()
  }

  /** After `stop`, resolves when the last handler has ended. */
  async idle(): Promise<void> {
    await Promise.all([this.#loop, ...this.#running.values().map(({ done }) => done)])
  }

  async autoCommit({ isFinal = false } = {}): Promise<void> {
    if (!this.settings.autoCommit || this.halt === 'lost') return
    if (isFinal) this.#resolvePendingSeeks()
    try {
      await this.progress.commitResolved()
    } catch (error) {
      if (isRebalanceError(error)) this.#fence(error as Error)
      // The offsets stay uncommitted, and are part of the next commit.
      else if (error instanceof KafkaJSNumberOfRetriesExceeded)
        this.#session.logger.error(error.message)
      else this.#fail(error)
    }
  }

  rewind(state: PartitionState): void {
    state.queue = []
    state.needsRewind = true
    this.#updateReaderSoon()
  }

  /** The next owner must start at the offset of a seek that came too late for this generation. */
  #resolvePendingSeeks(): void {
    for (const state of this.progress.partitions) {
      const position = this.controls.pendingSeek(state)?.position
      if (typeof position === 'bigint') this.progress.resolve(state, position)
    }
  }

  async #run(): Promise<void> {
    while (this.halt === undefined) {
      if (this.#wakeup.signal.aborted) this.#wakeup = new AbortController()
      const { signal } = this.#wakeup
      if (this.#isReaderOutdated) {
        await this.#updateReader()
        continue
      }
      this.#startHandlers()
      if (this.#running.size < this.settings.concurrency) await this.#poll(signal)
      else await unlessAborted(new Promise(() => {}), signal)
    }
  }

  async #updateReader(): Promise<void> {
    this.#isReaderOutdated = false
    for (const state of this.progress.partitions) {
      const seek = this.controls.pendingSeek(state)
      if (seek !== undefined || state.needsRewind) {
        state.queue = []
        state.needsRewind = false
        const moved = this.#reader.seek(state, seek?.position ?? state.next)
        const offset = await unlessAborted(moved, this.#halting.signal)
        if (offset === undefined) return
        if (seek !== undefined && seek === this.controls.pendingSeek(state)) {
          this.controls.completeSeek(state)
          this.progress.resolve(state, offset)
          state.seeks++
          state.failures = 0
          await this.autoCommit()
        }
      }
      if (this.halt !== undefined) return
      this.#updatePause(state)
    }
  }

  #updatePause(state: PartitionState): void {
    if (this.controls.isPaused(state) || state.queue.length >= maxQueuedBatches)
      this.#reader.pause([state])
    else this.#reader.resume([state])
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const { emitter, logger, retry } = this.#session
    const { maxWaitMs, fetch } = this.#options.consumer
    if (this.#fetchStartMs === undefined) emitter.emit('FETCH_START', () => ({ nodeId: -1 }))
    this.#fetchStartMs ??= systemClock.monotonic()
    const startMs = this.#fetchStartMs
    let batches: ConsumedBatch[]
    try {
      const limits = { timeoutMs: Math.max(maxWaitMs, 1), maxBytes: fetch.fetchMaxBytes }
      batches = await this.#reader.poll({ ...limits, signal })
    } catch (error) {
      if (!NaruError.is(error) || !error.isRetriable) throw error
      logger.warn(`A fetch has failed, and will be repeated: ${error.message}`)
      return sleep(foregroundClock, retry.delayMs(0), signal)
    }
    if (this.halt !== undefined) return
    for (const batch of batches) this.#enqueue(batch)
    if (batches.length === 0 && signal.aborted) return
    this.#fetchStartMs = undefined
    const duration = Math.round(systemClock.monotonic() - startMs)
    emitter.emit('FETCH', () => ({ nodeId: -1, numberOfBatches: batches.length, duration }))
    if (batches.length === 0) await this.#commitIdle()
  }

  #enqueue(batch: ConsumedBatch): void {
    const state = this.progress.find(batch) as PartitionState
    if (state.needsRewind) return
    this.#waiting.add(state)
    if (state.queue.push(batch) >= maxQueuedBatches) this.#updatePause(state)
  }

  /** Commits past transaction markers, and repeats a commit that has failed. */
  async #commitIdle(): Promise<void> {
    if (this.#isReaderOutdated) return
    const idle = this.progress.partitions.filter(
      (state) => state.queue.length === 0 && !this.#running.has(state),
    )
    for (const state of idle) {
      const position = this.#reader.position(state)
      const { next } = state
      if (position < next) state.handled = undefined
      if (position !== next) this.progress.resolve(state, position)
      if (position > next) this.#emitEmptyBatch(state, next)
    }
    if (idle.some(({ isDirty }) => isDirty)) await this.autoCommit()
  }

  /** Applications detect the end of a log by these events, even if no message is there. */
  #emitEmptyBatch({ topic, partition, next }: PartitionState, first: bigint): void {
    const { emitter } = this.#session
    const batch = { topic, partition, records: [], nextOffset: next }
    const summary = summaryOf(batch, this.#reader.endOffset(batch) ?? next, first)
    emitter.emit('START_BATCH_PROCESS', () => summary)
    emitter.emit('END_BATCH_PROCESS', () => ({ ...summary, duration: 0 }))
  }

  #startHandlers(): void {
    for (const state of this.#waiting) {
      // A handler runs synchronously up to its first await, and may have called `seek` or `stop`.
      if (this.#running.size >= this.settings.concurrency || this.#wakeup.signal.aborted) return
      if (this.#running.has(state) || this.controls.isPaused(state)) continue
      const batch = state.queue.shift()
      this.#waiting.delete(state)
      if (batch === undefined) continue
      if (state.queue.length === maxQueuedBatches - 1) this.#updatePause(state)
      const delivery = new Delivery(this, state, batch)
      const done = this.#handle(state, batch, delivery).finally(() => {
        this.#running.delete(state)
        if (state.queue.length > 0) this.#waiting.add(state)
        this.#wake()
      })
      this.#running.set(state, { delivery, done })
    }
  }

  async #handle(state: PartitionState, batch: ConsumedBatch, delivery: Delivery): Promise<void> {
    const { emitter } = this.#session
    const endOffset = this.#reader.endOffset(state) ?? batch.nextOffset
    const start = {
      offset: (batch.records[0] as BatchRecord).offset,
      timeMs: systemClock.monotonic(),
    }
    state.handled = { nextOffset: batch.nextOffset, leaderEpoch: batch.leaderEpoch }
    // After a gap, `next` is still before it. A rewind to there would report the gap again.
    if (state.next !== start.offset) this.progress.resolve(state, start.offset)
    emitter.emit('START_BATCH_PROCESS', () => summaryOf(batch, endOffset))
    try {
      await delivery.run(endOffset)
    } catch (error) {
      if (state.next !== start.offset) state.failures = 0
      await this.autoCommit()
      return this.#retryLater(state, error)
    }
    state.failures = 0
    const duration = Math.round(systemClock.monotonic() - start.timeMs)
    emitter.emit('END_BATCH_PROCESS', () => ({ ...summaryOf(batch, endOffset), duration }))
    await this.autoCommit()
  }

  /** Waits before a failed message is delivered again, or ends the run. */
  async #retryLater(state: PartitionState, thrown: unknown): Promise<void> {
    const { logger, retry } = this.#session
    if (isRebalanceError(thrown)) {
      if (this.halt === undefined) this.#fence(thrown as Error)
      return
    }
    const error: Error & { retriable?: boolean } =
      typeof Object(thrown).message === 'string' ? (thrown as Error) : new Error(String(thrown))
    const { topic, partition, next } = state
    const handler = this.settings.eachMessage ? 'eachMessage' : 'eachBatch'
    const fields = {
      topic,
      partition,
      offset: String(next),
      error: error.message,
      stack: error.stack,
    }
    logger.error(`${handler} has failed`, fields)
    if (error.retriable === false || programmingErrors.includes(error.name))
      return this.#fail(new KafkaJSNonRetriableError(error, { cause: error }))
    // A handler that pauses and throws has chosen when to try again.
    if (this.halt !== undefined || this.controls.isPaused(state)) return
    if (state.failures >= retry.retries) return this.#fail(retry.exhausted(error))
    await sleep(foregroundClock, retry.delayMs(state.failures++), this.#halting.signal)
  }

  #fence({ message }: Error): void {
    this.#session.logger.warn(`The consumer must rejoin its group: ${message}`)
    this.stop('lost')
    this.#options.onFenced()
  }

  #fail(error: unknown): void {
    this.stop('leave')
    this.#options.onFailed(error)
  }

  #updateReaderSoon(): void {
    this.#isReaderOutdated = true
    this.#wake()
  }

  #wake(): void {
    // The default reason would capture a stack trace.
    this.#wakeup.abort(null)
  }
}
