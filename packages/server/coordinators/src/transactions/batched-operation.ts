/** An inter-broker operation on a list of partitions, batched per destination broker. */
import type { MetadataRuntime } from '@naru/consensus'
import {
  type KafkaError,
  kafkaErrorByCode,
  kafkaErrors,
  type NodeId,
  type TopicPartition,
} from '@naru/model'
import { array, int16, int32, string, struct, type Type } from '@naru/protocol'
import { type BrokerOperation, type BrokerOperations, defineOperation } from '@naru/rpc/operations'

export const partitionList = array(struct({ topic: string, partition: int32 }))

/** The outcome for each partition of a request, in order. */
export type PartitionErrors = readonly (KafkaError | undefined)[]

interface PartitionsRequest {
  readonly transactionalId?: string
  readonly partitions: readonly TopicPartition[]
}

export interface BrokerTransport {
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'image'>
  readonly operations: BrokerOperations
}

interface OperationDefinition<Q> {
  readonly name: string
  readonly request: Type<Q>
  handle(request: Q): Promise<PartitionErrors>
}

interface Call<Q> {
  readonly request: Q
  resolve(errors: PartitionErrors): void
}

interface Destination<Q> {
  readonly queue: Call<Q>[]
  readonly inFlight: Set<readonly Call<Q>[]>
}

const timeoutMs = 10_000
/** The link also carries Raft and controller requests, which must not be starved. */
const maxInFlightBatches = 64
const batchBytes = 64 << 10

export class BatchedOperation<Q extends PartitionsRequest> {
  readonly #transport: BrokerTransport
  readonly #definition: OperationDefinition<Q>
  /** Responds with an error code for each partition of each request. */
  readonly #operation: BrokerOperation<Q[], number[][]>
  readonly #destinations = new Map<NodeId, Destination<Q>>()

  constructor(transport: BrokerTransport, definition: OperationDefinition<Q>) {
    this.#transport = transport
    this.#definition = definition
    this.#operation = defineOperation({
      name: definition.name,
      request: array(definition.request),
      response: array(array(int16)),
      timeoutMs,
    })
    transport.operations.register(this.#operation, (requests) => this.#serve(requests))
  }

  /** NETWORK_EXCEPTION means that the outcome is unknown. */
  call(nodeId: NodeId, request: Q): Promise<PartitionErrors> {
    if (nodeId === this.#transport.nodeId) return this.#definition.handle(request)
    const destination = this.#destinations.get(nodeId) ?? { queue: [], inFlight: new Set() }
    this.#destinations.set(nodeId, destination)
    if (destination.queue.length === 0) queueMicrotask(() => this.#flush(nodeId, destination))
    return new Promise((resolve) => destination.queue.push({ request, resolve }))
  }

  /** A fenced broker leads nothing, so callers should not wait for it to time out. */
  failCallsToFencedBrokers(): void {
    for (const [nodeId, { queue, inFlight }] of this.#destinations) {
      if (this.#transport.metadata.image.brokers.get(nodeId)?.isFenced === false) continue
      for (const batch of [queue.splice(0), ...inFlight]) settle(batch, [])
    }
  }

  async #serve(requests: readonly Q[]): Promise<number[][]> {
    const results = await Promise.all(requests.map((request) => this.#definition.handle(request)))
    return results.map((errors) => errors.map((error) => error?.code ?? 0))
  }

  #flush(nodeId: NodeId, destination: Destination<Q>): void {
    const { queue, inFlight } = destination
    while (queue.length > 0 && inFlight.size < maxInFlightBatches)
      void this.#sendBatch(nodeId, destination)
  }

  async #sendBatch(nodeId: NodeId, destination: Destination<Q>): Promise<void> {
    const batch = takeBatch(destination.queue)
    destination.inFlight.add(batch)
    const requests = batch.map(({ request }) => request)
    const codes = await this.#transport.operations.call(nodeId, this.#operation, requests)
    destination.inFlight.delete(batch)
    settle(batch, codes ?? [])
    this.#flush(nodeId, destination)
  }
}

function takeBatch<Q extends PartitionsRequest>(queue: Call<Q>[]): Call<Q>[] {
  let bytes = 0
  const last = queue.findIndex(({ request }) => {
    bytes += 16 + (request.transactionalId?.length ?? 0)
    for (const { topic } of request.partitions) bytes += 8 + topic.length
    return bytes >= batchBytes
  })
  return queue.splice(0, last < 0 ? queue.length : last + 1)
}

function settle(batch: readonly Call<PartitionsRequest>[], codes: readonly number[][]): void {
  for (const [index, { request, resolve }] of batch.entries()) {
    const errors = request.partitions.map((_, position) => {
      const code = codes[index]?.[position] ?? kafkaErrors.NETWORK_EXCEPTION.code
      return code === 0 ? undefined : kafkaErrorByCode(code)
    })
    resolve(errors)
  }
}
