/**
 * Tiers the topics of a workload, makes the store fail, and rereads partitions from the start. Rule
 * T5 is in docs/internals/TIERED-STORAGE.md.
 */
import {
  healthyObjectStore,
  randomObjectStoreFaults,
  type SeededRandom,
  type SimulatedObjectStore,
} from '@naru/fakes'
import { configKey, remoteLogIdOf, type TopicImage } from '@naru/metadata'
import { isInternalTopic, resourceTypes } from '@naru/model'
import { isControl, readBatchHeader } from '@naru/records'
import { logsRoot, partitionPrefix, sharedRoot } from '@naru/remote-log'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { SimulatedConsumer } from '../replication/simulated-consumer.ts'
import type { Workload } from '../replication/workload.ts'
import { BucketOracle, type Expiry } from './bucket-oracle.ts'
import { DeletionOracle } from './deletion-oracle.ts'
import { changeDeleteDelay, eraseLongRetained } from './retained-topics.ts'

/** Above the reserve of a simulated disk, but within its margin. */
const lowSpaceBytes = 512 << 20

export class TieringWorkload implements Workload {
  readonly maxWarmUpMs = 4_000
  readonly #cluster: ReplicationCluster
  readonly #inner: Workload
  readonly #random: SeededRandom
  readonly #store: SimulatedObjectStore
  readonly #bucket: BucketOracle
  readonly #deletions: DeletionOracle
  /** A low chance leaves a topic untiered for a while. */
  readonly #enableChance: number
  readonly #outageChance: number
  /** A low chance makes an outage outlast several leaders. */
  readonly #recoveryChance: number
  /** By topic id and partition. */
  readonly #readers = new Map<string, SimulatedConsumer>()
  /** Faults begin once the store has had this many segments, since they seldom let it get any. */
  #warmUpSegments: number
  #isDone = false

