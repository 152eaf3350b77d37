import {
  runInSpan,
  type Span,
  type TraceContext,
  type Tracer,
  type Tracing,
} from '@naru/client/internal'
import type { RecordPosition } from '../errors.ts'
import type { InputRecord, OutputRecord } from './ports.ts'

/** What tracing needs of a `Step`. */
interface TracedStep {
  readonly position: RecordPosition | undefined
  /** Where the record was read, which may be a repartition topic. Default: `position`. */
  readonly readAt?: RecordPosition
  readonly timestamp: number
  readonly payload?: (() => Omit<InputRecord, 'offset'>) | undefined
  run(): void
}

/**
 * Gives each input record a `process` span. Operators that postpone work, such as caches, joins and
 * `mapAsync`, pass the record's position on to their later steps. The position therefore identifies
 * the trace of every step, and neither operators nor stores hold a context.
 */
export class StepTracing {
  readonly #tracing: Tracing | undefined
  readonly #spans = new WeakMap<RecordPosition, Span>()
  /** Undefined while tracing is off. */
  #tracer: Tracer | undefined
  /** The span of the input step that has begun, but has neither completed nor failed. */
  #open: Span | undefined

  constructor(tracing: Tracing | undefined) {
    this.#tracing = tracing
  }

  get isEnabled(): boolean {
    return this.#tracer !== undefined
  }

  /** Checks whether an SDK is registered. Call it before a batch of steps. */
  refresh(): void {
    this.#tracer = this.#tracing?.tracer
  }

  /** Starts the span of an input step. Returns the step to run, whose position is one object. */
  begin(step: TracedStep): TracedStep {
    if (this.#tracer === undefined) return step
    const { position, timestamp } = step
    const input = step.payload?.()
    if (position === undefined || input === undefined) return step
    this.#open = this.#tracer.startProcess({ ...input, ...(step.readAt ?? position) })
    this.#spans.set(position, this.#open)
    return { position, timestamp, payload: () => input, run: () => step.run() }
  }

  /** Runs a step with the span of its input record active. */
  run(step: TracedStep): void {
    const context = this.#contextOf(step)
    if (context === undefined) step.run()
    else context.run(() => step.run())
  }

  /** Makes an asynchronous call on behalf of `origin`, in a span of its own. */
  call<T>(origin: TracedStep, name: string, start: () => Promise<T>): Promise<T> {
    const span = this.#contextOf(origin)?.startSpan(name, { kind: 'INTERNAL', attributes: {} })
    return span === undefined ? start() : runInSpan(span, start)
  }

  /**
   * Passes the context of a step to the producer, in the headers of its output. A result that was
   * held back with the headers of another trace stays in that trace.
   */
  propagate(step: TracedStep, record: OutputRecord): OutputRecord {
    const context = this.#contextOf(step)
    if (context === undefined || this.#tracer?.parentOf(record.headers, context) !== context)
      return record
    return { ...record, headers: context.inject(record.headers) }
  }

  /** Ends the span of the current step, if that is an input step. */
  complete(): void {
    this.#open?.end()
    this.#open = undefined
  }

  /** The span of the input record has ended before a later step fails, which thus gets its own. */
  fail(step: TracedStep, error: unknown): void {
    const context = this.#contextOf(step)
    if (context !== undefined && step.position !== undefined)
      this.#open ??= this.#tracer?.startProcess({ ...step.position, headers: [] }, context)
    this.#open?.fail(error)
    this.complete()
  }

  #contextOf(step: TracedStep): TraceContext | undefined {
    if (this.#tracer === undefined) return undefined
    const { position } = step
    return position && this.#spans.get(position)
  }
}
