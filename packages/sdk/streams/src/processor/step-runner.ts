import { isAssertionFailure } from '@naru/base'
import { GapError, type Serializer } from '@naru/client'
import {
  type ProcessingStage,
  type RecordPosition,
  RejectedWriteError,
  StateStoreError,
  StepError,
} from '../errors.ts'
import type { Binary } from '../state/binary.ts'
import type { Journal } from '../state/codec.ts'
import type { OutputRow } from './block-writer.ts'
import { deadLetterOf, fitted } from './dead-letter.ts'
import type { InputRecord, OutputRecord, TaskMetrics, TaskOptions } from './ports.ts'
import { StepTracing } from './step-tracing.ts'

/** Stops a serde that never becomes synchronous. Each schema costs one attempt. */
const maxAttempts = 1000
/** The results that operators may produce in one step. Each further one is a step of its own. */
const maxFanOut = 1000
const noHeaders = Object.freeze([])

const isRow = (record: OutputRecord): record is OutputRow => 'writer' in record

/** An atomic unit of work: an input record, a punctuation, or one result released from state. */
export interface Step {
  /** The input record that caused the step. Without one, a failure always stops the task. */
  readonly position: RecordPosition | undefined
  readonly timestamp: number
  /** For an input record, how far it advances event time, or -1. Default: to its timestamp. */
  readonly time?: number
  /** What goes to the dead-letter topic on failure. */
  readonly payload?: (() => Omit<InputRecord, 'offset'>) | undefined
  /** Whether `payload` is a result that the step releases from state, rather than its input. */
  readonly isResult?: boolean | undefined
  /** The input record's key or value, if `serde` has read `data` from it, and that is unchanged. */
  bytesOf?(data: unknown, serde: Serializer<unknown>): Buffer | null
  run(): void
}

/** Attributes a failure to a serde, or to the input, rather than to an operator. */
export class SerdeFailure extends Error {
  readonly stage: ProcessingStage

  constructor(stage: ProcessingStage, cause: unknown) {
    super(`Failed to ${stage}: ${cause}`, { cause })
    this.stage = stage
  }
}

/**
 * Runs steps one at a time. A step's output is staged and its state changes are journaled, so it
 * takes effect entirely or not at all. That keeps a failed record out of the state, and lets
 * synchronous code use a store whose serde must first fetch a schema: roll back, wait, run again.
 */
export class StepRunner implements Journal {
  readonly metrics: TaskMetrics = {
    processedRecords: 0,
    lateRecords: 0,
    droppedRecords: 0,
    failedRecords: 0,
  }
  /** The step whose `run` is on the stack. */
  current: Step | undefined
  /** Called when a step has been rolled back, before it is skipped or stops the task. */
  onFailure: ((step: Step, isSkipped: boolean) => void) | undefined
  readonly tracing: StepTracing
  readonly #options: TaskOptions
  readonly #wake: () => void
  readonly #undo: (() => void)[] = []
  readonly #output: (OutputRecord | Promise<OutputRecord>)[] = []
  readonly #deferred: Iterator<Step>[] = []
  /** A stack, so that deferred work runs depth-first like `forward`. */
  readonly #agenda: Iterator<Step>[] = []
  #hasAsyncOutput = false
  #isSkippable = true
  #fanOut = 0
  #retryAfter: Promise<unknown> | undefined
  #isWaiting = false
  #resume: (() => void) | undefined

  constructor(options: TaskOptions, wake: () => void) {
    this.tracing = new StepTracing(options.tracing)
    this.#options = options
    this.#wake = wake
  }

  get isWaiting(): boolean {
    return this.#isWaiting
  }

  /** Whether the error policy may continue after a failure. */
  get maySkip(): boolean {
    return this.#options.onError !== undefined || this.#options.deadLetterTopic !== undefined
  }

  /** Makes any failure of the current step stop the task, because later steps rely on it. */
  forbidSkipping(): void {
    this.#isSkippable = false
  }

  checkLogged(topic: string, key: Binary, value: Binary | null, timestamp: number): void {
    if (this.current === undefined) return
    const record = { topic, key, value, timestamp, headers: noHeaders }
    const reason = this.#options.collector.rejectionOf?.(record)
    if (reason !== undefined) throw new RejectedWriteError(reason)
  }

