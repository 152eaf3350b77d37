/**
 * Aggregates records before they are repartitioned (docs/internals/PANES.md). A pane is a span of
 * time in which no window starts or ends, so all of its records belong to the same windows (Li et
 * al., "No Pane, No Gain", SIGMOD Record, 2005). Without windows, all time is one pane.
 */
import type { Serde } from '@naru/client'
import type { NodeContext } from '../processor/node-context.ts'
import { continuationOf, type Step } from '../processor/step-runner.ts'
import type { UpdateBuffer } from '../processor/task-scope.ts'
import type { Binary } from '../state/binary.ts'
import type { Codec } from '../state/codec.ts'
import type { Processor, StreamRecord } from '../topology/processor-api.ts'
import { KStream } from './fluent.ts'
import { flow, type Operator, passThrough } from './graph-builder.ts'
import { apply } from './stateless.ts'
import { PartialAggregate } from './window-aggregators.ts'

/** The estimated heap that all tasks of one operator may use together. */
const maxBufferedBytes = 8 << 20
/** The estimated heap cost of a group, without its key and aggregate. */
const groupOverheadBytes = 256
/** A longer key might fit in a record of the topic, but not together with an aggregate. */
const maxKeyBytes = 1024
/** Bounds the search for the panes that are due. */
const maxPanes = 256
const noHeaders = Object.freeze([])

interface PaneWindows {
  readonly sizeMs: number
  readonly advanceMs: number
  readonly graceMs?: number | undefined
}

export interface PaneOptions<K = unknown, V = unknown, A = unknown> {
  /** The name of the repartitioning that follows. */
  readonly name: string
  /** The windows of the aggregation after the repartitioning, if it has any. */
  readonly windows: PaneWindows | undefined
  /** Whether that aggregation emits on close. Otherwise it must emit through its cache. */
  readonly isFinal: boolean
  /** Whether the topic for late records may get a partial aggregate in place of its records. */
  readonly combinesLateRecords?: boolean | undefined
  readonly keySerde: Serde<K>
  /** The estimated heap cost of an aggregate, which must not grow with its records. */
  readonly aggregateBytes: number
  initial(): A
  /** Must not mutate `aggregate`, nor depend on the order of the records. */
  add(key: K, value: V, aggregate: A): A
}

/** The buffered records of one key in one pane. */
interface Group {
  aggregate: unknown
  count: number
  /** The highest timestamp of the records. */
  timestamp: number
  /** The position of the first record. */
  readonly position: Step['position']
}

interface Pane {
  /** The watermark at which the first window that contains the pane closes. */
  readonly closesAt: number
  readonly groups: Map<Binary, Group>
}

const allTime = { start: 0, closesAt: Infinity }

function paneAt(timestamp: number, { sizeMs, advanceMs, graceMs = 0 }: PaneWindows) {
  const lastStart = Math.floor(timestamp / advanceMs) * advanceMs
  const lastEnd = Math.floor((timestamp - sizeMs) / advanceMs) * advanceMs + sizeMs
  return { start: Math.max(lastStart, lastEnd), closesAt: lastEnd + advanceMs + graceMs }
}

/**
 * The panes of one task. A commit drains them, so they need no store.
 *
 * The event time that goes downstream stays just below the close of any window with a buffered
 * pane. Suppose that the buffer has the keys `a` and `b` for the window [0, 10) when time reaches
 * 10. If `a` were sent with that time, the next task would close the window, and drop both as late.
 */
class PaneBuffer implements Processor, UpdateBuffer {
  readonly #context: NodeContext
  readonly #options: PaneOptions
  readonly #usage: { bytes: number }
  readonly #topic: string
  readonly #keys: Codec<unknown>
  /** By their start. */
  readonly #panes = new Map<number, Pane>()
  /** The lowest `closesAt` of the panes. */
  #dueAt = Infinity

