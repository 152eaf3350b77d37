/** Consumes one topic as an async iterator, with fetching driven by the caller. */

import { unlessAborted } from '@naru/async'
import { clamp } from '@naru/base'
import type { Cluster } from '../cluster.ts'
import { closedError, isOutage } from '../errors.ts'
import {
  isPosition,
  offsetBounds,
  type Position,
  resolvePosition,
  type TopicPartitions,
} from '../offsets.ts'
import { requirePartition } from '../topic-view.ts'
import { checkOptions, is, type Rules } from '../validation.ts'
import { Assignment } from './assignment.ts'
import type { ConsumedBatch, ConsumedRecord } from './consumed.ts'
import {
  type Deserializers,
  defaultMaxIdleWaitMs,
  deserializerRules,
  type FetchOptions,
  fetchRules,
} from './read-options.ts'
import { advance, batchOf, Reader } from './reader.ts'

/** The options of `Client.consume` and `Client.consumeBatches`. */
export interface ConsumeOptions<K = Buffer, V = Buffer> extends FetchOptions, Deserializers<K, V> {
  /**
   * One start position for all partitions, or an offset per partition. Partitions that the map
   * omits start at their first record; use `partitions` to skip them.
   */
  readonly from: Position | Map<number, bigint>
  /** Default: all partitions of the topic. */
  readonly partitions?: readonly number[]
  /** Stops at the current end offset of each partition. */
  readonly untilEnd?: boolean
  /** Stops before this position, or at the current end offset if that comes first. */
  readonly until?: Position
  /**
   * Whether to wait for a partition that is unavailable for longer than `retryTimeoutMs`, instead
   * of throwing. Default: true, except with `until` or `untilEnd`.
   */
  readonly retriesForever?: boolean
  /** Ends the iteration immediately when aborted. */
  readonly signal?: AbortSignal
}

const isOffsetMap = is.rule(
  'a Map from partitions to bigints',
  (value) =>
    value instanceof Map &&
    value.entries().every(([key, offset]) => Number.isInteger(key) && typeof offset === 'bigint'),
)

const rules: Rules<ConsumeOptions<unknown, unknown>> = {
  ...fetchRules,
  ...deserializerRules,
  from: is.required(is.either(isPosition, isOffsetMap)),
  partitions: is.arrayOf(is.integer(0)),
  untilEnd: is.boolean,
  retriesForever: is.boolean,
  until: isPosition,
  signal: is.signal,
}

export async function* consume<K, V>(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions<K, V>,
): AsyncGenerator<ConsumedRecord<K, V>> {
  checkOptions('consume', options, rules)
  const stop = new Stop(cluster, options)
  const tracing = cluster.tracing?.forConsumer(options)
  for await (const { partition, records } of readBatches(cluster, topic, options, stop)) {
    const tracer = tracing?.tracer
    for (const { offset, timestamp, key, value, headers, raw } of records) {
      if (stop.isStopped) return stop.requireComplete()
      const record = { topic, partition, offset, timestamp, key, value, headers, raw }
      if (tracer === undefined) yield record
      else yield* tracer.iterate(record)
    }
  }
}

/** Like `consume`, but yields record batches. */
export async function* consumeBatches<K, V>(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions<K, V>,
): AsyncGenerator<ConsumedBatch<K, V>> {
  checkOptions('consume', options, rules)
  yield* readBatches(cluster, topic, options, new Stop(cluster, options), { tracesPolls: true })
}

/** Ends a read when its signal aborts or its client closes. */
class Stop {
  readonly signal: AbortSignal
  readonly isBounded: boolean
  /** Mirrors the composite signal, whose `aborted` is too slow to read for every record. */
  isStopped: boolean
  readonly #closing = new AbortController()
  readonly #requested: AbortSignal | undefined

  constructor(cluster: Cluster, { signal, until, untilEnd }: ConsumeOptions<unknown, unknown>) {
    this.#requested = signal
    this.isBounded = untilEnd === true || until !== undefined
    this.signal = AbortSignal.any([
      this.#closing.signal,
      cluster.closed,
      ...(signal ? [signal] : []),
    ])
    this.isStopped = this.signal.aborted
    this.signal.onabort = () => {
      this.isStopped = true
    }
  }

