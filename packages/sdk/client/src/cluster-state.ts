/**
 * The connections and cached metadata of one client. Several `Cluster` objects, its *views*, share
 * them, each with its own abort signal or deadline.
 *
 * A repeatable request to any broker is *hedged*: sent to a further broker if the first is slow.
 * While a request to one particular broker is overdue, the client gets a *second opinion*: it asks
 * the other brokers whether that one has been replaced (failover-watch.ts).
 */
import type { Address } from '@naru/base'
import { kafkaErrors, zeroTopicId } from '@naru/model'
import { type Api, apis, type ResponseOf } from '@naru/protocol'
import { BrokerSelector } from './connection/broker-selector.ts'
import type { Connection, ConnectionOptions } from './connection/connection.ts'
import { ConnectionPool } from './connection/connection-pool.ts'
import { isSameAddress } from './connection/diagnosis.ts'
import { type CoordinatorType, overdueMs, type Route } from './connection/overdue.ts'
import { checkErrorCode, NaruError } from './errors.ts'
import { FailoverWatch, type SecondOpinion } from './failover-watch.ts'
import { nextSweepSize } from './topic-sweep.ts'
import { mergeMetadata, type TopicView, topicViewOf } from './topic-view.ts'

export type MetadataResponse = ResponseOf<typeof apis.metadata>
/** Sends a request to a broker of the sender's choice. */
export type Send = <Q, R>(api: Api<Q, R>, request: Q) => Promise<R>

type Options = ConnectionOptions & { readonly bootstrap: readonly Address[] }

/** Key types of FindCoordinator. */
const keyTypes = { group: 0, transaction: 1 }
/** Generous, because another broker's metadata may not include the client's last change yet. */
const hedgeDelayMs = 1_000
const secondOpinionHedgeDelayMs = 250
const topicsPerSweepRequest = 100
/** A topic that was deleted together with its ACLs is reported as forbidden. */
const deletedTopicCodes = [
  kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.code,
  kafkaErrors.TOPIC_AUTHORIZATION_FAILED.code,
]

export class ClusterState {
  readonly connections: ConnectionPool
  readonly addresses = new Map<number, Address>()
  readonly topics = new Map<string, { readonly view: TopicView; fetchedAtMs: number }>()
  readonly closing = new AbortController()
  readonly #options: Options
  /** Connections owned by individual consumers and group members. */
  readonly #dedicated = new Set<ConnectionPool>()
  /** For second opinions, which must not queue behind a write that waits for the dead broker. */
  readonly #probes: ConnectionPool
  readonly #selector: BrokerSelector
  readonly #failovers: FailoverWatch
  #sweepSize = nextSweepSize(0)

  constructor(options: Options) {
    const { clock, forwardedFor } = options
    this.#options = { ...options, onOverdue: (request) => this.#failovers.watch(request) }
    // A forwarding client serves independent calls, which must not wait for one another.
    const isUnordered = forwardedFor !== undefined
    this.connections = new ConnectionPool({ ...this.#options, isUnordered })
    this.#probes = new ConnectionPool(options)
    this.#selector = new BrokerSelector(clock)
    this.#failovers = new FailoverWatch({
      clock,
      signal: this.closing.signal,
      nodeIdAt: (address) => this.#nodeIdAt(address),
      leaderOf: ({ topic, partition }) =>
        this.topics.get(topic)?.view.partitions[partition]?.leader,
      secondOpinion: (nodeId, round) => this.#secondOpinion(nodeId, round),
      onReplaced: (address) => this.#suspect(address),
    })
  }