  constructor(context: NodeContext, options: PaneOptions, usage: { bytes: number }) {
    this.#context = context
    this.#options = options
    this.#usage = usage
    this.#topic = `${context.applicationId}-${options.name}-repartition`
    this.#keys = context.codec(options.keySerde, `${options.name}-repartition`, 'key')
    context.task.updateBuffers.push(this)
    const { time } = context
    time?.addBound(() => this.#dueAt + time.delayMs - 1)
  }

  get isEmpty(): boolean {
    return this.#panes.size === 0
  }

  process(record: StreamRecord): void {
    const context = this.#context
    const { runner } = context.task
    const { watermark = -1 } = context
    const isBuffered = this.#tryAdd(record, watermark)
    const isFull = this.#usage.bytes > maxBufferedBytes || this.#panes.size > maxPanes
    const isDue = watermark >= this.#dueAt
    if (isFull || isDue) runner.defer(this.drain(isFull ? Infinity : watermark))
    if (isBuffered) return
    // The due panes go first, which lets the downstream time advance. Sent before them, a late
    // record would still find its window open, so the result would depend on when commits happen.
    if (isDue) runner.defer([continuationOf(context.currentStep(), () => context.emit(record))])
    else context.emit(record)
  }

  /**
   * Emits the panes that are due at `watermark`, the earliest first. The steps have no dead letter,
   * so a failure stops the task rather than skip many records as one.
   */
  *drain(watermark = Infinity): Iterable<Step> {
    for (const [start, { closesAt, groups }] of [...this.#panes].sort(([a], [b]) => a - b)) {
      this.#dueAt = closesAt
      if (closesAt > watermark) return
      for (const [id, { aggregate, count, timestamp, position }] of groups) {
        const value = new PartialAggregate(aggregate, count)
        const run = () =>
          this.#context.emit({ key: this.#keys.decode(id), value, timestamp, headers: noHeaders })
        yield { position, timestamp, run }
      }
      this.#delete(start)
    }
    this.#dueAt = Infinity
  }

  close(): void {
    for (const start of this.#panes.keys()) this.#delete(start)
  }

  /** Returns false for a record that must travel alone, such as one that is late for a window. */
  #tryAdd(record: StreamRecord, watermark: number): boolean {
    const { key, timestamp } = record
    const { windows, isFinal } = this.#options
    // An update must carry the headers of its record, such as a trace context. A pane has none.
    if (!isFinal && record.headers.length > 0) return false
    const { start, closesAt } = windows ? paneAt(timestamp, windows) : allTime
    if (key === null || closesAt <= watermark) return false
    const id = this.#keys.encode(key)
    if (this.#mayBeRejected(id, timestamp)) return false
    const { groups } = this.#panes.get(start) ?? this.#addPane(start, closesAt)
    this.#accumulate(groups.get(id) ?? this.#addGroup(groups, id), record)
    return true
  }

  /**
   * Whether the repartition topic might reject the record. Such a record is sent alone, so that the
   * error policy can skip it without losing the other records of its pane.
   */
  #mayBeRejected(key: Binary, timestamp: number): boolean {
    const { collector } = this.#context.task.options
    const record = { topic: this.#topic, key, value: null, timestamp, headers: noHeaders }
    return key.length > maxKeyBytes || collector.rejectionOf?.(record) !== undefined
  }

  /** A rollback leaves the pane empty, which only holds time until the pane is drained. */
  #addPane(start: number, closesAt: number): Pane {
    const pane = { closesAt, groups: new Map() }
    this.#panes.set(start, pane)
    this.#dueAt = Math.min(this.#dueAt, closesAt)
    return pane
  }

  #addGroup(groups: Pane['groups'], id: Binary): Group {
    const position = this.#context.recordMetadata
    const group = { aggregate: this.#options.initial(), count: 0, timestamp: -1, position }
    groups.set(id, group)
    this.#usage.bytes += this.#bytesOf(id)
    this.#context.task.runner.onRollback(() => {
      groups.delete(id)
      this.#usage.bytes -= this.#bytesOf(id)
    })
    return group
  }

  #accumulate(group: Group, record: StreamRecord): void {
    const { aggregate, count, timestamp } = group
    group.aggregate = this.#options.add(record.key, record.value, aggregate)
    group.count++
    group.timestamp = Math.max(timestamp, record.timestamp)
    this.#context.task.runner.onRollback(() =>
      Object.assign(group, { aggregate, count, timestamp }),
    )
  }

  #delete(start: number): void {
    const { groups } = this.#panes.get(start) as Pane
    for (const id of groups.keys()) this.#usage.bytes -= this.#bytesOf(id)
    this.#panes.delete(start)
  }

  #bytesOf(id: Binary): number {
    return groupOverheadBytes + this.#options.aggregateBytes + id.length
  }
}

function mayCombine({ time, task }: NodeContext, options: PaneOptions): boolean {
  const { windows, isFinal, combinesLateRecords } = options
  if (!isFinal && task.options.caching === false) return false
  // Without a watermark, the order of records decides which are late. A topic for late records
  // needs each of them, and only the next task knows for certain which they are.
  const needsEach = task.options.lateRecordTopic !== undefined && !combinesLateRecords
  return windows === undefined || (time !== undefined && !needsEach)
}

/**
 * Replaces the records of each key and pane with a `PartialAggregate`, and passes others on as they
 * are. Only a repartitioning and an aggregation with a merger may follow.
 */
export function combinedInPanes<K, V, A>(
  stream: KStream<K | null, V>,
  options: PaneOptions<K, V, A>,
): KStream<K | null, V | PartialAggregate<A>> {
  const usage = { bytes: 0 }
  const operator: Operator = (context) =>
    mayCombine(context, options) ? new PaneBuffer(context, options, usage) : passThrough(context)
  const transform = { kind: 'panes', changes: 'value', operator } as const
  return new KStream(apply(stream[flow], transform, { name: `${options.name}-panes` }))
}
