/** The client's metadata cache, broker connections and retry loop. */
import {
  type Address,
  type BackoffPolicy,
  backoffMs,
  type Clock,
  type Random,
  sleep,
} from '@naru/base'
import { kafkaErrors } from '@naru/model'
import { type Api, apis } from '@naru/protocol'
import { ClusterState, type MetadataResponse, type Send } from './cluster-state.ts'
import { type Connection, type ConnectionOptions, clientSoftware } from './connection/connection.ts'
import { advertisedAddressError, isSameAddress } from './connection/diagnosis.ts'
import type { CoordinatorType, Route } from './connection/overdue.ts'
import type { LocalAppend } from './encoded-batch.ts'
import { brokerError, checkErrorCode, hasKafkaError, isOutage, NaruError } from './errors.ts'
import type { BackgroundTask, ErrorListener, Tracing } from './instrumentation.ts'
import { Resources } from './resources.ts'
import { requirePartition, type TopicView, topicViewOf } from './topic-view.ts'

export type { TopicView }

export interface ClusterOptions extends ConnectionOptions {
  readonly bootstrap: readonly Address[]
  readonly random: Random
  readonly onError: ErrorListener
  /** Times the waits between retries, when no socket may be left to keep the process alive. */
  readonly backoffClock?: Clock
  /** Total time for which a call is retried. */
  readonly retryTimeoutMs: number
  /** Retry timeout for unknown topics and partitions. Default: `retryTimeoutMs`. */
  readonly unknownTopicTimeoutMs?: number
  /** Age at which topic metadata is refreshed in the background (`metadata.max.age.ms`). */
  readonly metadataMaxAgeMs: number
  /** Retries that a request gets even after `retryTimeoutMs`, which one hang can use up. */
  readonly minRetries?: number
  /** Whether the connections are gRPC calls, which log in with a header instead of SASL. */
  readonly isTunneled?: boolean
  readonly appendLocal?: LocalAppend | undefined
  readonly tracing?: Tracing | undefined
}

const retryBackoff = { initialMs: 20, maxMs: 1_000 }
const initialEagerBackoffMs = 2

/** Whether sending a request to several brokers is as good as sending it to one. */
function isRepeatable(api: string): boolean {
  return /^(Describe|List|(Metadata|FindCoordinator|ApiVersions|InitProducerId)$)/.test(api)
}

/** What distinguishes the views of one client's cluster. */
interface Scope {
  /** Stops retries when aborted. */
  readonly signal: AbortSignal | undefined
  readonly resources: Resources
  /** In-flight metadata lookups. Callers that share a lookup resume in call order. */
  readonly lookups: Map<string, Promise<TopicView>>
  /** The start of the call to which all retries belong. Otherwise, each is a call of its own. */
  readonly startMs?: number
  /** Replaces the shared connections for the requests that may be sent to several brokers. */
  readonly connections?: ClusterState['connections'] | undefined
}

interface PersistOptions {
  readonly task: BackgroundTask
  readonly groupId?: string
  readonly signal: AbortSignal
  /** Default: the errors of an outage. */
  readonly canRetry?: (error: unknown) => boolean
}

export class Cluster {
  readonly #options: ClusterOptions
  readonly #state: ClusterState
  readonly #scope: Scope
  readonly #send: Send = (api, request) => this.sendToAnyBroker(api, request)

  constructor(
    options: ClusterOptions,
    state = new ClusterState(options),
    scope: Scope = { signal: undefined, resources: new Resources(), lookups: new Map() },
  ) {
    this.#options = options
    this.#state = state
    this.#scope = scope
  }

