/** The partitions that a consumer reads, and its position in each. */
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import { type Position, resolvePosition } from '../offsets.ts'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import { Condition } from './condition.ts'
import { LogTruncationError } from './consumed.ts'
import type { FetchOptions, ResetOptions } from './read-options.ts'

/** Where a consumer continues in a partition. */
export interface PartitionPosition extends TopicPartition {
  /** The offset of the next record to consume. */
  readonly offset: bigint
  /** The leader epoch of the record before `offset`; -1 if unknown. */
  readonly leaderEpoch: number
}

/** A position that only advances. A seek replaces the cursor, which invalidates its fetches. */
export interface Cursor extends PartitionPosition {
  offset: bigint
  leaderEpoch: number
  /** The offset at which the partition was assigned. */
  readonly initialOffset: bigint
  /** Exclusive limit of a bounded read. */
  stopOffset: bigint | undefined
  /** The high watermark of the last fetch, or its last stable offset under read_committed. */
  endOffset: bigint | undefined
  /** The topic to which `offset` refers, once records were fetched from it. */
  topicId: string | undefined
  /** False once the cursor is replaced or unassigned. */
  isCurrent: boolean
  isPaused: boolean
  /** Set by a rebalance, independently of the application's `isPaused`. */
  isSuspended: boolean
  /** Set while too many delivered records are waiting for their handler. */
  isSaturated: boolean
}

export function isReadable({ isCurrent, isPaused, isSuspended, isSaturated }: Cursor): boolean {
  return isCurrent && !isPaused && !isSuspended && !isSaturated
}

export function positionOf({
  topic,
  partition,
  offset,
  leaderEpoch,
}: PartitionPosition): PartitionPosition {
  return { topic, partition, offset, leaderEpoch }
}

export function partitionOf({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition }
}

/** Whether a position needs no lookup. */
export function isAbsolute(position: Position | undefined): position is bigint {
  return typeof position === 'bigint' && position >= 0n
}

function resetError(from: PartitionPosition, to: PartitionPosition, cause: NaruError): NaruError {
  const subject = `Offset ${from.offset} of ${formatPartition(from)}`
  const message = `${subject} is not in the log; continuing at offset ${to.offset}`
  return new NaruError('NARU_INVALID', message, { cause })
}

export class Assignment {
  /** Notified whenever a reader may be able to make progress. */
  readonly changed = new Condition()
  /** Increases when a cursor is added, removed, paused or resumed. */
  version = 0
  readonly #cluster: Cluster
  readonly #options: FetchOptions & ResetOptions
  readonly #onRemoved: ((cursor: Cursor) => void) | undefined
  readonly #cursors = new Map<string, Cursor>()

  constructor(
    cluster: Cluster,
    options: FetchOptions & ResetOptions,
    onRemoved?: (cursor: Cursor) => void,
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#onRemoved = onRemoved
  }

  get size(): number {
    return this.#cursors.size
  }

