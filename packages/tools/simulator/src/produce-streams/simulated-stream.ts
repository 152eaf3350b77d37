/** Runs a broker's `ProduceStream` handler behind a model of a gRPC connection. */
import { type Clock, MemoryPool } from '@naru/base'
import { type Client, NaruError } from '@naru/client'
import { createClient } from '@naru/client/internal'
import { type SeededRandom, trustedTime } from '@naru/fakes'
import {
  type PlainProduceRequest,
  type PlainProduceResponse,
  produceStream,
  RecentKeys,
  receivedRequest,
  receivedResponse,
  SharedProducers,
  toKafkaError,
} from '@naru/grpc-api/testing'
import type { MetadataImage } from '@naru/metadata'
import type { Incarnation } from '../cluster/cluster-node.ts'
import { kafkaPort } from '../replication/broker-config.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'

type BrokerStream = Parameters<typeof produceStream>[0]
type ProduceRequest = ReturnType<typeof receivedRequest>

export interface StreamListener {
  onResponse(response: PlainProduceResponse): void
  /** `isPermanent`: the status is one that clients do not retry. */
  onEnd(status: { readonly isPermanent: boolean }): void
}

/** What the streams of one broker process share. */
export class Gateway {
  readonly incarnation: Incarnation
  readonly client: Client
  readonly #memory: MemoryPool
  readonly #recentKeys: RecentKeys
  readonly #windowBytes: number

  constructor(cluster: ReplicationCluster, incarnation: Incarnation, random: SeededRandom) {
    const { node, process } = incarnation
    this.incarnation = incarnation
    this.client = createClient([{ host: node.host, port: kafkaPort }], {
      clock: process,
      random: random.split(),
      transport: cluster.transport.forProcess(node.host, process),
      requestTimeoutMs: 800,
      // With the short timeout, failovers reach the client as errors.
      retryTimeoutMs: random.pick([200, 5_000]),
      unknownTopicTimeoutMs: 2_000,
      metadataMaxAgeMs: 1_000,
      onError() {},
    })
    this.#memory = new MemoryPool(64 << 20, process)
    this.#recentKeys = new RecentKeys(process)
    this.#windowBytes = random.pick([10_000, 1 << 20])
  }

  serve({ frames, send, signal }: Pick<BrokerStream, 'frames' | 'send' | 'signal'>) {
    const { process, runtime } = this.incarnation
    const principal = 'User:writer'
    const client = this.client.withSignal(signal)
    const stream = { frames, send, signal, caller: { context: { principal } } } as BrokerStream
    return produceStream(stream, {
      client,
      producers: new SharedProducers(client, {}),
      principal,
      recentKeys: this.#recentKeys,
      image: runtime?.image as MetadataImage,
      clock: process,
      clusterTime: trustedTime(process),
      memory: this.#memory,
      windowBytes: this.#windowBytes,
    })
  }
}

/** Each direction delivers in order, but may stall. Responses may also stop for good. */
export class SimulatedStream {
  readonly #cluster: ReplicationCluster
  readonly #gateway: Gateway
  readonly #random: SeededRandom
  readonly #aborted = new AbortController()
  readonly #uplink = new Link()
  readonly #downlink = new Link()
  /** Ends with undefined once the client has half-closed. */
  readonly #inbox: (ProduceRequest | undefined)[] = []
  #wake = () => {}
  #listener: StreamListener | undefined

  constructor(
    cluster: ReplicationCluster,
    gateway: Gateway,
    random: SeededRandom,
    listener: StreamListener,
  ) {
    this.#cluster = cluster
    this.#gateway = gateway
    this.#random = random
    this.#listener = listener
    const send: BrokerStream['send'] = async (encoded) => {
      const response = receivedResponse(encoded)
      if (!this.#aborted.signal.aborted) this.#toClient(() => this.#listener?.onResponse(response))
    }
    let isPermanent = false
    gateway
      .serve({ frames: this.#frames(), send, signal: this.#aborted.signal })
      .catch((error: unknown) => {
        isPermanent = NaruError.is(error) && !toKafkaError(error).retriable
        if (NaruError.is(error) || this.#aborted.signal.aborted) return
        cluster.clock.setImmediate(() => {
          throw error
        })
      })
      .finally(() => {
        this.#abort()
        this.#toClient(() => this.#listener?.onEnd({ isPermanent }))
      })
  }

  send(request: PlainProduceRequest): void {
    this.#toBroker(() => this.#receive(receivedRequest(request)))
  }

  /** Delays the requests that are sent from now on, as a paused broker or a proxy would. */
  stall(durationMs: number): void {
    this.#uplink.lastMs = this.#cluster.clock.monotonic() + durationMs
  }

  loseResponses(): void {
    this.#listener = undefined
  }

  /** The broker either runs every request that was sent, or learns of the cancellation later. */
  abandon(): void {
    this.loseResponses()
    const isCancelled = this.#random.chance(0.3)
    this.#toBroker(() => (isCancelled ? this.#abort() : this.#receive(undefined)))
  }

  #receive(request: ProduceRequest | undefined): void {
    this.#inbox.push(request)
    this.#wake()
  }

  #abort(): void {
    this.#aborted.abort()
    this.#wake()
  }

  async *#frames(): AsyncGenerator<ProduceRequest, undefined> {
    while (!this.#aborted.signal.aborted) {
      if (this.#inbox.length === 0) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve
        })
        continue
      }
      const request = this.#inbox.shift()
      if (request === undefined) return
      yield request
    }
  }

  #toBroker(deliver: () => void): void {
    this.#uplink.send(this.#gateway.incarnation.process, this.#latencyMs, deliver)
  }

  #toClient(deliver: () => void): void {
    this.#downlink.send(this.#cluster.clock, this.#latencyMs, deliver)
  }

  get #latencyMs(): number {
    return 1 + this.#random.below(this.#cluster.dataOptions.maxClientLatencyMs)
  }
}

class Link {
  /** No message arrives before this time. */
  lastMs = 0
  readonly #messages: (() => void)[] = []

  send(clock: Pick<Clock, 'monotonic' | 'setTimer'>, latencyMs: number, deliver: () => void): void {
    const nowMs = clock.monotonic()
    this.lastMs = Math.max(this.lastMs, nowMs + latencyMs)
    this.#messages.push(deliver)
    clock.setTimer(Math.ceil(this.lastMs - nowMs), () => this.#messages.shift()?.())
  }
}
