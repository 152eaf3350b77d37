/** An `acks=all` producer without idempotence that, like librdkafka, sends a request per batch. */
import type { PartitionImage } from '@naru/metadata'
import { isError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { ClientConnection } from '../replication/client-connection.ts'
import { checksumOf, type LinkCluster } from './link-cluster.ts'

const requestTimeoutMs = 30_000
/** The simulated socket accepts any backlog, which a real client would hold without a timeout. */
const responseTimeoutMs = 600_000

export interface ProducerOptions {
  readonly topic: string
  readonly batchBytes: number
  readonly maxInFlight: number
  /** Whether requests take the bandwidth that the leader also needs for replication. */
  readonly sharesLinks: boolean
}

/** An acknowledged batch, which has one record. */
export interface Write {
  readonly target: PartitionImage
  readonly offset: number
  readonly checksum: number
  readonly latencyMs: number
}

type Route = ReturnType<typeof openRoute>

export class PipeliningProducer {
  readonly options: ProducerOptions
  readonly writes: Write[] = []
  retries = 0
  readonly #cluster: LinkCluster
  /** Makes the records unique, and picks the first partition. */
  readonly #id: number
  /** By leader. */
  readonly #routes = new Map<number, Route>()
  #produced = 0
  #sent = 0
  #isClosed = false

  constructor(cluster: LinkCluster, options: ProducerOptions) {
    this.#cluster = cluster
    this.#id = cluster.random.uint32()
    this.options = options
  }

  get isIdle(): boolean {
    return this.writes.length === this.#produced
  }

  /** Queues batches, which go to the topic's partitions in turn. */
  produce(batches: number): void {
    this.#produced += batches
    this.#fillPipeline()
  }

  close(): void {
    this.#isClosed = true
    for (const { connection } of this.#routes.values()) connection.close()
  }

  #fillPipeline(): void {
    const { topic, batchBytes, maxInFlight } = this.options
    const partitions = this.#cluster.partitionsOf(topic)
    while (this.#sent < Math.min(this.#produced, this.writes.length + maxInFlight)) {
      const target = partitions[(this.#id + this.#sent) % partitions.length] as PartitionImage
      const value = Buffer.alloc(batchBytes, `${this.#id}:${this.#sent++};`)
      const timestamp = BigInt(this.#cluster.clock.now())
      this.#transmit(target, encodeBatch([{ key: null, value, headers: [], timestamp }], {}))
    }
  }

  #transmit(target: PartitionImage, batch: Buffer): void {
    const route = this.#routes.get(target.leader) ?? openRoute(this.#cluster, target.leader)
    this.#routes.set(target.leader, route)
    const request = () => this.#request(route.connection, target, batch)
    if (this.options.sharesLinks)
      this.#cluster.network.links.send(route.flow, batch.length, request)
    else request()
  }

  #request(connection: ClientConnection, target: PartitionImage, batch: Buffer): void {
    const { clock } = this.#cluster
    const { topic } = this.options
    const partitionData = [{ index: target.partition, records: batch }]
    const topicData = [{ name: topic, topicId: target.topicId, partitionData }]
    const request = { transactionalId: null, acks: -1, timeoutMs: requestTimeoutMs, topicData }
    const sentMs = clock.monotonic()
    connection.send(apis.produce, request, responseTimeoutMs, (response) => {
      if (this.#isClosed) return
      const result = response?.responses[0]?.partitionResponses[0]
      const error = result && kafkaErrorByCode(result.errorCode)
      const latencyMs = clock.monotonic() - sentMs
      // Rule D18: a batch that has waited this long for admission is refused, and not appended.
      const isRejected = isError(error, kafkaErrors.NOT_ENOUGH_REPLICAS)
      if (isRejected && latencyMs >= 0.75 * requestTimeoutMs) {
        this.retries++
        this.#transmit(target, batch)
        return
      }
      checkInvariant(
        error === kafkaErrors.NONE,
        'no write fails',
        () =>
          `${topic}-${target.partition}: ${error?.name ?? 'no response'} after ${Math.round(latencyMs)} ms`,
      )
      const offset = Number(result?.baseOffset)
      this.writes.push({ target, offset, checksum: checksumOf(batch), latencyMs })
      this.#fillPipeline()
    })
  }
}

function openRoute(cluster: LinkCluster, nodeId: number) {
  const node = cluster.nodes[nodeId - 1] as ClusterNode
  const flow = cluster.network.links.createFlow('clients', node.host)
  return { connection: new ClientConnection(cluster, node), flow }
}
