import { zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import type { ClientPort } from '../dead-letters/client-port.ts'
import { checkErrorCode } from '../errors.ts'
import { availableOffsetBounds, type KnownOffsets, type OffsetBounds } from '../offsets.ts'
import type { TopicPartition } from '../partition-views.ts'
import { isTopicView, type TopicView } from '../topic-view.ts'
import { checkArguments, checkOptions, checkValue, is } from '../validation.ts'
import { AclAdmin } from './acl-admin.ts'
import { awaitPartitions } from './added-partitions.ts'
import { ClusterAdmin } from './cluster-admin.ts'
import { ConfigAdmin } from './config-admin.ts'
import { type CreateTopicOptions, createTopic, type TopicSize } from './create-topic.ts'
import { deleteRecords, dryRunDeleteRecords } from './delete-records.ts'
import { availableOffsetsAt, type EndOffset } from './end-offsets.ts'
import { GroupAdmin } from './group-admin.ts'
import { LogDirectoryAdmin } from './log-directory-admin.ts'
import { PartitionAdmin } from './partition-admin.ts'
import { QueueAdmin } from './queue-admin.ts'
import { QuotaAdmin } from './quota-admin.ts'
import {
  applyRecordDeletion,
  isRecordDeletion,
  planRecordDeletion,
  type RecordDeletion,
  type RecordDeletionRequest,
} from './record-deletion.ts'
import { StorageAdmin } from './storage-admin.ts'
import { TransactionAdmin } from './transaction-admin.ts'
import { UserAdmin } from './user-admin.ts'

/** A config of a topic. Its value is null if it is unset or sensitive. */
export interface TopicConfigEntry {
  readonly name: string
  readonly value: string | null
  /** The level at which the value is configured. */
  readonly source: 'topic' | 'broker' | 'default'
}

/**
 * Administers topics, partitions, groups and the cluster. Calls resolve once the change is applied.
 * A broker's rejection is a NARU_BROKER error, whose `kafka` is the error that the method names. If
 * a change fails with the `outcome` `unknown`, it may still have been applied. With `validateOnly`,
 * a request is checked and nothing is changed.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.admin.createTopic('orders', { partitions: 6, replicas: 3 })
 * for (const { name, partitions } of await client.admin.listTopics()) {
 *   console.log(name, partitions.length)
 * }
 * ```
 */
export class Admin {
  readonly #cluster: Cluster
  /** Brokers, the metadata quorum, feature levels and cluster events. */
  readonly cluster: ClusterAdmin
  /** Leader elections and reassignments. */
  readonly partitions: PartitionAdmin
  /** Moves between the log directories of a broker. */
  readonly logDirectories: LogDirectoryAdmin
  /** The state of tiered storage. */
  readonly storage: StorageAdmin
  /** Consumer groups, their offsets and their lag. */
  readonly groups: GroupAdmin
  /** Share groups, their start offsets, their backlog and their failed jobs. */
  readonly queues: QueueAdmin
  /** Topic, broker and group configs. */
  readonly configs: ConfigAdmin
  /** Transactions and the producers of partitions. */
  readonly transactions: TransactionAdmin
  /** Access control lists. */
  readonly acls: AclAdmin
  /** Quotas of users and client ids. */
  readonly quotas: QuotaAdmin
  /** SCRAM credentials. */
  readonly users: UserAdmin

  /** @internal */
  constructor(cluster: Cluster, client: ClientPort) {
    this.#cluster = cluster
    this.cluster = new ClusterAdmin(cluster)
    this.partitions = new PartitionAdmin(cluster)
    this.logDirectories = new LogDirectoryAdmin(cluster)
    this.storage = new StorageAdmin(cluster)
    this.groups = new GroupAdmin(cluster)
    this.queues = new QueueAdmin(cluster, client)
    this.configs = new ConfigAdmin(cluster)
    this.transactions = new TransactionAdmin(cluster)
    this.acls = new AclAdmin(cluster)
    this.quotas = new QuotaAdmin(cluster)
    this.users = new UserAdmin(cluster)
  }

  /** Lists the topics that this client may describe, including internal ones, sorted by name. */
  async listTopics(): Promise<TopicView[]> {
    checkArguments('listTopics', arguments)
    return this.#cluster.topics()
  }

  /**
   * Fetches the metadata of a topic. Resolves with undefined, without waiting, if it is missing.
   */
  async findTopic(name: string): Promise<TopicView | undefined> {
    checkArguments('findTopic', arguments, { name: is.string })
    return this.#cluster.find(name)
  }

  /**
   * Fetches the metadata of a topic, and waits for one that is still being created. Rejects with
   * UNKNOWN_TOPIC_OR_PARTITION if the topic is still missing after `unknownTopicTimeoutMs`.
   */
  async describeTopic(name: string): Promise<TopicView> {
    checkArguments('describeTopic', arguments, { name: is.string })
    return this.#cluster.topic(name, { forceRefresh: true })
  }

  /**
   * Creates a topic, and resolves with its partition count and replication factor. Omit
   * `partitions` or `replicas`, or pass -1, to use the cluster default. Waits for a new cluster's
   * brokers to register. Rejects with TOPIC_ALREADY_EXISTS if the name is taken, and with
   * INVALID_REPLICATION_FACTOR if the cluster has too few brokers.
   */
  async createTopic(name: string, options: CreateTopicOptions = {}): Promise<TopicSize> {
    checkArguments('createTopic', arguments, { name: is.string, options: is.options })
    return createTopic(this.#cluster, name, options)
  }

  /**
   * Deletes a topic and its records. Rejects with UNKNOWN_TOPIC_OR_PARTITION if it is missing, and
   * with POLICY_VIOLATION if it has `naru.protected=true`. The uploaded records of a tiered topic
   * stay for a day by default: see `storage.listDeleted`.
   */
  async deleteTopic(name: string): Promise<void> {
    checkArguments('deleteTopic', arguments, { name: is.string })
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

  /**
   * Increases the partition count of a topic to `partitions`, which changes the partition of most
   * keys. Records are not moved. Resolves once the metadata shows the new partitions. Rejects with
   * INVALID_PARTITIONS unless the count increases.
   */
  async createPartitions(
    name: string,
    partitions: number,
    options: { readonly validateOnly?: boolean } = {},
  ): Promise<void> {
    checkArguments('createPartitions', arguments, {
      name: is.string,
      partitions: is.int32,
      options: is.options,
    })
    const { validateOnly = false } = checkOptions('createPartitions', options, {
      validateOnly: is.boolean,
    })
    const response = await this.#cluster.sendToAnyBroker(apis.createPartitions, {
      topics: [{ name, count: partitions, assignments: null }],
      timeoutMs: this.#cluster.brokerTimeoutMs,
      validateOnly,
    })
    const result = response.results[0]
    checkErrorCode(result?.errorCode ?? -1, `add partitions to topic ${name}`, {
      message: result?.errorMessage,
    })
    if (!validateOnly) await awaitPartitions(this.#cluster, name, partitions)
  }

  /**
   * Deletes the records before an offset in each given partition; -1n stands for the high
   * watermark. Resolves with the new log start offsets by partition. Not atomic across partitions.
   * Rejects with OFFSET_OUT_OF_RANGE for an offset above the high watermark, and with
   * POLICY_VIOLATION if the topic is protected or its `cleanup.policy` is `compact`. Without
   * `force`, it also does if a queue has not finished one of the records.
   */
  async deleteRecords(
    name: string,
    offsets: ReadonlyMap<number, bigint>,
    options: { readonly validateOnly?: boolean; readonly force?: boolean } = {},
  ): Promise<Map<number, bigint>> {
    checkArguments('deleteRecords', arguments, {
      name: is.string,
      offsets: is.withMethods('get', 'keys'),
      options: is.options,
    })
    const { validateOnly = false, force } = checkOptions('deleteRecords', options, {
      force: is.boolean,
      validateOnly: is.boolean,
    })
    // A missing offset must not stand for the high watermark.
    for (const [partition, offset] of offsets) {
      checkValue('partition', partition, is.int32)
      checkValue('offset', offset, is.int64)
    }
    if (!validateOnly) return deleteRecords(this.#cluster, name, offsets, { force })
    return dryRunDeleteRecords(this.#cluster, name, offsets, { force })
  }

  /**
   * Resolves a position to the offsets that `applyRecordDeletion` would delete, clamped to each
   * log. Changes nothing. Rejects with POLICY_VIOLATION where `deleteRecords` would, with
   * NARU_INVALID if an offset is beyond the end of every selected partition, and if one of those
   * has no leader for `retryTimeoutMs`.
   */
  async planRecordDeletion(name: string, request: RecordDeletionRequest): Promise<RecordDeletion> {
    checkArguments('planRecordDeletion', arguments, { name: is.string, request: is.object })
    return planRecordDeletion(this.#cluster, name, request)
  }

  /**
   * Deletes the planned offsets, and no record that was written since. Not atomic across
   * partitions, but safe to repeat. Rejects with NARU_INVALID if the topic has been replaced by
   * another of the same name.
   */
  async applyRecordDeletion(plan: RecordDeletion): Promise<void> {
    checkArguments('applyRecordDeletion', arguments, { plan: isRecordDeletion })
    return applyRecordDeletion(this.#cluster, plan)
  }

  /**
   * Returns all configs of a topic, including defaults. Rejects with UNKNOWN_TOPIC_OR_PARTITION if
   * the topic is missing. `configs.describe` has more details.
   */
  async describeTopicConfigs(topic: string): Promise<TopicConfigEntry[]> {
    checkArguments('describeTopicConfigs', arguments, { topic: is.string })
    const configs = await this.configs.describe({ kind: 'topic', name: topic })
    return configs.map(({ name, value, source }) => {
      const isTopicOrDefault = source === 'topic' || source === 'default'
      return { name, value, source: isTopicOrDefault ? source : 'broker' }
    })
  }

  /**
   * Changes the given configs of a topic, where undefined resets one. If a change is invalid, the
   * call rejects and none is applied.
   */
  async alterTopicConfigs(
    topic: string,
    changes: Readonly<Record<string, string | undefined>>,
    options: { readonly validateOnly?: boolean } = {},
  ): Promise<void> {
    checkArguments('alterTopicConfigs', arguments, {
      topic: is.string,
      changes: is.object,
      options: is.options,
    })
    return this.configs.alter({ kind: 'topic', name: topic }, changes, options)
  }

  /**
   * Returns the start offset and the exclusive end offset of each partition that has a leader,
   * keyed by partition. Rejects if a leader is unreachable for `retryTimeoutMs`.
   */
  async offsets(topic: TopicView): Promise<ReadonlyMap<number, OffsetBounds>> {
    checkArguments('offsets', arguments, { topic: isTopicView })
    const { bounds, leaderError } = await this.#availableOffsets(topic, { requiresStart: true })
    if (leaderError !== undefined) throw leaderError
    return bounds as Map<number, OffsetBounds>
  }

  /** Like `offsets`, but does not wait for a start offset that only an unreachable store has. */
  async knownOffsets(topic: TopicView): Promise<ReadonlyMap<number, KnownOffsets>> {
    checkArguments('knownOffsets', arguments, { topic: isTopicView })
    const { bounds, leaderError } = await this.#availableOffsets(topic)
    if (leaderError !== undefined) throw leaderError
    return bounds
  }

  /** Like `knownOffsets`, but omits partitions whose leader is unreachable. */
  async availableOffsets(topic: TopicView): Promise<ReadonlyMap<number, KnownOffsets>> {
    checkArguments('availableOffsets', arguments, { topic: isTopicView })
    return (await this.#availableOffsets(topic)).bounds
  }

  /**
   * Returns the high watermarks of the given partitions, in no particular order, with one request
   * per leader and no retry. Omits a partition whose leader is unreachable or returns an error.
   */
  async availableEndOffsets(topics: readonly TopicView[]): Promise<EndOffset[]> {
    checkArguments('availableEndOffsets', arguments, { topics: is.arrayOf(isTopicView) })
    const offsets = await availableOffsetsAt(this.#cluster, topics, 'end')
    return offsets.map(({ offset: end, ...partition }) => ({ ...partition, end }))
  }

  /** Like `availableEndOffsets`, for the log start offsets. */
  async availableStartOffsets(
    topics: readonly TopicView[],
  ): Promise<(TopicPartition & { readonly start: bigint })[]> {
    checkArguments('availableStartOffsets', arguments, { topics: is.arrayOf(isTopicView) })
    const offsets = await availableOffsetsAt(this.#cluster, topics, 'start')
    return offsets.map(({ offset: start, ...partition }) => ({ ...partition, start }))
  }

  #availableOffsets({ name, partitions }: TopicView, options = { requiresStart: false }) {
    const partitionIds = partitions.map(({ partition }) => partition)
    return availableOffsetBounds(this.#cluster, { topic: name, partitions: partitionIds }, options)
  }
}