  /** Tries the bootstrap addresses first, because advertised addresses may be unreachable. */
  onAnyBroker<T>(
    call: (connection: Connection) => Promise<T>,
    connections = this.connections,
  ): Promise<T> {
    const addresses = [...this.#options.bootstrap, ...this.addresses.values()]
    return this.#selector.hedge(call, { addresses, connections, delayMs: hedgeDelayMs })
  }

  /** Opens a connection. Rejects early if the broker is silent and has been replaced. */
  async connect(address: Address, pool: ConnectionPool, route?: Route): Promise<Connection> {
    const { promise, resolve, reject } = Promise.withResolvers<Connection>()
    // No request has been sent yet, so the outcome is known.
    const abandon = ({ message, reason }: NaruError) =>
      reject(new NaruError('NARU_TIMEOUT', message, { reason, address }))
    let unwatch: (() => void) | undefined
    const timer = this.#options.clock.setTimer(overdueMs, () => {
      unwatch = this.#failovers.watch({ address, route, longPollEndMs: 0, abandon })
    })
    pool.get(address).then(resolve, reject)
    try {
      return await promise
    } finally {
      timer.cancel()
      unwatch?.()
    }
  }

  dedicatedConnections(): ConnectionPool {
    const connections = new ConnectionPool(this.#options, () => this.#dedicated.delete(connections))
    this.#dedicated.add(connections)
    if (this.closing.signal.aborted) void connections.close()
    return connections
  }

  async findCoordinator(send: Send, key: string, type: CoordinatorType): Promise<number> {
    const request = { key, keyType: keyTypes[type], coordinatorKeys: [key] }
    const response = await send(apis.findCoordinator, request)
    const { errorCode, errorMessage, nodeId, host, port } = response.coordinators[0] ?? response
    checkErrorCode(errorCode, `find the coordinator of ${type} ${key}`, { message: errorMessage })
    this.#setAddress(nodeId, { host, port })
    return nodeId
  }

  async fetchMetadata(
    send: Send,
    topics: readonly string[] | null,
    create: boolean,
  ): Promise<MetadataResponse> {
    const response = await send(apis.metadata, {
      topics: topics?.map((name) => ({ topicId: zeroTopicId, name })) ?? null,
      allowAutoTopicCreation: create,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
    for (const { nodeId, host, port } of response.brokers) this.#setAddress(nodeId, { host, port })
    return response
  }

  cacheTopic(name: string, result: MetadataResponse['topics'][number]): TopicView {
    const view = mergeMetadata(this.topics.get(name)?.view, topicViewOf(result))
    this.topics.set(name, { view, fetchedAtMs: this.#options.clock.monotonic() })
    if (this.topics.size >= this.#sweepSize) void this.#forgetDeletedTopics()
    return view
  }

  async close(): Promise<void> {
    this.closing.abort()
    const all = [this.connections, this.#probes, ...this.#dedicated]
    await Promise.all(all.map((connections) => connections.close()))
  }

  /**
   * Asks which of the cached topics still exist. Topics that are merely idle stay, because their
   * leader epochs expose stale metadata (KIP-320) and restored logs.
   */
  async #forgetDeletedTopics(): Promise<void> {
    this.#sweepSize = Infinity
    const send: Send = (api, request) =>
      this.onAnyBroker((connection) => connection.request(api, request))
    try {
      for (const entries = [...this.topics]; entries.length > 0;) {
        const asked = new Map(entries.splice(-topicsPerSweepRequest))
        const { topics } = await this.fetchMetadata(send, [...asked.keys()], false)
        for (const { name, errorCode } of topics) {
          if (name === null || !deletedTopicCodes.includes(errorCode)) continue
          // An entry that was replaced meanwhile may belong to a new topic of the same name.
          if (this.topics.get(name) === asked.get(name)) this.topics.delete(name)
        }
      }
    } catch {
      // No call depends on a sweep, and the next one covers the same topics.
    }
    this.#sweepSize = nextSweepSize(this.topics.size)
  }

  /** Keeps the map in order of updates, because another broker may take over an address. */
  #setAddress(nodeId: number, address: Address): void {
    this.addresses.delete(nodeId)
    this.addresses.set(nodeId, address)
  }

  #nodeIdAt(address: Address): number | undefined {
    return [...this.addresses].findLast(([, entry]) => isSameAddress(entry, address))?.[0]
  }

  /**
   * Makes requests try a replaced broker's address last, and also the bootstrap addresses that no
   * broker advertises, since each may be another name of the same host.
   */
  #suspect(address: Address): void {
    const aliases = this.#options.bootstrap.filter((entry) => this.#nodeIdAt(entry) === undefined)
    for (const suspect of [address, ...aliases]) this.#selector.suspect(suspect)
  }

  #secondOpinion(suspectId: number, round: number): SecondOpinion | undefined {
    const addresses = [...this.addresses].flatMap(([id, entry]) => (id === suspectId ? [] : entry))
    if (addresses.length === 0) return undefined
    // The brokers are asked in alternating order, because one that is cut off from the controller
    // would never report the change.
    if (round % 2 === 1) addresses.reverse()
    const options = { addresses, connections: this.#probes, delayMs: secondOpinionHedgeDelayMs }
    const send: Send = (api, request) =>
      this.#selector.hedge((connection) => connection.request(api, request), options)
    return {
      coordinatorOf: (key, type) => this.findCoordinator(send, key, type),
      refresh: async (names) => {
        const { brokers, topics } = await this.fetchMetadata(send, names, false)
        for (const topic of topics)
          if (topic.errorCode === 0 && topic.name !== null) this.cacheTopic(topic.name, topic)
        return brokers.map(({ nodeId }) => nodeId)
      },
    }
  }
}