  onRollback(undo: () => void): void {
    if (this.current !== undefined) this.#undo.push(undo)
  }

  retryAfter(promise: Promise<unknown>): never {
    // Recorded here because user code may catch the exception.
    this.#retryAfter ??= promise
    promise.catch(() => {})
    throw new Error('A serde is not ready. Use stores only in init, process or a punctuator')
  }

  send(record: OutputRecord | Promise<OutputRecord>): void {
    this.#output.push(record)
    if (!(record instanceof Promise)) return
    this.#hasAsyncOutput = true
    // After a rollback nothing awaits the record, so its rejection must not go unhandled.
    record.catch(() => {})
  }

  /**
   * Runs `steps` after the current step, if it succeeds, and before any other input or commit. The
   * iterator itself advances between steps: it is never rolled back and must not call serdes.
   * Work that grows with the state must use `NodeContext.resumable`, which a commit can interrupt.
   */
  defer(steps: Iterable<Step>): void {
    const target = this.current === undefined ? this.#agenda : this.#deferred
    target.push(steps[Symbol.iterator]())
  }

  count(metric: 'lateRecords' | 'droppedRecords', count = 1): void {
    this.metrics[metric] += count
    this.onRollback(() => {
      this.metrics[metric] -= count
    })
  }

  /** Whether `fanOut` would defer all of its items. */
  get isSaturated(): boolean {
    return this.#fanOut >= maxFanOut
  }

  /** Counts a result of the current step. Returns false instead if the step is saturated. */
  admitResult(): boolean {
    return this.#fanOut++ < maxFanOut
  }

  /**
   * Calls `run` for each item, in order. Once the current step is saturated, the rest is deferred,
   * so that the task can yield and the producer's backpressure applies. A failure then takes back
   * only its own item.
   */
  fanOut<T>(items: Iterable<T>, run: (item: T) => void): void {
    const iterator = items[Symbol.iterator]()
    while (!this.isSaturated) {
      const next = iterator.next()
      if (next.done) return
      this.#fanOut++
      run(next.value)
    }
    this.defer(continuations(this.current as Step, iterator, run))
  }

