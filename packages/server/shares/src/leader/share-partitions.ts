/**
 * Handles ShareFetch and ShareAcknowledge on a partition leader (KIP-932). Each share-partition has
 * a `ShareLeader` while it is loaded.
 *
 * Unlike Kafka's clients, Naru's workers keep their record locks when the leader changes. The new
 * leader *inherits* these locks from the stored state, and lists them in its responses until the
 * worker renews or releases them. See docs/internals/SHARE-GROUPS.md.
 */
import { type Clock, type Logger, SharedLimit } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { MetadataRecord } from '@naru/metadata'
import {
  errorOf,
  instanceIdOfShareMember,
  isError,
  type KafkaError,
  kafkaErrors,
  type Result,
  resourceTypes,
} from '@naru/model'
import type { LocalReplica, Partitions } from '@naru/replicas'
import {
  type AcknowledgementBatch,
  type LogLineage,
  type OffsetRange,
  parseAcknowledgements,
} from '@naru/share-partition'
import type {
  DeadLetterQueue,
  ShareGroupSettings,
  SharePartitionId,
  ShareStateStore,
  StartOffset,
} from '../ports.ts'
import { BatchCache } from './batch-cache.ts'
import type { Delivery } from './delivery.ts'
import { applyClaims } from './handover.ts'
import { hasRecords, type WaitLimits, waitForRecords } from './record-wait.ts'
import {
  type Acquisition,
  type Entry,
  type FetchLimits,
  type Session,
  ShareFetch,
  type ShareFetchOptions,
} from './share-fetch.ts'
import { LeaderLease, locateOffset, ShareLeader } from './share-leader.ts'
import {
  finalEpoch,
  initialEpoch,
  type Member,
  partitionKey,
  predecessorsOf,
  ShareSessions,
} from './share-sessions.ts'
import type { SharePartitionStatus } from './status.ts'
import { RateLimitedWarnings } from './warnings.ts'

/** Limits per broker. One principal may use only `naru.principal.share.percent` of each. */
const maxSessionPartitions = 200_000
const maxLoadedPartitions = 50_000
const loading = kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS.withMessage(
  'The locks of the partition are being loaded',
)

export interface SharePartitionsOptions {
  readonly clock: Clock
  readonly logger: Logger
  readonly metadata: Pick<MetadataRuntime, 'image' | 'isCurrent'>
  readonly partitions: Pick<Partitions, 'getLeader' | 'topicName'>
  readonly store: Pick<ShareStateStore, 'load'>
  readonly deadLetters: DeadLetterQueue
  readonly settingsOf: (groupId: string) => ShareGroupSettings
  /** `group.share.max.share.sessions` */
  readonly maxSessions: number
  readonly batchCacheBytes: number
  /** `naru.principal.share.percent` */
  readonly sharePercent: number
}

export interface RequestedPartition extends SharePartitionId {
  readonly acknowledgements: readonly AcknowledgementBatch[]
}

export interface ShareAcknowledgeRequest extends Member {
  readonly sessionEpoch: number
  /** Whether the acknowledgements may include renewals (KIP-1222). */
  readonly isRenewAck: boolean
  readonly partitions: readonly RequestedPartition[]
  /** Checks the permission to read a topic. It is called again after a wait. */
  readonly authorize: (topic: string) => KafkaError | undefined
}

export interface ShareFetchRequest extends ShareAcknowledgeRequest {
  readonly forgotten: readonly SharePartitionId[]
  /** Whether the member takes its locks to the next leader. */
  readonly keepsLocks?: boolean
  /** Undefined if the request only acknowledges, or changes the session. */
  readonly limits: FetchLimits | undefined
  /** Set instead of `limits` to wait for records without acquiring them. */
  readonly wait?: WaitLimits | undefined
  /** Calls back if the connection starts closing before the response. */
  readonly onClose: (callback: () => void) => void
  /** Calls back when the connection has closed, unless the result is called first. */
  readonly onDisconnect: (callback: () => void) => () => void
}

export interface SharePartitionResult extends SharePartitionId, Partial<Acquisition> {
  readonly fetchError?: KafkaError | undefined
  readonly acknowledgeError?: KafkaError | undefined
  /** The member's locks from an earlier leader, each of which it should renew or give back. */
  readonly inherited?: readonly OffsetRange[]
}

export interface ShareResponse {
  readonly lockDurationMs: number
  /** The partitions of the request, and others of its session that have records or an error. */
  readonly partitions: readonly SharePartitionResult[]
  /** Only for a member that keeps its locks: whether a fetch would find anything now. */
  readonly hasRecords?: boolean | undefined
}

