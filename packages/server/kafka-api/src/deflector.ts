/**
 * Sends the Kafka clients of an isolated broker to other brokers.
 *
 * A broker is isolated when it cannot reach the controller, while the other brokers may still have
 * a controller and may have taken over its partitions. Its metadata is then outdated and still
 * names it as their leader. Returning an error does not help a client: the client asks the broker
 * that it is connected to for the new leader, and this broker names itself again.
 *
 * The broker therefore deflects a client that it cannot serve: it closes the connection, and closes
 * it again when that client asks for metadata, until the client tries another broker. The other
 * brokers might also be dead, so `IsolationMonitor` alternates between periods of deflection and
 * periods of normal service.
 *
 * Invariant: a client is deflected only during a period of deflection. Such a period ends at the
 * monitor's next check once the broker is in contact with the controller again.
 *
 * Example: broker 1 is cut off with `orders-0` committed up to offset 500, and broker 2 becomes the
 * leader. A consumer fetches from offset 400 at broker 1 and receives 100 records, which are valid
 * whoever leads. Its fetch from 500 finds nothing, so broker 1 closes the connection. The consumer
 * reconnects, asks for the metadata of `orders`, and is disconnected again. It then asks broker 3,
 * which directs it to broker 2.
 */
import { assert, type Clock, TransientSet } from '@naru/base'
import type { IsolationMonitor } from '@naru/consensus'
import type { MetadataImage } from '@naru/metadata'
import { kafkaErrors, type TopicId, zeroTopicId } from '@naru/model'
import { closeConnection, type HandlerContext, type Route } from '@naru/network'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'

export interface DeflectorOptions {
  readonly isolation: Pick<IsolationMonitor, 'isDeflecting' | 'mayHaveMoved' | 'whileDeflecting'>
  readonly image: MetadataImage
  readonly clock: Pick<Clock, 'monotonic'>
}

type FetchRequest = RequestOf<typeof apis.fetch>

/**
 * Requests that are deflected on arrival, because they need other brokers to succeed. A write to a
 * partition with a single replica could succeed. But a consumer of that partition would then keep
 * receiving records here, and would never learn that its other partitions have moved.
 */
const refusedApis = keysOf([apis.produce, apis.shareFetch, apis.findCoordinator])

/**
 * Requests that are handled normally, but are deflected if they take longer than `maxPendingMs` or
 * their response is of no use. Administrative requests are left to their own timeouts.
 */
const waitingApis = keysOf([
  apis.fetch,
  apis.listOffsets,
  apis.shareAcknowledge,
  apis.joinGroup,
  apis.syncGroup,
  apis.leaveGroup,
  apis.consumerGroupHeartbeat,
  apis.shareGroupHeartbeat,
  apis.offsetCommit,
  apis.offsetFetch,
  apis.initProducerId,
  apis.addPartitionsToTxn,
  apis.addOffsetsToTxn,
  apis.txnOffsetCommit,
  apis.endTxn,
])

/** A request that takes longer is assumed to be waiting for new records or for other brokers. */
const maxPendingMs = 400
/** Bounds the memory for deflected clients. At this limit, every client counts as deflected. */
const maxDeflectedClients = 10_000
const maxClientIdLength = 200

interface PendingRequest {
  readonly sinceMs: number
  readonly context: HandlerContext
  /**
   * The request, if it is a Fetch. The bodies of other requests are not kept, to save memory: a
   * JoinGroup may remain pending for minutes after its connection has closed.
   */
  readonly fetch: FetchRequest | undefined
}

/** Wraps the request handlers of a broker, through `guard`, so that they deflect clients. */
export class Deflector {
  readonly #options: DeflectorOptions
  readonly #pending = new TransientSet<PendingRequest>()
  /**
   * The clients that were disconnected in the current period. Only these are denied metadata,
   * because any other client may want committed records, which this broker can still serve.
   */
  readonly #deflected = new Set<string>()

