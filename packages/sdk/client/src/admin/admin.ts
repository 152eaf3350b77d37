import { zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode } from '../errors.ts'
import { availableOffsetBounds, type OffsetBounds } from '../offsets.ts'
import type { TopicView } from '../topic-view.ts'
import { AclAdmin } from './acl-admin.ts'
import { ClusterAdmin } from './cluster-admin.ts'
import { ConfigAdmin } from './config-admin.ts'
import { deleteRecords, dryRunDeleteRecords } from './delete-records.ts'
import { GroupAdmin } from './group-admin.ts'
import { PartitionAdmin } from './partition-admin.ts'
import { QuotaAdmin } from './quota-admin.ts'
import { TransactionAdmin } from './transaction-admin.ts'
import { UserAdmin } from './user-admin.ts'

export interface TopicConfigEntry {
  readonly name: string
  readonly value: string | null
  /** The level at which the value is configured. */
  readonly source: 'topic' | 'broker' | 'default'
}

/**
 * Administers topics, partitions, groups and the cluster. Calls resolve once the change is applied.
 */
export class Admin {
  readonly #cluster: Cluster
  readonly cluster: ClusterAdmin
  readonly partitions: PartitionAdmin
  readonly groups: GroupAdmin
  readonly configs: ConfigAdmin
  readonly transactions: TransactionAdmin
  readonly acls: AclAdmin
  readonly quotas: QuotaAdmin
  readonly users: UserAdmin

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.cluster = new ClusterAdmin(cluster)
    this.partitions = new PartitionAdmin(cluster)
    this.groups = new GroupAdmin(cluster)
    this.configs = new ConfigAdmin(cluster)
    this.transactions = new TransactionAdmin(cluster)
    this.acls = new AclAdmin(cluster)
    this.quotas = new QuotaAdmin(cluster)
    this.users = new UserAdmin(cluster)
  }

  listTopics(): Promise<TopicView[]> {
    return this.#cluster.topics()
  }

  /** Resolves with undefined if the topic does not exist. */
  findTopic(name: string): Promise<TopicView | undefined> {
    return this.#cluster.find(name)
  }

  /** Waits for a topic that is still being created. Rejects if the topic does not exist. */
  describeTopic(name: string): Promise<TopicView> {
    return this.#cluster.topic(name, { forceRefresh: true })
  }

  /** Omit `partitions` or `replicas`, or pass -1, to use the cluster default. */
  async createTopic(
    name: string,
    options: {
      partitions?: number
      replicas?: number
      /** The replicas of each partition, instead of `partitions` and `replicas`. */
      assignments?: readonly { partition: number; replicas: readonly number[] }[]
      configs?: Readonly<Record<string, string>>
      validateOnly?: boolean
    } = {},
  ): Promise<{ partitions: number; replicas: number }> {
    const configs = Object.entries(options.configs ?? {}).map(([key, value]) => {
      return { name: key, value }
    })
    const response = await this.#cluster.sendToAnyBroker(apis.createTopics, {
      topics: [
        {
          name,
          numPartitions: options.partitions ?? -1,
          replicationFactor: options.replicas ?? -1,
          assignments: (options.assignments ?? []).map(({ partition, replicas }) => ({
            partitionIndex: partition,
            brokerIds: [...replicas],
          })),
          configs,
        },
      ],
      timeoutMs: this.#cluster.brokerTimeoutMs,
      validateOnly: options.validateOnly ?? false,
    })
    const created = response.topics[0]
    checkErrorCode(created?.errorCode ?? -1, `create topic ${name}`, {
      message: created?.errorMessage,
    })
    return { partitions: created?.numPartitions ?? -1, replicas: created?.replicationFactor ?? -1 }
  }

  async deleteTopic(name: string): Promise<void> {
    const response = await this.#cluster.sendToAnyBroker(apis.deleteTopics, {
      topics: [{ name, topicId: zeroTopicId }],
      topicNames: [name],
      timeoutMs: this.#cluster.brokerTimeoutMs,
    })
    const deleted = response.responses[0]
    checkErrorCode(deleted?.errorCode ?? -1, `delete topic ${name}`, {
      message: deleted?.errorMessage,
    })
  }

  /** Increases the partition count of a topic to `partitions`. */
  async createPartitions(
    name: string,
    partitions: number,
    { validateOnly = false } = {},
  ): Promise<void> {
    const response = await this.#cluster.sendToAnyBroker(apis.createPartitions, {
      topics: [{ name, count: partitions, assignments: null }],
      timeoutMs: this.#cluster.brokerTimeoutMs,
      validateOnly,
    })
    const result = response.results[0]
    checkErrorCode(result?.errorCode ?? -1, `add partitions to topic ${name}`, {
      message: result?.errorMessage,
    })
  }

  /** Deletes the records before the given offsets. See {@link deleteRecords}. */
  async deleteRecords(
    name: string,
    offsets: ReadonlyMap<number, bigint>,
    { validateOnly = false } = {},
  ): Promise<Map<number, bigint>> {
    if (!validateOnly) return deleteRecords(this.#cluster, name, offsets)
    const configs = await this.describeTopicConfigs(name)
    const policy = configs.find((config) => config.name === 'cleanup.policy')?.value ?? ''
    return dryRunDeleteRecords(this.#cluster, { topic: name, policy }, offsets)
  }

  async describeTopicConfigs(topic: string): Promise<TopicConfigEntry[]> {
    const configs = await this.configs.describe({ kind: 'topic', name: topic })
    return configs.map(({ name, value, source }) => {
      const isTopicOrDefault = source === 'topic' || source === 'default'
      return { name, value, source: isTopicOrDefault ? source : 'broker' }
    })
  }

  /** An undefined value resets a config to its default. */
  alterTopicConfigs(
    topic: string,
    changes: Readonly<Record<string, string | undefined>>,
    options: { readonly validateOnly?: boolean } = {},
  ): Promise<void> {
    return this.configs.alter({ kind: 'topic', name: topic }, changes, options)
  }

  /**
   * Returns the start and end offset of each online partition. Rejects if a leader is unreachable.
   */
  async offsets(topic: TopicView): Promise<ReadonlyMap<number, OffsetBounds>> {
    const { bounds, leaderError } = await this.#availableOffsets(topic)
    if (leaderError !== undefined) throw leaderError
    return bounds
  }

  /** Like `offsets`, but omits partitions whose leader is unreachable. */
  async availableOffsets(topic: TopicView): Promise<ReadonlyMap<number, OffsetBounds>> {
    return (await this.#availableOffsets(topic)).bounds
  }

  #availableOffsets({ name, partitions }: TopicView) {
    const partitionIds = partitions.map(({ partition }) => partition)
    return availableOffsetBounds(this.#cluster, { topic: name, partitions: partitionIds })
  }
}