  get cursors(): Cursor[] {
    return [...this.#cursors.values()]
  }

  /** Returns the cursors of those partitions that are assigned. */
  select(partitions: readonly TopicPartition[]): Cursor[] {
    return partitions.flatMap((entry) => this.#cursors.get(formatPartition(entry)) ?? [])
  }

  require(partition: TopicPartition): Cursor {
    const cursor = this.#cursors.get(formatPartition(partition))
    if (cursor !== undefined) return cursor
    const message = `partition ${formatPartition(partition)} is not assigned to this consumer`
    throw new NaruError('NARU_INVALID', message)
  }

  /** Assigns a partition, or moves its position. */
  set({ topic, partition }: TopicPartition, offset: bigint, leaderEpoch = -1): Cursor {
    const key = formatPartition({ topic, partition })
    const previous = this.#cursors.get(key)
    const cursor = {
      topic,
      partition,
      offset,
      leaderEpoch,
      initialOffset: previous?.initialOffset ?? offset,
      stopOffset: previous?.stopOffset,
      endOffset: previous?.endOffset,
      topicId: undefined,
      isCurrent: true,
      isPaused: previous?.isPaused ?? false,
      isSuspended: previous?.isSuspended ?? false,
      isSaturated: false,
    }
    if (previous !== undefined) this.#retire(previous)
    this.#cursors.set(key, cursor)
    this.#touch()
    return cursor
  }

  delete(partitions: readonly TopicPartition[]): void {
    for (const cursor of this.select(partitions)) {
      this.#cursors.delete(formatPartition(cursor))
      this.#retire(cursor)
    }
    this.#touch()
  }

  setPaused(partitions: readonly TopicPartition[], isPaused: boolean): void {
    for (const cursor of partitions.map((entry) => this.require(entry))) cursor.isPaused = isPaused
    this.#touch()
  }

  setSuspended(partitions: readonly TopicPartition[], isSuspended: boolean): void {
    for (const cursor of this.select(partitions)) cursor.isSuspended = isSuspended
    this.#touch()
  }

  setSaturated(cursor: Cursor, isSaturated: boolean): void {
    cursor.isSaturated = isSaturated
    this.#touch()
  }

  lag(partition: TopicPartition): bigint | undefined {
    const { offset, endOffset } = this.require(partition)
    if (endOffset === undefined) return undefined
    return endOffset > offset ? endOffset - offset : 0n
  }

  /** An absolute offset takes effect synchronously. Resolves with the new offset. */
  async seek(target: TopicPartition, position: Position, leaderEpoch?: number): Promise<bigint> {
    this.require(target)
    if (isAbsolute(position)) return this.set(target, position, leaderEpoch).offset
    const [resolved] = await this.resolve([target], position)
    return this.set(this.require(target), (resolved as PartitionPosition).offset).offset
  }

  /** Without a committed offset, returns to the initial one: `latest` would skip records. */
  rewind(cursors: readonly Cursor[], committed: readonly PartitionPosition[]): void {
    const byKey = new Map(committed.map((entry) => [formatPartition(entry), entry]))
    for (const cursor of cursors.filter(({ isCurrent }) => isCurrent)) {
      const target = byKey.get(formatPartition(cursor))
      this.set(cursor, target?.offset ?? cursor.initialOffset, target?.leaderEpoch)
    }
  }

  /** Returns the committed position of each partition, or else applies `autoOffsetReset`. */
  async startPositions(
    partitions: readonly TopicPartition[],
    committed: readonly PartitionPosition[],
  ): Promise<PartitionPosition[]> {
    const { autoOffsetReset = 'latest' } = this.#options
    const known = new Set(committed.map(formatPartition))
    const missing = partitions.filter((entry) => !known.has(formatPartition(entry)))
    if (missing.length === 0) return [...committed]
    if (autoOffsetReset !== 'none')
      return [...committed, ...(await this.resolve(missing, autoOffsetReset))]
    const names = missing.map(formatPartition).join(', ')
    throw new NaruError(
      'NARU_INVALID',
      `No committed offset for ${names}, and autoOffsetReset is none`,
    )
  }

  /** Moves a cursor that is out of range or truncated. Rethrows `cause` if resets are disabled. */
  async reset(cursor: Cursor, cause: NaruError): Promise<void> {
    const { onOutOfRange, onTruncation, resetPositionOf } = this.#options
    const autoOffsetReset = resetPositionOf?.(cursor.topic) ?? this.#options.autoOffsetReset
    if (autoOffsetReset === 'none') throw cause
    const isTruncated = cause instanceof LogTruncationError
    if (isTruncated) onTruncation?.(cause)
    const position = isTruncated ? cause.divergentOffset : autoOffsetReset
    const [target] = await this.resolve([cursor], position ?? (await this.#nearestEnd(cursor)))
    if (target === undefined || !cursor.isCurrent) return
    cursor.topicId = undefined
    // An absolute `autoOffsetReset` beyond the end stays out of range until the log has grown.
    if (target.offset === cursor.offset) return this.#cluster.backOff(Infinity)
    if (!isTruncated) onOutOfRange?.(positionOf(cursor), target.offset)
    if (position === undefined) this.#cluster.report('fetch', resetError(cursor, target, cause))
    this.set(cursor, target.offset)
    this.#cluster.observe?.({
      type: 'offset-reset',
      ...partitionOf(cursor),
      offset: target.offset,
      error: cause,
    })
  }

  async resolve(
    partitions: readonly TopicPartition[],
    position: Position,
  ): Promise<PartitionPosition[]> {
    const { isolationLevel } = this.#options
    const topics = byTopic(partitions).map(async ([topic, entries]) => {
      const target = {
        topic,
        partitions: entries.map(({ partition }) => partition),
        isolationLevel,
      }
      const offsets = await resolvePosition(this.#cluster, target, position)
      return [...offsets].map(([partition, offset]) => ({
        topic,
        partition,
        offset,
        leaderEpoch: -1,
      }))
    })
    return (await Promise.all(topics)).flat()
  }

  /**
   * Where a position that is out of range moves by default. If a consumer is at offset 2 when
   * retention leaves offsets 5 to 999, Kafka's default of `latest` would skip those records too.
   */
  async #nearestEnd(cursor: Cursor): Promise<Position> {
    const [start] = await this.resolve([cursor], 'earliest')
    return start !== undefined && cursor.offset < start.offset ? start.offset : 'latest'
  }

  #retire(cursor: Cursor): void {
    cursor.isCurrent = false
    this.#onRemoved?.(cursor)
  }

  #touch(): void {
    this.version++
    this.changed.notify()
  }
}