  constructor(options: DeflectorOptions) {
    this.#options = options
    options.isolation.whileDeflecting(() => this.#deflectPending())
  }

  guard(route: Route): Route {
    const { key } = route.api
    if (key === apis.metadata.key) return this.#guardMetadata(route)
    if (!refusedApis.has(key) && !waitingApis.has(key)) return route
    const { clock } = this.#options
    return {
      ...route,
      handle: (request, context) => {
        if (this.#isDeflecting() && refusedApis.has(key)) return this.#deflect(context)
        const fetch = key === apis.fetch.key ? (request as FetchRequest) : undefined
        const pending = { sinceMs: clock.monotonic(), context, fetch }
        const check = (response: object | symbol) =>
          this.#isDeflecting() && isFruitless(key, response) && !this.#readsCurrentTopics(fetch)
            ? this.#deflect(context)
            : response
        const result = route.handle(request, context)
        if (!(result instanceof Promise)) return check(result)
        this.#pending.add(pending)
        const forget = () => this.#pending.delete(pending)
        result.then(forget, forget)
        return result.then(check)
      },
    }
  }

  #guardMetadata(route: Route): Route {
    return {
      ...route,
      handle: (request, context) => {
        if (!this.#isDeflecting() || !this.#wasDeflected(context))
          return route.handle(request, context)
        const { topics } = request as RequestOf<typeof apis.metadata>
        const isAll = topics === null || (context.apiVersion === 0 && topics.length === 0)
        const isCurrent =
          !isAll && topics.every(({ name, topicId }) => this.#isCurrent(name ?? '', topicId))
        return isCurrent ? route.handle(request, context) : this.#deflect(context)
      },
    }
  }

  /** Whether a period of deflection is in progress. If not, forgets the deflected clients. */
  #isDeflecting(): boolean {
    const { isDeflecting } = this.#options.isolation
    if (!isDeflecting && this.#deflected.size > 0) this.#deflected.clear()
    return isDeflecting
  }

  #wasDeflected(context: HandlerContext): boolean {
    return this.#deflected.size >= maxDeflectedClients || this.#deflected.has(clientOf(context))
  }

  #deflect(context: HandlerContext): typeof closeConnection {
    assert(this.#options.isolation.isDeflecting, 'Cannot deflect a client during normal service')
    if (!this.#wasDeflected(context)) this.#deflected.add(clientOf(context))
    // Returning `closeConnection` takes effect only after earlier requests have finished. Until
    // then, later writes on the connection could be stored although this one was dropped.
    context.dropConnection()
    return closeConnection
  }

  #deflectPending(): void {
    const startedBeforeMs = this.#options.clock.monotonic() - maxPendingMs
    for (const request of [...this.#pending]) {
      if (request.sinceMs > startedBeforeMs || this.#readsCurrentTopics(request.fetch)) continue
      this.#pending.delete(request)
      this.#deflect(request.context)
    }
  }

  /**
   * Whether a fetch reads only topics whose leaders cannot have changed. An incremental fetch
   * (KIP-227) omits the partitions that are unchanged since the previous request, so an empty list
   * does not show what the client reads.
   */
  #readsCurrentTopics(fetch: FetchRequest | undefined): boolean {
    if (fetch === undefined || fetch.topics.length === 0) return false
    return fetch.topics.every(({ topic, topicId }) => this.#isCurrent(topic, topicId))
  }

  /**
   * Whether this broker's metadata of a topic is still right, because no other broker can have
   * taken over any of its partitions. An unknown topic may have been created during the isolation.
   */
  #isCurrent(name: string, topicId: TopicId): boolean {
    const { image, isolation } = this.#options
    const topic = topicId === zeroTopicId ? image.topics.get(name) : image.topicsById.get(topicId)
    return topic?.partitions.every((partition) => !isolation.mayHaveMoved(partition)) ?? false
  }
}

/**
 * Whether a response would only make the consumer repeat its request here: a Fetch without records,
 * or a ListOffsets that reports that this broker is not the leader.
 */
function isFruitless(key: number, response: object | symbol): boolean {
  if (typeof response === 'symbol') return false
  if (key === apis.fetch.key) {
    const { responses } = response as ResponseOf<typeof apis.fetch>
    return !responses.some(({ partitions }) => partitions.some(({ records }) => records?.length))
  }
  if (key !== apis.listOffsets.key) return false
  return (response as ResponseOf<typeof apis.listOffsets>).topics.some(({ partitions }) =>
    partitions.some(({ errorCode }) => errorCode === kafkaErrors.NOT_LEADER_OR_FOLLOWER.code),
  )
}

/** Identifies a client across its connections. Clients that share both fields count as one. */
function clientOf({ clientAddress, clientId }: HandlerContext): string {
  return `${clientAddress} ${clientId.slice(0, maxClientIdLength)}`
}

function keysOf(list: readonly { readonly key: number }[]): ReadonlySet<number> {
  return new Set(list.map(({ key }) => key))
}
