/**
 * A member of a share group (KIP-932), in which several consumers take records from one partition.
 *
 * A fetch acquires the records that it returns: the broker locks them for this member until they
 * are acknowledged, or the lock expires. The consumer must therefore fetch only what its caller can
 * handle, and keep renewing the locks. The caller grants credit, one for each record that it wants,
 * and the consumer divides the credit among its *sessions*, one for each broker. Most events only
 * change state and schedule `#dispatch`, which decides what to send.
 *
 * Invariant: a fetch never asks for more records than there is credit. The credit is deducted when
 * the fetch is sent, so concurrent fetches from several brokers cannot spend it twice.
 *
 * For example, the caller requests 10 records, and two brokers have some. Each broker gets a fetch
 * for 5, which leaves no credit. One returns 5 records, and the other only 2. The unused credit of
 * 3 returns, and goes into the next fetch. After that, the consumer only renews and acknowledges
 * until the caller requests more.
 */
import { createHash } from 'node:crypto'
import { unlessAborted } from '@naru/async'
import { assert, type Random, randomId, type Timer } from '@naru/base'
import { kafkaErrors, staticShareMemberId } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import { Condition } from '../consumer/condition.ts'
import { closedError, hasKafkaError, NaruError } from '../errors.ts'
import { type CloseOptions, closeTimeoutError, resolvesWithin } from '../resources.ts'
import type { AcquiredBatch } from './acquired-batch.ts'
import { planFetches, probeIntervalMs } from './fetch-plan.ts'
import { givenBack, type RecordIdentity } from './record-lock.ts'
import { RecordLocks } from './record-locks.ts'
import { type Leaders, ShareLeaders } from './share-leaders.ts'
import { ShareMember } from './share-member.ts'
import type { AcquiredRecord } from './share-record.ts'
import { ShareSession } from './share-session.ts'
import type { WorkerConfigOptions } from './worker-configs.ts'

export interface ShareConsumerOptions extends WorkerConfigOptions {
  /** Names, or a pattern that is tested against all non-internal topics. */
  readonly topics: readonly string[] | RegExp
  readonly rack?: string | undefined
  /** On Naru, replaces the member with the same id, which fails at its next heartbeat. */
  readonly instanceId?: string | undefined
  /** The size of one response. A larger batch is still returned. Default: 1 MiB. */
  readonly fetchMaxBytes?: number | undefined
  /**
   * How long a broker without records may delay its response. Default: 5 s on Naru, and 500 ms on
   * Apache Kafka, where `stop` has to wait for that response.
   */
  readonly fetchMaxWaitMs?: number | undefined
  /** The records of a batch that decompresses to more are released. Default: unlimited. */
  readonly maxBatchBytes?: number | undefined
  /** Default: 30 s. */
  readonly topicRefreshIntervalMs?: number | undefined
  /** Receives the records of one fetch, each of which has used one credit. Must not throw. */
  onRecords(records: readonly AcquiredRecord[]): void
  /** If set, is called instead of `onRecords`, with the size of the response. Must not throw. */
  onBatches?(batches: readonly AcquiredBatch[], sizeBytes: number): void
}

/** The errors of a broker that no retry can fix. */
const fatalErrors = [
  kafkaErrors.TOPIC_AUTHORIZATION_FAILED,
  kafkaErrors.GROUP_AUTHORIZATION_FAILED,
  kafkaErrors.UNSUPPORTED_VERSION,
  kafkaErrors.INVALID_REQUEST,
]
/** Kafka's highest `share.partition.max.record.locks`. */
const maxFetchRecords = 10_000
/** How long a closing consumer tries to reach a partition's new leader, to settle its locks. */
const closeReclaimMs = 2_000
/** A timer that is this late shows that the event loop has stalled. */
const stallMs = 1_000

/**
 * Joins the group at once, and acquires no more records than `request` has allowed. Outlives
 * outages of any length, and reports them as `background-error` events. The caller must close it,
 * also after `failed` has aborted.
 */
export class ShareConsumer {
  readonly memberId: string
  /** Whether the credit exceeds the records that the caller can start at once. */
  isPrefetching = false
  readonly #cluster: Cluster
  readonly #options: ShareConsumerOptions
  readonly #member: ShareMember
  readonly #leaders: ShareLeaders
  readonly #membership: Promise<void>
  /** By node id. */
  readonly #sessions = new Map<number, ShareSession>()
  readonly #joined = Promise.withResolvers<void>()
  readonly #locks = new RecordLocks()
  readonly #failure = new AbortController()
  readonly #leaving = new AbortController()
  readonly #destroyed = new AbortController()
  readonly #dispatched = new Condition()
  readonly #onClientClosed = () => this.#fail(closedError('client'))
  #leaderIds: ReadonlyMap<string, number> = new Map()
  #hasExtensions = false
  #reclaimUntilMs = Number.POSITIVE_INFINITY
  #credit = 0
  #isStopped = false
  #isPaused = false
  #isDispatchPending = false
  #timer: { readonly atMs: number; readonly timer: Timer } | undefined
  /** Whether the next dispatch must not wait for the responses to earlier requests. */
  #isUrgent = false
  #hasTimerFired = false
  #dispatchedAtMs = 0
  #reportedAtMs = Number.NEGATIVE_INFINITY
  #closing: Promise<void> | undefined

