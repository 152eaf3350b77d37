/**
 * Sends requests for partitions to every broker, whether or not it has them, and collects the
 * errors. A library would retry most errors, and so hide which ones it got.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { SeededRandom } from '@naru/fakes'
import { zeroTopicId } from '@naru/model'
import { type Api, apis } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import { errorsIn } from '../compatibility/failover/prober.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { type CallStatus, GrpcStub } from '../support/grpc-stub.ts'
import { metadata, record } from '../support/requests.ts'
import { sampleRequest } from '../support/sample-requests.ts'
import { WireClient } from '../support/wire-client.ts'
import { passingTopics } from './operations.ts'

const pauseMs = 40
const maxWaitMs = 300
const grpcTimeoutMs = 2_000
/** A topic may have fewer, in which case the requests await its growth. */
const partitionCount = 3

const longPoll = { maxWaitMs, minBytes: 1 << 20, maxBytes: 1 << 20, partitionMaxBytes: 1 << 20 }
const shareMember = { groupId: 'raw-queue', memberId: 'AQEBAQEBAQEBAQEBAQEBAQ' }
const joining = { memberEpoch: 0, subscribedTopicNames: passingTopics, rackId: null }
const shareRead = { ...longPoll, minBytes: 1, batchSize: 1 }
const key = Buffer.from('key')
const write = () => ({
  transactionalId: null,
  records: encodeBatch([record('raw', { key, timestamp: BigInt(Date.now()) })]),
})

/** Each has a connection to each broker. Old versions name topics, and new ones use their ids. */
const probes = [
  { name: 'produce', version: 9, values: () => ({ ...write(), acks: 1 }) },
  { name: 'produce', version: 13, values: () => ({ ...write(), acks: -1 }) },
  { name: 'fetch', version: 6, values: () => longPoll },
  { name: 'fetch', version: 12, values: () => ({ ...longPoll, maxWaitMs: 0, isolationLevel: 1 }) },
  { name: 'fetch', version: 16, values: () => longPoll },
  { name: 'listOffsets', version: 7, values: () => ({ timestamp: -1n }) },
  { name: 'listOffsets', version: 7, values: () => ({ timestamp: 0n }) },
  { name: 'listOffsets', version: 7, values: () => ({ timestamp: -2n }) },
  { name: 'offsetForLeaderEpoch', version: 4 },
  { name: 'deleteRecords', version: 2, values: () => ({ offset: 0n }) },
  { name: 'describeProducers', version: 0 },
  { name: 'shareGroupHeartbeat', version: 1, values: () => ({ ...shareMember, ...joining }) },
  { name: 'shareFetch', version: 1, values: () => ({ ...shareMember, ...shareRead }) },
  { name: 'offsetCommit', version: 8, values: () => ({ groupId: 'raw', memberId: '' }) },
  { name: 'describeLogDirs', version: 4 },
  { name: 'describeTopicPartitions', version: 0 },
] as const

const grpcProbes = [
  { service: 'ProducerService', method: 'Produce', values: { records: [{ key }] } },
  { service: 'ConsumerService', method: 'Fetch', values: { maxWait: { nanos: maxWaitMs * 1e6 } } },
] as const

type Probe = (typeof probes)[number]
type ProbedApi = Probe['name'] | 'metadata'

export const probedApis: readonly ProbedApi[] = [
  'metadata',
  ...new Set(probes.map(({ name }) => name)),
]

export class RawClients implements AsyncDisposable {
  /** By API, the names of the errors, and NONE if a response had none. */
  readonly observed = new Map<ProbedApi | 'grpc', Set<string>>()
  /** Its gRPC API may be unavailable, as its Kafka API may close a connection. */
  restarting: ClusterBroker | undefined
  /** The latest id of each topic. It outlasts the topic, as it does in the cache of a client. */
  readonly #topicIds = new Map<string, string>()
  readonly #random: SeededRandom
  readonly #loops: Promise<void>[]
  #isStopped = false

  constructor(brokers: readonly ClusterBroker[], random: SeededRandom) {
    this.#random = random
    this.#loops = brokers.flatMap((broker) => [
      this.#repeat(broker, (client) => this.#refresh(client)),
      ...probes.map((probe) => this.#repeat(broker, (client) => this.#send(client, probe))),
      ...grpcProbes.map((probe) => this.#repeatCall(broker, probe)),
    ])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
  }

  async #repeat(broker: ClusterBroker, send: (client: WireClient) => Promise<void>): Promise<void> {
    await using client = new WireClient(broker.bootstrap, { requestTimeoutMs: 60_000 })
    while (!this.#isStopped) {
      await send(client).catch((error: NodeJS.ErrnoException) => {
        if (error.syscall !== 'connect') throw error
      })
      await sleep(pauseMs)
    }
  }

  async #repeatCall(broker: ClusterBroker, probe: (typeof grpcProbes)[number]): Promise<void> {
    using stub = new GrpcStub(`127.0.0.1:${broker.grpcPort}`, probe.service)
    while (!this.#isStopped) {
      const topic = this.#random.pick(passingTopics)
      const request = { topic, partition: this.#random.below(partitionCount), ...probe.values }
      const reason = await stub.call(probe.method, request, grpcTimeoutMs).then(
        () => 'NONE',
        (status: CallStatus) => status.reason,
      )
      const isRestarting = reason === 'BROKER_NOT_AVAILABLE' && broker === this.restarting
      // A status without a reason comes from the gRPC library, as for a stopped broker.
      if (reason !== '' && !isRestarting) this.#add('grpc', reason)
      await sleep(pauseMs)
    }
  }

  async #refresh(client: WireClient): Promise<void> {
    const response = await client.request(apis.metadata, 12, metadata(passingTopics))
    this.#record('metadata', response)
    if (typeof response === 'string') return
    for (const { name, topicId } of response.topics)
      if (name !== null && topicId !== zeroTopicId) this.#topicIds.set(name, topicId)
  }

  async #send(client: WireClient, probe: Probe): Promise<void> {
    const name = this.#random.pick(passingTopics)
    const topicId = this.#topicIds.get(name)
    if (topicId === undefined) return
    const partition = this.#random.below(partitionCount)
    const values = {
      partition,
      partitionIndex: partition,
      index: partition,
      ...('values' in probe && probe.values()),
    }
    const api = apis[probe.name] as Api<unknown, unknown>
    const request = sampleRequest(api, probe.version, [{ name, topicId, values }])
    this.#record(probe.name, await client.request(api, probe.version, request))
  }

  #record(name: ProbedApi, response: unknown): void {
    if (response === 'closed') return
    const errors = response === 'silent' ? ['no response'] : errorsIn(response)
    for (const error of errors.length > 0 ? errors : ['NONE']) this.#add(name, error)
  }

  #add(name: ProbedApi | 'grpc', error: string): void {
    this.observed.set(name, (this.observed.get(name) ?? new Set<string>()).add(error))
  }
}
