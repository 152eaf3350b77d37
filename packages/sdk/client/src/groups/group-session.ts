import { unlessAborted } from '@naru/async'
import type { Cluster } from '../cluster.ts'
import { isReadable } from '../consumer/assignment.ts'
import type { BatchRecord, ConsumedBatch } from '../consumer/consumed.ts'
import {
  advance,
  batchOf,
  type PendingRecords,
  type PollLimits,
  Reader,
} from '../consumer/reader.ts'
import { closedError } from '../errors.ts'
import { closeTimeoutError, resolvesWithin } from '../resources.ts'
import { checkValue, is } from '../validation.ts'
import { CoordinatorClient, isTransient } from './coordinator-client.ts'
import { createMember, type GroupSettings } from './group-member.ts'
import type { GroupBatch, GroupRecord } from './group-record.ts'
import { Handlers } from './handlers.ts'
import { type Delivery, OwnedPartitions } from './owned-partitions.ts'

/**
 * Records that were taken from the reader and are handed to the application later, in parts. Until
 * then they hold back the committed offset, but neither time out nor delay a revocation.
 */
export interface Reservation {
  /** Starts the delivery of the records before `nextOffset`. Returns their acknowledgement. */
  deliver(nextOffset: bigint): GroupBatch['processed']
}

/**
 * One subscription of a group consumer, from joining the group to leaving it. It connects the
 * `member`, which runs the group protocol, the `reader`, which fetches records, and `owned`, which
 * tracks the deliveries, so that no commit passes one.
 */
export class GroupSession<K, V> {
  readonly owned: OwnedPartitions
  readonly reader: Reader<K, V>
  readonly member: ReturnType<typeof createMember>
  readonly handlers: Handlers
  readonly groupId: string
  readonly maxPollIntervalMs: number
  /** Aborts when no more records may be delivered. */
  readonly signal: AbortSignal
  readonly tracing: Cluster['tracing']
  /** Tracks the composite signal, whose `aborted` is too slow to read for every record. */
  isStopping = false
  hasLeft = false
  readonly #cluster: Cluster
  readonly #coordinator: CoordinatorClient
  readonly #membership: Promise<void>
  readonly #stopping = new AbortController()
  /** Aborts when `close` has run out of time. */
  readonly #abandoning = new AbortController()
  /** Resolves when the application is done with its records. */
  readonly #drained = Promise.withResolvers<void>()
  #leaving: Promise<void> | undefined