  constructor(cluster: Cluster, options: ShareConsumerOptions) {
    this.#cluster = cluster
    this.#options = options
    this.memberId = newMemberId(cluster.random, options.instanceId)
    this.#leaders = new ShareLeaders(cluster, {
      onLeaders: (leaders, leaderIds) => this.#route(leaders, leaderIds),
      onError: (error, failingForMs) => this.#onError(error, failingForMs),
    })
    this.#member = new ShareMember(cluster, {
      ...options,
      memberId: this.memberId,
      topicRefreshIntervalMs: options.topicRefreshIntervalMs ?? 30_000,
      onAssignment: (assignment, topics) => this.#leaders.assign(assignment, topics),
      onHeartbeat: (hasExtensions) => {
        this.#hasExtensions = hasExtensions
        this.#joined.resolve()
      },
    })
    cluster.closed.addEventListener('abort', this.#onClientClosed)
    void this.#leaders.run(this.#leaving.signal)
    this.#membership = this.#member.run(this.#leaving.signal).catch((error) => this.#fail(error))
  }

  /** Resolves when the coordinator has admitted the member, before the first fetch. */
  get joined(): Promise<void> {
    return this.#joined.promise
  }

  /**
   * Aborts with the error that has stopped the consumer, as when an ACL denies the group or a
   * topic. Records that it holds can still be acknowledged.
   */
  get failed(): AbortSignal {
    return this.#failure.signal
  }

  /**
   * Whether the cluster is Naru. Otherwise every release costs an attempt and takes effect at once,
   * a delay may be ignored, and locks end with their leader.
   */
  get hasExtensions(): boolean {
    return this.#hasExtensions
  }

  /** The round trip of a fetch from the farthest broker that has delivered records, or 0. */
  get roundTripMs(): number {
    let longestMs = 0
    for (const { roundTripMs = 0 } of this.#sessions.values())
      longestMs = Math.max(longestMs, roundTripMs)
    return longestMs
  }

  /** Allows the consumer to acquire `count` more records, or fewer if that is negative. */
  request(count: number): void {
    this.#credit += count
    this.#schedule()
  }

  /**
   * Takes over a record that an earlier member with this `instanceId` has acquired, for one credit.
   * Must be called before the consumer has joined. If the lock is lost, the acknowledgement fails.
   */
  claim(record: RecordIdentity): Pick<AcquiredRecord, 'acknowledge'> {
    const lock = this.#locks.claim(record, this.#cluster.clock.monotonic())
    this.request(-1)
    return {
      acknowledge: (outcome) => {
        this.#schedule()
        return this.#locks.acknowledge(lock, outcome)
      },
    }
  }

  /** Makes `close` leave the records locked, for the next member with this `instanceId`. */
  expectSuccessor(): void {
    this.#locks.unusedOutcome = { ...givenBack, isKept: true }
  }

  /** A paused consumer begins no fetches, but still acknowledges and renews. */
  set isPaused(isPaused: boolean) {
    this.#isPaused = isPaused
    this.#schedule()
  }

  /**
   * Sends what is due without waiting for the event loop, at most once a second.
   *
   * Sixteen handlers that resume in one tick and compute for 3 s each leave no turn to timers and
   * responses for 48 s. Their locks survive only if the caller flushes between them.
   */
  flush(nowMs: number): void {
    if (nowMs - this.#dispatchedAtMs >= stallMs) this.#dispatch()
  }

  /**
   * Gives a record nearly its whole lock duration, for work that may block the event loop. Returns
   * false if the work must not start, because another member may get the record.
   */
  prepare(record: AcquiredRecord, nowMs: number): boolean {
    if (record.isLost || record.isExpiring(nowMs)) return false
    if (nowMs - record.lockRequestedAtMs > stallMs) {
      this.#locks.renewOlderThan(stallMs, nowMs)
      this.#isUrgent = true
      this.#dispatch()
    }
    return true
  }

  /** Stops fetching. Resolves once the fetches in flight have delivered their records. */
  stop(): Promise<void> {
    this.#isStopped = true
    this.#schedule()
    return this.#until((session) => session.reservedCount === 0)
  }

  /**
   * Gives back the records that are not acknowledged, sends all acknowledgements, and leaves the
   * group. After `timeoutMs` (default: 30 s), only closes the connections. Never rejects.
   */
  async close({ timeoutMs = 30_000 }: CloseOptions = {}): Promise<void> {
    this.#closing ??= unlessAborted(this.#drainAndLeave(), this.#destroyed.signal)
    if (!(await resolvesWithin(this.#cluster.clock, timeoutMs, this.#closing)))
      this.#cluster.report('close', closeTimeoutError(timeoutMs), this.#options.groupId)
    await this.#destroy()
  }

  async #drainAndLeave(): Promise<void> {
    this.#reclaimUntilMs = this.#cluster.clock.monotonic() + closeReclaimMs
    // Giving a record back aborts its signal, which must not wait for a hung fetch. The second call
    // covers the records that the last fetches have acquired.
    this.#locks.giveBackAll()
    await this.stop()
    const { signal } = this.#destroyed
    while (this.#locks.hasUnroutedResults && !signal.aborted) await this.#dispatched.wait(signal)
    this.#locks.dropUnrouted()
    this.#locks.giveBackAll()
    this.#schedule()
    await this.#until((session) => !session.heldCount && !(session.isConnected && session.isBusy))
    await Promise.all([...this.#sessions.values()].map((session) => session.close()))
    this.#leaving.abort()
    await this.#membership
  }

  async #destroy(): Promise<void> {
    this.#isStopped = true
    this.#destroyed.abort()
    this.#leaving.abort()
    this.#locks.dropUnrouted()
    this.#timer?.timer.cancel()
    this.#cluster.closed.removeEventListener('abort', this.#onClientClosed)
    const sessions = [...this.#sessions.values()]
    await Promise.all([this.#member.disconnect(), ...sessions.map((session) => session.destroy())])
  }

  async #until(isDone: (session: ShareSession) => boolean): Promise<void> {
    const { signal } = this.#destroyed
    while (!signal.aborted && !this.#sessions.values().every(isDone))
      await this.#dispatched.wait(signal)
  }

  #fail(error: unknown): void {
    this.#isStopped = true
    const isClosed = this.#cluster.closed.aborted
    if (!this.#destroyed.signal.aborted)
      this.#failure.abort(isClosed ? closedError('client') : error)
    if (isClosed) void this.#destroy()
  }

  /** Reports an error that persists once per `retryTimeoutMs`. */
  #onError(error: unknown, failingForMs: number): void {
    if (this.#isStopped) return
    if (!canRetry(error)) {
      this.#fail(error)
      return
    }
    const { clock, retryTimeoutMs } = this.#cluster
    // Kafka reports this for a new partition until it has created the group's state in it.
    const mayBeNew = !this.#hasExtensions && hasKafkaError(error, kafkaErrors.UNKNOWN_SERVER_ERROR)
    if ((error.isRetriable || mayBeNew) && failingForMs < retryTimeoutMs) return
    if (clock.monotonic() - this.#reportedAtMs < retryTimeoutMs) return
    this.#reportedAtMs = clock.monotonic()
    this.#cluster.report('fetch', error, this.#options.groupId)
  }

  /** Gives each broker's session the partitions that the broker now leads. */
  #route(leaders: Leaders, leaderIds: ReadonlyMap<string, number>): void {
    if (this.#leaving.signal.aborted) return
    this.#leaderIds = leaderIds
    for (const nodeId of leaders.keys())
      if (!this.#sessions.has(nodeId)) this.#sessions.set(nodeId, this.#createSession(nodeId))
    for (const [nodeId, session] of this.#sessions)
      session.partitions = leaders.get(nodeId) ?? new Map()
    this.#schedule()
  }

  #createSession(nodeId: number): ShareSession {
    const { groupId, fetchMaxBytes = 1 << 20, maxBatchBytes, onBatches } = this.#options
    return new ShareSession(this.#cluster, nodeId, {
      groupId,
      memberId: this.memberId,
      locks: this.#locks,
      fetchMaxBytes,
      maxBatchBytes,
      onBatches,
      onFetched: (records, unusedCredit) => {
        this.#credit += unusedCredit
        if (records.length > 0 && this.#closing === undefined) this.#options.onRecords(records)
      },
      isFetchedElsewhere: (key) =>
        this.#sessions.entries().some(([id, session]) => id !== nodeId && session.isFetching(key)),
      onChange: () => this.#schedule(),
      onError: (error, failingForMs) => {
        if (hasKafkaError(error, kafkaErrors.SHARE_SESSION_LIMIT_REACHED)) this.#leaders.restrict()
        this.#leaders.refresh(failingForMs)
        this.#onError(error, failingForMs)
      },
    })
  }

  /**
   * Dispatches in the next turn, so that the acknowledgements and credit of one share a request.
   */
  #schedule(): void {
    if (this.#isDispatchPending) return
    this.#isDispatchPending = true
    this.#cluster.clock.setImmediate(() => {
      this.#isDispatchPending = false
      this.#dispatch()
      this.#dispatched.notify()
    })
  }

  /** Sends the fetches, acknowledgements and renewals that are due, and sets the next timer. */
  #dispatch(): void {
    if (this.#destroyed.signal.aborted) return
    const nowMs = this.#cluster.clock.monotonic()
    this.#dispatchedAtMs = nowMs
    this.#detectStall(nowMs)
    this.#locks.isDurable = this.#hasExtensions && nowMs < this.#reclaimUntilMs
    this.#locks.route((key) => this.#leaderIds.get(key))
    this.#locks.check(nowMs)
    for (const nodeId of this.#locks.nodeIds)
      if (!this.#sessions.has(nodeId)) this.#sessions.set(nodeId, this.#createSession(nodeId))
    if (!this.#isStopped && !this.#isPaused) this.#fetch(nowMs)
    for (const session of this.#sessions.values()) {
      if (session.hasAcknowledgements) this.#acknowledge(session, nowMs)
      // A timer runs during each request, so that `#detectStall` notices a blocked event loop.
      if (session.isBusy) this.#wakeAt(nowMs + stallMs, nowMs)
    }
    this.#isUrgent = false
    this.#wakeAt(this.#locks.nextCheckMs, nowMs)
  }

  #acknowledge(session: ShareSession, nowMs: number): void {
    if (session.isBusy && !(this.#isUrgent && session.isConnected)) return
    if (session.isConnected) session.acknowledge()
    else if (nowMs < session.retryAtMs) this.#wakeAt(session.retryAtMs, nowMs)
    else session.connect()
  }

  /** After the event loop was blocked, locks may be about to expire, so renewals become urgent. */
  #detectStall(nowMs: number): void {
    const lateMs = nowMs - (this.#timer?.atMs ?? nowMs)
    if (this.#hasTimerFired) this.#timer = undefined
    this.#hasTimerFired = false
    if (lateMs < stallMs) return
    this.#isUrgent = true
    this.#locks.onStalled(nowMs)
  }

  #fetch(nowMs: number): void {
    const sources: ShareSession[] = []
    for (const [nodeId, session] of this.#sessions) {
      if (session.partitions.size === 0) {
        if (session.isBusy || session.heldCount > 0) continue
        this.#sessions.delete(nodeId)
        // Closing the connection ends the session. A request to close it could arrive late, and end
        // this member's next session on the same broker.
        void session.destroy()
      } else if (nowMs < session.retryAtMs) this.#wakeAt(session.retryAtMs, nowMs)
      else if (session.isConnected) sources.push(session)
      else if (!session.isBusy) session.connect()
    }
    const { fetchMaxWaitMs: maxWaitMs = 500 } = this.#options
    const credit = Math.max(0, Math.min(this.#credit, maxFetchRecords))
    for (const planned of planFetches(sources, { credit, nowMs, maxWaitMs })) {
      assert(planned.maxRecords <= this.#credit, 'A fetch must not exceed the credit')
      this.#credit -= planned.maxRecords
      planned.source.fetch({ ...planned, isPrefetch: this.isPrefetching })
    }
    // Asks the brokers to report when they have records, even if the credit has just been spent.
    // Otherwise one broker with a backlog would get all credit, and the others would starve.
    if (credit > 0) for (const source of sources) source.wait(this.#options.fetchMaxWaitMs)
    if (this.#credit > 0 && sources.some(({ isBusy, canWait }) => !isBusy && !canWait))
      this.#wakeAt(nowMs + probeIntervalMs, nowMs)
  }

  #wakeAt(atMs: number, nowMs: number): void {
    if (atMs >= (this.#timer?.atMs ?? Number.POSITIVE_INFINITY)) return
    this.#timer?.timer.cancel()
    const timer = this.#cluster.clock.setTimer(Math.ceil(atMs - nowMs), () => {
      this.#hasTimerFired = true
      this.#schedule()
    })
    this.#timer = { atMs: Math.max(atMs, nowMs), timer }
  }
}

function newMemberId(random: Random, instanceId: string | undefined): string {
  if (instanceId === undefined) return randomId(random)
  return staticShareMemberId(createHash('sha256').update(instanceId).digest(), random.bytes(16))
}

function canRetry(error: unknown): error is NaruError {
  if (!NaruError.is(error)) return false
  return error.kafka === undefined ? error.isRetriable : !hasKafkaError(error, ...fatalErrors)
}