/** Serves the share sessions of a broker from the partitions that it leads. */
export class SharePartitions implements Disposable {
  readonly #options: SharePartitionsOptions
  readonly #sessions: ShareSessions<LeaderLease>
  /** By group id and partition key. */
  readonly #leaders = new Map<string, Map<string, ShareLeader>>()
  readonly #loaded: SharedLimit
  readonly #warnings: RateLimitedWarnings
  readonly #batches: BatchCache
  #isStopping = false
  #isDisposed = false

  constructor(options: SharePartitionsOptions) {
    const { sharePercent } = options
    this.#options = options
    this.#batches = new BatchCache(options.batchCacheBytes)
    this.#sessions = new ShareSessions({ ...options, maxPartitions: maxSessionPartitions })
    const subject = 'share-partitions on this broker'
    this.#loaded = new SharedLimit({ subject, capacity: maxLoadedPartitions, sharePercent })
    this.#warnings = new RateLimitedWarnings(options.logger, options.clock)
  }

  get sessionCount(): number {
    return this.#sessions.size
  }

  /** The share-partitions whose state cannot be loaded or written. */
  get unavailableCount(): number {
    let count = 0
    for (const leaders of this.#leaders.values())
      for (const { isStateUnavailable } of leaders.values()) count += Number(isStateUnavailable)
    return count
  }

  /** The loaded share-partitions. See {@link SharePartitionStatus} for groups without workers. */
  *statuses(): Generator<SharePartitionStatus> {
    for (const leaders of this.#leaders.values())
      for (const { delivery } of leaders.values()) if (delivery) yield delivery.status()
  }

  /** Acknowledges records, and acquires others. Resolves once both are committed. */
  async fetch(request: ShareFetchRequest): Promise<Result<ShareResponse>> {
    const { sessionEpoch } = request
    if (sessionEpoch === finalEpoch) return this.acknowledge(request)
    const session =
      sessionEpoch === initialEpoch
        ? this.#open(request)
        : this.#sessions.resume(request, sessionEpoch)
    if (isError(session)) return session
    session.keepsLocks = request.keepsLocks ?? false
    const error = this.#sessions.update(session, request.partitions, request.forgotten)
    if (error !== undefined) {
      await this.#close(session)
      return error
    }
    const { lockDurationMs } = this.#options.settingsOf(session.groupId)
    const commit = this.#applyAcknowledgements(session, request)
    const fetched = await this.#acquireOrWait(request, {
      session,
      lockDurationMs,
      commitAcknowledgements: commit,
    })
    const results = await commit()
    for (const [{ topicId, partition }, result] of fetched) {
      const key = partitionKey({ topicId, partition })
      const fields = isError(result)
        ? { fetchError: result }
        : { records: result.records, acquired: result.acquired }
      results.set(key, { topicId, partition, ...results.get(key), ...fields })
    }
    const isPredecessor = predecessorsOf(session)
    for (const [key, { topicId, partition, attachment }] of session.partitions) {
      const delivery = attachment?.leader.delivery
      if (isPredecessor !== undefined) delivery?.inherit(session.owner, isPredecessor, 'inherited')
      const inherited = delivery?.inheritedBy(session.owner) ?? []
      if (inherited.length > 0)
        results.set(key, { topicId, partition, ...results.get(key), inherited })
    }
    return responseOf(session, lockDurationMs, results)
  }

  /** Resolves once the acknowledgements are committed. The final epoch then closes the session. */
  async acknowledge(request: ShareAcknowledgeRequest): Promise<Result<ShareResponse>> {
    const session = this.#sessions.resume(request, request.sessionEpoch)
    if (isError(session)) return session
    const { lockDurationMs } = this.#options.settingsOf(session.groupId)
    const commit = this.#applyAcknowledgements(session, request)
    const closing = request.sessionEpoch === finalEpoch && this.#close(session)
    const [results] = await Promise.all([commit(), closing])
    return responseOf(session, lockDurationMs, results)
  }

  /** See {@link locateOffset}. */
  async locate({ startOffset, ...id }: StartOffset): Promise<Result<LogLineage>> {
    const replica = this.#replicaOf(id, () => undefined)
    return isError(replica) ? replica : await locateOffset(replica, startOffset)
  }

  /**
   * Loads a share-partition without a session. The write that follows stores an initial position,
   * resumes the dead letters, and counts the records that were deleted unfinished.
   */
  resume(request: SharePartitionId & Omit<Member, 'memberId'>): KafkaError | undefined {
    const replica = this.#replicaOf(request, () => undefined)
    const leader = isError(replica) ? replica : this.#leaderOf(request, replica)
    if (!isError(leader)) leader.delivery?.writer.schedule()
    return errorOf(leader)
  }

