/** The partitions that a consumer reads, and its position in each. */
import { min } from '@naru/base'
import { zeroTopicId } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import { type EpochOffset, type Position, resolveStart } from '../offsets.ts'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import { Condition } from './condition.ts'
import type { Trailer } from './decode.ts'
import { type Gap, GapError } from './gap.ts'
import { type FetchOptions, isolationOf, type ResetOptions } from './read-options.ts'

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
  /** The offset at which the partition was assigned, or continued after a gap. */
  initialOffset: bigint
  /** Exclusive limit of a bounded read. */
  stopOffset: bigint | undefined
  /** The high watermark of the last fetch, or its last stable offset under read_committed. */
  endOffset: bigint | undefined
  /** When a fetch last succeeded, with or without records, on the monotonic clock. */
  fetchedAtMs: number | undefined
  /** The topic to which `offset` refers. Undefined until a lookup or a fetch has shown it. */
  topicId: string | undefined
  /**
   * The leader epoch in which `offset` was first found in the log; -1 before that. It stands in for
   * an unknown `leaderEpoch`, so that a reader that has seen no record yet notices a truncation.
   */
  firstFetchEpoch: number
  /** The leader epoch of the last fetched batch, and where the fetch began that first had it. */
  epochStart: EpochOffset | undefined
  /** The hidden batches at the end of the last fetch that had any. */
  trailer: Trailer | undefined
  /** False once the cursor is replaced or unassigned. */
  isCurrent: boolean
  isPaused: boolean
  /** Set by a rebalance, independently of the application's `isPaused`. */
  isSuspended: boolean
  /** Set while too many delivered records are waiting for their handler. */
  isSaturated: boolean
}

/**
 * The position after the transaction markers and aborted records that are known to start at
 * `offset`, if any. A reader saves that position instead: one that stayed before a marker would
 * report a gap once retention has deleted it, although it has missed nothing.
 */