  close(): void {
    this.#closing.abort()
  }

  /** Throws NARU_CLOSED if ending quietly would pass for having read everything. */
  requireComplete(): void {
    const isGraceful = this.#closing.signal.aborted && !this.isBounded
    if (!isGraceful && !this.#requested?.aborted) throw closedError('client')
  }
}

async function* readBatches<K, V>(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions<K, V>,
  stop: Stop,
  { tracesPolls = false } = {},
): AsyncGenerator<ConsumedBatch<K, V>> {
  const tracing = tracesPolls ? cluster.tracing?.forConsumer(options) : undefined
  await using cleanup = new AsyncDisposableStack()
  // A composite signal that has a listener is never collected unless it aborts.
  cleanup.defer(() => stop.close())
  cleanup.use(cluster.resources.add({ close: () => cleanup.disposeAsync() }))
  const outlives = (options.retriesForever ?? !stop.isBounded) ? isOutage : undefined
  const assign = () => assignTopic(cluster.startCall(), topic, options)
  const assignment = await unlessAborted(
    outlives ? cluster.persist(assign, { task: 'fetch', signal: stop.signal }) : assign(),
    stop.signal,
  )
  if (assignment === undefined || stop.isStopped) return stop.requireComplete()
  const maxIdleWaitMs = options.fetchMaxWaitMs === undefined ? defaultMaxIdleWaitMs : undefined
  const reader = cleanup.use(
    new Reader(cluster, assignment, { ...options, maxIdleWaitMs, outlives }),
  )
  const { cursors } = assignment
  const isDone = () =>
    cursors.every(({ offset, stopOffset }) => stopOffset !== undefined && offset >= stopOffset)
  for (;;) {
    const pending = await reader.next(stop.signal, isDone)
    if (pending === undefined) return isDone() ? undefined : stop.requireComplete()
    advance(pending)
    const batch = batchOf(pending.cursor, pending.records)
    tracing?.tracer?.receive(batch)
    yield batch
  }
}

async function assignTopic(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions<unknown, unknown>,
): Promise<Assignment> {
  const assignment = new Assignment(cluster, { autoOffsetReset: 'none' })
  const view = await viewWith(cluster, topic, options.from)
  const all = view.partitions.map(({ partition }) => partition)
  const { partitions = all, isolationLevel } = options
  const target = { topic, partitions, isolationLevel }
  const from =
    options.from instanceof Map
      ? await completeOffsets(cluster, target, options.from)
      : await resolvePosition(cluster, target, options.from)
  if (options.untilEnd !== true && options.until === undefined) {
    for (const [partition, offset] of from) assignment.set({ topic, partition }, offset)
    return assignment
  }
  const bounds = await offsetBounds(cluster, target)
  const until = await resolvePosition(cluster, target, options.until ?? 'latest')
  for (const [partition, { start, end }] of bounds) {
    const requested = from.get(partition) ?? start
    const stopOffset = clamp(until.get(partition) ?? end, start, end)
    const offset = options.until === undefined ? requested : clamp(requested, start, stopOffset)
    assignment.set({ topic, partition }, offset).stopOffset = stopOffset
  }
  return assignment
}

/** The topic's metadata. Throws if it lacks a partition for which `from` has an offset. */
async function viewWith(cluster: Cluster, topic: string, from: ConsumeOptions['from']) {
  const last = from instanceof Map ? Math.max(0, ...from.keys()) : 0
  const cached = await cluster.topic(topic)
  if (last < cached.partitions.length) return cached
  const view = await cluster.topic(topic, { forceRefresh: true })
  requirePartition(view, last)
  return view
}

/** The given offsets of the target's partitions, and the first offset of the others. */
async function completeOffsets(
  cluster: Cluster,
  target: TopicPartitions,
  given: ReadonlyMap<number, bigint>,
): Promise<Map<number, bigint>> {
  const omitted = target.partitions.filter((partition) => !given.has(partition))
  const starts = await resolvePosition(cluster, { ...target, partitions: omitted }, 'earliest')
  return new Map([...given, ...starts].filter(([key]) => target.partitions.includes(key)))
}
