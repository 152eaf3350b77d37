/** Tracks the in-flight records and the committed offset of each partition of a group member. */

import { unlessAborted } from '@naru/async'
import { sleep } from '@naru/base'
import { isError, kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import {
  Assignment,
  type Cursor,
  isReadable,
  type PartitionPosition,
  partitionOf,
} from '../consumer/assignment.ts'
import { Condition } from '../consumer/condition.ts'
import { brokerError, NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import { byPartition, formatPartition, type TopicPartition } from '../partition-views.ts'
import { isFencedError } from './committed-offsets.ts'
import type { CoordinatorClient } from './coordinator-client.ts'
import type { GroupSettings } from './group-member.ts'

type CommitPoint = Pick<PartitionPosition, 'offset' | 'leaderEpoch'>

/** Records that were delivered to the application and are not yet processed. */
export interface Delivery {
  readonly cursor: Cursor
  /** The position before the first unprocessed record. */
  offset: bigint
  leaderEpoch: number
  startMs: number
  /** A batch does not block the iteration, so it is dropped on partition loss or seek. */
  readonly isBatch: boolean
  /** An abandoned delivery is not awaited, but still holds back the committed offset. */
  isAbandoned: boolean
}

export class OwnedPartitions {
  readonly assignment: Assignment
  readonly #cluster: Cluster
  readonly #options: GroupSettings<unknown, unknown>
  readonly #coordinator: CoordinatorClient
  readonly #groupMetadata: () => ConsumerGroupMetadata
  /** The cursor that a seek creates has no entry, so its first commit may move backward. */
  readonly #committed = new WeakMap<Cursor, bigint>()
  /** In delivery order. */
  readonly #inFlight = new Set<Delivery>()
  readonly #deliveryEnded = new Condition()
  readonly #failing = new AbortController()
  readonly #finished = new AbortController()
  #metadataBeforeLoss: ConsumerGroupMetadata | undefined

  constructor(
    cluster: Cluster,
    options: GroupSettings<unknown, unknown>,
    deps: { coordinator: CoordinatorClient; groupMetadata: () => ConsumerGroupMetadata },
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#coordinator = deps.coordinator
    this.#groupMetadata = deps.groupMetadata
    this.assignment = new Assignment(cluster, options, (cursor) => {
      for (const delivery of this.#inFlightOf([cursor])) if (delivery.isBatch) this.end(delivery)
    })
    if (options.commit !== 'manual')
      this.#runAutoCommit().catch((error: unknown) => this.fail(error))
  }

  get partitions(): readonly TopicPartition[] {
    return this.assignment.cursors.map(partitionOf)
  }

  get isStalled(): boolean {
    const [oldest] = this.#inFlight
    return oldest !== undefined && this.#remainingMs(oldest) <= 0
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
  begin(cursor: Cursor, { isBatch = false } = {}): Delivery | undefined {
    if (!isReadable(cursor)) return undefined
    const { offset, leaderEpoch } = cursor
    const startMs = this.#cluster.clock.monotonic()
    const delivery = { cursor, offset, leaderEpoch, startMs, isBatch, isAbandoned: false }
    this.#inFlight.add(delivery)
    this.#metadataBeforeLoss = undefined
    return delivery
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

  async add(partitions: readonly TopicPartition[]): Promise<void> {
    if (partitions.length === 0) return
    const committed = await unlessAborted(
      this.#coordinator.committed(partitions),
      this.#finished.signal,
    )
    if (committed === undefined) return
    const starts = (await this.assignment.startPositions(partitions, committed)).sort(byPartition)
    for (const start of starts) this.assignment.set(start, start.offset, start.leaderEpoch)
    for (const cursor of this.assignment.select(committed))
      this.#committed.set(cursor, cursor.offset)
    this.assignment.setSuspended(partitions, true)
    this.#observe('partitions-assigned', partitions)
    await this.#options.onAssigned?.(
      starts.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
    )
    this.assignment.setSuspended(partitions, false)
  }

  async revoke(requested: readonly TopicPartition[]): Promise<void> {
    const partitions = this.assignment.select(requested).map(partitionOf)
    if (partitions.length === 0) return
    this.assignment.setSuspended(partitions, true)
    if (!(await this.#awaitInFlight(partitions))) return this.lose(partitions)
    this.#observe('partitions-revoked', partitions)
    await this.#options.onRevoked?.(partitions)
    if (this.#options.commit !== 'manual') await this.#autoCommit(partitions)
    for (const delivery of this.#inFlightOf(this.assignment.select(partitions))) this.end(delivery)
    this.assignment.delete(partitions)
  }

  async lose(partitions = this.partitions): Promise<void> {
    if (partitions.length === 0) return
    this.#metadataBeforeLoss = this.groupMetadata
    this.assignment.delete(partitions)
    this.#observe('partitions-lost', partitions)
    await this.#options.onLost?.(partitions)
  }

  async idle(): Promise<void> {
    await this.#awaitDeliveries([...this.#inFlight])
  }

  /** Commits everything that was processed. */
  commit(partitions = this.partitions): Promise<void> {
    return this.#commit(() => {
      const points = new Map<Cursor, CommitPoint>(
        this.assignment.select(partitions).map((cursor) => [cursor, cursor]),
      )
      for (const delivery of [...this.#inFlight].reverse())
        if (points.has(delivery.cursor)) points.set(delivery.cursor, delivery)
      return [...points]
    })
  }

  /** Commits explicit offsets, and skips the partitions that are no longer assigned. */
  commitOffsets(offsets: readonly (TopicPartition & { readonly offset: bigint })[]): Promise<void> {
    return this.#commit(() =>
      offsets.flatMap(({ offset, ...partition }) =>
        this.assignment
          .select([partition])
          .map((cursor): [Cursor, CommitPoint] => [cursor, { offset, leaderEpoch: -1 }]),
      ),
    )
  }

  /** Commits one partition up to this offset. */
  commitUpTo(cursor: Cursor, offset: bigint, leaderEpoch = -1): Promise<void> {
    return this.#commit(() => {
      if (cursor.isCurrent) return [[cursor, { offset, leaderEpoch }]]
      throw brokerError(
        kafkaErrors.ILLEGAL_GENERATION,
        `commit ${formatPartition(cursor)}@${offset}`,
        {
          message: 'the partition is now assigned to another member',
        },
      )
    })
  }

  async seekToCommitted(): Promise<void> {
    const { cursors } = this.assignment
    this.assignment.rewind(cursors, await this.#coordinator.committed(cursors))
  }

  #remainingMs({ startMs }: Delivery): number {
    return startMs + this.#options.maxPollIntervalMs - this.#cluster.clock.monotonic()
  }

  /** Waits for in-flight records. Returns false on timeout. */
  async #awaitInFlight(partitions: readonly TopicPartition[]): Promise<boolean> {
    const inFlight = this.#inFlightOf(this.assignment.select(partitions))
    const [oldest] = inFlight
    if (oldest === undefined) return true
    const remainingMs = Math.max(0, this.#remainingMs(oldest))
    this.#options.onRevoking?.(partitions, remainingMs)
    const timeout = new AbortController()
    const timer = this.#cluster.clock.setTimer(remainingMs, () => timeout.abort())
    await this.#awaitDeliveries(inFlight, timeout.signal)
    timer.cancel()
    return !timeout.signal.aborted
  }

  async #awaitDeliveries(deliveries: readonly Delivery[], signal?: AbortSignal): Promise<void> {
    for (const delivery of deliveries) {
      while (this.#inFlight.has(delivery) && !delivery.isAbandoned && !signal?.aborted)
        await this.#deliveryEnded.wait(signal)
    }
  }

  #abandon(deliveries: Iterable<Delivery>): void {
    for (const delivery of deliveries) delivery.isAbandoned = true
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

  /** Ignores fencing and deleted topics, both of which lead to a rebalance. */
  async #autoCommit(partitions: readonly TopicPartition[]): Promise<void> {
    try {
      await this.commit(partitions)
    } catch (error) {
      if (!isFencedError(error) && !isUnknownTopic(error)) throw error
    }
  }

  async #commit(selectPoints: () => [Cursor, CommitPoint][]): Promise<void> {
    await this.#coordinator.inOrder(async (connection) => {
      const advanced = selectPoints()
        .filter(([cursor, { offset }]) => offset > (this.#committed.get(cursor) ?? -1n))
        .map(
          ([cursor, { offset, leaderEpoch }]) =>
            [cursor, { ...partitionOf(cursor), offset, leaderEpoch }] as const,
        )
      await this.#coordinator.commit(
        connection,
        advanced.map(([, position]) => position),
        this.#groupMetadata(),
      )
      for (const [cursor, { offset }] of advanced) this.#committed.set(cursor, offset)
    })
  }

  #observe(
    type: `partitions-${'assigned' | 'revoked' | 'lost'}`,
    partitions: readonly TopicPartition[],
  ): void {
    this.#cluster.observe?.({ type, groupId: this.#options.groupId, partitions })
  }
}

function isUnknownTopic(error: unknown): boolean {
  return NaruError.is(error) && isError(error.kafka, kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)
}
