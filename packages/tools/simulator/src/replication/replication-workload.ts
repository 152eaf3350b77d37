/**
 * A workload that creates, reconfigures, reassigns and deletes topics while clients produce and
 * consume.
 */
import { randomId } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import type { Command } from '@naru/metadata'
import { isError, kafkaErrors } from '@naru/model'
import type { Acks } from '@naru/replicas'
import type { TopicIdPartition } from './leader-cache.ts'
import { deleteRecords } from './record-deletion.ts'
import type { ReplicationCluster } from './replication-cluster.ts'
import { randomPartition, randomReplicas } from './replication-faults.ts'
import { randomThrottleCommand, removeThrottleCommand } from './replication-throttles.ts'
import { SimulatedConsumer } from './simulated-consumer.ts'
import { SimulatedProducer } from './simulated-producer.ts'

const topicNames = ['a', 'b', 'c']
const maxRecords = 150

export class ReplicationWorkload {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #producers = new Set<SimulatedProducer>()
  readonly #consumers = new Set<SimulatedConsumer>()
  /** Partitions that already have clients attached. */
  readonly #attached = new Set<string>()
  #lastId = 0
  #isDone = false

  constructor(cluster: ReplicationCluster) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
  }

  step(): void {
    this.#reconcileClients()
    if (this.#isDone) {
      this.#removeThrottles()
      return
    }
    for (const producer of this.#producers) {
      if (producer.sent < maxRecords && this.#random.chance(0.7)) producer.produce()
    }
    if (this.#random.chance(0.5)) this.#createTopic()
    if (this.#random.chance(0.2)) this.#runAdminOperation()
    if (this.#cluster.dataOptions.deletesRecords && this.#random.chance(0.1)) this.#deleteRecords()
    if (this.#cluster.dataOptions.throttles && this.#random.chance(0.1)) this.#throttle()
  }

  finish(): void {
    this.#isDone = true
  }

  /** Yields each producer with pending batches and each lagging consumer. */
  *problems(): Generator<string> {
    const { committedMetadata, invariants } = this.#cluster
    const isOnline = ({ topicId, partition }: TopicIdPartition) => {
      const state = committedMetadata.image.topicsById.get(topicId)?.partitions[partition]
      return state !== undefined && !this.#cluster.isOffline(state)
    }
    for (const { options, isIdle, name } of this.#producers) {
      if (!isIdle && isOnline(name)) yield `producer ${options.id} has pending batches`
    }
    for (const { id, name, position } of this.#consumers) {
      const { endOffset } = invariants.committedOf(name.topicId, name.partition)
      if (position !== endOffset && isOnline(name))
        yield `consumer ${id} is at ${position} of ${endOffset}`
    }
  }

  check(topicId: string, partition: number): void {
    const { oracle, invariants } = this.#cluster
    oracle.check(invariants.committedOf(topicId, partition))
  }

  /** Stops all clients, including those blocked on an offline partition. */
  close(): void {
    for (const producer of this.#producers) producer.abandon()
    for (const consumer of this.#consumers) consumer.stop()
  }

  /** Attaches clients to new partitions and removes the clients of deleted topics. */
  #reconcileClients(): void {
    const { image } = this.#cluster.committedMetadata
    for (const client of [...this.#producers, ...this.#consumers]) {
      if (image.topicsById.has(client.name.topicId)) continue
      if (client instanceof SimulatedProducer) {
        client.abandon()
        this.#producers.delete(client)
      } else {
        client.stop()
        this.#consumers.delete(client)
      }
    }
    for (const { name: topic, topicId, partitions } of image.topics.values()) {
      for (const { partition } of partitions) {
        const key = `${topicId}-${partition}`
        if (this.#attached.has(key)) continue
        this.#attached.add(key)
        this.#attach({ topic, topicId, partition })
      }
    }
  }

  #attach(name: TopicIdPartition): void {
    const { producers, consumers } = this.#cluster.dataOptions
    for (let index = 0; index < producers; index++) {
      const id = ++this.#lastId
      const isIdempotent = index === 0 || this.#random.chance(0.6)
      const weakAcks: Acks = this.#random.chance(0.5) ? 0 : 1
      const acks: Acks = isIdempotent || this.#random.chance(0.5) ? -1 : weakAcks
      const maxInFlight = this.#random.pick([1, 5])
      const options = { id, acks, isIdempotent, maxInFlight }
      if (isIdempotent) this.#cluster.oracle.idempotent.add(id)
      this.#producers.add(
        new SimulatedProducer(this.#cluster, this.#random.split(), { name, options }),
      )
    }
    for (let index = 0; index < consumers; index++) {
      const id = ++this.#lastId
      this.#consumers.add(new SimulatedConsumer(this.#cluster, this.#random.split(), { id, name }))
    }
  }

  #createTopic(): void {
    const { committedMetadata, dataOptions, brokerNodes: nodes } = this.#cluster
    if (committedMetadata.image.topics.size >= dataOptions.topics) return
    const replicationFactor = Math.min(nodes.length, this.#random.pick([2, 3, 3, 3]))
    const configs = [{ name: 'min.insync.replicas', value: this.#random.pick(['1', '2', '2']) }]
    if (dataOptions.hasUnflushed) {
      configs.push({ name: 'naru.flush', value: this.#random.pick(['ack', 'async', 'never']) })
    }
    this.#submit({
      type: 'createTopic',
      topic: {
        name: this.#random.pick(topicNames),
        partitions: this.#random.pick([1, 1, 2, 3]),
        replicationFactor,
        assignments: [],
        configs,
      },
      topicId: randomId(this.#random),
      validateOnly: false,
    })
  }

  #throttle(): void {
    const command = randomThrottleCommand(this.#cluster, this.#random)
    if (command !== undefined) this.#submit(command)
  }

  /** Removes throttle rates, which could keep replicas from catching up in time. */
  #removeThrottles(): void {
    const { committedMetadata, brokerNodes: nodes } = this.#cluster
    const ids = nodes.map(({ id }) => id)
    const command = removeThrottleCommand(committedMetadata.image, ids)
    if (command !== undefined) this.#submit(command)
  }

  #deleteRecords(): void {
    const state = randomPartition(this.#cluster, this.#random)
    const topic = this.#cluster.committedMetadata.image.topicsById.get(state?.topicId ?? '')
    if (state === undefined || topic === undefined) return
    const { topicId, partition } = state
    deleteRecords(this.#cluster, this.#random, { topic: topic.name, topicId, partition })
  }

  #runAdminOperation(): void {
    const { committedMetadata } = this.#cluster
    const state = randomPartition(this.#cluster, this.#random)
    const topic = committedMetadata.image.topicsById.get(state?.topicId ?? '')
    if (state === undefined || topic === undefined) return
    const { topicId, partition } = state
    const topicPartition = { topicId, partition }
    const kind = this.#random.below(12)
    if (kind === 0) this.#submit({ type: 'deleteTopic', name: topic.name, topicId: zeroTopicId })
    else if (kind < 4) this.#configure(topic.name)
    else if (kind < 7) {
      const partitions = [{ ...topicPartition, candidates: [] }]
      this.#submit({ type: 'electLeaders', kind: 'preferred', isManual: true, partitions })
    } else {
      const replicas = this.#random.chance(0.2)
        ? null
        : randomReplicas(this.#cluster, this.#random, state.replicas.length)
      this.#submit({
        type: 'reassignPartitions',
        allowReplicationFactorChange: true,
        partitions: [{ ...topicPartition, replicas }],
      })
    }
  }

  #configure(topic: string): void {
    const isFlush = this.#cluster.dataOptions.hasUnflushed && this.#random.chance(0.5)
    const name = isFlush ? 'naru.flush' : 'min.insync.replicas'
    const value = this.#random.pick(isFlush ? ['ack', 'async', 'never'] : ['1', '2'])
    // With minIsr 1 the ELR is cleared, and the only ISR member may have lost its disk.
    const { invariants, pendingMinIsrDecreases } = this.#cluster
    const isLowering = value === '1'
    if (isLowering && invariants.hasUnreportedLoss) return
    const changes = [{ name, operation: 'set', value }] as const
    if (isLowering) pendingMinIsrDecreases.push(topic)
    this.#submit({ type: 'alterTopicConfig', topic, changes, validateOnly: false }, (outcome) => {
      const isKnown = !isError(outcome, kafkaErrors.REQUEST_TIMED_OUT)
      if (isLowering && isKnown)
        pendingMinIsrDecreases.splice(pendingMinIsrDecreases.indexOf(topic), 1)
    })
  }

  /** Submits a command through a random broker. The outcome is checked in the log. */
  #submit(command: Command, done: (outcome: object) => void = () => {}): void {
    const { ready } = this.#cluster
    if (ready.length === 0) return
    const incarnation = this.#random.pick(ready)
    incarnation.runtime?.submit(command).then(done, (error: unknown) => {
      incarnation.unexpectedError ??= error
    })
  }
}

const zeroTopicId = 'AAAAAAAAAAAAAAAAAAAAAA'
