/**
 * Reads a topic on behalf of a remote client that has no consumer group. That client keeps its
 * position itself, as a *topic cursor*: a string with the offset of each partition
 * (topic-cursor.ts), with which it can resume at any broker.
 */
import { sleep } from '@naru/base'
import { kafkaErrors, validateTopicName } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import { brokerError, hasKafkaError, isOutage, NaruError } from '../errors.ts'
import {
  type EpochOffset,
  logEnds,
  type Position,
  resolvePosition,
  resolveStart,
} from '../offsets.ts'
import { Assignment, type Cursor, type PartitionPosition, pastMarkers } from './assignment.ts'
import { type DecodeOptions, readOperation } from './decode.ts'
import { type Gap, GapError, type OpenTransaction, stopAtGap } from './gap.ts'
import { defaultMaxIdleWaitMs, type FetchOptions, isolationOf } from './read-options.ts'
import { advance, batchOf, type PendingRecords, Reader } from './reader.ts'
import {
  CursorText,
  type CursorUpdate,
  continueAt,
  type PartitionSelection,
  parseCursor,
  selectPartitions,
  type TopicIdentity,
  unknownTopic,
} from './topic-cursor.ts'

export interface TopicReaderOptions
  extends Omit<FetchOptions, 'onOpenTransaction'>,
    Pick<DecodeOptions, 'asRuns'>,
    PartitionSelection {
  readonly topic: string
  /** The cursor to resume at, or empty to start at `from`. */
  readonly cursor: string
  readonly from: Position
  /** Stops at the current end of each partition. */
  readonly untilEnd?: boolean
  /** Ends all waits. */
  readonly signal: AbortSignal
  /**
   * Waits until the broker's metadata includes all earlier changes, and resolves with whether it
   * does. The Kafka protocol has no such request, so the default only waits for a second.
   */
  readonly syncMetadata?: () => Promise<boolean>
}

type Pending = PendingRecords<Buffer, Buffer>

const watchIntervalMs = 2_000
/** The readers of one client and topic share a metadata response for this long. */
const metadataMaxAgeMs = 1_000
const metadataPropagationMs = 1_000
/** How long a deleted topic may take to be created again, which is a gap rather than an error. */
const maxAbsenceMs = 3_000

/** Whether a `TopicReader` that has failed with `error` may succeed later, or at another broker. */
export function isReadOutage(error: unknown): error is NaruError {
  return isOutage(error) && !hasKafkaError(error, kafkaErrors.CORRUPT_MESSAGE)
}

/**
 * Follows added partitions, and never skips a record. Instead, opening and reading fail with:
 * - UNKNOWN_TOPIC_OR_PARTITION if the topic or a selected partition does not exist;
 * - a `GapError`, which the caller can pass to `skip`;
 * - OFFSET_OUT_OF_RANGE if `from` is beyond the end;
 * - INVALID_REQUEST if the cursor is malformed, or lacks a selected partition.
 *
 * The reader stays usable after an outage.
 */
export class TopicReader implements Disposable {
  readonly #cluster: Cluster
  readonly #options: TopicReaderOptions
  readonly #assignment: Assignment
  /** The partitions whose position may differ from `#text`. */
  readonly #moved = new Set<number>()
  /** Undefined from a change of `#topic` until it is needed. */
  #text: CursorText | undefined
  /** The text that `takeCursorUpdates` last referred to. */
  #reportedText: CursorText | undefined
  /** With `untilEnd`, the cursors that may not have reached their stop. */
  readonly #unfinished: Cursor[] = []
  readonly #closing = new AbortController()
  /** The unreported transactions, by partition. */
  readonly #openTransactions = new Map<number, OpenTransaction>()
  #topic: TopicIdentity
  /** The topic that has replaced `#topic`, until the caller skips that gap. */
  #successor: TopicIdentity | undefined
  #reader: Reader<Buffer, Buffer> | undefined
  #hasNewPartitions = false
  #failure: unknown

