/**
 * Clients that read and write metadata through random brokers, one request at a time, and record
 * the responses.
 */
import { randomId } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import { configKey } from '@naru/metadata'
import { isError, resourceTypes } from '@naru/model'
import {
  type ProducerIdBlock,
  producerIdModel,
  type TopicInput,
  type TopicOutput,
  topicModel,
} from '../linearizability/metadata-models.ts'
import { type Call, checkOperations, OperationLog } from '../linearizability/operation-log.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { Incarnation } from './cluster-node.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'

const topicNames = ['a', 'b', 'c']
const configName = 'retention.ms'
const operationsPerTopic = 100
/** Step budget of the linearizability search, per topic. */
const maxSteps = 200_000

interface Creation {
  readonly topicId: string
  readonly call: Call<TopicOutput>
  readonly partitions: number
  outcome: 'created' | 'rejected' | undefined
}

type Runtime = NonNullable<Incarnation['runtime']>

export class ClusterClients {
  readonly #cluster: SimulatedCluster
  readonly #random: SeededRandom
  readonly #topics = new OperationLog<TopicInput, TopicOutput>()
  readonly #producerIds = new OperationLog<'allocate', ProducerIdBlock>()
  readonly #creations: Creation[] = []
  /** The process handling each client's in-flight request. */
  readonly #inFlight = new Map<number, Incarnation>()
  readonly #requestCounts = new Map<string, number>()
  responseCount = 0

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
  }

  /** Gives each idle client a chance to send a request. */
  step(): void {
    for (let client = 0; client < this.#cluster.options.clients; client++) {
      const incarnation = this.#inFlight.get(client)
      if (incarnation !== undefined && incarnation.process.state !== 'dead') continue
      this.#inFlight.delete(client)
      const { ready } = this.#cluster
      if (ready.length > 0 && this.#random.chance(0.7))
        this.#sendRequest(client, this.#random.pick(ready))
    }
  }

  /** Reads every topic and its config through every broker. */
  async readAll(): Promise<void> {
    const reads = this.#cluster.ready.flatMap(({ runtime }) =>
      topicNames.flatMap((name) => [
        this.#read(runtime as Runtime, { type: 'describe', name }),
        this.#read(runtime as Runtime, { type: 'readConfig', name, key: configName }),
      ]),
    )
    let isDone = false
    void Promise.all(reads).then(() => {
      isDone = true
    })
    // Long enough for a request sent over a dead link to time out.
    await this.#cluster.runUntil(this.#cluster.clock.monotonic() + 35_000, () => isDone)
    checkInvariant(isDone, 'progress', () => 'metadata reads did not complete within 35 s')
  }

  /** Throws if the recorded operation log is not linearizable. */
  check(): void {
    for (const { topicId, call, partitions, outcome } of this.#creations) {
      const wasCreated = this.#cluster.committedMetadata.wasCreated(topicId)
      checkInvariant(
        wasCreated || outcome !== 'created',
        'acknowledged topic creations are durable',
        () => topicId,
      )
      if (wasCreated && outcome !== 'created') call.ok({ type: 'created', id: topicId, partitions })
      if (!wasCreated && outcome === undefined) call.failed()
    }
    const objectOf = ({ name }: TopicInput) => name
    const verdicts = [
      checkOperations(topicModel, this.#topics.operations, { objectOf, maxSteps }),
      checkOperations(producerIdModel, this.#producerIds.operations, {
        objectOf: () => 'producer ids',
        maxSteps,
      }),
    ]
    for (const { violations, undecided } of verdicts) {
      const [violation] = violations
      checkInvariant(
        violation === undefined,
        'linearizable',
        () => `${violation?.object}: ${violation?.detail}`,
      )
      checkInvariant(
        undecided.length === 0,
        'linearizable',
        () => `search budget exhausted for ${undecided.join()}`,
      )
    }
  }

  #sendRequest(client: number, incarnation: Incarnation): void {
    const name = this.#random.pick(topicNames)
    const requestCount = this.#requestCounts.get(name) ?? 0
    const response =
      requestCount < operationsPerTopic && this.#random.chance(0.9)
        ? this.#sendTopicRequest(incarnation.runtime as Runtime, name)
        : this.#allocate(incarnation.runtime as Runtime)
    this.#requestCounts.set(name, requestCount + 1)
    this.#inFlight.set(client, incarnation)
    // Attribute an unexpected error to the process that threw it.
    response.then(
      () => {
        this.responseCount++
        this.#inFlight.delete(client)
      },
      (error: unknown) => {
        incarnation.unexpectedError ??= error
      },
    )
  }

  #sendTopicRequest(runtime: Runtime, name: string): Promise<void> {
    switch (this.#random.below(8)) {
      case 0:
      case 1:
        return this.#create(runtime, name)
      case 2:
        return this.#change(runtime, { type: 'delete', name })
      case 3:
        return this.#change(runtime, {
          type: 'addPartitions',
          name,
          count: 2 + this.#random.below(6),
        })
      case 4:
        return this.#change(runtime, {
          type: 'setConfig',
          name,
          key: configName,
          value: String(1_000 + this.#random.below(100)),
        })
      case 5:
        return this.#read(runtime, { type: 'readConfig', name, key: configName })
      default:
        return this.#read(runtime, { type: 'describe', name })
    }
  }

  async #create(runtime: Runtime, name: string): Promise<void> {
    const topicId = randomId(this.#random)
    const partitions = 1 + this.#random.below(3)
    const call = this.#topics.invoke({ type: 'create', name, partitions })
    const creation: Creation = { topicId, call, partitions, outcome: undefined }
    this.#creations.push(creation)
    const response = await runtime.submit({
      type: 'createTopic',
      topic: {
        name,
        partitions,
        replicationFactor: this.#random.pick([1, 2, 3]),
        assignments: [],
        configs: this.#random.chance(0.3)
          ? [{ name: 'min.insync.replicas', value: String(1 + this.#random.below(2)) }]
          : [],
      },
      topicId,
      validateOnly: false,
    })
    if (!isError(response)) {
      creation.outcome = 'created'
      call.ok({ type: 'created', id: topicId, partitions })
    } else if (response.name === 'TOPIC_ALREADY_EXISTS') {
      creation.outcome = 'rejected'
      call.ok({ type: 'alreadyExists' })
    } else if (response.name !== 'REQUEST_TIMED_OUT') {
      creation.outcome = 'rejected'
      call.failed()
    }
  }

  async #change(
    runtime: Runtime,
    input: TopicInput & { readonly type: 'delete' | 'addPartitions' | 'setConfig' },
  ): Promise<void> {
    const call = this.#topics.invoke(input)
    const response = await runtime.submit(commandOf(input))
    if (!isError(response)) call.ok({ type: 'done' })
    else if (response.name === 'UNKNOWN_TOPIC_OR_PARTITION') call.ok({ type: 'unknownTopic' })
    else if (response.name === 'INVALID_PARTITIONS') call.ok({ type: 'invalidPartitions' })
    else if (response.name !== 'REQUEST_TIMED_OUT') call.failed()
  }

  /** Reads the broker's local image after a no-op command that acts as a read barrier. */
  async #read(
    runtime: Runtime,
    input: TopicInput & { readonly type: 'describe' | 'readConfig' },
  ): Promise<void> {
    const { name } = input
    const call = this.#topics.invoke(input)
    const unknownTopicId = randomId(this.#random)
    const barrier = await runtime.submit({
      type: 'deleteTopic',
      name: null,
      topicId: unknownTopicId,
    })
    if (!isError(barrier) || barrier.name !== 'UNKNOWN_TOPIC_ID') return call.failed()
    const topic = runtime.image.topics.get(name)
    if (topic === undefined) return call.ok({ type: 'unknownTopic' })
    if (input.type === 'describe') {
      const { topicId: id, partitions } = topic
      return call.ok({ type: 'topic', id, partitions: partitions.length })
    }
    const configs = runtime.image.configs.get(configKey(resourceTypes.topic, name))
    call.ok({ type: 'config', value: configs?.get(input.key) })
  }

  async #allocate(runtime: Runtime): Promise<void> {
    const call = this.#producerIds.invoke('allocate')
    const response = await runtime.submit({ type: 'allocateProducerIds' })
    if (isError(response)) return
    call.ok({ first: Number(response.firstProducerId), length: response.count })
  }
}

function commandOf(
  input: TopicInput & { readonly type: 'delete' | 'addPartitions' | 'setConfig' },
) {
  const { name } = input
  if (input.type === 'delete') {
    return { type: 'deleteTopic', name, topicId: 'AAAAAAAAAAAAAAAAAAAAAA' } as const
  }
  if (input.type === 'addPartitions') {
    const { count } = input
    return {
      type: 'createPartitions',
      name,
      count,
      assignments: null,
      validateOnly: false,
    } as const
  }
  const change = { name: input.key, operation: 'set', value: input.value } as const
  return { type: 'alterTopicConfig', topic: name, changes: [change], validateOnly: false } as const
}
