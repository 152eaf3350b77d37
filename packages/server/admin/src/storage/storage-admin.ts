/**
 * Reports and verifies the remote logs of tiered topics. The numbered rules are in
 * docs/internals/TIERED-STORAGE.md.
 */
import { type Clock, type Logger, ObjectStoreError, SharedLimit, TimeSlicer } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type NodeId, type Result } from '@naru/model'
import type { Partitions } from '@naru/replicas'
import type { BrokerOperations } from '@naru/rpc/operations'
import {
  type Backups,
  type Condition,
  conditionOf,
  LeaderRemoteLog,
  type RemoteQuota,
  type Repair,
  type RequestCount,
  remoteLogStatus,
  type SharedUploads,
  type VerificationOptions,
} from '@naru/tiering'
import {
  type DeletedTopicKey,
  type DeletedTopics,
  type DeletionMetadata,
  eraseDeletedTopic,
  listDeletedTopics,
} from './deleted-topics.ts'
import { erasureWarning } from './erasure-warning.ts'
import {
  type PartitionRepairRequest,
  type RepairOptions,
  repairPartition,
  serveRepairs,
} from './repair-partition.ts'
import {
  fetchStorageStatus,
  type StorageStatus,
  storageStatusOperation,
  tieredTopics,
  usesRemoteStorage,
} from './storage-status.ts'
import {
  type ClusterRequests,
  fetchStoreRequests,
  storeRequestsOperation,
  toStoreRequests,
} from './store-requests.ts'
import {
  compactedTopics,
  type PartitionVerification,
  replaceSharedObjectsOperation,
  reportLossesOperation,
  type VerificationSources,
  verifyStore,
} from './verify-store.ts'

/** Bounds the memory and the requests of verifications. */
const maxVerifications = 2

export interface StorageAdminOptions extends VerificationSources {
  readonly metadata: VerificationSources['metadata'] & DeletionMetadata
  readonly operations: Pick<BrokerOperations, 'call' | 'register'>
  readonly partitions: Pick<Partitions, 'all' | 'get'>
  readonly repairs: RepairOptions['repairs']
  readonly logger: Logger
  /** Whether this broker is configured with an object store. */
  readonly hasStore: boolean
  readonly versioning?: Parameters<typeof erasureWarning>[0]
  /** Undefined without a store. */
  readonly backups: Pick<Backups, 'condition' | 'deletionCondition' | 'backupOf'> | undefined
  readonly shared: Pick<SharedUploads, 'replaceLost'>
  readonly traffic: {
    readonly quotas: Readonly<Record<'copy' | 'fetch', RemoteQuota>>
    requests(): readonly RequestCount[]
  }
  readonly clock: Clock
  /** `naru.principal.share.percent` */
  readonly sharePercent?: number | undefined
}

export interface StorageReport extends StorageStatus, ClusterRequests {
  /** The topics that a restore brings back empty, sorted. Empty if a topic is selected. */
  readonly untieredTopics: readonly string[]
}

export class StorageAdmin {
  readonly #options: StorageAdminOptions
  readonly #verifications: SharedLimit

