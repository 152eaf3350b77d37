/**
 * Reads a topic on behalf of a remote client that has no consumer group. That client keeps its
 * position itself, as a *cursor*: a string with the offset of each partition (topic-cursor.ts),
 * with which it can resume at any broker.
 */
import { sleep } from '@naru/base'
import { kafkaErrors, validateTopicName } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import { brokerError, hasKafkaError, isOutage, NaruError } from '../errors.ts'
import { type EpochOffset, logEnds, type Position, resolvePosition } from '../offsets.ts'
import { Assignment, type PartitionPosition } from './assignment.ts'
import { readOperation } from './decode.ts'
import { stopAtGap } from './gap.ts'
import { defaultMaxIdleWaitMs, type FetchOptions, isolationOf } from './read-options.ts'
import { advance, batchOf, type PendingRecords, Reader } from './reader.ts'
import {
  CursorFormatter,
  continueAt,
  type PartitionSelection,
  parseCursor,
  requireSameTopic,
  selectPartitions,
  type TopicCursor,
  type TopicIdentity,
  unknownTopic,
} from './topic-cursor.ts'

export interface TopicReaderOptions extends FetchOptions, PartitionSelection {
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

/** Whether a `TopicReader` that has failed with `error` may succeed later, or at another broker. */
export function isReadOutage(error: unknown): error is NaruError {
  const { INCONSISTENT_TOPIC_ID, CORRUPT_MESSAGE } = kafkaErrors
  return isOutage(error) && !hasKafkaError(error, INCONSISTENT_TOPIC_ID, CORRUPT_MESSAGE)
}

/**
 * Follows added partitions, and never skips a record. Instead, opening and reading fail with:
 * - UNKNOWN_TOPIC_OR_PARTITION if the topic or a selected partition does not exist;
 * - INCONSISTENT_TOPIC_ID if the topic was recreated;
 * - OFFSET_OUT_OF_RANGE if a position is outside the log, or was truncated (KIP-320);
 * - INVALID_REQUEST if the cursor is malformed, or lacks a selected partition.
 *
 * The reader stays usable after an outage.
 */
export class TopicReader implements Disposable {
  readonly #cluster: Cluster
  readonly #options: TopicReaderOptions
  readonly #assignment: Assignment
  readonly #formatter = new CursorFormatter()
  readonly #closing = new AbortController()
  #topic: TopicIdentity
  #reader: Reader<Buffer, Buffer> | undefined
  #hasNewPartitions = false
  #failure: unknown

  static async open(cluster: Cluster, options: TopicReaderOptions): Promise<TopicReader> {
    const { cursor, untilEnd } = options
    const isolationLevel = isolationOf(options)
    const call = cluster.withSignal(options.signal).startCall()
    const { topic, partitions, resumed } = await checkTopic(call, options, (current) => ({
      topic: current,
      resumed: cursor === '' ? undefined : parseCursor(cursor, current),
      partitions: selectPartitions(current, options),
    }))
    const target = { topic: topic.name, partitions, isolationLevel }
    let positions = resumed
      ? continueAt(resumed, partitions)
      : await startAt(call, partitions, { ...options, isolationLevel })
    // An open-ended read that resumes skips this lookup, in which one offline partition would delay
    // all others. Its fetches validate the positions instead.
    if (resumed === undefined || untilEnd)
      positions = anchor(positions, await logEnds(call, topic.name, partitions))
    const stopOffsets = untilEnd ? await resolvePosition(call, target, 'latest') : undefined
    return new TopicReader(cluster, options, { topic, positions }, stopOffsets)
  }