  /** A change of a group's configs can make records ready, as when it ends a pause. */
  onMetadataRecords(records: readonly MetadataRecord[]): void {
    for (const record of records) {
      if (record.type !== 'config' || record.resourceType !== resourceTypes.group) continue
      for (const { turns } of this.#leaders.get(record.resourceName)?.values() ?? []) turns.offer()
    }
  }

  /**
   * Must be called before a shutdown closes the connections. A closed connection otherwise counts
   * as a failed delivery attempt for every record that its member holds.
   */
  onStopping(): void {
    this.#isStopping = true
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true
    for (const leaders of this.#leaders.values())
      for (const leader of leaders.values()) leader.close()
  }

  #acquireOrWait(
    { limits, wait, partitions, authorize, onClose }: ShareFetchRequest,
    context: Pick<ShareFetchOptions, 'session' | 'lockDurationMs' | 'commitAcknowledgements'>,
  ): Promise<ReadonlyMap<Entry, Result<Acquisition>>> {
    const { clock } = this.#options
    const resolve = (entry: Entry) => this.#resolve(context.session, entry, authorize)
    if (wait !== undefined) {
      // A request that names a partition does not wait, because the member needs the result of its
      // acknowledgements, or the list of its inherited locks.
      const maxWaitMs = partitions.length > 0 ? 0 : wait.maxWaitMs
      return waitForRecords(context.session, { ...wait, maxWaitMs, clock, resolve })
    }
    if (limits === undefined) return Promise.resolve(new Map())
    const fetch = new ShareFetch({ ...limits, ...context, clock, authorize, resolve })
    onClose(fetch.abort)
    return fetch.run()
  }

  /** A member that replaces its session keeps its records, as in Kafka. */
  #open(request: ShareFetchRequest): Result<Session> {
    if (request.partitions.some(({ acknowledgements }) => acknowledgements.length > 0)) {
      const message = 'A request that opens a share session must not have acknowledgements'
      return kafkaErrors.INVALID_REQUEST.withMessage(message)
    }
    const session = this.#sessions.open(request)
    if (!isError(session))
      session.endListeners.add(request.onDisconnect(() => void this.#close(session)))
    return session
  }

  /**
   * Ends a session and releases all its records, even in partitions that it has dropped. The member
   * of an instance leaves them to its successor instead (`handover.ts`).
   */
  async #close(session: Session): Promise<void> {
    if (!this.#sessions.close(session) || this.#isStopping) return
    const commits: Promise<unknown>[] = []
    const { owner, memberId } = session
    const isStatic = instanceIdOfShareMember(memberId) !== null
    for (const { delivery } of this.#leaders.get(session.groupId)?.values() ?? []) {
      if (isStatic) delivery?.inherit(owner, (holder) => holder === owner, 'all')
      else if (delivery?.releaseMember(owner)) commits.push(delivery.writer.commit())
    }
    await Promise.all(commits)
  }

  /** Applies the acknowledgements in memory, and returns a function that commits them once. */
  #applyAcknowledgements(
    session: Session,
    request: ShareAcknowledgeRequest,
  ): () => Promise<Map<string, SharePartitionResult>> {
    const outcomes = [...Map.groupBy(request.partitions, partitionKey)].map(([key, entries]) => {
      const { topicId, partition } = entries[0] as RequestedPartition
      const acknowledgements = entries
        .flatMap((entry) => entry.acknowledgements)
        .filter(({ details }) => !details?.handover?.isKept)
      const outcome =
        acknowledgements.length === 0
          ? undefined
          : this.#acknowledge(session, { topicId, partition, acknowledgements }, request)
      return { key, topicId, partition, outcome }
    })
    let results: Promise<Map<string, SharePartitionResult>> | undefined
    return () => {
      results ??= Promise.all(
        outcomes.map(async ({ key, outcome, ...id }) => {
          const acknowledgeError = isError(outcome) ? outcome : await outcome?.writer.commit()
          return [key, { ...id, acknowledgeError }] as const
        }),
      ).then((entries) => new Map(entries))
      return results
    }
  }

  #acknowledge(
    session: Session,
    requested: RequestedPartition,
    { isRenewAck, authorize }: ShareAcknowledgeRequest,
  ): Result<Delivery> {
    const acknowledgements = parseAcknowledgements(requested.acknowledgements)
    if (isError(acknowledgements)) return acknowledgements
    const hasRenewal = acknowledgements.some(({ type }) => type === 'renew')
    if (hasRenewal && !isRenewAck)
      return kafkaErrors.INVALID_REQUEST.withMessage('A renewal requires IsRenewAck, got false')
    const replica = this.#replicaOf(requested, authorize)
    if (isError(replica)) return replica
    if (hasRenewal && !this.#options.settingsOf(session.groupId).isRenewEnabled) {
      const message = 'The group does not allow renewals (share.renew.acknowledge.enable)'
      return kafkaErrors.INVALID_RECORD_STATE.withMessage(message)
    }
    const key = partitionKey(requested)
    const delivery = this.#leaders.get(session.groupId)?.get(key)?.delivery
    if (delivery !== undefined)
      return (
        applyClaims(session, requested.acknowledgements, { replica, delivery }) ??
        delivery.acknowledge(session.owner, acknowledgements) ??
        delivery
      )
    if (session.keepsLocks) return errorOf(this.#leaderOf(session, replica)) ?? loading
    const hasFetched = session.partitions.get(key)?.attachment !== undefined
    const kind = hasFetched ? 'INVALID_RECORD_STATE' : 'UNKNOWN_TOPIC_OR_PARTITION'
    return kafkaErrors[kind].withMessage('The member holds no records of this partition')
  }

  #replicaOf(
    { topicId, partition }: SharePartitionId,
    authorize: ShareAcknowledgeRequest['authorize'],
  ): Result<LocalReplica> {
    const { partitions } = this.#options
    const topic = partitions.topicName(topicId)
    if (topic === undefined) return kafkaErrors.UNKNOWN_TOPIC_ID
    const replica = authorize(topic) ?? partitions.getLeader(topic, partition)
    if (isError(replica)) return replica
    if (this.#isDisposed) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    return replica.isOnline ? replica : kafkaErrors.KAFKA_STORAGE_ERROR
  }

  #resolve(
    session: Session,
    entry: Entry,
    authorize: ShareAcknowledgeRequest['authorize'],
  ): Result<ShareLeader> {
    const replica = this.#replicaOf(entry, authorize)
    let leader = entry.attachment?.leader
    if (isError(replica) || leader?.isClosed !== false || leader.replica !== replica) {
      entry.attachment?.[Symbol.dispose]()
      entry.attachment = undefined
      const next = isError(replica) ? replica : this.#leaderOf(session, replica)
      if (isError(next)) return next
      leader = next
      entry.attachment = new LeaderLease(leader)
    }
    const { loadError } = leader
    return loadError && isError(loadError, kafkaErrors.NOT_LEADER_OR_FOLLOWER) ? loadError : leader
  }