  /** Returns a view of this cluster that also stops retrying when `signal` aborts. */
  withSignal(signal: AbortSignal): Cluster {
    const outer = this.#scope
    return new Cluster(this.#options, this.#state, {
      signal: outer.signal === undefined ? signal : AbortSignal.any([outer.signal, signal]),
      resources: new Resources(outer.resources),
      lookups: new Map(),
      connections: outer.connections,
    })
  }

  /**
   * Returns a view whose descriptions and listings use connections of their own, until the cluster
   * is closed. Apache Kafka serves a connection in order, so a request to which it never responds
   * would block all later ones.
   */
  isolated(): Cluster {
    const connections = this.#state.dedicatedConnections()
    return new Cluster(this.#options, this.#state, { ...this.#scope, connections })
  }

  /**
   * Returns a view for the steps of one call, whose retries all end `retryTimeoutMs` after
   * `startMs`. Within a call, returns the same view.
   */
  startCall(startMs = this.clock.monotonic()): Cluster {
    if (this.#scope.startMs !== undefined) return this
    return new Cluster(this.#options, this.#state, { ...this.#scope, startMs })
  }

  /** What was created through this view, and is closed with it. */
  get resources(): Resources {
    return this.#scope.resources
  }

  /** Aborts when the connections are closed. */
  get closed(): AbortSignal {
    return this.#state.closing.signal
  }

  /** Whether retries have been stopped, by `close` or by the signal of this view. */
  get isAborted(): boolean {
    return this.closed.aborted || this.#scope.signal?.aborted === true
  }

  get clock(): Clock {
    return this.#options.clock
  }

  get random(): Random {
    return this.#options.random
  }

  get retryTimeoutMs(): number {
    return this.#options.retryTimeoutMs
  }

  get requestTimeoutMs(): number {
    return this.#options.requestTimeoutMs
  }

  /**
   * The timeout sent in requests. Shorter than the client's, so that the broker times out first.
   */
  get brokerTimeoutMs(): number {
    return Math.ceil(0.9 * this.#options.requestTimeoutMs)
  }

  get isTunneled(): boolean {
    return this.#options.isTunneled ?? false
  }

  get security(): ClusterOptions['security'] {
    return this.#options.security
  }

  get appendLocal(): LocalAppend | undefined {
    return this.#options.appendLocal
  }

  /** Whether this client runs inside a broker, on behalf of a caller. */
  get isForwarding(): boolean {
    return this.#options.forwardedFor !== undefined
  }

  get tracing(): Tracing | undefined {
    return this.#options.tracing
  }

  get observe(): ClusterOptions['observe'] {
    return this.#options.observe
  }

  /** Reports an error that no call can reject with. */
  report(task: BackgroundTask, error: unknown, groupId?: string, job?: string): void {
    const origin = { task, groupId, ...(job && { job }) }
    this.observe?.({ type: 'background-error', ...origin, error })
    this.#options.onError(error, origin)
  }

  /**
   * Sends a request to any broker that responds. A request that changes the cluster is sent only
   * once, so it fails with an unknown outcome if that broker fails meanwhile.
   */
  async sendToAnyBroker<Q, R>(api: Api<Q, R>, request: Q): Promise<R> {
    const send = (connection: Connection) => connection.request(api, request)
    return isRepeatable(api.name)
      ? this.#state.onAnyBroker(send, this.#scope.connections)
      : send(await this.#respondingBroker())
  }

  /** The highest version of an API that this client shares with one of the brokers. */
  versionOf<Q, R>(api: Api<Q, R>): Promise<number> {
    return this.#state.onAnyBroker(async (connection) => connection.versionOf(api))
  }

  /** A connection to a broker that has just responded. An idle one may lead to a dead host. */
  #respondingBroker(): Promise<Connection> {
    return this.#state.onAnyBroker(async (connection) => {
      // A forwarding client's first choice is its own process.
      if (!this.isForwarding) await connection.request(apis.apiVersions, clientSoftware)
      return connection
    })
  }

  /** Refreshes metadata, then connects to the broker. */
  async refreshedBroker(nodeId: number): Promise<Connection> {
    await this.metadata([])
    return this.broker(nodeId)
  }

  /** Stops waiting for the connection once the broker is fenced or loses its role in `route`. */
  async broker(
    nodeId: number,
    connections = this.#state.connections,
    route?: Route,
  ): Promise<Connection> {
    const address = this.#state.addresses.get(nodeId)
    if (address === undefined) {
      throw new NaruError('NARU_UNREACHABLE', `broker ${nodeId} is not in the cluster metadata`)
    }
    try {
      return connections.peek(address) ?? (await this.#state.connect(address, connections, route))
    } catch (error) {
      const isBootstrap = this.#options.bootstrap.some((entry) => isSameAddress(entry, address))
      if (isBootstrap || !NaruError.is(error)) throw error
      if (['NARU_AUTHENTICATION', 'NARU_CLOSED', 'NARU_UNSUPPORTED'].includes(error.code))
        throw error
      throw advertisedAddressError(nodeId, address, error)
    }
  }

  /** The last address that a response has named for a broker. */
  addressOf(nodeId: number): Address | undefined {
    return this.#state.addresses.get(nodeId)
  }

  /** Creates a connection pool that the caller must close. Closing the cluster also closes it. */
  dedicatedConnections(): ClusterState['connections'] {
    return this.#state.dedicatedConnections()
  }

  /** Returns the node id of the coordinator of a group or transactional id. */
  coordinatorOf(key: string, type: CoordinatorType = 'group'): Promise<number> {
    return this.#state.findCoordinator(this.#send, key, type)
  }

  metadata(topics: readonly string[] | null, { create = false } = {}): Promise<MetadataResponse> {
    return this.#state.fetchMetadata(this.#send, topics, create)
  }

  /** Returns all topics, sorted by name. */
  async topics(): Promise<TopicView[]> {
    const { topics } = await this.metadata(null)
    const byName = (a: TopicView, b: TopicView) => (a.name < b.name ? -1 : 1)
    return topics
      .filter(({ errorCode }) => errorCode === 0)
      .map(topicViewOf)
      .sort(byName)
  }

  /**
   * Fetches topic metadata, unless the cached one is younger than `maxAgeMs`. Returns undefined if
   * the topic does not exist.
   */
  async find(name: string, { maxAgeMs = 0 } = {}): Promise<TopicView | undefined> {
    const cached = this.#state.topics.get(name)
    if (cached && this.clock.monotonic() - cached.fetchedAtMs < maxAgeMs) return cached.view
    const [result] = (await this.metadata([name])).topics
    const unknown = kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.code
    if (result === undefined || result.errorCode === unknown) return undefined
    return this.cache(name, result)
  }

  /** Caches a topic of a Metadata response, or throws its error. */
  cache(name: string, result: MetadataResponse['topics'][number]): TopicView {
    checkErrorCode(result.errorCode, `fetch metadata for topic ${name}`)
    return this.#state.cacheTopic(name, result)
  }

  /** Returns cached topic metadata of any age, without refreshing it. */
  peek(name: string): TopicView | undefined {
    return this.#state.topics.get(name)?.view
  }

  /**
   * Returns topic metadata, cached unless `forceRefresh`. Waits for a topic that is being created.
   */
  topic(name: string, { create = false, forceRefresh = false } = {}): Promise<TopicView> {
    const cached = forceRefresh ? undefined : this.cachedTopic(name, { create })
    return cached === undefined ? this.#lookUp(name, create) : Promise.resolve(cached)
  }

  /** Returns cached topic metadata, and refreshes it in the background if it is too old. */
  cachedTopic(name: string, { create = false } = {}): TopicView | undefined {
    const cached = this.#state.topics.get(name)
    if (cached === undefined) return undefined
    const nowMs = this.clock.monotonic()
    if (nowMs - cached.fetchedAtMs > this.#options.metadataMaxAgeMs) {
      // One refresh per period, even if it fails.
      cached.fetchedAtMs = nowMs
      this.#lookUp(name, create).catch((error: unknown) => {
        if (!this.isAborted) this.report('metadata', error)
      })
    }
    return cached.view
  }

  /** Whether the topic has been looked up, and has not been forgotten after its deletion. */
  isCached(name: string): boolean {
    return this.#state.topics.has(name)
  }

  /** A connection to the leader of a partition. */
  async leader(
    topic: string,
    partition: number,
    { forceRefresh = false } = {},
  ): Promise<Connection> {
    const [result] = await this.leaders({ topic, partitions: [partition] }, { forceRefresh })
    return (result as { connection: Connection }).connection
  }

  /** Connections to the leaders of partitions, each with its partitions. */
  async leaders(
    { topic, partitions }: { topic: string; partitions: readonly number[] },
    { forceRefresh = false, connections = this.#state.connections } = {},
  ): Promise<{ connection: Connection; partitions: number[] }[]> {
    const view = await this.topic(topic, { forceRefresh })
    const byLeader = Map.groupBy(partitions, (partition) => leaderOf(view, partition))
    return Promise.all(
      [...byLeader].map(async ([nodeId, partitionIds]) => {
        const connection = await this.broker(nodeId, connections, {
          type: 'leader',
          partitions: partitionIds.map((partition) => ({ topic, partition })),
        })
        return { connection, partitions: partitionIds }
      }),
    )
  }

  /**
   * Retries `attempt` on retriable errors, with exponential backoff, for `retryTimeoutMs`. An eager
   * call waits at most a fifth of the elapsed time, so it resumes soon after a failover.
   */
  async retry<T>(attempt: (retries: number) => Promise<T>, { isEager = false } = {}): Promise<T> {
    const { startMs = this.clock.monotonic() } = this.#scope
    let isUnknown = false
    for (let retries = 0; ; retries++) {
      try {
        return await attempt(retries)
      } catch (error) {
        if (!(error instanceof NaruError)) throw error
        // After one attempt with an unknown outcome the whole call has an unknown outcome.
        isUnknown ||= error.outcome === 'unknown'
        const isOwed = retries < (this.#options.minRetries ?? 0) && !this.isAborted
        if (!(isOwed ? error.isRetriable : this.canRetry(error, startMs)))
          throw isUnknown ? error.withUnknownOutcome() : error
        const elapsedMs = this.clock.monotonic() - startMs
        this.observe?.({ type: 'retry', retries, error })
        await this.#wait(isEager ? eagerBackoff(elapsedMs) : retryBackoff, retries)
      }
    }
  }

  /**
   * Repeats a call for as long as an outage lasts, and reports each failure. Once `signal` has
   * aborted, rejects with the next one.
   */
  async persist<T>(call: () => Promise<T>, options: PersistOptions): Promise<T> {
    const { task, groupId, signal, canRetry = isOutage } = options
    for (let retries = 0; ; retries++) {
      try {
        return await call()
      } catch (error) {
        if (!canRetry(error) || signal.aborted || this.isAborted) throw error
        this.report(task, error, groupId)
        await this.backOff(retries, signal)
      }
    }
  }

  /** Rejects after a third of the request timeout, leaving time to fail over from a hung broker. */
  withShortTimeout<T>(request: Promise<T>, timeoutMessage: string): Promise<T> {
    const timeoutMs = this.#options.requestTimeoutMs / 3
    return new Promise((resolve, reject) => {
      const timer = this.clock.setTimer(timeoutMs, () => {
        const text = `${timeoutMessage} in ${Math.round(timeoutMs)} ms`
        reject(new NaruError('NARU_TIMEOUT', text, { reason: 'REQUEST_TIMEOUT' }))
      })
      request.then(resolve, reject).finally(() => timer.cancel())
    })
  }

  /** No-op for a view created by `withSignal`, which does not own the connections. */
  async close(): Promise<void> {
    if (this.#scope.signal !== undefined) return
    await this.#state.close()
  }

  /** Whether a call may be retried: the client is open, and `deadlineMs` has not passed. */
  mayRetry(deadlineMs: number): boolean {
    return !this.isAborted && this.clock.monotonic() < deadlineMs
  }

  /** Whether a call that started at `startMs` may be retried after `error`. */
  canRetry(error: unknown, startMs: number): boolean {
    const { retryTimeoutMs, unknownTopicTimeoutMs = retryTimeoutMs } = this.#options
    const isMissing = hasKafkaError(error, kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)
    const deadlineMs = startMs + (isMissing ? unknownTopicTimeoutMs : retryTimeoutMs)
    return NaruError.is(error) && error.isRetriable && this.mayRetry(deadlineMs)
  }

  /** Waits with exponential backoff and jitter, or until `signal` aborts. */
  backOff(retries: number, signal?: AbortSignal): Promise<void> {
    return this.#wait(retryBackoff, retries, signal)
  }

  /** Unlike `clock`, its timers keep the process alive, also while no connection is open. */
  get foregroundClock(): Clock {
    return this.#options.backoffClock ?? this.clock
  }

  #wait(policy: BackoffPolicy, retries: number, signal?: AbortSignal): Promise<void> {
    return this.sleep(backoffMs({ ...policy, random: this.random }, retries), signal)
  }

  /** Resolves early if retries are stopped, or `signal` aborts. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    const signals = [this.closed, this.#scope.signal, signal].filter((entry) => entry !== undefined)
    const any = signals.length === 1 ? this.closed : AbortSignal.any(signals)
    return sleep(this.foregroundClock, delayMs, any)
  }

  /** Concurrent callers share each attempt and its backoff, but have their own deadlines. */
  async #lookUp(name: string, create: boolean): Promise<TopicView> {
    const { lookups, startMs = this.clock.monotonic() } = this.#scope
    const key = `${name}/${create}`
    let failure: NaruError | undefined
    for (let attempts = 0; ; attempts++) {
      const lookup =
        lookups.get(key) ??
        this.#fetchTopic(
          name,
          create,
          failure && { retries: attempts - 1, error: failure },
        ).finally(() => lookups.delete(key))
      lookups.set(key, lookup)
      try {
        return await lookup
      } catch (error) {
        if (!NaruError.is(error) || !this.canRetry(error, startMs)) throw error
        failure = error
      }
    }
  }

  async #fetchTopic(
    name: string,
    create: boolean,
    retry: { readonly retries: number; readonly error: NaruError } | undefined,
  ): Promise<TopicView> {
    if (retry !== undefined) {
      this.observe?.({ type: 'retry', ...retry })
      await this.backOff(retry.retries)
    }
    const [result] = (await this.metadata([name], { create })).topics
    const unknown = kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.code
    checkErrorCode(result?.errorCode ?? unknown, `fetch metadata for topic ${name}`)
    return this.#state.cacheTopic(name, result as MetadataResponse['topics'][number])
  }
}

/** The delay of an eager retry exceeds 20 ms only up to a fifth of the call's duration so far. */
function eagerBackoff(elapsedMs: number): BackoffPolicy {
  const maxMs = Math.min(Math.max(retryBackoff.initialMs, elapsedMs / 5), retryBackoff.maxMs)
  return { initialMs: initialEagerBackoffMs, maxMs }
}

function leaderOf(topic: TopicView, partition: number): number {
  const { leader } = requirePartition(topic, partition)
  if (leader >= 0) return leader
  throw brokerError(
    kafkaErrors.LEADER_NOT_AVAILABLE,
    `find the leader of ${topic.name}:${partition}`,
  )
}
