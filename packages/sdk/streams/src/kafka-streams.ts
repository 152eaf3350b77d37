import { EventEmitter } from 'node:events'
import { randomId, sleep } from '@naru/base'
import { connect } from '@naru/client'
import { keepAlive } from '@naru/platform'
import { ScatteredOutputError, StoreUnavailableError, TopologyError } from './errors.ts'
import { DistributedStore, type QueryOptions } from './queries/distributed-store.ts'
import { queryRemote, signEndpoint, startQueryServer } from './queries/query-server.ts'
import {
  checkRestorable,
  defaultLogger,
  deploy,
  Failovers,
  isRecoverable,
  Recoveries,
  type RestoreProgress,
  resolveConfig,
  Session,
  type SessionOptions,
  type SilentSource,
  type Stall,
  StateDirectory,
  type StreamsConfig,
  type StreamsOptions,
  type TaskStatus,
  TopicLimits,
  withRecordLogs,
} from './runtime/index.ts'
import type { PlannedStore } from './state/store-definition.ts'
import type { TopologyPlan } from './topology/plan.ts'
import type { Topology } from './topology/topology.ts'

const recoveryDelayMs = 1000
const peerTimeoutMs = 1000
const silenceReason =
  'The topic has no new records, which holds back the windows and joins that combine it with other streams. If such pauses are normal, set idleWatermarkLagMs'

/** The state of an instance. `closed` and `failed` are final. */
export type StreamsState =
  'created' | 'rebalancing' | 'restoring' | 'running' | 'recovering' | 'closed' | 'failed'

/** The events of `KafkaStreams`, with the arguments of their listeners. */
export interface StreamsEvents {
  state: [state: StreamsState]
  restore: [progress: RestoreProgress]
  /**
   * After an outage, fencing or damage to local state, the instance discards its uncommitted work
   * and rejoins.
   */
  recovery: [cause: unknown]
  /** A result is older than the `retention.ms` of its topic. Emitted once for each topic. */
  expiredOutput: [message: string]
  /**
   * For over a minute, a stream without a backlog has stood more than a minute behind the streams
   * that it is combined with, while those advanced. One instance emits this, once per silence and
   * at most hourly for each source. Never emitted with `idleWatermarkLagMs`, which is the remedy.
   */
  silentSource: [source: SilentSource]
  /** The instance has stopped. Without a listener, the error is thrown as uncaught. */
  error: [error: unknown]
}

/**
 * One instance of an application. Instances with the same `applicationId` share its tasks.
 *
 * @example
 * ```ts
 * import { KafkaStreams, StreamsBuilder } from '@naru/streams'
 *
 * const builder = new StreamsBuilder()
 * builder.stream('clicks').groupByKey().count({ store: 'counts' })
 * const streams = new KafkaStreams(builder.build(), {
 *   applicationId: 'click-counter',
 *   bootstrap: 'localhost:9092,localhost:9093,localhost:9094',
 * })
 * streams.on('error', (error) => console.error(error))
 * await streams.start()
 * ```
 */
export class KafkaStreams extends EventEmitter<StreamsEvents> implements AsyncDisposable {
  readonly #plan: TopologyPlan
  readonly #config: StreamsConfig
  readonly #limits: TopicLimits
  readonly #recoveries: Recoveries
  readonly #scatteredSinks = new Set<string>()
  readonly #stopping = new AbortController()
  #state: StreamsState = 'created'
  /** Set while `start` is pending. */
  #starting: PromiseWithResolvers<void> | undefined
  #running: Promise<void> | undefined
  #session: Session | undefined
  #isPaused = false
  #drainedInputs: ReadonlySet<string> = new Set()

