/**
 * Acts as a consumer group member on behalf of the client of a gRPC `Consume` stream.
 *
 * The broker joins the group, fetches the assigned partitions and pushes their records to the
 * client, which sends back *frames* (stream messages) to acknowledge, commit, pause or seek. Each
 * partition has a *cursor*, which is its read position, and a `SendWindow`, which limits the
 * unacknowledged records and queues those that do not fit yet. A window is *starved* if the client
 * has room but nothing is queued. A cursor is *saturated*, and is not fetched, if its queue is
 * full.
 *
 * The difficulty is that a position can jump, through a rebalance, a seek or a gap, while records
 * for the old position are still queued. Every jump therefore creates a new cursor with an empty
 * window, and an `assigned` or `gap` frame announces its start offset to the client.
 *
 * Invariant: records are sent only for a partition's current cursor, and only after the start of
 * that cursor has been announced.
 *
 * Example: the client has received the offsets 100-115, and 116-199 are queued, when it seeks to
 * offset 50. The queue is dropped with the old cursor. The client receives `assigned` with offset
 * 50, and knows that every batch of the partition after that frame continues from there.
 */

import { assert, type Clock, sleep, type TimeSlicer } from '@naru/base'
import {
  formatPartition,
  type Gap,
  type GroupConsumerOptions,
  type PartitionPosition,
  type SubscribeOptions,
  type TopicPartition,
} from '@naru/client'
import {
  type Cursor,
  type ForwardingClient,
  type GroupSession,
  isReadable,
  type MemberHost,
  unwrapRuns,
  wrapRun,
} from '@naru/client/internal'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import type { PartitionOffset } from '@naru/proto/v1'
import type { BidiStream } from '../calls/duplex-call.ts'
import { timestampOf } from '../calls/proto-time.ts'
import { invalidField } from '../calls/rejection.ts'
import type { ConsumeRequest, ConsumeResponse, MemberEpoch, Processed } from './codec-types.ts'
import { type Encoding, encodeRuns, takeRuns } from './encoded-records.ts'
import { gapMessage, openTransactionMessage } from './notice-messages.ts'
import { parsePosition } from './position.ts'
import { originOf } from './record-identity.ts'
import { type SendWindow, StreamWindow, type WindowLimits } from './send-window.ts'
import type { SubscribedTopics } from './subscribed-topics.ts'

/**
 * How long a partition with a full queue may hold up the others. After that, the rest of its fetch
 * is dropped, and fetched again when the queue is empty. A fast client empties the queue in time.
 */
const maxQueueWaitMs = 100
const topicCheckIntervalMs = 1_000

const partitionsLost = kafkaErrors.UNKNOWN_MEMBER_ID.withMessage(
  'The member has not completed a revocation within processing_timeout, and has left the group',
)

export interface StreamMemberOptions extends Omit<WindowLimits, 'partitionCount'> {
  readonly clock: Clock
  readonly slicer: TimeSlicer
  readonly encoding: Encoding
  readonly stream: Pick<BidiStream<ConsumeRequest, ConsumeResponse>, 'frames' | 'send' | 'signal'>
  readonly topics: Pick<SubscribedTopics, 'names' | 'check' | 'isDeleted'>
  readonly consumer: GroupConsumerOptions & SubscribeOptions
  /** Called when the rest of a fetch is dropped. */
  readonly onDropped: () => void
  readonly expectsSuccessor: MemberHost['expectsSuccessor']
}

