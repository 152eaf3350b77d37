/** Tracks how far each assigned partition is processed, and commits those offsets. */
import { SerialQueue } from '@naru/async'
import {
  type ConsumedBatch,
  type ConsumerGroupMetadata,
  formatPartition,
  type OffsetToCommit,
  type PartitionConsumer,
  type TopicPartition,
} from '@naru/client'
import { byTopic } from '@naru/client/internal'
import { systemClock } from '@naru/platform'
import type { Session } from '../session.ts'
import type { Offsets } from '../types/index.ts'

export interface PartitionState extends TopicPartition {
  /** The offset of the first message that is not resolved. */
  next: bigint
  /** Whether `next` has changed since it was committed. */
  isDirty: boolean
  /** The leader epoch in which `next` was part of the log, to detect truncation; -1 if unknown. */
  leaderEpoch: number
  /** The end of the last batch that was passed to a handler. */
  handled?: Pick<ConsumedBatch, 'nextOffset' | 'leaderEpoch'> | undefined
  /** Fetched batches that continue at `next`, or after the batch that is being handled. */
  queue: ConsumedBatch[]
  /** Whether the reader is ahead of the queue, and must return to `next`. */
  needsRewind: boolean
  /** Increases with each seek, which makes the batch that is being handled stale. */
  seeks: number
  /** The consecutive failures of the handler at `next`. */
  failures: number
}

export class Progress {
  readonly partitions: readonly PartitionState[]
  readonly #byName: ReadonlyMap<string, PartitionState>
  readonly #session: Session
  readonly #reader: PartitionConsumer
  readonly #member: ConsumerGroupMetadata
  readonly #commits = new SerialQueue()
  #resolvedCount = 0
  #lastCommitMs = systemClock.monotonic()

  /** Starts at the positions of `reader`. Commits carry the generation of `member`. */
  constructor(session: Session, reader: PartitionConsumer, member: ConsumerGroupMetadata) {
    this.#session = session
    this.#reader = reader
    this.#member = member
    this.partitions = reader.positions().map(({ topic, partition, offset, leaderEpoch }) => ({
      topic,
      partition,
      next: offset,
      isDirty: false,
      leaderEpoch,
      queue: [],
      needsRewind: false,
      seeks: 0,
      failures: 0,
    }))
    this.#byName = new Map(this.partitions.map((state) => [formatPartition(state), state]))
  }

  find(partition: TopicPartition): PartitionState | undefined {
    return this.#byName.get(formatPartition(partition))
  }

  /** Sets the offset to commit. `count` is the number of messages that this resolves. */
  resolve(state: PartitionState, next: bigint, count = 0): void {
    state.next = next
    // An offset beyond the batch may belong to a later epoch, which would look like a truncation.
    state.leaderEpoch =
      state.handled && next <= state.handled.nextOffset ? state.handled.leaderEpoch : -1
    state.isDirty = true
    this.#resolvedCount += count
  }

  isCommitDue(
    limits: { commitIntervalMs: number; commitThreshold: number },
    nowMs: number,
  ): boolean {
    return (
      this.#resolvedCount >= limits.commitThreshold ||
      nowMs - this.#lastCommitMs >= limits.commitIntervalMs
    )
  }

  uncommitted(): Offsets {
    return offsetsOf(this.#dirty())
  }

  commitResolved(): Promise<void> {
    this.#resolvedCount = 0
    this.#lastCommitMs = systemClock.monotonic()
    return this.#commits.run(() => this.#commit(this.#dirty()))
  }

  commit(offsets: readonly OffsetToCommit[]): Promise<void> {
    return this.#commits.run(() => this.#commit(offsets))
  }

  #dirty(): OffsetToCommit[] {
    return this.partitions
      .filter(({ isDirty }) => isDirty)
      .map(({ topic, partition, next, leaderEpoch }) => ({
        topic,
        partition,
        offset: next,
        leaderEpoch,
      }))
  }

  async #commit(offsets: readonly OffsetToCommit[]): Promise<void> {
    if (offsets.length === 0) return
    try {
      await this.#reader.commit(offsets, this.#member)
    } catch (error) {
      throw this.#session.retry.errorOf(error)
    }
    for (const committed of offsets) {
      const state = this.find(committed)
      if (state === undefined) continue
      if (committed.offset === state.next) state.isDirty = false
    }
    const { groupId, memberId, generationId: groupGenerationId } = this.#member
    this.#session.emitter.emit('COMMIT_OFFSETS', () => ({
      groupId,
      memberId,
      groupGenerationId,
      ...offsetsOf(offsets),
    }))
  }
}

function offsetsOf(offsets: readonly OffsetToCommit[]): Offsets {
  const topics = byTopic(offsets).map(([topic, entries]) => ({
    topic,
    partitions: entries.map(({ partition, offset }) => ({ partition, offset: String(offset) })),
  }))
  return { topics }
}