  constructor(cluster: ReplicationCluster, inner: Workload) {
    const random = cluster.random.split()
    this.#cluster = cluster
    this.#inner = inner
    this.#random = random
    this.#store = cluster.objectStore as SimulatedObjectStore
    this.#bucket = new BucketOracle(cluster, this.#store, (topic) => this.#expiryOf(topic))
    this.#deletions = new DeletionOracle(cluster, this.#bucket)
    cluster.deletionObserver = this.#deletions
    this.#warmUpSegments = random.pick([0, 3, 3, 6])
    this.#enableChance = this.#warmUpSegments > 0 ? 0.5 : random.pick([0.03, 0.5])
    this.#outageChance = random.pick([0, 0.005, 0.01, 0.03])
    this.#recoveryChance = random.pick([0.08, 0.04, 0.01])
    // Runs last a few seconds, so requests must fail sooner than they would in a real store.
    const faults = randomObjectStoreFaults(random)
    const delayMs = Math.min(faults.delayMs, 20)
    this.#store.faults = {
      ...faults,
      delayMs,
      timeoutMs: 200,
      maxLateMs: random.pick([100, 1_000]),
    }
  }

  get coverage(): readonly string[] {
    return this.#bucket.coverage
  }

  get isWarmingUp(): boolean {
    return this.#warmUpSegments > 0 || (this.#inner.isWarmingUp ?? false)
  }

  step(): void {
    const random = this.#random
    this.#bucket.check()
    this.#deletions.check()
    this.#inner.step()
    if (this.#isDone) return
    if (random.chance(0.02)) this.#cluster.submit(changeDeleteDelay(random), random)
    if (this.#warmUpSegments > 0) this.#checkWarmUp()
    else if (random.chance(this.#store.isDown ? this.#recoveryChance : this.#outageChance))
      this.#store.isDown = !this.#store.isDown
    if (random.chance(0.01)) this.#toggleDiskPressure()
    for (const topic of this.#topics()) {
      if (this.#idOf(topic) === undefined) {
        if (random.chance(this.#enableChance)) this.#enable(topic)
      } else if (random.chance(0.003)) this.#disable(topic)
      if (random.chance(0.03)) this.#reread(topic, random.below(topic.partitions.length))
    }
  }

  finish(): void {
    this.#isDone = true
    this.#store.isDown = false
    this.#store.faults = { ...healthyObjectStore, timeoutMs: this.#store.faults.timeoutMs }
    this.#inner.finish()
    for (const topic of this.#topics())
      for (const { partition } of topic.partitions) this.#reread(topic, partition)
  }

  close(): void {
    this.#inner.close()
    for (const reader of this.#readers.values()) reader.stop()
  }

  /** Every record must be uploaded and read, and every other object deleted. */
  *problems(): Generator<string> {
    yield* this.#inner.problems()
    yield* this.#deletions.problems()
    const cluster = this.#cluster
    eraseLongRetained(cluster, this.#random)
    if (this.#store.pendingWrites > 0) yield 'the store has writes in flight'
    const unneeded = new Set([logsRoot, sharedRoot].flatMap((root) => this.#store.keys(root)))
    for (const topic of this.#topics()) {
      const id = this.#idOf(topic)
      for (const state of id === undefined ? [] : topic.partitions) {
        const prefix = partitionPrefix(id as string, state.partition)
        const isOffline = cluster.isOffline(state)
        const needed = isOffline ? this.#store.keys(prefix) : this.#bucket.neededKeys(prefix)
        for (const key of needed) unneeded.delete(key)
        if (!isOffline) yield* this.#partitionProblems(topic, state.partition, prefix)
      }
    }
    if (unneeded.size > 0) yield `unreferenced objects remain: ${[...unneeded]}`
  }

  check(topicId: string, partition: number): void {
    this.#bucket.check()
    this.#inner.check(topicId, partition)
    this.#checkProducers(topicId, partition)
  }

  /** Rule T5: every replica knows the last batch of each producer, unless that was deleted. */
  #checkProducers(topicId: string, partition: number): void {
    const { brokers, invariants, committedMetadata } = this.#cluster
    const topic = committedMetadata.image.topicsById.get(topicId)
    if (topic === undefined || this.#idOf(topic) === undefined) return
    const committed = invariants.committedOf(topicId, partition)
    const headers = committed.batches.map(({ bytes }) => readBatchHeader(bytes))
    const lastBatches = new Map(headers.map((header) => [header.producerId, header]))
    for (const { partitions, incarnation } of brokers) {
      const producers = partitions?.get(topic.name, partition)?.state.producers
      for (const [producerId, header] of producers === undefined ? [] : lastBatches) {
        if (producerId < 0n || header.baseOffset < committed.deletedBefore) continue
        const entry = producers?.entries().find((known) => known.producerId === producerId)
        const isCurrent =
          isControl(header.attributes) || entry?.batches.at(-1)?.lastOffset === header.lastOffset
        checkInvariant(
          entry?.epoch === header.producerEpoch && isCurrent,
          'every replica has the state of every producer',
          () => `producer ${producerId} of ${committed.name} on broker ${incarnation.node.id}`,
        )
      }
    }
  }

  *#partitionProblems(
    { name, topicId, partitions }: TopicImage,
    partition: number,
    prefix: string,
  ) {
    const broker = this.#cluster.brokerOf(partitions[partition]?.leader ?? -1)
    const replica = broker?.partitions?.get(name, partition)
    const endOffset = this.#bucket.manifestAt(prefix)?.endOffset
    if (replica === undefined || endOffset !== replica.lastStableOffset)
      yield `${prefix} ends at ${endOffset} of ${replica?.lastStableOffset}`
    else if (
      replica.log.segments.filter(({ sizeBytes }) => sizeBytes > 0).length > 1 &&
      replica.lastStableOffset === replica.log.logEndOffset
    )
      yield `${name}-${partition} has ${replica.log.segments.length} local segments`
    // A replica that has just been moved has no producer state yet.
    for (const nodeId of partitions[partition]?.replicas ?? []) {
      if (this.#cluster.brokerOf(nodeId)?.partitions?.get(name, partition)?.isLoaded === false)
        yield `${name}-${partition} is not loaded on broker ${nodeId}`
    }
    const position = this.#readers.get(`${topicId}-${partition}`)?.position
    if (position !== undefined && position < (endOffset ?? 0n))
      yield `the reader of ${name}-${partition} is at ${position} of ${endOffset}`
  }

  #checkWarmUp(): void {
    const segments = this.#store.keys(logsRoot).filter((key) => key.endsWith('.segment'))
    const isOver = this.#cluster.clock.monotonic() >= this.maxWarmUpMs
    if (isOver || segments.length >= this.#warmUpSegments) this.#warmUpSegments = 0
  }

  #toggleDiskPressure(): void {
    const node = this.#random.pick(this.#cluster.brokerNodes)
    const { disk } = this.#random.pick(this.#cluster.disksOf(node))
    disk.usableBytes = disk.usableBytes === undefined ? lowSpaceBytes : undefined
  }

  #topics(): TopicImage[] {
    const { topics, configs } = this.#cluster.committedMetadata.image
    const isCompacted = (name: string) =>
      configs.get(configKey(resourceTypes.topic, name))?.has('cleanup.policy')
    return [...topics.values()].filter(({ name }) => !isInternalTopic(name) && !isCompacted(name))
  }

  #idOf({ topicId }: TopicImage): string | undefined {
    return remoteLogIdOf(this.#cluster.committedMetadata.image, topicId)
  }

  /**
   * A command names its topic, which the workload may meanwhile replace. Whether records may expire
   * therefore depends on the name alone.
   */
  #expiryOf(name: string): Expiry | undefined {
    const { revokesCommits, deletesRecords } = this.#cluster.dataOptions
    if (revokesCommits || !deletesRecords) return undefined
    return name === 'a' ? 'disabled' : 'retention'
  }

  #enable({ name }: TopicImage): void {
    const random = this.#random
    const expires = this.#expiryOf(name) === 'retention' && random.chance(0.6)
    this.#configure(name, {
      'remote.storage.enable': 'true',
      'local.retention.bytes': '1',
      'naru.remote.upload.interval.ms': random.pick(['50', '50', '400']),
      ...(expires && { 'retention.bytes': random.pick(['3000', '12000']) }),
    })
  }

  #disable({ name }: TopicImage): void {
    if (this.#expiryOf(name) !== 'disabled') return
    this.#configure(name, {
      'remote.storage.enable': 'false',
      'remote.log.delete.on.disable': 'true',
    })
  }

  #configure(topic: string, configs: Record<string, string>): void {
    const changes = Object.entries(configs).map(([name, value]) => {
      return { name, operation: 'set', value } as const
    })
    const command = { type: 'alterTopicConfig', topic, changes, validateOnly: false } as const
    this.#cluster.submit(command, this.#random)
  }

  #reread({ name: topic, topicId }: TopicImage, partition: number): void {
    if (this.#cluster.dataOptions.revokesCommits) return
    const key = `${topicId}-${partition}`
    this.#readers.get(key)?.stop()
    const target = { id: -1, name: { topic, topicId, partition } }
    this.#readers.set(key, new SimulatedConsumer(this.#cluster, this.#random.split(), target))
  }
}
