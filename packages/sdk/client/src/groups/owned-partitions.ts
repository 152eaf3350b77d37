/**
 * Decides which offsets a group member may commit, and when it may give up a partition.
 *
 * The committed offset must not pass the oldest delivery. A *revocation* waits for the running
 * deliveries, and then commits. A *loss* does neither, because another member may already own the
 * partition. The member is *stalled* if a delivery takes longer than `max.poll.interval.ms`.
 */

import { sleep } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import {
  Assignment,
  type Cursor,
  isReadable,
  partitionOf,
  pastMarkers,
} from '../consumer/assignment.ts'
import { Condition } from '../consumer/condition.ts'
import { brokerError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import { byPartition, formatPartition, type TopicPartition } from '../partition-views.ts'
import { type CommittedOffset, isFencedError, type OffsetToCommit } from './committed-offsets.ts'
import { type CoordinatorClient, isTransient } from './coordinator-client.ts'
import type { GroupSettings } from './group-member.ts'
import { GroupStart } from './group-start.ts'
import { type StartPosition, StartPositions } from './start-positions.ts'

type CommitPoint = Pick<OffsetToCommit, 'offset' | 'leaderEpoch' | 'metadata'>

/** Records that were delivered to the application and are not yet processed. */
export interface Delivery {
  readonly cursor: Cursor
  /** The position before the first unprocessed record. */
  offset: bigint
  leaderEpoch: number
  /** When processing began. Undefined while the record is queued. */
  startMs: number | undefined
  /** An abandoned delivery is not awaited, but still holds back the committed offset. */
  isAbandoned: boolean
}

interface Dependencies {
  readonly coordinator: CoordinatorClient
  readonly groupMetadata: () => ConsumerGroupMetadata
  /** Runs one of the application's rebalance callbacks. */
  readonly runCallback: (callback: () => unknown) => Promise<void>
}

export class OwnedPartitions {
  readonly assignment: Assignment
  readonly groupStart: GroupStart
  readonly #cluster: Cluster
  readonly #options: GroupSettings<unknown, unknown>
  readonly #coordinator: CoordinatorClient
  readonly #groupMetadata: () => ConsumerGroupMetadata
  readonly #runCallback: Dependencies['runCallback']
  readonly #starts: StartPositions
  /** The cursor that a seek creates has no entry, so its first commit may move backward. */
  readonly #committed = new WeakMap<Cursor, bigint>()
  readonly #inFlight = new Set<Delivery>()
  /**
   * The deliveries that do not block the iteration, oldest first. An application can queue any
   * number of them, so only the oldest is timed, and from its last progress. Otherwise one that
   * holds 6,000 records and steadily needs 100 ms for each would be taken for stalled.
   */
  readonly #batches = new Set<Delivery>()
  /** When the oldest batch last advanced, or became the oldest. */
  #batchProgressMs = Number.NEGATIVE_INFINITY
  readonly #deliveryEnded = new Condition()
  readonly #failing = new AbortController()
  readonly #finished = new AbortController()
  #metadataBeforeLoss: ConsumerGroupMetadata | undefined

  constructor(cluster: Cluster, options: GroupSettings<unknown, unknown>, deps: Dependencies) {
    this.#cluster = cluster
    this.#options = options
    this.#coordinator = deps.coordinator
    this.#groupMetadata = deps.groupMetadata
    this.assignment = new Assignment(cluster, options, {
      onRemoved: (cursor) => {
        for (const delivery of this.#inFlightOf([cursor]))
          if (this.#batches.has(delivery) || delivery.startMs === undefined) this.end(delivery)
      },
      processedOffset: (cursor) => (this.#processed([cursor]).get(cursor) ?? cursor).offset,
    })
    this.groupStart = new GroupStart({
      ...options,
      positionOf: () => options.autoOffsetReset ?? 'earliest',
    })
    this.#runCallback = deps.runCallback
    this.#starts = new StartPositions(cluster, {
      groupId: options.groupId,
      coordinator: deps.coordinator,
      assignment: this.assignment,
      signal: this.#finished.signal,
      start: this.groupStart,
      groupMetadata: deps.groupMetadata,
      onFound: (starts) => this.#startAt(starts),
      onError: (error) => this.fail(error),
    })
    if (options.commit !== 'manual')
      this.#runAutoCommit().catch((error: unknown) => this.fail(error))
  }

  get partitions(): readonly TopicPartition[] {
    return [...this.assignment.cursors.map(partitionOf), ...this.#starts.pending]
  }

  get isStalled(): boolean {
    const sinceMs = Math.max(this.#oldestBatch?.startMs ?? Infinity, this.#batchProgressMs)
    if (this.#cluster.clock.monotonic() - sinceMs >= this.#options.maxPollIntervalMs) return true
    return this.#inFlight.values().some((next) => !next.isAbandoned && this.#remainingMs(next) <= 0)
  }

  /** Aborts with the error that has ended the membership. */
  get failed(): AbortSignal {
    return this.#failing.signal
  }

  /**
   * Stays stale from a loss of partitions until the next delivery. The member rejoins in the
   * background, and its new generation must not commit records that it received in the old one.
   */
  get groupMetadata(): ConsumerGroupMetadata {
    return this.#metadataBeforeLoss ?? this.#groupMetadata()
  }

  /** Marks the records from the cursor on as in flight. Undefined if they must not be delivered. */
  begin(cursor: Cursor): Delivery | undefined {
    if (!isReadable(cursor)) return undefined
    const delivery = this.enqueue(cursor)
    this.start(delivery)
    return delivery
  }

  /**
   * Like `begin` for a readable cursor, but the record only holds back the committed offset. Until
   * `start`, it cannot stall the member, and it is dropped with its partition.
   */
  enqueue(cursor: Cursor): Delivery {
    const { offset, leaderEpoch } = cursor
    const delivery = {
      cursor,
      offset,
      leaderEpoch,
      startMs: undefined,
      isAbandoned: false,
    }
    this.#inFlight.add(delivery)
    this.#metadataBeforeLoss = undefined
    return delivery
  }

  /** Starts a batch at the position of a queued delivery. A loss or a seek drops the batch. */
  beginBatch(queued: Delivery): Delivery {
    const batch = { ...queued, startMs: this.#cluster.clock.monotonic() }
    this.#inFlight.add(batch)
    this.#batches.add(batch)
    return batch
  }

  /** Removes the records before `offset` from a delivery. */
  advance(delivery: Delivery, offset: bigint, leaderEpoch: number): void {
    delivery.offset = offset
    delivery.leaderEpoch = leaderEpoch
    if (this.#isTimed(delivery)) this.#restartBatchTimeout()
  }

  /** The batches of a paused partition do not time out. */
  setPaused(partitions: readonly TopicPartition[], isPaused: boolean): void {
    const oldest = this.#oldestBatch
    this.assignment.setPaused(partitions, isPaused)
    if (oldest !== this.#oldestBatch) this.#restartBatchTimeout()
  }

  start(delivery: Delivery): void {
    delivery.startMs = this.#cluster.clock.monotonic()
  }

  /** Undoes `start`, for a record that will be tried again. */
  requeue(delivery: Delivery): void {
    delivery.startMs = undefined
    if (delivery.cursor.isCurrent) this.#deliveryEnded.notify()
    else this.end(delivery)
  }

  /** Reuses a processed delivery for the next record, which is cheaper than `end` and `begin`. */
  renew(delivery: Delivery): boolean {
    const { cursor } = delivery
    if (!isReadable(cursor)) return false
    delivery.offset = cursor.offset
    delivery.leaderEpoch = cursor.leaderEpoch
    delivery.startMs = this.#cluster.clock.monotonic()
    return true
  }

  /** Marks a delivery as fully processed. */
  end(delivery: Delivery): void {
    if (this.#isTimed(delivery)) this.#restartBatchTimeout()
    this.#batches.delete(delivery)
    this.#inFlight.delete(delivery)
    this.#deliveryEnded.notify()
  }

  /** Abandons the in-flight records of partitions that are being revoked. */
  release(partitions: readonly TopicPartition[]): void {
    this.#abandon(
      this.#inFlightOf(this.assignment.select(partitions).filter(({ isSuspended }) => isSuspended)),
    )
  }

  fail(error: unknown): void {
    this.#failing.abort(error)
  }

  /** Stops auto-commit and abandons all in-flight records. */
  finish(): void {
    this.#finished.abort()
    this.#abandon(this.#inFlight)
  }

  add(partitions: readonly TopicPartition[]): Promise<void> {
    return this.#starts.add(partitions)
  }

  async revoke(requested: readonly TopicPartition[]): Promise<void> {
    await this.#starts.cancel(requested)
    const partitions = this.assignment.select(requested).map(partitionOf)
    if (partitions.length === 0) return
    this.assignment.setSuspended(partitions, true)
    if (!(await this.#awaitInFlight(partitions))) return this.lose(partitions)
    // The partitions may have been lost meanwhile.
    if (this.assignment.select(partitions).length === 0) return
    this.#observe('partitions-revoked', partitions)
    await this.#runCallback(() => this.#options.onRevoked?.(partitions))
    if (this.#options.commit !== 'manual') await this.#autoCommit(partitions)
    for (const delivery of this.#inFlightOf(this.assignment.select(partitions))) this.end(delivery)
    this.assignment.delete(partitions)
  }

  async lose(requested = this.partitions): Promise<void> {
    const started = this.#starts.cancel(requested)
    const partitions = this.assignment.select(requested).map(partitionOf)
    if (partitions.length === 0) return
    this.#metadataBeforeLoss = this.groupMetadata
    this.assignment.delete(partitions)
    this.#observe('partitions-lost', partitions)
    await started
    await this.#runCallback(() => this.#options.onLost?.(partitions))
  }

  async idle(): Promise<void> {
    await this.#awaitDeliveries([...this.#inFlight])
  }

  /** Commits everything that was processed. */
  commit(partitions = this.partitions): Promise<void> {
    return this.#commit(() => {
      const { host } = this.#options
      const current = this.assignment.select(partitions)
      const points = this.#processed(
        host ? current.flatMap((c) => host.cursorToCommit(c) ?? []) : current,
      )
      return [...points].map(skipMarkers).filter((point) => this.#isAdvance(point))
    })
  }

  /** Commits explicit offsets, which may be lower. Commits none if a partition is not assigned. */
  commitOffsets(offsets: readonly OffsetToCommit[]): Promise<void> {
    return this.#commit(() =>
      offsets.map((entry) => {
        const [cursor] = this.assignment.select([entry])
        if (cursor !== undefined) return [cursor, entry]
        throw unownedError(entry, entry.offset, 'the partition is not assigned to this member')
      }),
    )
  }

  /** Commits one partition up to this offset, unless a higher one is committed. */
  commitUpTo(cursor: Cursor, offset: bigint, leaderEpoch = -1): Promise<void> {
    const point = skipMarkers([cursor, { offset, leaderEpoch }])
    return this.#commit(() => {
      if (cursor.isCurrent) return this.#isAdvance(point) ? [point] : []
      throw unownedError(cursor, offset, 'the partition is now assigned to another member')
    })
  }

  /** The committed offsets of the assigned partitions, once no transaction has them pending. */
  committed(): Promise<CommittedOffset[]> {
    return this.#coordinator.committed(this.assignment.cursors)
  }

  async seekToCommitted(): Promise<void> {
    const { cursors } = this.assignment
    this.assignment.rewind(cursors, await this.committed())
  }

  async #startAt(starts: readonly StartPosition[]): Promise<void> {
    const sorted = starts.toSorted(byPartition)
    const partitions = sorted.map(partitionOf)
    for (const start of sorted) {
      const cursor = this.assignment.set(start, start.offset, start.leaderEpoch)
      cursor.topicId = start.topicId
      this.#committed.set(cursor, cursor.offset)
    }
    this.assignment.setSuspended(partitions, true)
    this.#observe('partitions-assigned', partitions)
    const assigned = sorted.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
    await this.#runCallback(() => this.#options.onAssigned?.(assigned))
    this.assignment.setSuspended(partitions, false)
  }

  /** The position before the oldest unprocessed record of each cursor. */
  #processed(cursors: readonly Cursor[]): Map<Cursor, CommitPoint> {
    const points = new Map<Cursor, CommitPoint>(cursors.map((cursor) => [cursor, cursor]))
    for (const delivery of this.#inFlight) {
      const point = points.get(delivery.cursor)
      if (point && delivery.offset < point.offset) points.set(delivery.cursor, delivery)
    }
    return points
  }

  get #oldestBatch(): Delivery | undefined {
    for (const batch of this.#batches)
      if (!batch.cursor.isPaused && !batch.isAbandoned) return batch
    return undefined
  }

  /**
   * Whether progress on this delivery restarts the timeout of the batches. Normally only the oldest
   * counts. In a member that a broker runs for a gRPC client (`host`), any batch does, because that
   * client may take turns among its partitions.
   */
  #isTimed(delivery: Delivery): boolean {
    return this.#options.host ? this.#batches.has(delivery) : delivery === this.#oldestBatch
  }

  #restartBatchTimeout(): void {
    this.#batchProgressMs = this.#cluster.clock.monotonic()
  }

  /** How long a revocation may wait. A batch gets the coordinator's whole rebalance timeout. */
  #remainingMs(delivery: Delivery): number {
    const { maxPollIntervalMs } = this.#options
    if (this.#batches.has(delivery)) return maxPollIntervalMs
    return (delivery.startMs ?? Infinity) + maxPollIntervalMs - this.#cluster.clock.monotonic()
  }

  /** Waits for in-flight records. Returns false on timeout. */
  async #awaitInFlight(partitions: readonly TopicPartition[]): Promise<boolean> {
    const inFlight = this.#inFlightOf(this.assignment.select(partitions))
    const earliestMs = inFlight.reduce(
      (ms, next) => Math.min(ms, this.#remainingMs(next)),
      Infinity,
    )
    if (earliestMs === Infinity) return true
    const remainingMs = Math.max(0, earliestMs)
    this.#options.onRevoking?.(partitions, remainingMs)
    const timeout = new AbortController()
    const timer = this.#cluster.clock.setTimer(remainingMs, () => timeout.abort())
    await this.#awaitDeliveries(inFlight, timeout.signal)
    timer.cancel()
    return !timeout.signal.aborted
  }

  async #awaitDeliveries(deliveries: readonly Delivery[], signal?: AbortSignal): Promise<void> {
    for (const delivery of deliveries) {
      while (this.#isRunning(delivery) && !signal?.aborted) await this.#deliveryEnded.wait(signal)
    }
  }

  #isRunning(delivery: Delivery): boolean {
    return this.#inFlight.has(delivery) && delivery.startMs !== undefined && !delivery.isAbandoned
  }

  #abandon(deliveries: Iterable<Delivery>): void {
    const oldest = this.#oldestBatch
    for (const delivery of deliveries) delivery.isAbandoned = true
    if (oldest?.isAbandoned) this.#restartBatchTimeout()
    this.#deliveryEnded.notify()
  }

  #inFlightOf(cursors: readonly Cursor[]): Delivery[] {
    const selected = new Set(cursors)
    return [...this.#inFlight].filter(({ cursor }) => selected.has(cursor))
  }

  async #runAutoCommit(): Promise<void> {
    const { signal } = this.#finished
    while (!signal.aborted) {
      await sleep(this.#cluster.clock, this.#options.autoCommitIntervalMs, signal)
      if (!signal.aborted) await this.#autoCommit(this.partitions)
    }
  }

  /** An error that a later commit or a rebalance makes up for is reported, and any other thrown. */
  async #autoCommit(partitions: readonly TopicPartition[]): Promise<void> {
    try {
      await this.commit(partitions)
    } catch (error) {
      if (!isFencedError(error) && !isTransient(error)) throw error
      this.#cluster.report('auto-commit', error, this.#options.groupId)
    }
  }

  #isAdvance([cursor, { offset }]: [Cursor, CommitPoint]): boolean {
    return offset > (this.#committed.get(cursor) ?? -1n)
  }

  async #commit(selectPoints: () => [Cursor, CommitPoint][]): Promise<void> {
    await this.#coordinator.inOrder(async () => {
      if (selectPoints().length === 0) return
      const connection = await this.#coordinator.connection()
      // Selected again, so that the offsets belong to the generation that commits them.
      const offsets = new Map(
        selectPoints().map(([cursor, { offset, leaderEpoch = -1, metadata }]) => [
          cursor,
          { ...partitionOf(cursor), offset, leaderEpoch, ...(metadata && { metadata }) },
        ]),
      )
      const topicIds = [...offsets.keys()].map(({ topicId }) => topicId)
      const member = this.#groupMetadata()
      await this.#coordinator.commit(connection, [...offsets.values()], member, topicIds)
      for (const [cursor, { offset }] of offsets) this.#committed.set(cursor, offset)
      this.#options.host?.onCommitted?.([...offsets.values()])
    })
  }

  #observe(
    type: `partitions-${'assigned' | 'revoked' | 'lost'}`,
    partitions: readonly TopicPartition[],
  ): void {
    this.#cluster.observe?.({ type, groupId: this.#options.groupId, partitions })
  }
}

function skipMarkers([cursor, point]: [Cursor, CommitPoint]): [Cursor, CommitPoint] {
  return [cursor, pastMarkers(cursor, point.offset) ?? point]
}

function unownedError(partition: TopicPartition, offset: bigint, message: string) {
  const operation = `commit ${formatPartition(partition)}@${offset}`
  return brokerError(kafkaErrors.ILLEGAL_GENERATION, operation, { message })
}
