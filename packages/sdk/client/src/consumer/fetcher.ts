/**
 * Fetches the partitions of an assignment into a buffer. Brokers and partitions progress
 * independently, so that one that is idle or failing does not block the others.
 *
 * A partition's `FetchState` is ahead of its cursor by the buffered records. A *channel* carries
 * the requests to one broker, one at a time. A partition is *saturated* while too many of its
 * records wait for the application.
 */

import { backoffMs } from '@naru/base'
import { isError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import { brokerError, NaruError } from '../errors.ts'
import { type Assignment, type Cursor, isReadable, partitionOf } from './assignment.ts'
import { type CompletedFetch, FetchBuffer } from './fetch-buffer.ts'
import { FetchChannel, type FetchedPartition } from './fetch-channel.ts'
import { FetchState } from './fetch-state.ts'
import { type Gap, GapError, type OpenTransaction } from './gap.ts'
import { type ReadBudget, unlimitedBudget } from './read-budget.ts'
import { type FetchOptions, fetchDefaults, isolationOf } from './read-options.ts'
import { ReadReplicas } from './read-replicas.ts'

export interface FetcherOptions extends FetchOptions {
  /** The fetch wait doubles after each empty response, up to this limit. */
  readonly maxIdleWaitMs?: number | undefined
  /**
   * Selects the errors that do not end the read: after the client's `retryTimeoutMs`, they are
   * reported and retried again. By default, every error that lasts so long is thrown.
   */
  readonly outlives?: ((error: unknown) => boolean) | undefined
  /** Names the group in reports. */
  readonly groupId?: string | undefined
}

/** A response of this size suggests a backlog and triggers a prefetch. */
const prefetchThresholdBytes = 256 << 10
/** The fetch wait while another partition is about to need the same connection. */
const shortWaitMs = 100
/** The first fetch wait while a partition is saturated, which may last only for a moment. */
const saturatedWaitMs = 2

export class Fetcher {
  /** Increases when a fetch is consumed or an end offset changes. */
  progress = 0
  readonly #cluster: Cluster
  readonly #assignment: Assignment
  readonly #options: FetcherOptions
  readonly #budget: ReadBudget
  /** Dedicated, because a long poll blocks its connection. */
  readonly #connections
  readonly #replicas: ReadReplicas
  readonly #buffer = new FetchBuffer()
  readonly #channels = new Map<string, FetchChannel>()
  /** Least recently served first, so that `fetchMaxBytes` starves no partition (KIP-74). */
  readonly #states = new Map<Cursor, FetchState>()
  /** Unreported errors. Their partitions are not fetched meanwhile. */
  readonly #failures = new Map<Cursor, unknown>()
  readonly #closing = new AbortController()
  /** The assignment version that `sendFetches` last saw; undefined if it must run regardless. */
  #seenVersion: number | undefined
  #reportedMs = Number.NEGATIVE_INFINITY

  constructor(cluster: Cluster, assignment: Assignment, options: FetcherOptions) {
    this.#cluster = cluster.withSignal(this.#closing.signal)
    this.#assignment = assignment
    this.#options = options
    this.#budget = options.budget ?? unlimitedBudget
    this.#connections = cluster.dedicatedConnections()
    this.#replicas = new ReadReplicas(cluster.clock, options.replicaMaxAgeMs)
  }

  /** The next fetch to consume. */
  get first(): CompletedFetch | undefined {
    return this.#buffer.first()
  }

  /** Releases a fetch whose records are consumed. */
  release(fetch: CompletedFetch): void {
    // `sendFetches` visits every partition, so it must not run for each one of a response.
    if (this.#buffer.remove(fetch)) this.#seenVersion = undefined
    this.progress++
  }

  /** Discards the buffered records of a partition, and fetches them again after `throwIfFailed`. */
  fail(cursor: Cursor, error: unknown): void {
    this.#discard(cursor)
    this.#failures.set(cursor, error)
    this.#wake()
  }

  /** Throws each failure once, unless a seek has made it obsolete. */
  throwIfFailed(): void {
    for (const [cursor, error] of this.#failures) {
      this.#failures.delete(cursor)
      this.#seenVersion = undefined
      if (isReadable(cursor)) throw error
    }
  }

  /** Like `throwIfFailed`, but returns all failures with their partitions. */
  takeFailures(): [Cursor, unknown][] {
    const failures = [...this.#failures].filter(([cursor]) => isReadable(cursor))
    if (this.#failures.size > 0) this.#seenVersion = undefined
    this.#failures.clear()
    return failures
  }

  /** Sends a request to every broker that has none in flight and room in the buffer. */
  sendFetches(): void {
    if (this.#seenVersion === this.#assignment.version || this.#closing.signal.aborted) return
    this.#seenVersion = this.#assignment.version
    this.#reconcile()
    const ready = this.#states.values().filter(({ isReady }) => isReady)
    for (const [channel, states] of Map.groupBy(ready, (state) => this.#channelOf(state))) {
      if (!channel.isBusy && this.#hasBufferCapacity(channel)) void this.#send(channel, states)
    }
  }

  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return
    this.#closing.abort()
    this.#states.clear()
    this.#buffer.clear()
    for (const channel of this.#channels.values()) channel.close()
    await this.#connections.close()
  }

  #reconcile(): void {
    // A paused partition keeps its records, unless other readers share the memory.
    const isAssigned = (cursor: Cursor) =>
      this.#budget === unlimitedBudget ? cursor.isCurrent : isReadable(cursor)
    for (const cursor of this.#states.keys()) if (!isAssigned(cursor)) this.#discard(cursor)
    for (const cursor of this.#assignment.cursors) {
      if (this.#states.has(cursor) || this.#failures.has(cursor) || !isReadable(cursor)) continue
      const state = new FetchState(cursor)
      this.#states.set(cursor, state)
      void this.#prepare(state, () => state.findLeader(this.#cluster, { forceRefresh: false }))
    }
  }

  #discard(cursor: Cursor): void {
    for (const fetch of this.#buffer.of(cursor)) this.#buffer.remove(fetch)
    this.#states.delete(cursor)
  }

  #isLive(state: FetchState): boolean {
    return state.cursor.isCurrent && this.#states.get(state.cursor) === state
  }

  /** Partitions that are pinned to their leader use a separate channel without a rack id. */
  #channelOf({ key, leader, needsValidation }: FetchState): FetchChannel {
    const nodeId = needsValidation ? leader : (this.#replicas.get(key) ?? leader)
    const rack = this.#replicas.shouldSendRack(key) ? this.#options.rack : undefined
    const name = `${nodeId} ${rack ?? ''}`
    const channel =
      this.#channels.get(name) ??
      new FetchChannel(this.#cluster, this.#connections, nodeId, { ...this.#options, rack })
    this.#channels.set(name, channel)
    return channel
  }

  #hasBufferCapacity(channel: FetchChannel): boolean {
    const [bytes, prefetched] = this.#buffer.sizesFrom(channel)
    if (bytes === undefined) return true
    return (
      prefetched === undefined && bytes >= prefetchThresholdBytes && this.#budget.allowsPrefetch
    )
  }

  async #send(channel: FetchChannel, ready: readonly FetchState[]): Promise<void> {
    const unvalidated = ready.filter(({ needsValidation }) => needsValidation)
    const states = unvalidated.length > 0 ? unvalidated : ready
    channel.isBusy = true
    for (const state of states) state.phase = 'in-flight'
    const request =
      unvalidated.length > 0 ? this.#validate(channel, states) : this.#fetch(channel, states)
    const errors = await request.catch(
      (error: unknown) => new Map(states.map((state) => [state, error])),
    )
    channel.isBusy = false
    // Partitions that fail together back off together, and so share a metadata request.
    let backoff: Promise<void> | undefined
    for (const state of states.filter((entry) => this.#isLive(entry))) {
      if (errors.has(state)) {
        backoff ??= this.#cluster.backOff(state.retries)
        const delay = backoff
        void this.#prepare(state, () => this.#recover(state, channel, errors.get(state), delay))
      } else state.succeed()
    }
    this.#wake()
  }

  /** Checks that the log of a new leader still has what was consumed (KIP-320). */
  async #validate(
    channel: FetchChannel,
    states: readonly FetchState[],
  ): Promise<Map<FetchState, unknown>> {
    const results = await channel.epochEndOffsets(states.map(({ target }) => target))
    const errors = new Map<FetchState, unknown>()
    for (const state of states) {
      const { errorCode = -1, leaderEpoch = -1, endOffset = -1n } = results.get(state.key) ?? {}
      const nextOffset = state.divergence(leaderEpoch, endOffset)
      if (errorCode !== 0)
        errors.set(state, brokerError(kafkaErrorByCode(errorCode), state.operation))
      else if (nextOffset !== undefined)
        errors.set(state, new GapError({ ...state.target, kind: 'truncated', nextOffset }))
      else state.markValidated()
    }
    return errors
  }

  async #fetch(
    channel: FetchChannel,
    states: readonly FetchState[],
  ): Promise<Map<FetchState, unknown>> {
    // A new partition learns its end offset from a full response, without waiting.
    const hasNewPartition = states.some(({ isNew }) => isNew)
    if (hasNewPartition) channel.session.reset()
    const maxWaitMs = hasNewPartition ? 0 : this.#maxWaitMs(channel)
    const targets = states.map(({ target }) => target)
    // The request is given up early if the broker stops leading a partition of its route. The route
    // therefore omits the partitions for which this broker is only a follower.
    const partitions = targets.filter((_, index) => states[index]?.leader === channel.nodeId)
    const route = { type: 'leader', partitions } as const
    const response = await this.#budget.fetch(
      () => channel.fetch(targets, maxWaitMs, route),
      sizeOf,
    )
    const errors = new Map<FetchState, unknown>()
    const fetches: CompletedFetch[] = []
    const nowMs = this.#cluster.clock.monotonic()
    for (const state of states) {
      state.isNew = false
      const result = response.value.get(state.key)
      try {
        const fetch = result && this.#isLive(state) && this.#accept(state, result, nowMs)
        if (fetch) fetches.push(fetch)
        state.cursor.fetchedAtMs = nowMs
        // A fetch session omits a partition that has not changed, so this needs no result.
        const open = state.takeOpenTransaction(nowMs)
        if (open !== undefined) this.#reportOpen(open)
      } catch (error) {
        errors.set(state, error)
      }
    }
    this.#buffer.add(channel, fetches, response)
    channel.idlePolls = fetches.length > 0 || hasNewPartition ? 0 : channel.idlePolls + 1
    return errors
  }

  #maxWaitMs({ idlePolls }: FetchChannel): number {
    const { fetchMaxWaitMs = fetchDefaults.fetchMaxWaitMs, maxIdleWaitMs } = this.#options
    if (this.#states.values().some(({ isFetchDeferred }) => isFetchDeferred))
      return Math.min(fetchMaxWaitMs, shortWaitMs)
    if (this.#states.keys().some(({ isSaturated }) => isSaturated))
      return backoffMs({ initialMs: saturatedWaitMs, maxMs: fetchMaxWaitMs }, idlePolls)
    return maxIdleWaitMs === undefined
      ? fetchMaxWaitMs
      : backoffMs({ initialMs: fetchMaxWaitMs, maxMs: maxIdleWaitMs }, idlePolls)
  }

  #accept(state: FetchState, result: FetchedPartition, nowMs: number): CompletedFetch | undefined {
    const { cursor } = state
    const { errorCode, preferredReadReplica, records: bytes } = result
    if (errorCode !== 0) throw brokerError(kafkaErrorByCode(errorCode), state.operation)
    if (state.isRecreated) throw brokerError(kafkaErrors.OFFSET_OUT_OF_RANGE, state.operation)
    state.anchor()
    if (preferredReadReplica >= 0) this.#replicas.prefer(state.key, preferredReadReplica)
    const { lastStableOffset, highWatermark } = result
    const isCommitted = isolationOf(this.#options) === 'read_committed'
    const endOffset = isCommitted ? lastStableOffset : highWatermark
    if (this.#options.onOpenTransaction) state.trackTransaction(endOffset, highWatermark, nowMs)
    if (endOffset >= 0n && endOffset !== cursor.endOffset) {
      cursor.endOffset = endOffset
      this.progress++
    }
    if (bytes === null || !state.advancePast(bytes)) return undefined
    this.#states.delete(cursor)
    this.#states.set(cursor, state)
    this.#cluster.observe?.({
      type: 'fetch',
      ...partitionOf(cursor),
      bytes: bytes.length,
      nextOffset: state.target.offset,
      endOffset,
    })
    return { cursor, bytes, aborted: result.abortedTransactions ?? [] }
  }

  /** Resolves when the partition can be fetched again. Rejects if the error is to be reported. */
  async #recover(
    state: FetchState,
    channel: FetchChannel,
    error: unknown,
    backoff: Promise<void>,
  ): Promise<void> {
    if (!NaruError.is(error)) throw error
    const failingMs = state.recordFailure(this.#cluster.clock.monotonic())
    if (channel.nodeId !== state.leader) this.#replicas.fallBackToLeader(state.key)
    // The error of a prefetch counts only if it recurs once the records before it are consumed.
    else if (this.#buffer.of(state.cursor).length === 0) {
      if (isError(error.kafka, kafkaErrors.OFFSET_OUT_OF_RANGE)) return this.#crossGap(state, error)
      if (!error.isRetriable || failingMs >= this.#cluster.retryTimeoutMs) throw error
    }
    this.#cluster.observe?.({ type: 'retry', retries: state.retries, error })
    await backoff
    if (this.#isLive(state)) await state.findLeader(this.#cluster, { forceRefresh: true })
  }

  async #crossGap(state: FetchState, error: NaruError): Promise<void> {
    await this.#assignment.cross(state.cursor, await this.#gapAt(state, error))
    if (this.#isLive(state)) this.#discard(state.cursor)
    this.progress++
  }

  /** Finds out why the leader's log does not have the position. */
  async #gapAt({ cursor, isRecreated }: FetchState, error: NaruError): Promise<Gap> {
    const at = { ...partitionOf(cursor), offset: cursor.offset }
    if (isRecreated) return { ...at, kind: 'recreated', nextOffset: 0n }
    if (error instanceof GapError) return { ...at, kind: error.kind, nextOffset: error.nextOffset }
    const [start] = await this.#assignment.resolve([cursor], 'earliest')
    const nextOffset = start?.offset ?? 0n
    // For a position beyond the end, nothing says where the logs differ, so any record may be new.
    return { ...at, kind: at.offset < nextOffset ? 'deleted' : 'truncated', nextOffset }
  }

  #reportOpen(transaction: OpenTransaction): void {
    const { onOpenTransaction, groupId } = this.#options
    Promise.try(() => onOpenTransaction?.(transaction)).catch((error: unknown) =>
      this.#cluster.report('handler', error, groupId),
    )
  }

  /** Keeps a partition out of requests while `step` runs. */
  async #prepare(state: FetchState, step: () => Promise<void>): Promise<void> {
    state.phase = 'preparing'
    try {
      await step()
      state.phase = 'idle'
    } catch (error) {
      if (!this.#isLive(state)) return
      if (this.#options.outlives?.(error) && !this.#cluster.isAborted) {
        this.#report(error)
        await this.#cluster.backOff(Infinity)
        if (this.#isLive(state)) this.#discard(state.cursor)
      } else this.fail(state.cursor, error)
    }
    this.#wake()
  }

  /** Reports once for all the partitions that an outage affects. */
  #report(error: unknown): void {
    const nowMs = this.#cluster.clock.monotonic()
    if (nowMs - this.#reportedMs < this.#cluster.retryTimeoutMs) return
    this.#reportedMs = nowMs
    this.#cluster.report('fetch', error, this.#options.groupId)
  }

  #wake(): void {
    this.#seenVersion = undefined
    this.#assignment.changed.notify()
  }
}

function sizeOf(results: ReadonlyMap<string, FetchedPartition>): number {
  return results.values().reduce((sum, { records }) => sum + (records?.length ?? 0), 0)
}
