/**
 * Loads and unloads a share-partition.
 *
 * The partition's leader delivers the records (`delivery.ts`), but the group's share coordinator
 * stores the state. Only the latest load may write that state. After another load, an offset reset
 * or a deletion, the coordinator rejects this leader's writes as fenced. The leader gets no other
 * notice of these events, so it sometimes writes unchanged state just to find out. See
 * docs/internals/SHARE-GROUPS.md.
 */
import {
  backoffMs,
  type Clock,
  crashOnAssertion,
  type LogFields,
  sleep,
  type Timer,
} from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import type { LocalReplica } from '@naru/replicas'
import type { LogLineage } from '@naru/share-partition'
import type {
  DeadLetterQueue,
  LoadedShareState,
  ShareGroupSettings,
  ShareStateStore,
} from '../ports.ts'
import { Delivery } from './delivery.ts'
import { lineageIn, restorePartition } from './initial-state.ts'
import type { PartitionReaderOptions } from './partition-reader.ts'
import { TurnQueue } from './turn-queue.ts'

const loadBackoff = { initialMs: 25, maxMs: 500 }
/** After this many retries, a rejected load is repeated only while a fetch waits for it. */
const maxUnattendedRetries = 8
/** How long an unused share-partition stays loaded, so that its last counts can be scraped. */
export const idleCheckIntervalMs = 60_000
/**
 * Members get an error only after the state has been unavailable for this long, so that an ordinary
 * failover of the coordinator goes unnoticed.
 */
export const outageReportMs = 30_000
/**
 * The limit on waiting records for a group whose id is too long for its state to be split into
 * pages. Every write of such a group contains all its waiting records, not just the changed ones.
 */
const maxUnpagedWaitingRecords = 50_000
const notLeader = kafkaErrors.NOT_LEADER_OR_FOLLOWER

export interface ShareLeaderOptions extends Omit<PartitionReaderOptions, 'partition'> {
  readonly metadata: Pick<MetadataRuntime, 'isCurrent'>
  readonly principal: string
  readonly clock: Clock
  readonly store: Pick<ShareStateStore, 'load'>
  readonly deadLetters: DeadLetterQueue
  readonly partitionCount: () => number
  readonly warn: (event: string, fields: LogFields) => void
  readonly onClosed: () => void
}

/**
 * One share-partition on this broker, from its load until its leader epoch ends, its state is
 * fenced, or it is no longer needed. The next fetch then creates another.
 */
export class ShareLeader {
  readonly turns: TurnQueue
  /** Resolves once no load is in flight and none will follow. */
  readonly loading: Promise<void>
  /** Set while loaded. */
  delivery: Delivery | undefined
  /** Why the latest load failed, until one succeeds. */
  loadError: KafkaError | undefined
  readonly #options: ShareLeaderOptions
  readonly #closed = new AbortController()
  readonly #unwatch: () => void
  #leaderReplica: LocalReplica['leaderReplica']
  #latestOffset: bigint | undefined
  /** The latest failure to reach the state, and the time of the first. */
  #outage: { readonly sinceMs: number; readonly error: KafkaError } | undefined
  #sessionCount = 0
  #idleCheck: Timer | undefined

  constructor(options: ShareLeaderOptions) {
    this.#options = options
    this.turns = new TurnQueue(options.clock, () => this.delivery?.readyBytes() ?? 0)
    this.#unwatch = options.replica.watch(() => this.#onReplicaChanged())
    this.loading = this.#load()
  }

  get replica(): LocalReplica {
    return this.#options.replica
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted
  }

  /** Whether nothing can be delivered, because the state cannot be loaded or written. */
  get isStateUnavailable(): boolean {
    return this.#outage !== undefined
  }

  /** What a fetch without records reports about a state that cannot be loaded or written. */
  get stateError(): KafkaError | undefined {
    return (this.loadError && toFetchError(this.loadError)) ?? this.#outageError
  }

  /**
   * The error for members during a long outage. The code is KAFKA_STORAGE_ERROR because all clients
   * retry that in a fetch, which is not true of the coordinator's own error codes.
   */
  get #outageError(): KafkaError | undefined {
    const outage = this.#outage
    if (outage === undefined) return undefined
    if (this.#options.clock.monotonic() - outage.sinceMs < outageReportMs) return undefined
    const message = `The state of the share group is unavailable: ${outage.error.message}`
    return kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(message)
  }

  /** Keeps the share-partition loaded for a session, until the matching `release`. */
  retain(): void {
    this.#sessionCount++
    // The offsets may have been reset while the group was empty. If so, this write is fenced, and
    // the state is loaded again.
    this.delivery?.writer.schedule()
  }

  release(): void {
    if (--this.#sessionCount > 0) return
    if (this.delivery === undefined) this.close()
    else this.#scheduleIdleCheck()
  }

  /** Fails the pending commits, and wakes the parked fetches. */
  close(error: KafkaError = notLeader): void {
    if (this.isClosed) return
    this.delivery = undefined
    this.#closed.abort(error)
    this.#unwatch()
    this.#idleCheck?.cancel()
    this.#options.onClosed()
    this.turns.wakeAll()
  }

  #trackOutage(error: KafkaError | undefined): void {
    const sinceMs = this.#outage?.sinceMs ?? this.#options.clock.monotonic()
    this.#outage = error && { sinceMs, error }
  }

