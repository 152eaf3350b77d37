/** Consumes one topic as an async iterator, with fetching driven by the caller. */

import { unlessAborted } from '@naru/async'
import { clamp, max, sleep } from '@naru/base'
import type { Cluster } from '../cluster.ts'
import { closedError, isOutage } from '../errors.ts'
import {
  isPosition,
  logEnds,
  offsetBounds,
  type Position,
  resolvePosition,
  resolveStart,
  type TopicPartitions,
} from '../offsets.ts'
import { requirePartition } from '../topic-view.ts'
import { checkOptions, is, type Rules } from '../validation.ts'
import { Assignment, isAbsolute } from './assignment.ts'
import type { ConsumedBatch, ConsumedRecord } from './consumed.ts'
import { GapError, hiddenRecordsError, stopAtGap } from './gap.ts'
import {
  type Deserializers,
  defaultMaxIdleWaitMs,
  deserializerRules,
  type FetchOptions,
  fetchRules,
  isolationOf,
} from './read-options.ts'
import { advance, batchOf, Reader } from './reader.ts'
import { startOf } from './start-rule.ts'

/** The options of `Client.consume` and `Client.consumeBatches`. */
export interface ConsumeOptions<K = Buffer, V = Buffer> extends FetchOptions, Deserializers<K, V> {
  /**
   * One start position for all partitions, or an offset per partition. Partitions that the map
   * omits start at their first record; use `partitions` to skip them.
   */
  readonly from: Position | Map<number, bigint>
  /** Default: all partitions of the topic, including those that are added while it is followed. */
  readonly partitions?: readonly number[]
  /** Stops at the current end of each partition, or before its first open transaction. */
  readonly untilEnd?: boolean
  /** Stops before this position, or at the current end offset if that comes first. */
  readonly until?: Position
  /**
   * Whether to wait for a partition that is unavailable for longer than `retryTimeoutMs`, instead
   * of throwing. Default: true, except with `until` or `untilEnd`.
   */
  readonly retriesForever?: boolean
  /**
   * Called, and awaited, before the iteration continues at `gap.nextOffset`. By default, the
   * iteration throws the gap. With `until`, it reports the gap to the client's `onError` if the
   * range begins before the log.
   */
  readonly onGap?: ((gap: GapError) => unknown) | undefined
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
  onGap: is.function,
  signal: is.signal,
}

const topicRefreshIntervalMs = 5_000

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
  const assign = () => assignTopic(cluster, topic, options)
  const assignment = await unlessAborted(
    outlives ? cluster.persist(assign, { task: 'fetch', signal: stop.signal }) : assign(),
    stop.signal,
  )
  if (assignment === undefined || stop.isStopped) return stop.requireComplete()
  const maxIdleWaitMs = options.fetchMaxWaitMs === undefined ? defaultMaxIdleWaitMs : undefined
  const reader = cleanup.use(
    new Reader(cluster, assignment, { ...options, maxIdleWaitMs, outlives }),
  )
  if (!stop.isBounded && options.partitions === undefined)
    void followGrowth(cluster, topic, assignment, stop.signal)
  const isDone = () =>
    assignment.cursors.every(
      ({ offset, stopOffset }) => stopOffset !== undefined && offset >= stopOffset,
    )
  for (;;) {
    const pending = await reader.next(stop.signal, isDone)
    if (pending === undefined) return isDone() ? undefined : stop.requireComplete()
    advance(pending)
    const batch = batchOf(pending.cursor, pending.records)
    tracing?.tracer?.receive(batch)
    yield batch
  }
}

/** Assigns the partitions that are added to a topic, until `signal` aborts. */
async function followGrowth(
  cluster: Cluster,
  topic: string,
  assignment: Assignment,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await sleep(cluster.clock, topicRefreshIntervalMs, signal)
    if (signal.aborted) return
    // The fetches report an outage.
    const view = await cluster.find(topic).catch(() => undefined)
    const knownCount = assignment.size
    for (const { partition } of view?.partitions ?? []) {
      const offset = startOf(partition, knownCount, undefined)
      if (offset !== undefined) assignment.set({ topic, partition }, offset)
    }
  }
}

async function assignTopic(
  cluster: Cluster,
  topic: string,
  options: ConsumeOptions<unknown, unknown>,
): Promise<Assignment> {
  const { onGap = stopAtGap } = options
  const assignment = new Assignment(cluster, { ...options, onGap })
  const call = cluster.startCall()
  const view = await viewWith(call, topic, options)
  const { partitions = view.partitions.map(({ partition }) => partition) } = options
  const target = { topic, partitions, isolationLevel: isolationOf(options) }
  const from =
    options.from instanceof Map
      ? await completeOffsets(call, target, options.from)
      : await resolveStart(call, target, options.from)
  for (const [partition, offset] of from) assignment.set({ topic, partition }, offset)
  if (options.untilEnd === true || options.until !== undefined)
    await bound(call, assignment, target, options)
  return assignment
}

/** Gives each cursor its stop offset, and reports what the read will leave out. */
async function bound(
  cluster: Cluster,
  assignment: Assignment,
  target: TopicPartitions,
  options: ConsumeOptions<unknown, unknown>,
): Promise<void> {
  const { topic, partitions } = target
  const { until, onGap = (gap) => cluster.report('fetch', gap) } = options
  const { onOpenTransaction = (open) => cluster.report('fetch', hiddenRecordsError(open)) } =
    options
  // Looked up first, so that later writes are not taken for an open transaction.
  const ends = await logEnds(cluster, topic, partitions)
  const bounds = await offsetBounds(cluster, target)
  const limits = until === undefined ? undefined : await resolvePosition(cluster, target, until)
  for (const [partition, { start, end }] of bounds) {
    const cursor = assignment.require({ topic, partition })
    const { offset } = cursor
    const limit = limits?.get(partition) ?? end
    const highWatermark = ends.get(partition)?.offset ?? end
    cursor.stopOffset = clamp(limit, start, end)
    // A position beyond the end is still fetched, which finds its gap.
    if (until === undefined && offset > max(end, highWatermark)) cursor.stopOffset = offset + 1n
    const wantsMore = isAbsolute(until) ? limit > end : limit >= end
    if (wantsMore && highWatermark > end)
      onOpenTransaction({ topic, partition, lastStableOffset: end, highWatermark })
    if (until === undefined || offset >= start) continue
    if (offset < limit)
      await onGap(new GapError({ topic, partition, kind: 'deleted', offset, nextOffset: start }))
    cursor.offset = start
  }
}

/**
 * The topic's metadata. Throws if it lacks a partition for which `from` has an offset. A read of
 * all partitions does not use the cache, which may lack some.
 */
async function viewWith(
  cluster: Cluster,
  topic: string,
  { from, partitions }: ConsumeOptions<unknown, unknown>,
) {
  const last = from instanceof Map ? Math.max(0, ...from.keys()) : 0
  const cached = partitions && cluster.cachedTopic(topic)
  if (cached !== undefined && last < cached.partitions.length) return cached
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
