import { min } from '@naru/base'
import { kafkaErrors, zeroTopicId } from '@naru/model'
import { batchesOf, readBatchHeader } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { brokerError } from '../errors.ts'
import { formatPartition } from '../partition-views.ts'
import { requirePartition } from '../topic-view.ts'
import {
  type Cursor,
  isReadable,
  type PartitionPosition,
  partitionOf,
  positionOf,
} from './assignment.ts'
import { readOperation } from './decode.ts'
import type { FetchTarget } from './fetch-session.ts'
import type { OpenTransaction } from './gap.ts'

/** Most transactions end sooner, and are not worth a notice. */
const openTransactionNoticeMs = 5_000

/** Where and from which broker to fetch next for a cursor. */
export class FetchState {
  readonly cursor: Cursor
  readonly key: string
  /** Ahead of the cursor by the buffered records. */
  target: FetchTarget & PartitionPosition
  phase: 'preparing' | 'idle' | 'in-flight' = 'preparing'
  leader = -1
  /** Whether the partition was not fetched since its assignment. */
  isNew: boolean
  retries = 0
  #failingSinceMs: number | undefined
  /** The leader epoch in which the position is known to be part of the log. */
  #validatedEpoch = -1
  /** The transaction that hides the end of the log, and when to report it. */
  #open: (OpenTransaction & { dueMs: number }) | undefined

  constructor(cursor: Cursor) {
    this.cursor = cursor
    this.key = formatPartition(cursor)
    this.target = { ...positionOf(cursor), topicId: zeroTopicId, currentLeaderEpoch: -1 }
    this.isNew = cursor.endOffset === undefined
    if (cursor.leaderEpoch < 0)
      this.target = { ...this.target, leaderEpoch: cursor.firstFetchEpoch }
  }

  get operation(): string {
    return readOperation(this.target)
  }

  get isReady(): boolean {
    const { stopOffset } = this.cursor
    const isComplete = stopOffset !== undefined && this.target.offset >= stopOffset
    return this.phase === 'idle' && isReadable(this.cursor) && !isComplete
  }

  /** Whether the partition may have records to fetch as soon as it is prepared or resumed. */
  get isFetchDeferred(): boolean {
    const { isPaused, endOffset = 0n } = this.cursor
    return this.phase === 'preparing' || (isPaused && this.target.offset < endOffset)
  }

  get needsValidation(): boolean {
    const { leaderEpoch, currentLeaderEpoch } = this.target
    return leaderEpoch >= 0 && currentLeaderEpoch > Math.max(leaderEpoch, this.#validatedEpoch)
  }

  /** Whether the topic that is being fetched is not the one to which the position refers. */
  get isRecreated(): boolean {
    return (this.cursor.topicId ?? this.target.topicId) !== this.target.topicId
  }

  /** Ties the position to the topic and the leader epoch in which a fetch has accepted it. */
  anchor(): void {
    const { topicId, leaderEpoch, currentLeaderEpoch } = this.target
    if (topicId !== zeroTopicId) this.cursor.topicId = topicId
    if (leaderEpoch >= 0) return
    this.cursor.firstFetchEpoch = currentLeaderEpoch
    this.target = { ...this.target, leaderEpoch: currentLeaderEpoch }
  }

  /** Takes note of the end offsets in a response under read_committed. */
  trackTransaction(lastStableOffset: bigint, highWatermark: bigint, nowMs: number): void {
    const known = this.#open?.lastStableOffset === lastStableOffset ? this.#open : undefined
    const dueMs = known?.dueMs ?? nowMs + openTransactionNoticeMs
    this.#open =
      lastStableOffset >= 0n && lastStableOffset < highWatermark
        ? { ...partitionOf(this.cursor), lastStableOffset, highWatermark, dueMs }
        : undefined
  }

  /** Returns each transaction once, when it is old enough and the cursor has reached it. */
  takeOpenTransaction(nowMs: number): OpenTransaction | undefined {
    if (this.#open === undefined) return undefined
    const { dueMs, ...transaction } = this.#open
    if (nowMs < dueMs || this.cursor.offset < transaction.lastStableOffset) return undefined
    this.#open.dueMs = Infinity
    return transaction
  }

  /**
   * Where the leader's log differs from what was fetched, if it does, given its response about the
   * position's epoch. It names an older epoch if it has nothing of that one. What was fetched in
   * the missing epoch is then lost, even if the older one extends beyond the position.
   */
  divergence(leaderEpoch: number, endOffset: bigint): bigint | undefined {
    const { epochStart } = this.cursor
    const isEpochLost = epochStart && leaderEpoch >= 0 && leaderEpoch < epochStart.leaderEpoch
    const isOfPosition = epochStart?.leaderEpoch === this.target.leaderEpoch
    const end = isEpochLost && isOfPosition ? min(endOffset, epochStart.offset) : endOffset
    return end >= 0n && end < this.target.offset ? end : undefined
  }

  markValidated(): void {
    this.#validatedEpoch = this.target.currentLeaderEpoch
  }

  /** Moves the target past the complete batches in `bytes`. Returns false if there are none. */
  advancePast(bytes: Buffer): boolean {
    const position = positionAfter(bytes)
    if (position === undefined) return false
    if (position.leaderEpoch !== this.cursor.epochStart?.leaderEpoch)
      this.cursor.epochStart = { leaderEpoch: position.leaderEpoch, offset: this.target.offset }
    this.target = { ...this.target, ...position }
    this.markValidated()
    return true
  }

  succeed(): void {
    this.phase = 'idle'
    this.retries = 0
    this.#failingSinceMs = undefined
  }

  /** Returns how long the partition has been failing. */
  recordFailure(nowMs: number): number {
    this.retries++
    this.#failingSinceMs ??= nowMs
    return nowMs - this.#failingSinceMs
  }

  /** Waits until the partition has a leader, until it has been failing for the retry timeout. */
  findLeader(cluster: Cluster, { forceRefresh }: { forceRefresh: boolean }): Promise<void> {
    const { topic, partition } = this.cursor
    const call = cluster.startCall(this.#failingSinceMs)
    return call.retry(async (retries) => {
      const view = await call.topic(topic, { forceRefresh: forceRefresh || retries > 0 })
      const { leader, leaderEpoch } = requirePartition(view, partition)
      if (leader < 0)
        throw brokerError(kafkaErrors.LEADER_NOT_AVAILABLE, `find the leader of ${this.key}`)
      this.leader = leader
      this.target = { ...this.target, topicId: view.topicId, currentLeaderEpoch: leaderEpoch }
    })
  }
}

/** The position after the last complete batch, or undefined if there is none. */
export function positionAfter(bytes: Buffer): { offset: bigint; leaderEpoch: number } | undefined {
  let last: Buffer | undefined
  for (const batch of batchesOf(bytes)) last = batch
  if (last === undefined) return undefined
  const { lastOffset, leaderEpoch } = readBatchHeader(last)
  return { offset: lastOffset + 1n, leaderEpoch }
}
