/** Creates the groups' topic, writes to it, deletes its records and moves its partitions. */
import type { SeededRandom } from '@naru/fakes'
import { shareGroupStateTopic } from '@naru/model'
import { AlternatingOutages } from '../replication/alternating-outages.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { LeaderCache } from '../replication/leader-cache.ts'
import { InternalSegments, movePartition } from '../replication/partition-changes.ts'
import { deleteRecords } from '../replication/record-deletion.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { TransactionOracle } from '../transactions/transaction-oracle.ts'
import { TransactionalProducer } from '../transactions/transactional-producer.ts'
import { produce, randomBurst, randomJobs } from './share-clients.ts'
import type { GroupEnvironment } from './share-group.ts'
import { entriesOf, sharedDeadLetters, type TopicOptions, topicConfigOf } from './share-options.ts'

export class ShareTopic {
  readonly #cluster: ReplicationCluster
  readonly #options: TopicOptions
  readonly #random: SeededRandom
  readonly #producers: readonly LeaderCache[]
  readonly #transactions: TransactionOracle
  readonly #segments: InternalSegments
  readonly #outages: AlternatingOutages | undefined
  #transactionalProducer: TransactionalProducer | undefined
  #bursts: number
  #violation: unknown

  constructor({ cluster, logs }: GroupEnvironment, options: TopicOptions, random: SeededRandom) {
    this.#cluster = cluster
    this.#options = options
    this.#random = random
    this.#producers = logs.map(({ name }) => new LeaderCache(cluster, random, name))
    this.#transactions = new TransactionOracle(cluster)
    this.#segments = new InternalSegments(cluster, random)
    this.#bursts = options.hasBursts ? random.pick([1, 1, 2]) : 0
    if (options.hasUncleanElections) this.#outages = new AlternatingOutages(cluster, random)
    if (options.cleanup !== 'retention' && options.cleanup !== 'expiry') return
    for (const { name } of logs) cluster.expiringLogs.set(`${name.topic}-${name.partition}`, name)
  }

  /** The groups' configs come first, so that every broker that knows the topic has them. */
  ensureCreated(configureGroups: () => boolean): boolean {
    const cluster = this.#cluster
    const options = this.#options
    const { image } = cluster.committedMetadata
    if (image.topics.has(fixedTopic.name)) return true
    const create = (
      { name, topicId }: { name: string; topicId: string },
      partitions: number,
      config: Parameters<typeof entriesOf>[0],
      replicas?: readonly number[],
    ) => {
      const topic = {
        name,
        partitions: replicas ? -1 : partitions,
        replicationFactor: replicas ? -1 : 3,
        assignments: Array.from({ length: replicas ? partitions : 0 }, (_, partition) => ({
          partition,
          replicas: [...(replicas ?? [])],
        })),
        configs: entriesOf(config),
      }
      cluster.submit({ type: 'createTopic', topic, topicId, validateOnly: false }, this.#random)
    }
    if (!image.topics.has(sharedDeadLetters.name))
      create(sharedDeadLetters, 1, { 'errors.deadletterqueue.group.enable': true })
    else if (configureGroups())
      create(fixedTopic, options.partitionCount, topicConfigOf(options), this.#outages?.replicas)
    return false
  }

  step(isWarmingUp: boolean): void {
    const cluster = this.#cluster
    const options = this.#options
    const random = this.#random
    const producer = random.pick(this.#producers)
    if (random.chance(isWarmingUp || options.hasBursts ? 0.1 : 0.2))
      produce(producer, randomJobs(options, random, cluster.clock.now()), random)
    if (isWarmingUp) return
    if (this.#bursts > 0 && random.chance(0.08)) this.#burst(producer)
    if (options.hasTransactions && this.#transactionalProducer?.isClosed !== false)
      this.#startTransactions()
    if (random.chance(0.005)) this.#transactionalProducer?.close()
    this.#segments.shrink()
    this.#outages?.step()
    if (options.hasUncleanElections) return
    if (random.chance(0.015)) movePartition(cluster, random)
    if (random.chance(0.012)) this.#changeLeader(fixedTopic.name, producer.name.partition)
    const mayDelete = options.cleanup === 'none' || options.cleanup === 'retention'
    if (mayDelete && cluster.dataOptions.deletesRecords && random.chance(0.01))
      deleteRecords(cluster, random, producer.name)
  }

  check(): void {
    if (this.#violation !== undefined) throw this.#violation
  }

  close(): void {
    for (const producer of this.#producers) producer.invalidate()
    this.#transactionalProducer?.close()
    this.#outages?.end()
  }

  /** The leader and the coordinator usually change while the jobs wait in pages. */
  #burst(producer: LeaderCache): void {
    const { clock } = this.#cluster
    const random = this.#random
    this.#bursts--
    produce(producer, randomBurst(random, clock.now()), random)
    const changeLeader = (topic: string, partition: number) => {
      if (random.chance(0.7))
        clock.setTimer(150 + random.below(800), () => this.#changeLeader(topic, partition))
    }
    changeLeader(fixedTopic.name, producer.name.partition)
    changeLeader(shareGroupStateTopic, 0)
  }

  /** By a planned election, a controlled shutdown or a crash. */
  #changeLeader(topic: string, partition: number): void {
    const cluster = this.#cluster
    const random = this.#random
    const state = cluster.committedMetadata.image.topics.get(topic)?.partitions[partition]
    const node = cluster.nodes.find(({ id }) => id === state?.leader)
    if (state === undefined || node === undefined || cluster.isHealed) return
    const kind = random.pick(['election', 'election', 'election', 'shutdown', 'crash'] as const)
    if (kind === 'shutdown') node.stop()
    else if (kind === 'crash') cluster.kill(node, { isPowerLost: false })
    else {
      const replicas = [...state.replicas.filter((id) => id !== node.id), node.id]
      const partitions = [{ topicId: state.topicId, partition, replicas, candidates: [] }]
      cluster.submit(
        { type: 'reassignPartitions', allowReplicationFactorChange: true, partitions },
        random,
      )
      cluster.clock.setTimer(30, () =>
        cluster.submit(
          { type: 'electLeaders', kind: 'preferred', isManual: true, partitions },
          random,
        ),
      )
    }
  }

  #startTransactions(): void {
    this.#transactionalProducer = new TransactionalProducer(this.#cluster, this.#random.split(), {
      transactionalId: 'jobs',
      transactionVersion: 2,
      transactionTimeoutMs: 700,
      partitions: this.#producers.map(({ name }) => name),
      oracle: this.#transactions,
    })
    this.#transactionalProducer.run().catch((error: unknown) => {
      this.#violation ??= error
    })
  }
}
