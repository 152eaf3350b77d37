/** Tracks the position, in-flight records and committed offset of each assigned partition. */

import { sleep } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import type { Cursor } from '../consumer/fetches.ts'
import { brokerError, NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import { type Position, resolvePosition } from '../offsets.ts'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import { type CommittedOffset, commitOffsets, fetchOffsets } from './committed-offsets.ts'
import type { CoordinatorClient } from './coordinator-client.ts'
import type { AssignedPartition } from './group-member.ts'
import type { AssignmentHandler } from './membership.ts'

export interface OwnedPartitionsOptions {
  readonly groupId: string
  readonly autoOffsetReset: Position
  readonly isReadCommitted?: boolean
  readonly enableAutoCommit: boolean
  readonly autoCommitIntervalMs: number
  readonly maxPollIntervalMs: number
  readonly onAssigned?: (partitions: readonly AssignedPartition[]) => void | Promise<void>
  readonly onRevoking?: (partitions: readonly TopicPartition[], timeoutMs: number) => void
  readonly onRevoked?: (partitions: readonly TopicPartition[]) => void | Promise<void>
  readonly onLost?: (partitions: readonly TopicPartition[]) => void | Promise<void>
}

interface PartitionState {
  /** The fetch position. `seek` replaces the object. */
  cursor: Cursor
  /** If undefined, as after a seek, the next commit may move the offset backward. */
  committed: bigint | undefined
  isPaused: boolean
  isRevoking: boolean
}

/** Records that were delivered to the application and are not yet processed. */
export interface InFlightRecords {
  readonly cursor: Cursor
  /** Offset of the first unprocessed record. */
  offset: bigint
  readonly startMs: number
  /** A batch does not block the iteration, so it is abandoned on partition loss or seek. */
  readonly isBatch: boolean
  /** Resolves when the records are processed or abandoned. */
  readonly ended: PromiseWithResolvers<void>
}

const { ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH } = kafkaErrors
/** Errors for a member that the coordinator has removed. */
const fencedErrors = [ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH]

export class OwnedPartitions implements AssignmentHandler {
  readonly #cluster: Cluster
  readonly #options: OwnedPartitionsOptions
  readonly #coordinator: CoordinatorClient
  readonly #groupMetadata: () => ConsumerGroupMetadata
  readonly #owned = new Map<string, PartitionState>()
  /** In delivery order, including abandoned deliveries. */
  readonly #inFlight = new Set<InFlightRecords>()
  /** Cursors awaiting an offset reset. */
  readonly #outOfRange = new WeakSet<Cursor>()
  #changed = Promise.withResolvers<void>()
  #failure: { readonly error: unknown } | undefined
  #committing: Promise<void> = Promise.resolve()
  readonly #closed = new AbortController()

  constructor(
    cluster: Cluster,
    options: OwnedPartitionsOptions,
    {
      coordinator,
      groupMetadata,
    }: { coordinator: CoordinatorClient; groupMetadata: () => ConsumerGroupMetadata },
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#coordinator = coordinator
    this.#groupMetadata = groupMetadata
    if (options.enableAutoCommit) this.#runAutoCommit().catch((error: unknown) => this.fail(error))
  }

  get partitions(): readonly TopicPartition[] {
    return partitionsOf([...this.#owned.values()])
  }

  get isStalled(): boolean {
    const [oldest] = this.#inFlight
    return oldest !== undefined && this.#remainingMs(oldest) <= 0
  }

  /**
   * Returns the fetchable cursors, waiting until there is one. Rejects if the member has failed.
   */
  async fetchable(): Promise<Cursor[]> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure.error
      const cursors = [...this.#owned.values()].filter(isFetchable).map(({ cursor }) => cursor)
      const fetchable = cursors.filter((cursor) => !this.#outOfRange.has(cursor))
      if (fetchable.length > 0) return fetchable
      await this.#changed.promise
    }
  }

  /** Marks a record, or a batch up to `batchEnd`, as in flight. Undefined for a stale cursor. */
  begin(cursor: Cursor, offset: bigint, batchEnd?: bigint): InFlightRecords | undefined {
    const state = this.#stateOf(cursor)
    if (state === undefined || !isFetchable(state)) return undefined
    const startMs = this.#cluster.clock.monotonic()
    const isBatch = batchEnd !== undefined
    const delivery = { cursor, offset, startMs, isBatch, ended: Promise.withResolvers<void>() }
    this.#inFlight.add(delivery)
    cursor.offset = batchEnd ?? offset + 1n
    return delivery
  }

  /** Marks a delivery as fully processed. */
  end(processed: InFlightRecords): void {
    this.#inFlight.delete(processed)
    processed.ended.resolve()
  }

  /** Abandons the in-flight records of partitions that are being revoked. */
  release(partitions: readonly TopicPartition[]): void {
    const revoking = partitions.flatMap((entry) => this.#owned.get(formatPartition(entry)) ?? [])
    const cursors = new Set(
      revoking.filter((state) => state.isRevoking).map(({ cursor }) => cursor),
    )
    for (const delivery of this.#inFlight)
      if (cursors.has(delivery.cursor)) delivery.ended.resolve()
  }

  fail(error: unknown): void {
    this.#failure ??= { error }
    this.#notifyChange()
  }

  /** Stops auto-commit and abandons all in-flight records. */
  finish(): void {
    this.#closed.abort()
    for (const { ended } of this.#inFlight) ended.resolve()
  }

  async add(partitions: readonly TopicPartition[]): Promise<void> {
    if (partitions.length === 0) return
    const fetched = await this.#coordinator.withRetries((connection) =>
      fetchOffsets(connection, this.#options.groupId, {
        partitions,
        member: this.#groupMetadata(),
      }),
    )
    const committed = new Map(fetched.map((entry) => [formatPartition(entry), entry.offset]))
    const uncommitted = partitions.filter((entry) => !committed.has(formatPartition(entry)))
    const resolved = await this.#resolve(uncommitted, this.#options.autoOffsetReset)
    const assigned = partitions.map((entry): AssignedPartition => {
      const key = formatPartition(entry)
      const offset = committed.get(key) ?? resolved.get(key) ?? 0n
      this.#owned.set(key, initialState(entry, offset, committed.get(key)))
      return { topic: entry.topic, partition: entry.partition, offset }
    })
    await this.#options.onAssigned?.(assigned)
    this.#notifyChange()
  }

  async revoke(partitions: readonly TopicPartition[]): Promise<void> {
    const revoking = partitions.flatMap((entry) => this.#owned.get(formatPartition(entry)) ?? [])
    if (revoking.length === 0) return
    for (const state of revoking) state.isRevoking = true
    if (!(await this.#awaitInFlight(revoking))) return this.#drop(revoking)
    await this.#options.onRevoked?.(partitionsOf(revoking))
    if (this.#options.enableAutoCommit) await this.#commitProcessed(revoking)
    for (const entry of partitionsOf(revoking)) this.#owned.delete(formatPartition(entry))
    for (const delivery of this.#inFlightOf(revoking)) this.#inFlight.delete(delivery)
  }

  lose(): Promise<void> {
    return this.#drop([...this.#owned.values()])
  }

  async idle(): Promise<void> {
    await Promise.all([...this.#inFlight].map(({ ended }) => ended.promise))
  }

  /** Commits everything that was processed. */
  commit(): Promise<void> {
    return this.#commit(() =>
      [...this.#owned.values()].map((state) => [state, this.#position(state)]),
    )
  }

  /** Commits one partition up to this offset. */
  commitUpTo(cursor: Cursor, offset: bigint): Promise<void> {
    return this.#commit(() => {
      const state = this.#stateOf(cursor)
      if (state !== undefined) return [[state, offset]]
      const message = 'the partition is now assigned to another member'
      throw brokerError(ILLEGAL_GENERATION, `commit ${formatPartition(cursor)}@${offset}`, {
        message,
      })
    })
  }

  /** Seeks an assigned partition. Resolves with the new offset. */
  async seek(target: TopicPartition, position: Position): Promise<bigint> {
    this.#require(target)
    const offset = (await this.#resolve([target], position)).get(formatPartition(target)) ?? 0n
    const state = this.#require(target)
    this.#endBatches([state])
    Object.assign(state, { cursor: cursorAt(target, offset), committed: undefined })
    this.#notifyChange()
    return offset
  }

  setPaused(partitions: readonly TopicPartition[], isPaused: boolean): void {
    for (const state of partitions.map((entry) => this.#require(entry))) state.isPaused = isPaused
    this.#notifyChange()
  }

  /** Applies `autoOffsetReset` to an out-of-range cursor. */
  handleOutOfRange(cursor: Cursor): void {
    if (this.#stateOf(cursor) === undefined || this.#outOfRange.has(cursor)) return
    this.#outOfRange.add(cursor)
    this.seek(cursor, this.#options.autoOffsetReset).catch((error: unknown) => this.fail(error))
  }

  #stateOf(cursor: Cursor): PartitionState | undefined {
    const state = this.#owned.get(formatPartition(cursor))
    return state?.cursor === cursor ? state : undefined
  }

  #require(partition: TopicPartition): PartitionState {
    const state = this.#owned.get(formatPartition(partition))
    if (state !== undefined) return state
    const message = `partition ${formatPartition(partition)} is not assigned to this consumer`
    throw new NaruError('NARU_INVALID', message, {
      hint: 'Use onAssigned to track the current assignment',
    })
  }

  #remainingMs({ startMs }: InFlightRecords): number {
    return startMs + this.#options.maxPollIntervalMs - this.#cluster.clock.monotonic()
  }

  /** Returns the offset of the first unprocessed record. */
  #position({ cursor }: PartitionState): bigint {
    for (const delivery of this.#inFlight) if (delivery.cursor === cursor) return delivery.offset
    return cursor.offset
  }

  /** Waits for in-flight records. Returns false on timeout. */
  async #awaitInFlight(revoking: readonly PartitionState[]): Promise<boolean> {
    const inFlight = this.#inFlightOf(revoking)
    const [oldest] = inFlight
    if (oldest === undefined) return true
    const timeout = Promise.withResolvers<boolean>()
    const remainingMs = Math.max(0, this.#remainingMs(oldest))
    this.#options.onRevoking?.(partitionsOf(revoking), remainingMs)
    const timer = this.#cluster.clock.setTimer(remainingMs, () => timeout.resolve(false))
    const done = Promise.all(inFlight.map(({ ended }) => ended.promise)).then(() => true)
    const isDone = await Promise.race([done, timeout.promise])
    timer.cancel()
    return isDone
  }

  #inFlightOf(states: readonly PartitionState[]): InFlightRecords[] {
    const cursors = new Set(states.map(({ cursor }) => cursor))
    return [...this.#inFlight].filter(({ cursor }) => cursors.has(cursor))
  }

  #endBatches(states: readonly PartitionState[]): void {
    for (const delivery of this.#inFlightOf(states)) if (delivery.isBatch) this.end(delivery)
  }

  async #drop(states: readonly PartitionState[]): Promise<void> {
    if (states.length === 0) return
    this.#endBatches(states)
    const partitions = partitionsOf(states)
    for (const entry of partitions) this.#owned.delete(formatPartition(entry))
    await this.#options.onLost?.(partitions)
  }

  async #resolve(
    partitions: readonly TopicPartition[],
    position: Position,
  ): Promise<Map<string, bigint>> {
    const result = await Promise.all(
      byTopic(partitions).map(async ([topic, topicPartitions]) => {
        const target = {
          topic,
          partitions: topicPartitions.map(({ partition }) => partition),
          isReadCommitted: this.#options.isReadCommitted,
        }
        const offsets = await resolvePosition(this.#cluster, target, position)
        return [...offsets].map(
          ([partition, offset]) => [formatPartition({ topic, partition }), offset] as const,
        )
      }),
    )
    return new Map(result.flat())
  }

  async #runAutoCommit(): Promise<void> {
    const { signal } = this.#closed
    while (!signal.aborted) {
      await sleep(this.#cluster.clock, this.#options.autoCommitIntervalMs, signal)
      if (!signal.aborted) await this.#commitProcessed([...this.#owned.values()])
    }
  }

  /** Ignores fencing errors, which the next heartbeat handles. */
  async #commitProcessed(states: readonly PartitionState[]): Promise<void> {
    try {
      await this.#commit(() => states.map((state) => [state, this.#position(state)]))
    } catch (error) {
      if (!NaruError.is(error) || !fencedErrors.some((entry) => entry === error.kafka)) throw error
    }
  }

  /** Serializes commits, so that an older offset never overwrites a newer one. */
  #commit(selectOffsets: () => [PartitionState, bigint][]): Promise<void> {
    const { groupId } = this.#options
    const committed = this.#committing.then(() =>
      this.#coordinator.withRetries(async (connection) => {
        const advanced = selectOffsets().filter(
          ([{ committed: before }, offset]) => before === undefined || offset > before,
        )
        if (advanced.length === 0) return
        const offsets = advanced.map(([{ cursor }, offset]): CommittedOffset => {
          const { topic, partition } = cursor
          return { topic, partition, offset, leaderEpoch: -1, metadata: '' }
        })
        await commitOffsets(connection, groupId, { offsets, member: this.#groupMetadata() })
        for (const [state, offset] of advanced) state.committed = offset
      }),
    )
    this.#committing = committed.catch(() => {})
    return committed
  }

  #notifyChange(): void {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }
}

function isFetchable({ isPaused, isRevoking }: PartitionState): boolean {
  return !isPaused && !isRevoking
}

function partitionsOf(states: readonly PartitionState[]): TopicPartition[] {
  return states.map(({ cursor: { topic, partition } }) => ({ topic, partition }))
}

function initialState(
  partition: TopicPartition,
  offset: bigint,
  committed: bigint | undefined,
): PartitionState {
  return { cursor: cursorAt(partition, offset), committed, isPaused: false, isRevoking: false }
}

function cursorAt({ topic, partition }: TopicPartition, offset: bigint): Cursor {
  return { topic, partition, offset, end: undefined }
}