  /**
   * Plans the topology, without any I/O.
   *
   * @throws TopologyError if the topology or an option is invalid.
   */
  constructor(topology: Topology, options: StreamsOptions) {
    super()
    const config = resolveConfig(options)
    this.#config = withRecordLogs(config)
    this.#recoveries = new Recoveries(config.transactionTimeoutMs)
    this.#limits = new TopicLimits(this.#config.clock, options.producer?.compression)
    this.#limits.onExpired = (reason) => {
      config.logger.warn('streams-expired-output', { applicationId: config.applicationId, reason })
      this.emit('expiredOutput', reason)
    }
    this.#plan = topology.plan(options.applicationId, this.#config)
  }

  /** The current state. A `state` event reports each change. */
  get state(): StreamsState {
    return this.#state
  }

  /**
   * Set from the third recovery in a row without progress, until the work that was lost has been
   * committed. The instance keeps trying. Read it after `recovery`, or in a health check.
   */
  get stall(): Stall | undefined {
    return this.#recoveries.stall
  }

  /** The tasks of this instance, sorted by id. Empty before the start and after it has stopped. */
  get tasks(): TaskStatus[] {
    const tasks = this.#session?.tasks.status() ?? []
    return tasks.sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }))
  }

  /**
   * How many tasks all instances have together, or 0 before that is known.
   *
   * @internal
   */
  get taskCount(): number {
    return this.#session?.deployment.tasks.length ?? 0
  }

  /**
   * The tasks of this instance, and of the others whose `queryServer` responds within a second.
   *
   * @internal
   */
  async allTasks(): Promise<TaskStatus[]> {
    return (await this.#askPeers<TaskStatus>('tasks')).concat(this.tasks)
  }

  /**
   * The results of the option `report` on the instances that `allTasks` asks.
   *
   * @internal
   */
  peerReports<Report>(): Promise<Report[]> {
    return this.#askPeers('report')
  }

  async #askPeers<Line>(request: 'tasks' | 'report'): Promise<Line[]> {
    const { clock, queryServer } = this.#config
    const requests = (this.#session?.group.peers ?? []).map(async ({ endpoint, active }) => {
      if (endpoint === undefined || active.length === 0) return []
      const signed = signEndpoint(endpoint, queryServer?.secret)
      const lines = queryRemote<Line>(signed, request, clock, peerTimeoutMs)
      return await Array.fromAsync(lines).catch(() => [])
    })
    return (await Promise.all(requests)).flat()
  }

  /**
   * Resolves when the first assignment is restored and running, or the instance is closed. Rejects
   * if the cluster is unreachable, or with a `TopologyError` if a startup check fails; later
   * failures are `error` events. Also rejects if the instance was already started or closed.
   */
  async start(): Promise<void> {
    if (this.#running !== undefined || this.#state !== 'created')
      throw new Error('An instance can start only once')
    this.#starting = Promise.withResolvers()
    this.#running = this.#run().then(
      () => this.#setState('closed'),
      (error) => this.#fail(error),
    )
    await this.#starting.promise
  }

  /** Stops processing records, but keeps the tasks and serves queries (KIP-834). */
  pause(): void {
    this.#isPaused = true
    this.#session?.wake()
  }

  /**
   * Stops processing the given input topics, but finishes the records that have been read from
   * them, which may be in repartition topics. Other inputs continue, so list only streams, and not
   * the tables that they look up. Ends a `pause`.
   *
   * While it drains, a task no longer merges its streams by event time, because an earlier record
   * may be one that will not be read. Results can therefore be out of order.
   */
  drain(topics: readonly string[]): void {
    this.resume()
    this.#drainedInputs = new Set(topics)
  }

  /** Undoes `pause` and `drain`. */
  resume(): void {
    this.#isPaused = false
    this.#drainedInputs = new Set()
    this.#session?.wake()
  }

  /**
   * Commits, leaves the group and releases the state directory, and resolves when the instance has
   * stopped. A failure is reported by `start` or an `error` event. May be called more than once.
   */
  async close(): Promise<void> {
    this.#stopping.abort()
    if (this.#running === undefined) this.#setState('closed')
    await this.#running
  }

  /** Calls `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Returns a handle for interactive queries, which stays valid across rebalances. Partitions on
   * other instances are reachable only if those have the `queryServer` option.
   *
   * @throws TopologyError if the topology has no such store.
   */
  store<K = unknown, V = unknown>(
    name: string,
    options: QueryOptions<K> = {},
  ): DistributedStore<K, V> {
    const { subtopologies, globalStores } = this.#plan
    const stores = subtopologies.flatMap((subtopology) => subtopology.stores).concat(globalStores)
    const definition = stores.find((store) => store.name === name)
    if (definition === undefined) {
      const names = stores.map((store) => store.name).join(', ')
      throw new TopologyError(`Unknown store ${name}, expected one of: ${names}`)
    }
    // Only the deployed plan knows whether a topic has inherited another placement.
    const isHashed = () =>
      (this.#session?.deployment.plan ?? this.#plan).subtopologies.some(
        ({ stores, sourceTopics, hashedTopics }) =>
          stores.some((store) => store.name === name) &&
          sourceTopics.every((topic) => hashedTopics.includes(topic)),
      )
    const routing = {
      definition,
      clock: this.#config.clock,
      get isHashed() {
        return isHashed()
      },
      partitionCount: () =>
        globalStores.includes(definition) ? 1 : this.#tasksOf(definition).length,
      locate: (partition: number) => this.#locate(definition, partition),
    }
    return new DistributedStore(routing, options)
  }

  #tasksOf(store: PlannedStore) {
    if (this.#session === undefined) {
      throw new StoreUnavailableError(`Cannot query ${store.name} in state ${this.#state}`)
    }
    return this.#session.deployment.tasks.filter(({ subtopology }) =>
      subtopology.stores.some(({ name }) => name === store.name),
    )
  }

  #locate(store: PlannedStore, partition: number) {
    const task = this.#tasksOf(store)[partition]
    const owner = task && this.#session?.group.ownerOf(task.id)
    if (owner === undefined) return this.#session?.tasks.store(store.name, partition)
    if (owner.endpoint !== undefined)
      return signEndpoint(owner.endpoint, this.#config.queryServer?.secret)
    throw new TopologyError(
      `Partition ${partition} of ${store.name} is on an instance without the queryServer option`,
    )
  }

  async #run(): Promise<void> {
    const config = this.#config
    using _alive = keepAlive()
    await using directory = await StateDirectory.open(config)
    await using server =
      config.queryServer &&
      (await startQueryServer(
        config.queryServer,
        randomId(config.random),
        (name, partition) => this.#session?.tasks.store(name, partition),
        (request) => (request === 'tasks' ? this.tasks : [config.report?.() ?? {}]),
      ))
    const { signal } = this.#stopping
    const committedOffsets = new Map<string, bigint>()
    const failovers = new Failovers(config)
    while (!signal.aborted) {
      try {
        await this.#runSession({
          committedOffsets,
          failovers,
          config,
          directory,
          endpoint: server?.endpoint,
          isPaused: () => this.#isPaused,
          drainedInputs: () => this.#drainedInputs,
          onState: (state) => this.#setState(state),
          onRestore: (progress) => this.emit('restore', progress),
          onSilentSource: (source) => {
            const { applicationId, logger } = config
            logger.warn('streams-silent-source', {
              applicationId,
              ...source,
              reason: silenceReason,
            })
            this.emit('silentSource', source)
          },
          onCommit: (progress) => this.#recoveries.onCommit(progress),
        })
      } catch (err) {
        if (this.#session === undefined) throw err
        const wasDamaged = await directory.discardIfDamaged(err)
        if (!wasDamaged && !isRecoverable(err)) throw err
        if (err instanceof ScatteredOutputError) this.#scatteredSinks.add(err.sink)
        this.#recoveries.onRecovery(err, this.#session.tasks.discardedTasks)
        const stalledRecoveries = this.stall?.recoveries
        if (!wasDamaged) config.logger.warn('streams-recovering', { err, stalledRecoveries })
        this.#setState('recovering')
        this.emit('recovery', err)
        await sleep(config.clock, recoveryDelayMs, signal)
      }
    }
  }

  async #runSession(options: SessionOptions): Promise<void> {
    const { bootstrap, applicationId: clientId, clock, random } = this.#config
    // Without a logger, the client reports its errors, and no other events.
    const logger = this.#config.logger === defaultLogger ? undefined : this.#config.logger
    await using clients = new AsyncDisposableStack()
    const open = async (servers: string, settings: StreamsOptions['client']) => {
      const defaults = { clientId, unknownTopicTimeoutMs: 5000 }
      const client = await connect(servers, { ...defaults, ...settings, clock, random, logger })
      clients.defer(() => client.destroy())
      return client
    }
    const client = await open(bootstrap, this.#config.client)
    const { bootstrap: inputServers, ...input } = this.#config.inputClient ?? {}
    const inputClient = inputServers === undefined ? undefined : await open(inputServers, input)
    const deployment = await deploy(
      client,
      this.#plan,
      this.#config,
      this.#limits,
      this.#scatteredSinks,
      inputClient,
    )
    await checkRestorable(client, deployment, options.directory)
    this.#session = new Session(client, deployment, { ...options, inputClient })
    await this.#session.run(this.#stopping.signal)
  }

  #setState(state: StreamsState): void {
    if (state === this.#state) return
    this.#state = state
    if (state === 'closed' || state === 'failed') this.#session = undefined
    if (state === 'closed' || state === 'running') {
      this.#starting?.resolve()
      this.#starting = undefined
    }
    this.emit('state', state)
  }

  #fail(err: unknown): void {
    this.#config.logger.error('streams-failed', { err })
    this.#setState('failed')
    if (this.#starting === undefined) this.emit('error', err)
    else this.#starting.reject(err)
  }
}
