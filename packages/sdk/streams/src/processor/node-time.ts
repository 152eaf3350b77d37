/**
 * Computes the event time of each node inside a task (docs/internals/WATERMARKS.md).
 *
 * A node has the time of its slowest input partition. But an operator before it, such as a cache,
 * may still have older records to pass on, and these must not find their windows closed. Such an
 * operator sets a *bound*, which the time of later nodes cannot pass. So does an unfinished job
 * (pending-work.ts). Other operators *delay* records by design, as an outer join does until its
 * window closes. The watermark of a node is its time minus the sum of those delays.
 */
import type { RecordPosition } from '../errors.ts'
import type { Journal } from '../state/codec.ts'
import type { StateStore } from '../state/state-store.ts'
import { type FutureLimit, TimeGate } from './future-limit.ts'
import type { Input } from './input.ts'
import type { Step } from './step-runner.ts'
import { Watermark } from './watermarks.ts'

/** The time at which an operator received the oldest record that it has yet to pass on. */
export interface TimeBound {
  (): number
  /** Tells an operator that has restarted that it had passed on everything before `time`. */
  resumeAt?(time: number): void
}

/** The event time that has reached a node: that of its slowest input, or of a bound before it. */
export class NodeTime {
  readonly inputs: readonly Input[]
  readonly delayMs: number
  /** The bounds upstream of the node. */
  readonly #bounds: readonly TimeBound[]
  /** The bounds that apply to the node's children. */
  readonly #outputBounds: TimeBound[]
  /** The bounds of the unfinished jobs of this node and of the nodes upstream. */
  readonly #jobBounds: TimeBound[]

  constructor(inputs: readonly Input[], parents: readonly NodeTime[], delayMs: number) {
    this.inputs = inputs
    this.delayMs = delayMs
    this.#bounds = [...new Set(parents.flatMap((parent) => parent.#outputBounds))]
    this.#outputBounds = [...this.#bounds]
    this.#jobBounds = [...new Set(parents.flatMap((parent) => parent.#jobBounds))]
  }

  get time(): number {
    return this.timeWithout(undefined)
  }

  /** The node's time without the job bound `own`. A new job in that queue starts at this time. */
  timeWithout(own: TimeBound | undefined): number {
    let time = this.inputs.length === 0 ? -1 : Infinity
    for (const input of this.inputs) time = Math.min(time, input.time)
    return this.#bounded(time, own)
  }

  /**
   * The time by which a downstream task orders this node's records among its other inputs. It
   * follows the fastest input, so it is ahead of `time` while another input is idle.
   */
  get mergeTime(): number {
    let time = this.time
    for (const input of this.inputs) time = Math.max(time, input.mergeTime)
    return this.#bounded(time, undefined)
  }

  /** No record that is in order has an earlier timestamp. */
  get watermark(): number {
    return this.time - this.delayMs
  }

  addBound(bound: TimeBound): void {
    // A node has no inputs if its topics have too few partitions for this task. Its time then never
    // advances, so its bound would stop any node that merges it with another stream.
    if (this.inputs.length > 0) this.#outputBounds.push(bound)
  }

  /** Unlike `addBound`, this applies to the node itself too. */
  addJobBound(bound: TimeBound): void {
    if (!this.#jobBounds.includes(bound)) this.#jobBounds.push(bound)
  }

  /** After a restart, restores a time that the node had reached. */
  resumeAt(time: number): void {
    for (const input of this.inputs) input.time = Math.max(input.time, time)
    for (const bound of this.#bounds) bound.resumeAt?.(time)
  }

  #bounded(reached: number, own: TimeBound | undefined): number {
    let time = reached
    for (const bound of this.#bounds) time = Math.min(time, bound())
    for (const bound of this.#jobBounds) if (bound !== own) time = Math.min(time, bound())
    return time
  }
}

/**
 * The time by which an operator closes its windows. That is the watermark of its node or, without
 * one, the highest timestamp that it has seen, as in Kafka Streams.
 */
export class OperatorTime {
  readonly #watermark: Watermark
  readonly #node: NodeTime | undefined
  /** The time up to which the operator has emitted all that has become due. */
  readonly #released: Watermark
  #release: ((position: Step['position'], before: number) => void) | undefined
  readonly #bound: TimeBound = () => this.#released.time + (this.#node?.delayMs ?? 0)
  readonly #limit: FutureLimit
  readonly #gate: TimeGate
  #tickedAt = -1

  constructor(
    watermark: Watermark,
    node: NodeTime | undefined,
    journal: Journal,
    limit: FutureLimit,
  ) {
    this.#limit = limit
    this.#gate = new TimeGate(limit)
    this.#watermark = watermark
    this.#node = node
    this.#released = new Watermark(journal)
    this.#bound.resumeAt = (time) => this.markReleased(time - (node?.delayMs ?? 0))
  }

  get now(): number {
    return this.#watermark.time
  }

  /** Advances for a record, and returns the resulting time. */
  observe(timestamp: number): number {
    return this.#watermark.advance(this.#node?.watermark ?? this.#gate.admit(timestamp))
  }

  /** Advances to the time that an entry of the operator's store proves to have passed. */
  recover(timestamp: number): void {
    if (this.#limit.isEarly(timestamp)) return
    this.#watermark.advance(timestamp - (this.#node?.delayMs ?? 0))
  }

  /**
   * Measures the retention of a store from the operator's time. By default it is measured from the
   * store's latest entry, which could expire earlier windows that are still open.
   */
  retain(store: StateStore): void {
    const node = this.#node
    if (node !== undefined || this.#limit.maxMs < Infinity)
      store.retentionTime = () => this.now + (node?.delayMs ?? 0)
  }

  /**
   * Makes the operator hold back time until it reports with `markReleased`. `release` runs in a
   * step when time has advanced without a record. Each node of the operator calls this.
   */
  holdResults(
    node: NodeTime | undefined,
    release: (position: Step['position'], before: number) => void,
  ): void {
    this.#release ??= release
    node?.addBound(this.#bound)
  }

  /** Reports that the results that were due before `time` have been emitted. */
  markReleased(time: number): void {
    if (this.#node !== undefined) this.#released.advance(Math.min(time, this.now))
  }

  /**
   * The step that brings the operator up to the watermark of its node, if it is behind.
   * @param last The last record that the task has taken since it started.
   */
  tick(partition: number, last: Step | undefined): Step | undefined {
    const node = this.#node
    const timestamp = Math.max(this.now, node?.watermark ?? -1)
    const input = node?.inputs[0]
    if (input === undefined || timestamp <= this.#tickedAt) return undefined
    this.#tickedAt = timestamp
    // A result that fails is attributed to the last record that was read.
    const offset = (input.nextOffset || 1n) - 1n
    const position: RecordPosition = last?.position ?? { topic: input.topic, partition, offset }
    const run = () => {
      const before = this.now
      this.#watermark.advance(timestamp)
      this.#release?.(position, before)
    }
    return { position, timestamp, run }
  }
}