  private constructor(
    cluster: Cluster,
    options: TopicReaderOptions,
    { topic, positions }: TopicCursor,
    stopOffsets: ReadonlyMap<number, bigint> | undefined,
  ) {
    this.#cluster = cluster.withSignal(this.#closing.signal)
    this.#options = options
    this.#topic = topic
    this.#assignment = new Assignment(cluster, { onGap: stopAtGap })
    this.#assign(positions)
    for (const cursor of this.#assignment.cursors)
      cursor.stopOffset = stopOffsets?.get(cursor.partition)
    void this.#watchTopic()
  }

  /** The position after the records that were passed to `advance`. */
  get cursor(): string {
    return this.#formatter.format({ topic: this.#topic, positions: this.#assignment.cursors })
  }

  get isAtEnd(): boolean {
    if (!this.#options.untilEnd) return false
    return this.#assignment.cursors.every(({ offset, stopOffset = 0n }) => offset >= stopOffset)
  }

  /**
   * Waits for the next records of any partition. Resolves with undefined after a timeout or abort,
   * at the end, and whenever the cursor may have moved without records. The caller must then pass
   * it on: a client that stayed before a transaction marker could not resume once retention has
   * deleted the marker, although it has missed nothing.
   */
  async peek(timeoutMs = Infinity): Promise<Pending | undefined> {
    if (this.#failure !== undefined) throw this.#failure
    this.#reader ??= new Reader(this.#cluster, this.#assignment, {
      ...this.#options,
      maxIdleWaitMs: defaultMaxIdleWaitMs,
    })
    const reader = this.#reader
    const { progress } = reader
    let isExpired = timeoutMs <= 0
    const expire = () => {
      isExpired = true
      this.#assignment.changed.notify()
    }
    const hasTimer = !isExpired && timeoutMs !== Infinity
    const timer = hasTimer ? this.#cluster.clock.setTimer(timeoutMs, expire) : undefined
    const hasTopicChanged = () => this.#hasNewPartitions || this.#failure !== undefined
    const isDone = () =>
      isExpired || reader.progress !== progress || hasTopicChanged() || this.isAtEnd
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
    this.#cluster.tracing?.forConsumer({})?.tracer?.receive(batchOf(pending.cursor, records))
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

  #assign(positions: readonly PartitionPosition[]): void {
    for (const position of positions) {
      const cursor = this.#assignment.set(position, position.offset, position.leaderEpoch)
      cursor.topicId = this.#topic.topicId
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
    }
    this.#assignment.changed.notify()
  }

  async #refreshTopic(maxAgeMs: number): Promise<void> {
    const topic = await checkTopic(this.#cluster, { ...this.#options, maxAgeMs }, (current) => {
      requireSameTopic(current, this.#topic.topicId)
      return current
    })
    const { partitionCount } = this.#topic
    if (topic.partitionCount <= partitionCount || this.#options.untilEnd) return
    const added = selectPartitions(topic, this.#options).filter((index) => index >= partitionCount)
    this.#assign(continueAt({ topic: this.#topic, positions: [] }, added))
    this.#topic = topic
    this.#hasNewPartitions ||= added.length > 0
  }

  /** A fetch cannot tell a deleted or recreated topic from a bad offset or a stale leader. */
  async #diagnose(error: unknown): Promise<unknown> {
    const { UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, INCONSISTENT_TOPIC_ID } = kafkaErrors
    const topicErrors = [UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, INCONSISTENT_TOPIC_ID]
    if (!hasKafkaError(error, kafkaErrors.OFFSET_OUT_OF_RANGE, ...topicErrors)) return error
    await this.#refreshTopic(0)
    if (!hasKafkaError(error, ...topicErrors)) return error
    return brokerError(kafkaErrors.LEADER_NOT_AVAILABLE, `read topic ${this.#topic.name}`)
  }
}

/**
 * Calls `check` with the topic's metadata. Reports a mismatch only if it persists with current
 * metadata, because the topic may just have been created or extended through another broker.
 */
async function checkTopic<T>(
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
    return await attempt({ maxAgeMs })
  } catch (error) {
    const { UNKNOWN_TOPIC_OR_PARTITION, INCONSISTENT_TOPIC_ID } = kafkaErrors
    if (!hasKafkaError(error, UNKNOWN_TOPIC_OR_PARTITION, INCONSISTENT_TOPIC_ID)) throw error
  }
  if (syncMetadata === undefined) await sleep(cluster.clock, metadataPropagationMs, signal)
  else if (!(await syncMetadata()))
    throw new NaruError('NARU_UNREACHABLE', `Cannot look up topic ${name}: no controller responds`)
  return attempt({ maxAgeMs: 0 })
}

async function startAt(
  cluster: Cluster,
  partitions: readonly number[],
  { topic, from, isolationLevel }: TopicReaderOptions,
): Promise<PartitionPosition[]> {
  const offsets = await resolvePosition(cluster, { topic, partitions, isolationLevel }, from)
  return partitions.map((partition) => {
    return { topic, partition, offset: offsets.get(partition) as bigint, leaderEpoch: -1 }
  })
}

/**
 * Rejects positions beyond the end, and gives the leader's epoch to those without one. A reader
 * that started at the end and has seen no record could otherwise not detect a truncation.
 */
function anchor(
  positions: readonly PartitionPosition[],
  ends: ReadonlyMap<number, EpochOffset>,
): PartitionPosition[] {
  return positions.map((position) => {
    const { offset, leaderEpoch } = ends.get(position.partition) as EpochOffset
    if (position.offset > offset) {
      const message = `the log ends at offset ${offset}`
      throw brokerError(kafkaErrors.OFFSET_OUT_OF_RANGE, readOperation(position), { message })
    }
    return position.leaderEpoch < 0 ? { ...position, leaderEpoch } : position
  })
}
