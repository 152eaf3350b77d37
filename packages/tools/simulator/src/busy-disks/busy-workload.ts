/** Light `acks=1` traffic on every broker, and loads that saturate the disk of one of them. */
import type { SeededRandom } from '@naru/fakes'
import type { PartitionImage } from '@naru/metadata'
import { apis } from '@naru/protocol'
import { endOffsetOf } from '@naru/records'
import { fetchRequest } from '../replication/fetch-request.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { LeaderCache } from '../replication/leader-cache.ts'
import type { Acknowledgement } from '../replication/record-oracle.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { type ProducerOptions, SimulatedProducer } from '../replication/simulated-producer.ts'
import type { Workload } from '../replication/workload.ts'

const coldPartition = 0
const hotPartition = 1
/** From this one on, each broker leads a partition. */
const firstLightPartition = 2
const largeRecordBytes = 50_000
const backlogRecords = 40
const fetchTimeoutMs = 30_000

export class BusyWorkload implements Workload {
  /** By reader. */
  readonly replayedBytes: number[] = []
  isHot = false
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  /** The busy broker is the first. */
  readonly #nodeIds: readonly number[]
  /** By partition, like `#acks`. */
  readonly #producers: SimulatedProducer[] = []
  readonly #acks: Acknowledgement[][] = []
  #move: { readonly partition: number; isDone(): boolean } | undefined
  #isDone = false

  constructor(cluster: ReplicationCluster, busyId: number) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
    this.#nodeIds = [...new Set([busyId, ...cluster.brokerNodes.map(({ id }) => id)])]
  }

  get partitions(): readonly PartitionImage[] {
    const { topicsById } = this.#cluster.committedMetadata.image
    return topicsById.get(fixedTopic.topicId)?.partitions ?? []
  }

  /** Whether the backlog is still being written. */
  get isWarmingUp(): boolean {
    return (this.#producers[coldPartition]?.acknowledged ?? 0) < backlogRecords
  }

  /** Whether a rebalance has copied the backlog and moved a leader. */
  get isRebalanced(): boolean {
    return this.partitions[coldPartition]?.isr.length === 2 && this.#move?.isDone() === true
  }

  step(): void {
    if (this.#isDone) return
    if (this.partitions.length === 0) this.#createTopic()
    else if (this.#producers.length === 0) this.#startProducers()
    if (this.isWarmingUp) this.#fill(coldPartition)
    if (this.isHot) this.#fill(hotPartition)
    if (this.#move?.isDone() === false) this.#fill(this.#move.partition)
    for (const producer of this.#producers.slice(firstLightPartition))
      if (this.#random.chance(0.15)) producer.produce()
  }

  /** Starts a consumer that reads the backlog again and again. */
  startReplay(): void {
    const name = nameOf(coldPartition)
    const leader = new LeaderCache(this.#cluster, this.#random.split(), name)
    const reader = this.replayedBytes.push(0) - 1
    const poll = (offset: bigint) => {
      if (this.#isDone) return
      const { connection } = leader
      if (connection === undefined) this.#cluster.clock.setTimer(100, () => poll(offset))
      const request = fetchRequest(name, offset, { partitionMaxBytes: 1 << 20 })
      connection?.send(apis.fetch, request, fetchTimeoutMs, (response) => {
        const records = response?.responses[0]?.partitions[0]?.records ?? Buffer.alloc(0)
        this.replayedBytes[reader] = (this.replayedBytes[reader] ?? 0) + records.length
        if (records.length === 0) leader.invalidate()
        const next = endOffsetOf(records) ?? offset
        poll(next < backlogRecords ? next : 0n)
      })
    }
    poll(0n)
  }

  /** Adds a replica of the backlog, without a throttle. */
  startRebalance(): void {
    this.#reassign(coldPartition, this.#nodeIds.slice(0, 2))
  }

  /** Takes a light partition from its leader. The busy broker is that leader, or its successor. */
  moveLeader(): void {
    const { partition, leader } = this.#random.pick(this.partitions.slice(firstLightPartition))
    const others = this.#nodeIds.filter((id) => id !== leader)
    this.#move = { partition, isDone: () => this.partitions[partition]?.leader !== leader }
    this.#reassign(partition, others)
  }

  finish(): void {
    this.#isDone = true
  }

  close(): void {
    this.finish()
    for (const producer of this.#producers) producer.abandon()
  }

  *problems(): Generator<string> {
    for (const { options, isIdle } of this.#producers)
      if (!isIdle) yield `producer ${options.id} has pending batches`
  }

  /** Without a fault, `acks=1` records must not be lost either. */
  check(topicId: string, partition: number): void {
    for (const ack of this.#acks[partition] ?? [])
      this.#cluster.oracle.recordAck(topicId, partition, ack)
  }

  #reassign(partition: number, replicas: readonly number[]): void {
    const partitions = [{ topicId: fixedTopic.topicId, partition, replicas }]
    this.#cluster.submit(
      { type: 'reassignPartitions', allowReplicationFactorChange: true, partitions },
      this.#random,
    )
  }

  #fill(partition: number): void {
    const producer = this.#producers[partition]
    for (let count = 0; count < (producer?.options.maxInFlight ?? 0); count++) producer?.produce()
  }

  #createTopic(): void {
    const ids = this.#nodeIds
    const { brokers } = this.#cluster.committedMetadata.image
    if (ids.some((id) => brokers.get(id)?.isFenced !== false)) return
    const busy = ids.slice(0, 1)
    const assignments = [...busy, ...busy, ...ids].map((id, partition) => ({
      partition,
      replicas: [id],
    }))
    const { name, topicId } = fixedTopic
    const configs = [{ name: 'min.insync.replicas', value: '1' }]
    const topic = { name, partitions: -1, replicationFactor: -1, assignments, configs }
    this.#cluster.submit({ type: 'createTopic', topic, topicId, validateOnly: false }, this.#random)
  }

  #startProducers(): void {
    for (const { partition, leader } of this.partitions) {
      // Load that all disks share demotes none, so only the light partitions are replicated.
      if (partition >= firstLightPartition)
        this.#reassign(partition, [...new Set([leader, ...this.#nodeIds])])
      const acks: Acknowledgement[] = []
      const options: ProducerOptions = {
        id: partition + 1,
        acks: 1,
        isIdempotent: true,
        maxInFlight: 5,
        minPaddingBytes: partition < firstLightPartition ? largeRecordBytes : 0,
        onAcknowledged: (ack) => acks.push(ack),
      }
      const target = { name: nameOf(partition), options }
      this.#acks.push(acks)
      const producer = new SimulatedProducer(this.#cluster, this.#random.split(), target)
      this.#producers.push(producer)
      producer.produce()
    }
  }
}

function nameOf(partition: number) {
  return { topic: fixedTopic.name, topicId: fixedTopic.topicId, partition }
}
