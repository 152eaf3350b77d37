/** Creates the group's topic, writes to it, deletes its records and moves its partitions. */
import type { SeededRandom } from '@naru/fakes'
import { configKey } from '@naru/metadata'
import { resourceTypes } from '@naru/model'
import { AlternatingOutages } from '../replication/alternating-outages.ts'
import { LeaderCache } from '../replication/leader-cache.ts'
import { InternalSegments, movePartition } from '../replication/partition-changes.ts'
import { deleteRecords } from '../replication/record-deletion.ts'
import { TransactionHistory } from '../transactions/transaction-history.ts'
import { TransactionalProducer } from '../transactions/transactional-producer.ts'
import { produceJobs } from './share-clients.ts'
import {
  deadLetterTopic,
  groupConfigOf,
  groupId,
  randomWindowConfig,
  topicConfigOf,
} from './share-options.ts'
import type { ShareContext } from './share-session.ts'

export class ShareTopic {
  readonly #context: ShareContext
  readonly #random: SeededRandom
  readonly #producers: readonly LeaderCache[]
  readonly #transactions: TransactionHistory
  readonly #segments: InternalSegments
  readonly #outages: AlternatingOutages | undefined
  #transactionalProducer: TransactionalProducer | undefined
  #violation: unknown

  constructor(context: ShareContext, random: SeededRandom) {
    const { cluster, histories, options } = context
    this.#context = context
    this.#random = random
    this.#producers = histories.map(({ name }) => new LeaderCache(cluster, random, name))
    this.#transactions = new TransactionHistory(cluster)
    this.#segments = new InternalSegments(cluster, random)
    if (options.hasUncleanElections) this.#outages = new AlternatingOutages(cluster, random)
    if (options.cleanup !== 'retention') return
    for (const { name } of histories)
      cluster.expiringLogs.set(`${name.topic}-${name.partition}`, name)
  }

  /** The group's configs come first, so that every broker that knows the topic has them. */
  ensureCreated(): boolean {
    const { cluster, options } = this.#context
    const { topics, configs } = cluster.committedMetadata.image
    const first = (this.#producers[0] as LeaderCache).name
    const jobTopic = { name: first.topic, topicId: first.topicId }
    if (topics.has(jobTopic.name)) return true
    const create = (
      { name, topicId }: { name: string; topicId: string },
      partitions: number,
      config: object,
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
    if (!topics.has(deadLetterTopic.name))
      create(deadLetterTopic, 1, { 'errors.deadletterqueue.group.enable': true })
    else if (configs.has(configKey(resourceTypes.group, groupId)))
      create(jobTopic, options.partitionCount, topicConfigOf(options), this.#outages?.replicas)
    else this.#configureGroup({ ...groupConfigOf(options), ...randomWindowConfig(this.#random) })
    return false
  }

  step(isWarmingUp: boolean): void {
    const { cluster, options } = this.#context
    const random = this.#random
    const producer = random.pick(this.#producers)
    if (random.chance(isWarmingUp ? 0.1 : 0.35)) produceJobs(this.#context, random, producer)
    if (isWarmingUp) return
    if (options.hasTransactions && this.#transactionalProducer?.isClosed !== false)
      this.#startTransactions()
    if (random.chance(0.005)) this.#transactionalProducer?.close()
    if (random.chance(0.01)) this.#configureGroup(randomWindowConfig(random))
    this.#segments.shrink()
    this.#outages?.step()
    if (options.hasUncleanElections) return
    if (random.chance(0.03)) movePartition(cluster, random)
    const mayDelete = cluster.dataOptions.deletesRecords && options.cleanup !== 'compaction'
    if (mayDelete && random.chance(0.01)) deleteRecords(cluster, random, producer.name)
  }

  check(): void {
    if (this.#violation !== undefined) throw this.#violation
  }

  close(): void {
    for (const producer of this.#producers) producer.invalidate()
    this.#transactionalProducer?.close()
    this.#outages?.end()
  }

  #configureGroup(config: object): void {
    const changes = entriesOf(config).map((entry) => ({ ...entry, operation: 'set' }) as const)
    const command = { type: 'alterGroupConfig', group: groupId, changes } as const
    this.#context.cluster.submit({ ...command, validateOnly: false }, this.#random)
  }

  #startTransactions(): void {
    this.#transactionalProducer = new TransactionalProducer(
      this.#context.cluster,
      this.#random.split(),
      {
        transactionalId: 'jobs',
        transactionVersion: 2,
        transactionTimeoutMs: 700,
        partitions: this.#context.histories.map(({ name }) => name),
        history: this.#transactions,
      },
    )
    this.#transactionalProducer.run().catch((error: unknown) => {
      this.#violation ??= error
    })
  }
}

function entriesOf(config: object): { name: string; value: string }[] {
  return Object.entries(config).map(([name, value]) => ({ name, value: String(value) }))
}