export class StreamMember {
  readonly #options: StreamMemberOptions
  readonly #session: GroupSession<Buffer, Buffer>
  readonly #streamWindow: StreamWindow
  /** The window of each cursor whose start has been announced to the client. */
  readonly #windows = new WeakMap<Cursor, SendWindow>()
  /** For a cursor that has reached a gap: continues once its window is drained. */
  readonly #onDrained = new WeakMap<Cursor, () => void>()
  /** For a cursor that starts after an unacknowledged gap: its start, and the cursor before. */
  readonly #unacknowledged = new WeakMap<Cursor, { nextOffset: bigint; before: Cursor }>()
  /** The latest commits, by partition name, while the transport has no room to report them. */
  readonly #unreportedCommits = new Map<string, PartitionOffset>()
  #isReportingCommits = false
  /** Whether the client has processed nothing since a fetch was dropped. It gets no second wait. */
  #isStalled = false
  readonly #leaving = new AbortController()
  readonly #lost = Promise.withResolvers<KafkaError>()
  /** Resolves when the transport can take another batch. */
  #sending: Promise<void> | undefined
  /** Set while the delivery loop waits for the queue of a partition. */
  #waiting:
    | { readonly cursor: Cursor; readonly window: SendWindow; readonly wake: () => void }
    | undefined

  /** Joins the group. The caller must call `run`. */
  constructor(client: ForwardingClient, options: StreamMemberOptions) {
    this.#options = options
    const partitionCount = () => this.#session.owned.assignment.size
    this.#streamWindow = new StreamWindow({ ...options, partitionCount })
    const { clock, stream, topics, consumer, expectsSuccessor } = options
    // If the callbacks awaited their frames, a client that stops reading would block the group.
    const settings: typeof consumer = {
      ...consumer,
      signal: AbortSignal.any([stream.signal, this.#leaving.signal]),
      onAssigned: (partitions) => void this.#announce(this.#cursorsOf(partitions)),
      onRevoking: (partitions, withinMs) => {
        const deadline = timestampOf(clock.now() + withinMs)
        void stream.send({ revoking: { partitions, deadline } })
      },
      onRevoked: (partitions) => {
        for (const partition of partitions) this.#streamWindow.close(formatPartition(partition))
        void stream.send({ revoked: { partitions } })
      },
      onLost: () => this.#lost.resolve(partitionsLost),
      onGap: (gap) => this.#crossGap(gap),
      onOpenTransaction: (open) =>
        void stream.send({ openTransaction: openTransactionMessage(open) }),
    }
    this.#session = client.joinGroup(topics.names, settings, {
      expectsSuccessor,
      onCommitted: (offsets) => void this.#reportCommits(offsets),
      cursorToCommit: (current) => {
        const cursor = this.#unacknowledged.get(current)?.before ?? current
        // The commit would fail, and end the stream before it can report a recreation.
        return topics.isDeleted(cursor.topicId ?? '') ? undefined : cursor
      },
    })
  }

  /**
   * Stays in the group until the client ends the stream. Resolves with the rejection, if any, and
   * rejects with the error that has ended the membership.
   */
  async run(): Promise<KafkaError | undefined> {
    try {
      return await Promise.race([
        this.#receiveFrames(),
        this.#deliverAll(),
        this.#watchTopics(),
        this.#lost.promise,
      ])
    } finally {
      this.#leaving.abort()
      await this.#session.leave()
    }
  }

