import { min } from '@naru/base'
import type { BatchRecord, ConsumedBatch } from '@naru/client'
import type { Tracing } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { systemClock } from '@naru/platform'
import { protocolError } from '../translate-error.ts'
import type {
  EachBatchHandler,
  EachBatchPayload,
  EachMessageHandler,
  EachMessagePayload,
} from '../types/index.ts'
import { int64Of, offsetsToCommit } from '../validation.ts'
import type { Controls } from './controls.ts'
import { batchOf, messageOf } from './messages.ts'
import type { PartitionState, Progress } from './progress.ts'
import type { RunSettings } from './settings.ts'

/** Why a generation delivers no more messages. After `lost`, others may own its partitions. */
export type Halt = 'rebalance' | 'leave' | 'lost'

/** What the deliveries of one generation share. */
export interface DeliveryContext {
  readonly settings: RunSettings
  readonly controls: Controls
  readonly progress: Progress
  readonly tracing: Tracing | undefined
  readonly halt: Halt | undefined
  /** Commits the resolved offsets if `autoCommit` is on. Never rejects. */
  autoCommit(): Promise<void>
  /** Discards what was fetched after `state.next`. */
  rewind(state: PartitionState): void
}

/** Handlers that never wait for I/O would otherwise keep heartbeats from being sent. */
const maxTurnMs = 100

/**
 * Passes one batch to the application's `eachMessage` or `eachBatch` handler. The batch becomes
 * *stale* after a seek or the loss of its partition, and then resolves no more messages.
 */
export class Delivery {
  readonly #context: DeliveryContext
  readonly #state: PartitionState
  readonly #batch: ConsumedBatch
  readonly #seeks: number
  /** The offset after the last message. Transaction markers may lie between it and the next. */
  readonly #end: bigint
  #lastProgressMs = systemClock.monotonic()
  #lastYieldMs = this.#lastProgressMs
  #hasEnded = false

  constructor(context: DeliveryContext, state: PartitionState, batch: ConsumedBatch) {
    this.#context = context
    this.#state = state
    this.#batch = batch
    this.#seeks = state.seeks
    this.#end = (batch.records.at(-1) as BatchRecord).offset + 1n
  }

  /** Rejects with the handler's error. What is not resolved by then is fetched again. */
  async run(endOffset: bigint): Promise<void> {
    const { eachMessage, eachBatch } = this.#context.settings
    try {
      if (eachMessage) await this.#eachMessage(eachMessage)
      else if (eachBatch) await this.#eachBatch(eachBatch, endOffset)
    } finally {
      this.#hasEnded = true
      if (!this.#isStale() && this.#state.next !== this.#batch.nextOffset)
        this.#context.rewind(this.#state)
    }
  }

  /** Whether the handler is running, and has shown no progress since `timeMs`. */
  isBlockedSince(timeMs: number): boolean {
    return !this.#hasEnded && this.#lastProgressMs < timeMs
  }

  async #eachMessage(handle: EachMessageHandler): Promise<void> {
    const context = this.#context
    const { settings, controls, progress } = context
    const { topic, partition, records } = this.#batch
    const tracer = context.tracing?.tracer
    // Outside the loop, where a closure would cost an allocation even without a tracer.
    const traced =
      tracer &&
      ((record: BatchRecord, payload: EachMessagePayload) =>
        tracer.process({ ...record, topic, partition }, () => handle(payload)))
    const heartbeat = this.#heartbeat
    const pause = this.#pause
    for (let index = 0; index < records.length; index++) {
      const record = records[index] as BatchRecord
      if (context.halt !== undefined || controls.isPaused(this.#state) || this.#isStale()) return
      const payload = { topic, partition, message: messageOf(record), heartbeat, pause }
      await (traced === undefined ? handle(payload) : traced(record, payload))
      this.#resolve(record.offset + 1n, 1)
      const nowMs = this.#markProgress()
      if (settings.autoCommit && progress.isCommitDue(settings, nowMs)) await context.autoCommit()
      if (nowMs - this.#lastYieldMs > maxTurnMs) await this.#yield()
    }
  }

  async #eachBatch(handle: EachBatchHandler, endOffset: bigint): Promise<void> {
    const context = this.#context
    const { settings, progress } = context
    let hasSeenStop = false
    const payload: EachBatchPayload = {
      batch: batchOf(this.#batch, endOffset),
      resolveOffset: this.#resolveOffset,
      heartbeat: this.#heartbeat,
      pause: this.#pause,
      commitOffsetsIfNecessary: async (offsets) => {
        if (offsets) await progress.commit(offsetsToCommit(offsets))
        else if (progress.isCommitDue(settings, this.#markProgress()))
          await progress.commitResolved()
      },
      uncommittedOffsets: () => progress.uncommitted(),
      isRunning: () => {
        hasSeenStop ||= context.halt === 'leave'
        return !hasSeenStop
      },
      isStale: this.#isStale,
    }
    await (context.tracing?.tracer?.process(this.#batch, () => handle(payload)) ?? handle(payload))
    // A handler that has seen the stop may have returned in the middle of its batch.
    if (settings.autoResolves && !hasSeenStop) this.#resolve(this.#end, 0)
  }

  readonly #isStale = (): boolean =>
    this.#context.halt === 'lost' ||
    this.#state.seeks !== this.#seeks ||
    this.#context.controls.pendingSeek(this.#state) !== undefined

  readonly #resolveOffset = (offset: string): void => {
    // An offset beyond the batch would skip messages that the handler has not seen.
    const next = min(int64Of('offset', offset, -1n) + 1n, this.#batch.nextOffset)
    const count = Number(next - this.#state.next)
    // A call after the handler has returned must not undo the progress of later batches.
    if (this.#hasEnded && count <= 0) return
    this.#markProgress()
    this.#resolve(next, Math.max(count, 0))
    if (this.#hasEnded && !this.#isStale()) this.#context.rewind(this.#state)
  }

  readonly #heartbeat = async (): Promise<void> => {
    if (this.#markProgress() - this.#lastYieldMs > maxTurnMs) await this.#yield()
    const { halt } = this.#context
    if (!this.#hasEnded && (halt === 'rebalance' || halt === 'lost'))
      throw protocolError(kafkaErrors.REBALANCE_IN_PROGRESS)
  }

  readonly #pause = (): (() => void) => {
    const { topic, partition } = this.#batch
    const selection = [{ topic, partitions: [partition] }]
    this.#context.controls.setPaused(selection, true)
    return () => this.#context.controls.setPaused(selection, false)
  }

  #resolve(next: bigint, count: number): void {
    if (this.#isStale()) return
    const offset = next === this.#end ? this.#batch.nextOffset : next
    this.#context.progress.resolve(this.#state, offset, count)
  }

  #markProgress(): number {
    this.#lastProgressMs = systemClock.monotonic()
    return this.#lastProgressMs
  }

  async #yield(): Promise<void> {
    await new Promise<void>((resolve) => systemClock.setImmediate(resolve))
    this.#lastYieldMs = systemClock.monotonic()
  }
}