export function pastMarkers({ trailer }: Cursor, offset: bigint): EpochOffset | undefined {
  if (trailer === undefined || offset < trailer.offset || offset >= trailer.nextOffset)
    return undefined
  return { offset: trailer.nextOffset, leaderEpoch: trailer.leaderEpoch }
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

/** A consumer that keeps track of the records which it has passed to the application. */
interface Owner {
  /** Called when a cursor is replaced or unassigned. */
  onRemoved(cursor: Cursor): void
  /** The offset of the oldest record that is not processed yet. */
  processedOffset(cursor: Cursor): bigint
}

type Options = FetchOptions & ResetOptions & { readonly groupId?: string | undefined }

export class Assignment {
  /** Notified whenever a reader may be able to make progress. */
  readonly changed = new Condition()
  /** Increases when a cursor is added, removed, paused or resumed. */
  version = 0
  readonly #cluster: Cluster
  readonly #options: Options
  readonly #owner: Owner | undefined
  readonly #cursors = new Map<string, Cursor>()
  /** The last cursor of each partition that was unassigned, if its topic id is known. */
  readonly #released = new Map<string, Cursor>()
  /** The cursors whose topic was reported as recreated. */
  readonly #obsolete = new WeakSet<Cursor>()

  constructor(cluster: Cluster, options: Options, owner?: Owner) {
    this.#cluster = cluster
    this.#options = options
    this.#owner = owner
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

  /** Assigns a partition, or replaces its position, in whichever topic has that name now. */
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
      fetchedAtMs: previous?.fetchedAtMs,
      topicId: undefined,
      firstFetchEpoch: -1,
      epochStart: undefined,
      trailer: undefined,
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

  /**
   * Moves a cursor within the topic that it has been reading. If that topic is recreated before the
   * next fetch, the offset would otherwise skip the first records of the new one without a notice.
   */
  move(cursor: Cursor, offset: bigint, leaderEpoch?: number): Cursor {
    const moved = this.set(cursor, offset, leaderEpoch)
    // An application that knows of the recreation means the new topic.
    if (!this.#obsolete.has(cursor)) moved.topicId = cursor.topicId
    return moved
  }

  delete(partitions: readonly TopicPartition[]): void {
    for (const cursor of this.select(partitions)) {
      this.#cursors.delete(formatPartition(cursor))
      if (cursor.topicId !== undefined) this.#released.set(formatPartition(cursor), cursor)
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
    const cursor = this.require(target)
    if (isAbsolute(position)) return this.move(cursor, position, leaderEpoch).offset
    const [resolved] = await this.resolve([target], position)
    return this.move(this.require(target), (resolved as PartitionPosition).offset).offset
  }

  /** Without a committed offset, returns to the initial one: `latest` would skip records. */
  rewind(cursors: readonly Cursor[], committed: readonly PartitionPosition[]): void {
    const byKey = new Map(committed.map((entry) => [formatPartition(entry), entry]))
    for (const cursor of cursors.filter(({ isCurrent }) => isCurrent)) {
      const target = byKey.get(formatPartition(cursor))
      this.move(cursor, target?.offset ?? cursor.initialOffset, target?.leaderEpoch)
    }
  }

  /** The id of the topic to which the offsets of an assigned partition refer, if it is known. */
  readonly topicIdOf = (partition: TopicPartition): string | undefined =>
    this.#cursors.get(formatPartition(partition))?.topicId

  /** Looks up the ids that the topics of these partitions have now, by name. */
  async currentTopicIds(partitions: readonly TopicPartition[]): Promise<Map<string, string>> {
    if (partitions.length === 0) return new Map()
    const names = [...new Set(partitions.map(({ topic }) => topic))]
    const { topics } = await this.#cluster.retry(() => this.#cluster.metadata(names))
    const existing = topics.filter(
      ({ errorCode, topicId }) => errorCode === 0 && topicId !== zeroTopicId,
    )
    return new Map(existing.map(({ name, topicId }) => [name ?? '', topicId]))
  }

  /**
   * Like `currentTopicIds`, for partitions that are being assigned. Reports the topics that were
   * recreated since this consumer last read them. A group takes the partitions of a deleted topic
   * from its members, and later assigns those of the new one, so no fetch would notice.
   */
  async identifyTopics(partitions: readonly TopicPartition[]): Promise<Map<string, string>> {
    const topicIds = await this.currentTopicIds(partitions)
    for (const { topic, partition, offset, topicId } of [...this.#released.values()]) {
      if (!topicIds.has(topic)) continue
      this.#released.delete(formatPartition({ topic, partition }))
      if (topicIds.get(topic) !== topicId)
        await this.#report({ topic, partition, kind: 'recreated', offset, nextOffset: 0n })
    }
    return topicIds
  }

  /** Reports a gap at a cursor, and moves past it. Rejects, without moving, to stop the reader. */
  async cross(cursor: Cursor, found: Gap): Promise<void> {
    // An absolute start position beyond the end stays out of range until the log has grown.
    const isAtStart =
      cursor.endOffset === undefined && found.offset === this.#options.autoOffsetReset
    if (isAtStart && found.kind === 'truncated') return this.#cluster.backOff(Infinity)
    const gap = this.#includeUnprocessed(cursor, found)
    const needsNewStop = gap.kind !== 'deleted' && cursor.stopOffset !== undefined
    const [end] = needsNewStop ? await this.resolve([cursor], 'latest') : []
    if (gap.kind === 'recreated') this.#obsolete.add(cursor)
    if (cursor.isCurrent) await this.#report(gap)
    if (!cursor.isCurrent) return
    // A cursor that moves forward is kept, and with it the records that wait for their handler.
    const moved = gap.kind === 'deleted' ? cursor : this.move(cursor, gap.nextOffset)
    moved.offset = gap.nextOffset
    moved.initialOffset = gap.nextOffset
    moved.leaderEpoch = -1
    moved.firstFetchEpoch = -1
    moved.epochStart = undefined
    if (end !== undefined) moved.stopOffset = min(end.offset, moved.stopOffset ?? end.offset)
  }

  /** Looks up a position. Rejects with NARU_INVALID for `none`, which stands for no position. */
  async resolve(
    partitions: readonly TopicPartition[],
    position: Position | 'none',
  ): Promise<PartitionPosition[]> {
    if (partitions.length === 0) return []
    if (position === 'none') {
      const names = partitions.map(formatPartition).join(', ')
      const message = `No committed offset for ${names}, and autoOffsetReset is none`
      throw new NaruError('NARU_INVALID', message)
    }
    const isolationLevel = isolationOf(this.#options)
    const topics = byTopic(partitions).map(async ([topic, entries]) => {
      const target = {
        topic,
        partitions: entries.map(({ partition }) => partition),
        isolationLevel,
      }
      const offsets = await resolveStart(this.#cluster, target, position)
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
   * A cursor that moves backward is replaced, which drops the records that wait for their handler.
   * After a truncation, those are read again. Those of a deleted topic are part of the loss.
   */
  #includeUnprocessed(cursor: Cursor, gap: Gap): Gap {
    const processed = this.#owner?.processedOffset(cursor) ?? cursor.offset
    if (gap.kind === 'truncated') return { ...gap, nextOffset: min(gap.nextOffset, processed) }
    return gap.kind === 'recreated' ? { ...gap, offset: processed } : gap
  }

  async #report(gap: Gap): Promise<void> {
    const { onGap, autoOffsetReset, groupId } = this.#options
    const notice = new GapError(gap)
    if (onGap !== undefined) await onGap(notice)
    else if (autoOffsetReset === 'none') throw notice
    else this.#cluster.report('fetch', notice, groupId)
  }

  #retire(cursor: Cursor): void {
    cursor.isCurrent = false
    this.#owner?.onRemoved(cursor)
  }

  #touch(): void {
    this.version++
    this.changed.notify()
  }
}