  constructor(cluster: Cluster, settings: GroupSettings<K, V>) {
    this.tracing = cluster.tracing?.forConsumer(settings)
    const { groupId, signal } = settings
    this.#cluster = cluster
    this.groupId = groupId
    this.maxPollIntervalMs = settings.maxPollIntervalMs
    this.handlers = new Handlers((error) => cluster.report('handler', error, groupId))
    const coordinator = new CoordinatorClient(cluster, groupId)
    this.#coordinator = coordinator
    this.owned = new OwnedPartitions(cluster, settings, {
      coordinator,
      groupMetadata: () => this.member.groupMetadata,
      runCallback: (callback) => this.handlers.run(callback),
    })
    this.reader = new Reader(cluster, this.owned.assignment, { ...settings, outlives: isTransient })
    this.member = createMember(cluster, settings, { coordinator, handler: this.owned })
    const stops = [this.#stopping.signal, this.owned.failed, cluster.closed]
    this.signal = AbortSignal.any(signal ? [...stops, signal] : stops)
    this.isStopping = this.signal.aborted
    this.signal.onabort = () => {
      this.isStopping = true
      if (cluster.closed.aborted) this.owned.fail(closedError('client'))
    }
    this.#membership = this.#participate()
    this.#membership.catch((error: unknown) => this.owned.fail(error))
  }

  /**
   * Waits for records. Undefined once the session is stopping, or if there are none and `isDone`.
   * Rejects if the member has failed.
   */
  async next(isDone?: () => boolean): Promise<PendingRecords<K, V> | undefined> {
    const pending = await this.reader.next(this.signal, isDone)
    this.owned.failed.throwIfAborted()
    return this.isStopping ? undefined : pending
  }

  /** Advances the cursor past a record, which an in-flight delivery must cover. */
  takeRecord(pending: PendingRecords<K, V>, next: BatchRecord<K, V>): GroupRecord<K, V> {
    advance(pending, next)
    const { cursor, leaderEpoch } = pending
    const { topic, partition } = cursor
    const { offset, timestamp, key, value, headers, raw } = next
    const commit = () => this.owned.commitUpTo(cursor, offset + 1n, leaderEpoch)
    return { topic, partition, offset, timestamp, key, value, headers, raw, commit }
  }

  deliverBatch(pending: PendingRecords<K, V>): GroupBatch<K, V> | undefined {
    if (!isReadable(pending.cursor)) return undefined
    const reservation = this.reserve(pending)
    const batch = batchOf(pending.cursor, pending.records)
    this.tracing?.tracer?.receive(batch)
    return { ...batch, processed: reservation.deliver(batch.nextOffset) }
  }

  /** Advances a readable cursor past the records, which the result does not retain. */
  reserve(pending: PendingRecords<K, V>): Reservation {
    const queued = this.owned.enqueue(pending.cursor)
    advance(pending)
    const { offset: endOffset, leaderEpoch } = pending.cursor
    return {
      deliver: (nextOffset) => {
        const delivery = this.owned.beginBatch(queued)
        if (nextOffset < endOffset) this.owned.advance(queued, nextOffset, leaderEpoch)
        else this.owned.end(queued)
        return this.#acknowledger(delivery, nextOffset, leaderEpoch)
      },
    }
  }

  /** Delivers all buffered records, up to the limits, and adds them to `deliveries`. */
  deliverAll(limits: PollLimits, deliveries: Delivery[]): ConsumedBatch<K, V>[] {
    return this.reader.drain(limits, (cursor) =>
      deliveries.push(this.owned.begin(cursor) as Delivery),
    )
  }

  /**
   * Abandons the records in flight, commits the processed offsets unless commits are manual, and
   * leaves the group.
   */
  leave(): Promise<void> {
    this.#drained.resolve()
    this.#leaving ??= this.#leaveAndDisconnect()
    return this.#leaving
  }

  /**
   * Stops delivery, waits for at most `drainMs` for the records in flight, and leaves. Gives up
   * after `timeoutMs`. The errors of the membership are left to the caller of `leave`.
   */
  async close({ drainMs, timeoutMs }: { drainMs: number; timeoutMs: number }): Promise<void> {
    const { clock } = this.#cluster
    const deadlineMs = clock.monotonic() + timeoutMs
    this.#stopping.abort()
    this.handlers.abandonCaller()
    if (!(await resolvesWithin(clock, drainMs, this.#drained.promise))) this.handlers.abandonAll()
    const left = Promise.allSettled([this.leave()])
    if (await resolvesWithin(clock, deadlineMs - clock.monotonic(), left)) return
    this.#cluster.report('close', closeTimeoutError(timeoutMs), this.groupId)
    this.#abandoning.abort()
    this.handlers.abandonAll()
    await left
  }

  async #participate(): Promise<void> {
    while (!this.signal.aborted) {
      try {
        await unlessAborted(this.owned.groupStart.prepare(this.#cluster), this.signal)
        break
      } catch (error) {
        await this.#coordinator.backOff(error, this.signal)
      }
    }
    if (!this.signal.aborted) await this.member.run()
  }

  async #leaveAndDisconnect(): Promise<void> {
    try {
      await unlessAborted(this.#leave(), this.#abandoning.signal)
    } finally {
      this.hasLeft = true
      await this.#coordinator.close()
    }
  }

  async #leave(): Promise<void> {
    this.#stopping.abort()
    await this.reader[Symbol.asyncDispose]()
    this.owned.finish()
    this.member.stop()
    await this.#membership
  }

  /** The result does not retain the records, so the caller can keep it after releasing them. */
  #acknowledger(delivery: Delivery, nextOffset: bigint, leaderEpoch: number) {
    return (offset = nextOffset) => {
      checkValue('offset', offset, is.offset)
      if (offset >= nextOffset) this.owned.end(delivery)
      else if (offset > delivery.offset) this.owned.advance(delivery, offset, leaderEpoch)
    }
  }
}