  static async open(cluster: Cluster, options: TopicReaderOptions): Promise<TopicReader> {
    const { cursor } = options
    const call = cluster.withSignal(options.signal).startCall()
    const { topic, partitions, resumed } = await checkTopic(call, options, (current) => {
      const parsed = cursor === '' ? undefined : parseCursor(cursor, current)
      const { topicId } = parsed?.topic ?? current
      return {
        topicId,
        topic: current,
        resumed: parsed,
        partitions: selectPartitions(current, options),
      }
    })
    const reader = new TopicReader(cluster, options, topic)
    if (resumed !== undefined && resumed.topic.topicId !== topic.topicId) {
      reader.#topic = resumed.topic
      reader.#successor = topic
      reader.#assign(options.partitions ? continueAt(resumed, partitions) : resumed.positions)
    } else {
      // A read that resumes looks nothing up, because one offline partition would delay all others.
      reader.#assign(
        resumed ? continueAt(resumed, partitions) : await startAt(call, partitions, options),
      )
      await reader.#findStops(partitions)
    }
    void reader.#watchTopic()
    return reader
  }

  private constructor(cluster: Cluster, options: TopicReaderOptions, topic: TopicIdentity) {
    this.#cluster = cluster.withSignal(this.#closing.signal)
    this.#options = options
    this.#topic = topic
    this.#assignment = new Assignment(cluster, { onGap: stopAtGap })
  }

  /** The position after the records passed to `advance`, and the markers behind them. */
  get cursor(): string {
    return this.#currentText().toString()
  }

  /**
   * How `cursor` has changed since the last call, at a cost that does not depend on the number of
   * partitions. Undefined the first time, and if the topic has gained partitions or is another one.
   */
  takeCursorUpdates(): CursorUpdate[] | undefined {
    const reported = this.#reportedText
    this.#reportedText = this.#currentText()
    const updates = this.#reportedText.takeUpdates()
    return this.#reportedText === reported ? updates : undefined
  }

  get isAtEnd(): boolean {
    if (!this.#options.untilEnd || this.#successor !== undefined) return false
    for (let last = this.#unfinished.at(-1); last !== undefined; last = this.#unfinished.at(-1)) {
      if (last.isCurrent && last.offset < (last.stopOffset ?? 0n)) return false
      this.#unfinished.pop()
    }
    return true
  }

  /**
   * Waits for the next records of any partition. Resolves with undefined after a timeout or abort,
   * at the end, and whenever the cursor may have moved without records. The caller must then pass
   * it on: a client that stayed before a transaction marker could not resume once retention has
   * deleted the marker, although it has missed nothing.
   */
  async peek(timeoutMs = Infinity): Promise<Pending | undefined> {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#successor !== undefined) throw new GapError(this.#recreationGaps[0] as Gap)
    this.#reader ??= new Reader(this.#cluster, this.#assignment, {
      ...this.#options,
      maxIdleWaitMs: defaultMaxIdleWaitMs,
      onDecode: ({ partition }) => this.#moved.add(partition),
      onOpenTransaction: (open) => {
        this.#openTransactions.set(open.partition, open)
        this.#assignment.changed.notify()
      },
    })
    const reader = this.#reader
    const { progress } = reader
    const { size: openCount } = this.#openTransactions
    let isExpired = timeoutMs <= 0
    const expire = () => {
      isExpired = true
      this.#assignment.changed.notify()
    }
    const hasTimer = !isExpired && timeoutMs !== Infinity
    const timer = hasTimer ? this.#cluster.clock.setTimer(timeoutMs, expire) : undefined
    const hasNews = () =>
      this.#hasNewPartitions ||
      this.#openTransactions.size > openCount ||
      this.#successor !== undefined ||
      this.#failure !== undefined
    const isDone = () => isExpired || reader.progress !== progress || hasNews() || this.isAtEnd
    try {
      const pending = await reader.next(this.#options.signal, isDone)
      // A new partition would otherwise wait for the long poll that is in flight to its leader.
      if (pending === undefined && this.#hasNewPartitions) this.dropReadAhead()
      return pending
    } catch (error) {
      throw await this.#diagnose(error)
    } finally {
      timer?.cancel()
    }
  }

  /** Moves the cursor past `records`, which are the next ones of the last `peek`. */
  advance(pending: Pending, records: Pending['records']): void {
    if (records.length === 0) return
    advance(pending, records.at(-1))
    this.#moved.add(pending.cursor.partition)
    this.#cluster.tracing?.forConsumer({})?.tracer?.receive(batchOf(pending.cursor, records))
  }

  /**
   * Moves the cursor past the gap at which `peek` has just failed. Returns the gaps that it has
   * passed, which for a recreated topic are those of all partitions.
   */
  async skip(gap: Gap): Promise<Gap[]> {
    const successor = this.#successor
    if (successor === undefined) {
      this.#assign([{ ...gap, offset: gap.nextOffset, leaderEpoch: -1 }])
      if (gap.kind === 'truncated') await this.#findStops([gap.partition])
      return [gap]
    }
    const gaps = this.#recreationGaps
    const partitions = selectPartitions(successor, this.#options)
    this.dropReadAhead()
    this.#assignment.delete(gaps)
    this.#openTransactions.clear()
    this.#text = undefined
    this.#topic = successor
    this.#successor = undefined
    this.#assign(
      continueAt({ topic: { ...successor, partitionCount: 0 }, positions: [] }, partitions),
    )
    await this.#findStops(partitions)
    return gaps
  }

  /** Returns each transaction once that holds up the reader, or at which `untilEnd` has stopped. */
  takeOpenTransactions(): OpenTransaction[] {
    if (this.#options.untilEnd && !this.isAtEnd) return []
    const transactions = [...this.#openTransactions.values()]
    this.#openTransactions.clear()
    return transactions
  }

  /**
   * Yields the next records of each partition once, without passing them, for a caller that must
   * know in advance whether it can continue. Omits partitions that do not respond in time.
   */
  async *preview(timeoutMs: number): AsyncGenerator<Pending> {
    const { clock } = this.#cluster
    const { cursors } = this.#assignment
    const deadlineMs = clock.monotonic() + timeoutMs
    const isComplete = () =>
      cursors.every(({ isPaused, offset, endOffset = Infinity }) => isPaused || offset >= endOffset)
    try {
      while (!isComplete() && clock.monotonic() < deadlineMs && !this.#options.signal.aborted) {
        const pending = await this.peek(deadlineMs - clock.monotonic())
        if (pending === undefined) continue
        yield pending
        this.#assignment.setPaused([pending.cursor], true)
      }
    } finally {
      this.#assignment.setPaused(this.#assignment.cursors, false)
    }
  }

  /** Frees what was fetched beyond the cursor. Must not be called during a `peek`. */
  dropReadAhead(): void {
    void this.#reader?.[Symbol.asyncDispose]()
    this.#reader = undefined
    this.#hasNewPartitions = false
  }

  [Symbol.dispose](): void {
    this.dropReadAhead()
    this.#closing.abort()
  }

  #currentText(): CursorText {
    const topic = this.#topic
    for (const partition of this.#moved)
      this.#text?.move(savedPosition(this.#assignment.require({ topic: topic.name, partition })))
    this.#moved.clear()
    this.#text ??= new CursorText({ topic, positions: this.#assignment.cursors.map(savedPosition) })
    return this.#text
  }

  get #recreationGaps(): Gap[] {
    return this.#assignment.cursors.map(({ topic, partition, offset }) => {
      return { topic, partition, kind: 'recreated', offset, nextOffset: 0n }
    })
  }

  /** With `untilEnd`, looks up where the partitions end. */
  async #findStops(partitions: readonly number[]): Promise<void> {
    const { topic, untilEnd, signal } = this.#options
    if (!untilEnd) return
    const call = this.#cluster.withSignal(signal).startCall()
    // In this order, only an open transaction can put a stop below the high watermark.
    const ends = await logEnds(call, topic, partitions)
    const target = { topic, partitions, isolationLevel: isolationOf(this.#options) }
    for (const [partition, lastStableOffset] of await resolvePosition(call, target, 'latest')) {
      const { offset: highWatermark } = ends.get(partition) as EpochOffset
      const cursor = this.#assignment.require({ topic, partition })
      // A position beyond the end is still fetched, which finds its gap.
      cursor.stopOffset = cursor.offset > highWatermark ? cursor.offset + 1n : lastStableOffset
      this.#unfinished.push(cursor)
      if (lastStableOffset < highWatermark)
        this.#openTransactions.set(partition, { topic, partition, lastStableOffset, highWatermark })
    }
  }

  #assign(positions: readonly PartitionPosition[]): void {
    for (const position of positions) {
      const cursor = this.#assignment.set(position, position.offset, position.leaderEpoch)
      cursor.topicId = this.#topic.topicId
      this.#moved.add(cursor.partition)
      if (cursor.stopOffset !== undefined) this.#unfinished.push(cursor)
    }
  }

  async #watchTopic(): Promise<void> {
    while (this.#failure === undefined) {
      await sleep(this.#cluster.clock, watchIntervalMs, this.#closing.signal)
      if (this.#cluster.isAborted) return
      await this.#refreshTopic(metadataMaxAgeMs).catch((error: unknown) => {
        // The fetches report an outage if it affects them.
        if (!isReadOutage(error)) this.#failure = error
      })
      this.#assignment.changed.notify()
    }
  }

  async #refreshTopic(maxAgeMs: number): Promise<void> {
    const { topicId } = this.#topic
    const find = () =>
      checkTopic(this.#cluster, { ...this.#options, maxAgeMs }, (topic) => ({ topic, topicId }))
    const { topic } = await find().catch(async (error: unknown) => {
      if (!hasKafkaError(error, kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)) throw error
      await sleep(this.#cluster.clock, maxAbsenceMs, this.#options.signal)
      return find()
    })
    // The caller may have skipped to the successor meanwhile.
    if (topicId !== this.#topic.topicId) return
    if (topic.topicId !== topicId) this.#successor = topic
    if (this.#successor !== undefined) return
    const { partitionCount } = this.#topic
    if (topic.partitionCount <= partitionCount || this.#options.untilEnd) return
    const added = selectPartitions(topic, this.#options).filter((index) => index >= partitionCount)
    this.#assign(continueAt({ topic: this.#topic, positions: [] }, added))
    this.#topic = topic
    this.#text = undefined
    this.#hasNewPartitions ||= added.length > 0
  }

  /** A fetch cannot tell a deleted or recreated topic from a bad offset or a stale leader. */
  async #diagnose(error: unknown): Promise<unknown> {
    const { UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, INCONSISTENT_TOPIC_ID } = kafkaErrors
    const topicErrors = [UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, INCONSISTENT_TOPIC_ID]
    if (!hasKafkaError(error, kafkaErrors.OFFSET_OUT_OF_RANGE, ...topicErrors)) return error
    await this.#refreshTopic(0)
    if (this.#successor !== undefined) return new GapError(this.#recreationGaps[0] as Gap)
    const isStale = error instanceof GapError && error.kind === 'recreated'
    if (!isStale && !hasKafkaError(error, ...topicErrors)) return error
    return brokerError(kafkaErrors.LEADER_NOT_AVAILABLE, `read topic ${this.#topic.name}`)
  }
}

function savedPosition(cursor: Cursor): PartitionPosition {
  const past = pastMarkers(cursor, cursor.offset)
  return past === undefined ? cursor : { ...cursor, ...past }
}

/**
 * Calls `check` with the topic's metadata, and again with current metadata if something is missing
 * or `check` expects another `topicId`. The topic may just have changed through another broker.
 */
async function checkTopic<T extends { topic: TopicIdentity; topicId: string }>(
  cluster: Cluster,
  { topic: name, syncMetadata, signal, maxAgeMs = 0 }: TopicReaderOptions & { maxAgeMs?: number },
  check: (topic: TopicIdentity) => T,
): Promise<T> {
  const attempt = async (options: { maxAgeMs: number }) => {
    const view = await cluster.retry(() => cluster.find(name, options))
    if (view === undefined) throw unknownTopic(name)
    return check({ name, topicId: view.topicId, partitionCount: view.partitions.length })
  }
  if (validateTopicName(name) !== undefined) throw unknownTopic(name)
  try {
    const result = await attempt({ maxAgeMs })
    if (result.topicId === result.topic.topicId) return result
  } catch (error) {
    if (!hasKafkaError(error, kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)) throw error
  }
  if (syncMetadata === undefined) await sleep(cluster.clock, metadataPropagationMs, signal)
  else if (!(await syncMetadata()))
    throw new NaruError('NARU_UNREACHABLE', `Cannot look up topic ${name}: no controller responds`)
  return attempt({ maxAgeMs: 0 })
}

/**
 * Resolves the start position, and gives it the leader's epoch. A client that started at the end
 * and has seen no record could otherwise not detect a truncation when it resumes.
 */
async function startAt(
  cluster: Cluster,
  partitions: readonly number[],
  options: TopicReaderOptions,
): Promise<PartitionPosition[]> {
  const { topic, from } = options
  const target = { topic, partitions, isolationLevel: isolationOf(options) }
  const offsets = await resolveStart(cluster, target, from)
  const ends = await logEnds(cluster, topic, partitions)
  return partitions.map((partition) => {
    const { offset: end, leaderEpoch } = ends.get(partition) as EpochOffset
    const position = { topic, partition, offset: offsets.get(partition) as bigint, leaderEpoch }
    if (position.offset <= end) return position
    const message = `the log ends at offset ${end}`
    throw brokerError(kafkaErrors.OFFSET_OUT_OF_RANGE, readOperation(position), { message })
  })
}