  /** Continues suspended or deferred work. Returns false if there is none. */
  advance(): boolean {
    const resume = this.#resume
    if (resume !== undefined) {
      this.#resume = undefined
      resume()
      return true
    }
    while (this.#agenda.length > 0) {
      const next = (this.#agenda.at(-1) as Iterator<Step>).next()
      if (!next.done) {
        this.run(next.value)
        return true
      }
      this.#agenda.pop()
    }
    return false
  }

  run(step: Step, attempt = 1): void {
    let failure: { cause: unknown } | undefined
    this.current = step
    this.#isSkippable = true
    this.#fanOut = 0
    try {
      this.tracing.run(step)
    } catch (cause) {
      failure = { cause }
    }
    this.current = undefined
    if (this.#retryAfter !== undefined) this.#retry(step, this.#retryAfter, attempt)
    else if (failure !== undefined) this.#fail(step, failure.cause)
    else if (this.#hasAsyncOutput) this.#awaitOutput(step)
    else this.#finish(step, this.#output as OutputRecord[])
  }

  #awaitOutput(step: Step): void {
    this.#wait(step, Promise.all(this.#output), (output) => this.#finish(step, output))
  }

  #retry(step: Step, promise: Promise<unknown>, attempt: number): void {
    this.#retryAfter = undefined
    this.#rollBack()
    if (attempt === maxAttempts) {
      throw new StateStoreError(
        `A store's serde may return a promise only on a cache miss, got ${attempt} in a row`,
      )
    }
    this.#wait(step, promise, () => this.run(step, attempt + 1))
  }

  /** The continuation runs in `advance`, so that output is sent only when the caller expects it. */
  #wait<T>(step: Step, promise: Promise<T>, proceed: (value: T) => void): void {
    const settle = (resume: () => void) => {
      this.#isWaiting = false
      this.#resume = resume
      this.#wake()
    }
    this.#isWaiting = true
    promise.then(
      (value) => settle(() => proceed(value)),
      (cause) => settle(() => this.#fail(step, cause)),
    )
  }

  /**
   * Sends the output of a step, after checking it against the limits of its topics. The broker's
   * own rejection would arrive after later steps, when this one can no longer be rolled back.
   */
  #finish(step: Step, staged: readonly OutputRecord[]): void {
    const output = this.tracing.isEnabled
      ? staged.map((record) => this.tracing.propagate(step, record))
      : staged
    const { collector } = this.#options
    for (const record of output) {
      const reason = isRow(record)
        ? record.writer.rejectionOf(record)
        : collector.rejectionOf?.(record)
      if (reason === undefined) continue
      this.#fail(step, new RejectedWriteError(reason))
      return
    }
    for (const record of output) {
      if (isRow(record)) record.writer.add(record)
      else collector.send(record)
    }
    while (this.#deferred.length > 0) this.#agenda.push(this.#deferred.pop() as Iterator<Step>)
    this.tracing.complete()
    this.#reset()
  }

  #reset(): void {
    // Unlike `length = 0`, popping keeps the capacity for the next step.
    while (this.#output.length > 0) void this.#output.pop()
    while (this.#undo.length > 0) this.#undo.pop()
    this.#hasAsyncOutput = false
  }

  #rollBack(): void {
    while (this.#undo.length > 0) this.#undo.pop()?.()
    this.#deferred.length = 0
    this.#reset()
  }

  #fail(step: Step, thrown: unknown): void {
    this.#rollBack()
    this.tracing.fail(step, thrown instanceof SerdeFailure ? thrown.cause : thrown)
    const isFatal = thrown instanceof StateStoreError || isAssertionFailure(thrown)
    if (isFatal || !step.position || !step.payload) throw thrown
    const error = errorOf(thrown, step.position)
    error.isSkippable = this.#isSkippable
    if (step.isResult) error.result = step.payload()
    if (!this.#isSkippable && this.maySkip)
      error.message += '. Skipping it would corrupt the aggregate of a table'
    const { deadLetterTopic, onError, collector, clock } = this.#options
    const continues =
      this.#isSkippable && (onError ? onError(error) === 'continue' : deadLetterTopic !== undefined)
    this.onFailure?.(step, continues)
    if (!continues && error.stage === 'read' && error.cause instanceof GapError)
      error.message += `. To continue at offset ${error.cause.nextOffset}, skip failed records or reset the group's offset`
    if (!continues) throw error
    this.metrics.failedRecords++
    if (deadLetterTopic === undefined) return
    const now = clock.now()
    const deadLetter = deadLetterOf(deadLetterTopic, step.payload(), error, now)
    collector.send(fitted(this.tracing.propagate(step, deadLetter), collector, now))
  }
}

/** A step that continues the work of `step`, and has the same dead letter. */
export function continuationOf(step: Step, run: () => void): Step {
  return {
    position: step.position,
    timestamp: step.timestamp,
    payload: step.payload?.bind(step),
    isResult: step.isResult,
    run,
  }
}

/**
 * Yields a step for each item. The iterator may be user code that throws, so it advances inside the
 * step, where the error policy applies.
 */
function* continuations<T>(step: Step, iterator: Iterator<T>, run: (item: T) => void) {
  for (let hasMore = true; hasMore;) {
    let next: IteratorResult<T> | undefined
    hasMore = false
    yield continuationOf(step, () => {
      next ??= iterator.next()
      hasMore = !next.done
      if (!next.done) run(next.value)
    })
  }
}

function errorOf(thrown: unknown, position: RecordPosition): StepError {
  if (thrown instanceof SerdeFailure) return new StepError(thrown.stage, position, thrown.cause)
  const stage = thrown instanceof RejectedWriteError ? 'write' : 'process'
  return new StepError(stage, position, thrown)
}

/** Rejects the result of an async callback, whose work would escape ordering and commits. */
export function checkSynchronous<T>(result: T): T {
  if (!(result instanceof Promise)) return result
  result.catch(() => {})
  throw new TypeError('The callback must be synchronous, got a promise. Use mapAsync instead')
}
