/**
 * A Kafka connection to one broker. Unlike `@naru/client`, it never retries, supports acks=0, and
 * checks that responses arrive in request order.
 */
import { ByteReader, type ByteSocket, ByteWriter, FrameSplitter, type Timer } from '@naru/base'
import { type Api, hasResponseHeaderTags, readHeaderTags, writeRequestHeader } from '@naru/protocol'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { kafkaPort } from './broker-config.ts'
import type { ReplicationCluster } from './replication-cluster.ts'

const connectTimeoutMs = 1_000
const maxResponseBytes = 1 << 20

interface InFlightRequest {
  readonly correlationId: number
  readonly timer: Timer
  readonly complete: (response: ByteReader | undefined) => void
}

export class ClientConnection {
  readonly node: ClusterNode
  readonly #cluster: ReplicationCluster
  #socket: ByteSocket | undefined
  /** Requests written before the connection was established. */
  readonly #unsent: Buffer[] = []
  /** Oldest first. */
  readonly #inFlight: InFlightRequest[] = []
  #nextCorrelationId = 0
  #isClosed = false

  constructor(cluster: ReplicationCluster, node: ClusterNode) {
    this.#cluster = cluster
    this.node = node
    cluster.clientTransport.connect({ host: node.host, port: kafkaPort }, connectTimeoutMs).then(
      (socket) => this.#onConnected(socket),
      () => this.close(),
    )
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Fails all in-flight requests. */
  close(): void {
    this.#isClosed = true
    this.#socket?.reset()
    for (const { timer, complete } of this.#inFlight.splice(0)) {
      timer.cancel()
      complete(undefined)
    }
  }

  /** Calls `done` with the response, or with undefined after a timeout or disconnect. */
  send<Q, R>(
    api: Api<Q, R>,
    request: NoInfer<Q>,
    timeoutMs: number,
    done: (response: R | undefined) => void,
    apiVersion = api.maxVersion,
  ): void {
    this.#inFlight.push({
      correlationId: this.write(api, request, apiVersion),
      timer: this.#cluster.clock.setTimer(timeoutMs, () => this.close()),
      complete: (reader) => {
        if (reader && hasResponseHeaderTags(api, apiVersion)) readHeaderTags(reader)
        done(reader && api.decodeResponse(reader, apiVersion))
      },
    })
  }

  /** Writes a request without expecting a response. Returns its correlation id. */
  write<Q, R>(api: Api<Q, R>, request: NoInfer<Q>, apiVersion = api.maxVersion): number {
    const correlationId = this.#nextCorrelationId++
    const writer = new ByteWriter(256)
    writeRequestHeader(writer, api, { apiVersion, correlationId, clientId: 'simulator' })
    api.encodeRequest(writer, apiVersion, request)
    const length = Buffer.alloc(4)
    length.writeInt32BE(writer.position)
    this.#unsent.push(length, ...writer.finishChunks())
    this.#socket?.write(this.#unsent.splice(0))
    return correlationId
  }

  #onConnected(socket: ByteSocket): void {
    const splitter = new FrameSplitter(maxResponseBytes)
    this.#socket = socket
    socket.handle({
      data: (chunk) => {
        for (const frame of splitter.push(chunk)) if (!this.#isClosed) this.#onResponse(frame)
      },
      drain() {},
      close: () => this.close(),
    })
    if (this.#isClosed) socket.reset()
    else if (this.#unsent.length > 0) socket.write(this.#unsent.splice(0))
  }

  #onResponse(frame: Buffer): void {
    const reader = new ByteReader(frame)
    const correlationId = reader.int32()
    const request = this.#inFlight.shift()
    checkInvariant(
      request?.correlationId === correlationId,
      'responses arrive in request order',
      () => `broker ${this.node.id} sent ${correlationId}, expected ${request?.correlationId}`,
    )
    request?.timer.cancel()
    request?.complete(reader)
  }
}