  #onReplicaChanged(): void {
    if (this.#leaderReplica === undefined) return
    if (this.#leaderReplica === this.replica.leaderReplica) this.turns.offer()
    else this.close()
  }

  async #load(): Promise<void> {
    const { clock, replica, warn } = this.#options
    for (let failures = 0; !this.isClosed; failures++) {
      const result = await this.#tryLoad()
        .catch((error: unknown) => replica.toClientError(error))
        .catch((error: unknown) => this.#unexpected(error))
      if (this.isClosed) return
      if (!isError(result)) return this.#onLoaded(result)
      const isDeposed = isError(result, kafkaErrors.FENCED_LEADER_EPOCH)
      this.loadError = isDeposed ? notLeader : result
      this.#trackOutage(result.retriable && this.loadError !== notLeader ? result : undefined)
      if (this.loadError === notLeader) this.turns.wakeAll()
      else if (failures > 0) warn('share-state-load-failed', { reason: result.message })
      await sleep(clock, backoffMs(loadBackoff, failures), this.#closed.signal)
      const isUnattended = failures >= maxUnattendedRetries && !this.turns.hasWaiters
      if (isUnattended && !result.retriable) this.close()
    }
  }

  async #tryLoad(): Promise<Result<Delivery>> {
    const options = this.#options
    const { groupId, replica, principal } = options
    await replica.open()
    const { leader, topicId, partition } = replica
    if (leader === undefined || this.isClosed) return notLeader
    this.#leaderReplica = replica.leaderReplica
    const latestOffset = () => {
      if (leader.isHighWatermarkCurrent) this.#latestOffset ??= leader.highWatermark
      return this.#latestOffset
    }
    latestOffset()
    const { leaderEpoch } = leader
    const partitionCount = options.partitionCount()
    const request = { groupId, topicId, partition, leaderEpoch, partitionCount, principal }
    const state = await options.store.load(request)
    if (isError(state)) return state
    if (this.isClosed) return notLeader
    const restored = await restorePartition(state, { ...options, latestOffset: latestOffset() })
    if (isError(restored)) return restored
    if (this.isClosed) return notLeader
    return new Delivery({
      ...options,
      partition: restored,
      state,
      settings: () => limitWaitingRecords(options.settings(), state),
      signal: this.#closed.signal,
      onChanged: () => this.turns.offer(),
      onWritten: (error) => this.#trackOutage(error),
      // Kafka also reports a fenced leader epoch or state epoch as NOT_LEADER_OR_FOLLOWER, on which
      // clients give up their locks.
      onFenced: ({ message }) => this.close(notLeader.withMessage(message)),
      // The stored state is intact, so the next fetch can load it again.
      onException: (error) => this.close(this.#unexpected(error)),
    })
  }

  #onLoaded(delivery: Delivery): void {
    this.delivery = delivery
    this.loadError = undefined
    // The first write stores the start offset of a new group. Once it is committed, `Delivery` also
    // writes the dead letters that the previous leader has left unwritten.
    delivery.writer.schedule()
    this.#scheduleIdleCheck()
    // Locks that exist right after a load were granted by the previous leader. Their workers must
    // renew them, and learn of that only from a fetch response.
    if (delivery.status().acquiredCount > 0) this.turns.wakeAll()
    else this.turns.offer()
  }

  #scheduleIdleCheck(): void {
    this.#idleCheck?.cancel()
    this.#idleCheck = this.#options.clock.setTimer(idleCheckIntervalMs, () => {
      if (this.#sessionCount === 0 && this.delivery?.isIdle) return this.close()
      // A session can stay open after its member has left the group, so the group may have been
      // reset or deleted meanwhile. If so, this write is fenced, which closes the instance.
      this.delivery?.writer.schedule()
      this.#scheduleIdleCheck()
    })
  }

  #unexpected(error: unknown): KafkaError {
    crashOnAssertion(error)
    this.#options.warn('share-partition-failed', { err: error })
    return kafkaErrors.UNKNOWN_SERVER_ERROR
  }
}

/**
 * Lowers the number of records that may wait for a retry, a delay or their key. The coordinator
 * accepts writes even beyond its memory limit, so the leader must keep the state from growing.
 */
function limitWaitingRecords(settings: ShareGroupSettings, state: LoadedShareState) {
  if (state.isOverLimit) return { ...settings, maxWaitingRecords: 0 }
  if (state.isPaged || settings.maxWaitingRecords <= maxUnpagedWaitingRecords) return settings
  return { ...settings, maxWaitingRecords: maxUnpagedWaitingRecords }
}

/** Java's share consumer throws on any partition error that a plain fetch could not have. */
function toFetchError(error: KafkaError): KafkaError | undefined {
  if (isError(error, kafkaErrors.KAFKA_STORAGE_ERROR)) return error
  if (isError(error, kafkaErrors.GROUP_ID_NOT_FOUND))
    return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(error.message)
  return error.retriable ? undefined : kafkaErrors.UNKNOWN_SERVER_ERROR.withMessage(error.message)
}

/**
 * Validates the target of an offset reset, and returns the leader epochs of the records below it. A
 * target beyond the log end is rejected, because the group would skip the next records produced.
 */
export async function locateOffset(
  replica: LocalReplica,
  startOffset: bigint,
): Promise<Result<LogLineage>> {
  const error = await replica.open().catch((cause: unknown) => replica.toClientError(cause))
  if (isError(error)) return error
  if (replica.leader === undefined) return notLeader
  // The limit is the log end, because a new leader's high watermark may still be below one that the
  // client has seen (KIP-207).
  const { logEndOffset } = replica.log
  if (startOffset <= logEndOffset) return lineageIn(replica, startOffset)
  const message = `StartOffset must be <= the log end offset ${logEndOffset}, got ${startOffset}`
  return kafkaErrors.OFFSET_OUT_OF_RANGE.withMessage(message)
}

/** Keeps a share-partition loaded for as long as a session includes its partition. */
export class LeaderLease implements Disposable {
  readonly leader: ShareLeader

  constructor(leader: ShareLeader) {
    this.leader = leader
    leader.retain()
  }

  [Symbol.dispose](): void {
    this.leader.release()
  }
}