  constructor(options: StorageAdminOptions) {
    this.#options = options
    this.#verifications = new SharedLimit({
      subject: 'storage verifications',
      capacity: maxVerifications,
      sharePercent: options.sharePercent,
    })
    options.operations.register(storageStatusOperation, async ({ topic }) => ({
      store: this.store,
      backups: await this.backups(),
      deletions: this.deletions,
      partitions: topic === null ? [] : await this.ledPartitions(topic),
    }))
    options.operations.register(storeRequestsOperation, async () => ({
      requests: toStoreRequests(options.traffic.requests(), options.traffic.quotas),
    }))
    options.operations.register(replaceSharedObjectsOperation, async ({ corruptKeys }) => ({
      missingKeys: await options.shared.replaceLost(new Set(corruptKeys)).catch(ignoreStoreError),
    }))
    serveRepairs(options)
    options.operations.register(reportLossesOperation, async ({ topic, partition, losses }) => {
      const replica = options.partitions.get(topic, partition)
      const backup = replica && options.backups?.backupOf(replica)
      backup?.reportLosses(losses)
      const remoteLog =
        replica?.remoteLog instanceof LeaderRemoteLog ? replica.remoteLog : undefined
      remoteLog?.losses.addVerified(losses)
      const { failure, manifest } = remoteLog ?? backup ?? {}
      return {
        hasBackup: backup?.hasStarted ?? false,
        localStartOffset: (remoteLog && replica?.leader?.logStartOffset) ?? -1n,
        uploadedEndOffset: manifest?.endOffset ?? -1n,
        divergence: failure?.code === 'DIVERGED' ? failure.message : '',
      }
    })
  }

  get isInUse(): boolean {
    return this.#options.hasStore || usesRemoteStorage(this.#options.metadata.image)
  }

  /** The result of this broker's last check of the store (T1). */
  get store(): Condition {
    const { bucket, hasStore, metadata } = this.#options
    const isNeeded = hasStore || metadata.image.remoteLogIds.size > 0
    return conditionOf(isNeeded ? bucket.failure : undefined)
  }

  /** The state of the backups that this broker writes. */
  async backups(): Promise<Condition> {
    return this.#options.backups?.condition() ?? conditionOf(undefined)
  }

  /** The state of this broker's deletions (T9). */
  get deletions(): Condition {
    return this.#options.backups?.deletionCondition() ?? conditionOf(undefined)
  }

  /** Whether that broker reports that the store fails its requests. */
  async isStoreFailingOn(nodeId: NodeId): Promise<boolean> {
    const { operations } = this.#options
    const report = await operations.call(nodeId, storageStatusOperation, { topic: null })
    const conditions = report ? [report.store, report.backups, report.deletions] : []
    return conditions.some(({ state }) => state === 'unavailable' || state === 'misconfigured')
  }

  /** The tiered partitions that this broker leads. An empty `selected` topic selects all. */
  async ledPartitions(selected = '') {
    const { partitions, bucket, traffic, clock } = this.#options
    const slicer = new TimeSlicer(clock)
    const statuses = []
    for (const replica of this.isInUse ? [...partitions.all()] : []) {
      if (slicer.shouldYield()) await slicer.yield()
      const { topic, topicId, partition, isTiered, isLeading } = replica
      if (!isTiered || !isLeading || (selected !== '' && topic !== selected)) continue
      const status = await remoteLogStatus(replica, bucket, traffic.quotas.copy)
      statuses.push({ topic, topicId, partition, ...status })
    }
    return statuses
  }

  /** Covers the whole cluster. An empty `topic` selects all tiered topics. */
  async status(topic: string): Promise<Result<StorageReport>> {
    if (!this.isInUse && topic === '')
      return {
        partitions: [],
        problems: [],
        requests: [],
        uncountedBrokerIds: [],
        untieredTopics: [],
      }
    const rejection = this.#validate(topic)
    if (rejection !== undefined) return rejection
    const [status, requests] = await Promise.all([
      fetchStorageStatus(this.#options, topic),
      fetchStoreRequests(this.#options),
    ])
    return { ...status, ...requests, untieredTopics: topic === '' ? this.#untieredTopics() : [] }
  }

  /** The failures in the whole cluster. Sends no request unless it uses tiered storage. */
  async problems(): Promise<readonly string[]> {
    return this.isInUse ? (await fetchStorageStatus(this.#options)).problems : []
  }

  /** Yields a result for each partition, or an error that ends the verification. */
  async *verify(
    topic: string,
    { principal, ...options }: VerificationOptions & { readonly principal: string },
  ): AsyncGenerator<Result<PartitionVerification>> {
    if (!this.isInUse && topic === '') return
    const isCompacted = topic !== '' && compactedTopics(this.#options, topic).length > 0
    const rejection = isCompacted ? undefined : this.#validate(topic)
    if (rejection !== undefined) return yield rejection
    using slot = this.#verifications.tryAcquire(principal)
    if (slot === undefined) {
      const message = this.#verifications.explain(principal)
      return yield kafkaErrors.THROTTLING_QUOTA_EXCEEDED.withMessage(message)
    }
    try {
      yield* verifyStore(this.#options, topic, options)
    } catch (error) {
      if (!(error instanceof ObjectStoreError)) throw error
      yield kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(error.message)
    }
  }

  /** Works on any topic. Rule T11 describes the repair of a tiered one. */
  repair(request: PartitionRepairRequest): Promise<Result<Repair>> {
    const { operations, metadata } = this.#options
    return repairPartition(operations, metadata.image, request)
  }

  async listDeleted(topic: string): Promise<Result<DeletedTopics>> {
    const { metadata, versioning, clock } = this.#options
    const deleted = await listDeletedTopics(metadata, topic)
    if (isError(deleted)) return deleted
    const store = topic === '' ? undefined : versioning
    return { ...deleted, erasureWarning: await erasureWarning(store, clock) }
  }

  erase(key: DeletedTopicKey): Promise<KafkaError | undefined> {
    return eraseDeletedTopic(this.#options.metadata, key)
  }

  /** Compacted topics have a backup instead. */
  #untieredTopics(): string[] {
    const { topics, remoteLogIds } = this.#options.metadata.image
    const compacted = new Set(compactedTopics(this.#options, ''))
    return [...topics.values()]
      .filter((topic) => !remoteLogIds.has(topic.topicId) && !compacted.has(topic))
      .map(({ name }) => name)
      .sort()
  }

  #validate(topic: string): KafkaError | undefined {
    const { image } = this.#options.metadata
    if (topic === '' || tieredTopics(image, topic).length > 0) return undefined
    if (!image.topics.has(topic))
      return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(`Topic ${topic} does not exist`)
    const message = `Topic ${topic} is not tiered: remote.storage.enable is false`
    return kafkaErrors.INVALID_REQUEST.withMessage(message)
  }
}

/** The status reports a store that fails, and the broker's next sweep repeats the check. */
function ignoreStoreError(error: unknown): string[] {
  if (!(error instanceof ObjectStoreError)) throw error
  return []
}