  /** Ends the stream if one of its topics stays deleted, which would look like an idle topic. */
  async #watchTopics(): Promise<KafkaError | undefined> {
    const { clock, topics } = this.#options
    const { signal } = this.#leaving
    while (!signal.aborted) {
      const rejection = topics.check(clock.monotonic())
      if (rejection !== undefined) return rejection
      await sleep(clock, topicCheckIntervalMs, signal)
    }
    return undefined
  }

  async #deliverAll(): Promise<undefined> {
    while (!this.#session.isStopping) await this.#deliverNext()
    this.#session.owned.failed.throwIfAborted()
  }

  /**
   * Passes the next fetched records to their window. If this were the body of the calling loop, its
   * variables would keep the records in memory for as long as the stream waits for more.
   */
  async #deliverNext(): Promise<void> {
    const session = this.#session
    const pending = await session.next()
    if (pending === undefined || !isReadable(pending.cursor)) return
    const { cursor } = pending
    const { encoding, slicer } = this.#options
    const rest = unwrapRuns(pending.records, cursor.offset)
    if (!this.#windows.has(cursor)) await this.#announce([cursor])
    const window = this.#windows.get(cursor) as SendWindow
    const origin = originOf(cursor.topicId, pending.leaderEpoch)
    const isWanted = () => isReadable(cursor) && !session.isStopping
    while (rest.length > 0 && isWanted()) {
      const runs = takeRuns(rest, window.room)
      if (runs.length === 0) {
        if (!this.#isStalled) await this.#awaitStarved(cursor, window)
        if (window.isStarved) continue
        this.#isStalled = true
        this.#options.onDropped()
        session.owned.assignment.setSaturated(cursor, true)
        continue
      }
      const encoded = await encodeRuns(runs, encoding, slicer)
      if (!isWanted()) return
      const { isStarved } = window
      window.add(encoded, session.reserve({ ...pending, records: runs.map(wrapRun) }), origin)
      await (isStarved ? this.#sendQueued(cursor, window) : this.#sending)
    }
  }

  async #awaitStarved(cursor: Cursor, window: SendWindow): Promise<void> {
    const { promise, resolve: wake } = Promise.withResolvers<void>()
    const timer = this.#options.clock.setTimer(maxQueueWaitMs, wake)
    this.#waiting = { cursor, window, wake }
    await promise
    this.#waiting = undefined
    timer.cancel()
  }

  /** Fills the window from its queue, and resumes reading the partition if that is not enough. */
  async #sendQueued(cursor: Cursor, window: SendWindow): Promise<void> {
    const { clock, stream } = this.#options
    const { topic, partition, isPaused, isSuspended } = cursor
    if (isPaused || isSuspended || this.#session.isStopping) return
    assert(
      cursor.isCurrent && this.#windows.get(cursor) === window,
      () =>
        `Cannot send records of ${formatPartition(cursor)} from an outdated or unannounced position`,
    )
    const nowMs = clock.monotonic()
    for (let next = window.next(nowMs); next; next = window.next(nowMs))
      this.#sending = stream.send({ batch: { topic, partition, ...next, member: this.#member } })
    await this.#sending
    if (!window.isStarved) return
    if (cursor.isSaturated) this.#session.owned.assignment.setSaturated(cursor, false)
    if (this.#waiting?.cursor === cursor) this.#waiting.wake()
  }

  /**
   * The identity that the client needs to commit offsets in a transaction. Sent only with manual
   * commits, because an automatic commit would store offsets outside of the transaction.
   */
  get #member(): MemberEpoch | undefined {
    if (this.#options.consumer.commit !== 'manual') return undefined
    const { memberId, generationId: epoch } = this.#session.owned.groupMetadata
    return { memberId, epoch }
  }

  /**
   * Moves a partition past a gap, once the client has processed the records before it. After a
   * truncation, new records reuse the old offsets, and a late acknowledgement of the old records
   * would mark the new ones as processed.
   */
  async #crossGap(gap: Gap): Promise<void> {
    // The group may have revoked the partitions of a recreated topic already.
    const [cursor] = this.#cursorsOf([gap])
    if (cursor !== undefined) {
      if (this.#windows.get(cursor)?.isDrained === false)
        await new Promise<void>((resolve) => this.#onDrained.set(cursor, resolve))
      if (!cursor.isCurrent) return
      const { nextOffset } = gap
      const next = this.#session.owned.assignment.set(cursor, nextOffset)
      this.#addWindow(next)
      // No offset of a deleted topic is left for a later stream to start at.
      if (gap.kind !== 'recreated') {
        next.topicId = cursor.topicId
        const before = this.#unacknowledged.get(cursor)?.before ?? cursor
        this.#unacknowledged.set(next, { nextOffset, before })
      }
    }
    void this.#options.stream.send({ gap: gapMessage(gap) })
  }

  async #reportCommits(committed: readonly PartitionPosition[]): Promise<void> {
    if (this.#options.consumer.commit === 'manual') return
    const unreported = this.#unreportedCommits
    for (const { topic, partition, offset } of committed)
      unreported.set(formatPartition({ topic, partition }), {
        topic,
        partition,
        offset: `${offset}`,
      })
    while (unreported.size > 0 && !this.#isReportingCommits) {
      const offsets = [...unreported.values()]
      unreported.clear()
      this.#isReportingCommits = true
      await this.#options.stream.send({ autoCommitted: { offsets } })
      this.#isReportingCommits = false
    }
  }

  #addWindow(cursor: Cursor): void {
    this.#windows.set(cursor, this.#streamWindow.open(formatPartition(cursor)))
  }

  /** Sends the start offsets of the cursors that are new to the client. */
  async #announce(cursors: readonly Cursor[]): Promise<void> {
    const added = cursors.filter((cursor) => !this.#windows.has(cursor))
    if (added.length === 0) return
    for (const cursor of added) this.#addWindow(cursor)
    const partitions = added.map(({ topic, partition, offset }) => {
      return { topic, partition, offset: String(offset) }
    })
    await this.#options.stream.send({ assigned: { partitions } })
  }

  async #receiveFrames(): Promise<KafkaError | undefined> {
    for await (const frame of this.#options.stream.frames) {
      const rejection = await this.#handleFrame(frame)
      if (rejection !== undefined) return rejection
    }
    return undefined
  }

  async #handleFrame(frame: ConsumeRequest): Promise<KafkaError | undefined> {
    const { processed, commit, pause, resume, seek, released, idle } = frame
    const { owned } = this.#session
    if (processed !== undefined) this.#markProcessed(processed)
    else if (commit !== undefined) {
      await owned.commit()
      await this.#options.stream.send({ committed: {} })
    } else if (pause !== undefined) owned.setPaused(this.#cursorsOf(pause.partitions), true)
    else if (resume !== undefined) this.#resume(this.#cursorsOf(resume.partitions))
    else if (released !== undefined) owned.release(released.partitions)
    else if (seek !== undefined) return this.#seek(seek)
    else if (idle === undefined)
      return invalidField(
        'frame',
        'Expected a processed, commit, pause, resume, seek, released or idle frame after start',
      )
    return undefined
  }

  #markProcessed({ offsets }: Processed): void {
    this.#isStalled = false
    const nowMs = this.#options.clock.monotonic()
    for (const entry of offsets) {
      const [cursor] = this.#cursorsOf([entry])
      const window = cursor && this.#windows.get(cursor)
      if (cursor === undefined || window === undefined) continue
      window.markProcessed(entry.offset, nowMs)
      if (window.hasProcessedAny || entry.offset === this.#unacknowledged.get(cursor)?.nextOffset)
        this.#unacknowledged.delete(cursor)
      if (window.isDrained) this.#onDrained.get(cursor)?.()
      if (window.isHalfEmpty) void this.#sendQueued(cursor, window)
    }
    // The partition that holds up the others can use the bytes that any of them has freed.
    const { cursor, window } = this.#waiting ?? {}
    if (cursor?.isCurrent && window?.isHalfEmpty) void this.#sendQueued(cursor, window)
  }

  #resume(cursors: readonly Cursor[]): void {
    this.#session.owned.setPaused(cursors, false)
    for (const cursor of cursors) {
      const window = this.#windows.get(cursor)
      if (window !== undefined) void this.#sendQueued(cursor, window)
    }
  }

  async #seek({
    partition,
    to,
  }: NonNullable<ConsumeRequest['seek']>): Promise<KafkaError | undefined> {
    const position = parsePosition(to, 'seek.to')
    if (isError(position)) return position
    if (partition == null) return invalidField('seek.partition', 'seek.partition is required')
    try {
      await this.#session.owned.assignment.seek(partition, position)
    } catch (error) {
      if (this.#cursorsOf([partition]).length > 0) throw error
    }
    await this.#announce(this.#cursorsOf([partition]))
    return undefined
  }

  /** Omits partitions that are not assigned: the client may not have seen their revocation yet. */
  #cursorsOf(partitions: readonly TopicPartition[]): Cursor[] {
    return this.#session.owned.assignment.select(partitions)
  }
}