  #leaderOf(
    { groupId, principal }: Omit<Member, 'memberId'>,
    replica: LocalReplica,
  ): Result<ShareLeader> {
    const key = partitionKey(replica)
    const existing = this.#leaders.get(groupId)?.get(key)
    if (existing?.replica === replica) return existing
    existing?.close()
    const slot = this.#loaded.tryAcquire(principal)
    if (slot === undefined)
      return kafkaErrors.UNKNOWN_SERVER_ERROR.withMessage(this.#loaded.explain(principal))
    const { metadata, settingsOf } = this.#options
    const { topic, topicId, partition } = replica
    const leaders = this.#leaders.get(groupId) ?? new Map<string, ShareLeader>()
    const leader: ShareLeader = new ShareLeader({
      ...this.#options,
      groupId,
      replica,
      principal,
      batches: this.#batches,
      partitionCount: () => metadata.image.topicsById.get(topicId)?.partitions.length ?? 0,
      settings: () => settingsOf(groupId),
      warn: (event, fields) => this.#warnings.warn(event, { groupId, topic, partition, ...fields }),
      onClosed: () => {
        leaders.delete(key)
        if (leaders.size === 0) this.#leaders.delete(groupId)
        // The slot stays taken until the load has ended. Otherwise a client could start any number
        // of concurrent loads by opening and closing sessions.
        void leader.loading.then(() => slot[Symbol.dispose]())
      },
    })
    this.#leaders.set(groupId, leaders.set(key, leader))
    return leader
  }
}

function responseOf(
  session: Session,
  lockDurationMs: number,
  results: ReadonlyMap<string, SharePartitionResult>,
): ShareResponse {
  return {
    lockDurationMs,
    partitions: [...results.values()],
    hasRecords: session.keepsLocks ? hasRecords(session) : undefined,
  }
}
