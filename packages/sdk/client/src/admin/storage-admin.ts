import type {
  PartitionStorage as PartitionMessage,
  OffsetRange as RangeMessage,
  StoreRequests as RequestsMessage,
} from '@naru/proto/admin'
import type { Cluster } from '../cluster.ts'
import { closedError } from '../errors.ts'
import { callAnyBroker, collectFromAnyBroker } from '../grpc/grpc-broker.ts'
import type { TopicPartition } from '../partition-views.ts'
import { checkArguments, checkOptions, is } from '../validation.ts'

const service = 'naru.admin.v1.StorageService'

const isOffsetRange = is.shape({ startOffset: is.int64, endOffset: is.int64 })

/** Consecutive offsets of a partition. */
export interface OffsetRange {
  readonly startOffset: bigint
  /** The offset after the last one. */
  readonly endOffset: bigint
}

/** The local and the remote log of a tiered partition. A number is undefined if it is unknown. */
export interface PartitionStorage extends TopicPartition {
  /** -1 if there is none. */
  readonly leader: number
  /** `ok` or `paused` if healthy, and `unknown` without a report from the leader. */
  readonly state: string
  /** Empty if the state is `ok`. */
  readonly reason: string
  /** The size of the leader's log. */
  readonly localBytes: bigint | undefined
  readonly remoteBytes: bigint | undefined
  /** The first offset that clients can read. */
  readonly logStart: bigint | undefined
  readonly localStart: bigint | undefined
  /** The offset after the last uploaded record. */
  readonly uploadedEnd: bigint | undefined
  readonly logEnd: bigint | undefined
  /** The size of the batches that are not uploaded yet. */
  readonly lagBytes: bigint | undefined
  /** An upper bound of the time for which they have waited under this leader. */
  readonly lagMs: number | undefined
}

/** The requests of one kind that the brokers have sent to the store since each of them started. */
export interface StoreRequests {
  /** `GET`, `PUT`, `LIST` or `DELETE`. */
  readonly kind: string
  readonly count: bigint
  readonly failures: bigint
  /** The object content that was read or written. */
  readonly bytes: bigint
  /** The count of 30 days, at the rate of the last one or two days. */
  readonly perMonth: bigint
  /** For how long the copy quota has delayed a PUT, or the fetch quota a read. */
  readonly throttledMs: number
}

/** The state of tiered storage. */
export interface StorageStatus {
  /** Sorted by topic and partition. */
  readonly partitions: readonly PartitionStorage[]
  /** A sentence for each kind of failure. Empty if tiered storage is healthy. */
  readonly problems: readonly string[]
  /** Covers the whole cluster, whichever topic is selected. */
  readonly requests: readonly StoreRequests[]
  /** The brokers that `requests` omits, because they are down. */
  readonly uncountedBrokerIds: readonly number[]
  /**
   * The topics that are neither tiered nor compacted, which a restore from the store brings back
   * empty. Sorted. Empty if a topic is selected, or if the cluster has no store.
   */
  readonly untieredTopics: readonly string[]
}

/**
 * The objects of one remote log or backup, compared with the manifest that lists them. The backup
 * of the metadata has an empty topic, and partition -1.
 */
export interface StorageVerification extends TopicPartition {
  /** The segments that have passed the checks, and the size of their batches. */
  readonly segments: number
  readonly sizeBytes: bigint
  /** Numbers of objects. Records are lost if any is missing or corrupt. */
  readonly missing: number
  readonly corrupt: number
  readonly unreferenced: number
  /** The first 100 objects of each `kind`, which is the name of its count. */
  readonly findings: readonly {
    readonly kind: string
    readonly key: string
    readonly reason: string
  }[]
}

/** What `StorageAdmin.repair` has done, or would do. */
export interface StorageRepair extends TopicPartition {
  /** The number of missing and corrupt objects that are replaced. */
  readonly objectCount: number
  /** Uploaded again from the leader's log. */
  readonly reuploaded: readonly OffsetRange[]
  /** The offsets whose records are given up. */
  readonly skipped: readonly OffsetRange[]
}

/** A deleted tiered topic whose objects the store retains for `naru topic restore`. */
export interface DeletedTopic {
  readonly topic: string
  /** Distinguishes the topics that have had the same name. */
  readonly topicId: string
  readonly partitions: number
  /** In epoch milliseconds. */
  readonly deletedAtMs: number
  /** When the objects are erased, in epoch milliseconds. */
  readonly expiresAtMs: number
  /** Whether an unfinished restore reads the objects, which postpones their expiry. */
  readonly isRestoring: boolean
}

/** The result of `StorageAdmin.listDeleted`. */
export interface DeletedTopics {
  /** In the order of their deletion. */
  readonly topics: readonly DeletedTopic[]
  /**
   * For how long the existing topic of the given name would be retained if it were deleted now. 0
   * if its deletion would be final, or if there is no such topic.
   */
  readonly deleteDelayMs: number
  /** Set if the objects of the given name may outlast their erasure, as in a versioned bucket. */
  readonly erasureWarning?: string
}

/**
 * Inspects tiered storage. Methods cover all tiered topics unless one is given, and reject with
 * UNKNOWN_TOPIC_OR_PARTITION or INVALID_REQUEST if that does not exist or is not tiered. They use
 * gRPC, and reject with NARU_UNSUPPORTED unless a Naru broker with a gRPC listener is reachable.
 * Finding that listener needs DESCRIBE_CONFIGS on the cluster.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const { partitions, problems } = await client.admin.storage.status()
 * console.log(`${partitions.length} tiered partitions`, problems)
 * ```
 */
export class StorageAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Returns the state of each partition, including those whose leader does not respond. */
  async status(topic = ''): Promise<StorageStatus> {
    checkArguments('status', arguments, { topic: is.optional(is.string) })
    const status = await callAnyBroker(this.#cluster, {
      service,
      method: 'GetStorageStatus',
      request: { topic },
      operation: 'get the storage status',
    })
    return {
      partitions: status.partitions.map(toPartitionStorage),
      problems: status.problems,
      requests: status.requests.map(toStoreRequests),
      uncountedBrokerIds: status.uncountedBrokerIds,
      untieredTopics: status.untieredTopics,
    }
  }

  /**
   * Has a broker check that the objects of each manifest exist, with the right size and index. With
   * `deep`, it also downloads all records and compares their checksums. Reports losses to the
   * leaders, and has no time limit. The caller must check the results. Rejects with
   * KAFKA_STORAGE_ERROR if the object store fails. Also covers the backups of the metadata and of
   * compacted topics.
   */
  async verify(
    topic = '',
    options: { readonly deep?: boolean } = {},
  ): Promise<StorageVerification[]> {
    checkArguments('verify', arguments, { topic: is.optional(is.string), options: is.options })
    const { deep = false } = checkOptions('verify', options, { deep: is.boolean })
    const results = await collectFromAnyBroker(this.#cluster, {
      service,
      method: 'VerifyStorage',
      request: { topic, deep },
      operation: 'verify the storage',
    })
    // Closing the client ends the stream without an error.
    if (this.#cluster.closed.aborted) throw closedError('client')
    return results.map((result) => ({ ...result, sizeBytes: BigInt(result.sizeBytes) }))
  }

  /**
   * Gives up the damaged offsets of a partition that no replica has, on any topic. If there are
   * none, replaces the missing and corrupt objects of a tiered partition: intact records are kept,
   * and those that the leader still has are uploaded again. Consumers skip the offsets that are
   * given up, which `skip` must cover: pass the `skipped` of a call with `validateOnly`.
   *
   * Needs DELETE on the topic. Rejects with INVALID_REQUEST if other offsets are lost, if nothing
   * is, or if an unavailable replica may have the records, and with KAFKA_STORAGE_ERROR if a disk
   * or the object store fails. A repair continues after its call has timed out.
   */
  async repair(
    target: TopicPartition,
    options: { readonly skip?: readonly OffsetRange[]; readonly validateOnly?: boolean } = {},
  ): Promise<StorageRepair> {
    checkArguments('repair', arguments, {
      target: is.shape({ topic: is.name, partition: is.integer(0) }),
      options: is.options,
    })
    const { topic, partition } = target
    const rules = { skip: is.arrayOf(isOffsetRange), validateOnly: is.boolean }
    const { skip = [], validateOnly = false } = checkOptions('repair', options, rules)
    const { objectCount, reuploaded, skipped } = await callAnyBroker(this.#cluster, {
      service,
      method: 'RepairStorage',
      request: { topic, partition, skip: skip.map(toRangeMessage), validateOnly },
      operation: `repair partition ${topic}:${partition}`,
    })
    return {
      topic,
      partition,
      objectCount,
      reuploaded: reuploaded.map(toOffsetRange),
      skipped: skipped.map(toOffsetRange),
    }
  }

  /**
   * Returns the deleted topics that can be restored, which may be none. Needs DESCRIBE on `topic`,
   * or on the cluster to list all names. The list of all names may lack the latest changes.
   */
  async listDeleted(topic = ''): Promise<DeletedTopics> {
    checkArguments('listDeleted', arguments, { topic: is.optional(is.string) })
    const response = await callAnyBroker(this.#cluster, {
      service,
      method: 'ListDeletedTopics',
      request: { topic },
      operation: 'list the deleted topics',
    })
    const topics = response.topics.map(({ restoring, ...entry }) => ({
      ...entry,
      deletedAtMs: Number(entry.deletedAtMs),
      expiresAtMs: Number(entry.expiresAtMs),
      isRestoring: restoring,
    }))
    const { deleteDelayMs, erasureWarning } = response
    return {
      topics,
      deleteDelayMs: Number(deleteDelayMs),
      ...(erasureWarning && { erasureWarning }),
    }
  }

  /**
   * Gives up a deleted topic before it expires. The brokers remove its objects in the background.
   * Needs DELETE on the topic. Rejects with UNKNOWN_TOPIC_OR_PARTITION unless `listDeleted` has it,
   * and with INVALID_REQUEST while it is being restored.
   */
  async erase(topic: string, topicId: string): Promise<void> {
    checkArguments('erase', arguments, { topic: is.name, topicId: is.string })
    await callAnyBroker(this.#cluster, {
      service,
      method: 'EraseDeletedTopic',
      request: { topic, topicId },
      operation: `erase topic ${topic}`,
    })
  }

  /**
   * Gives up a lost object store, with its backups, for the one at `url`. Rejects with
   * INVALID_REQUEST unless that is empty and the broker's `naru.remote.storage.url`, and no topic
   * is tiered, and with KAFKA_STORAGE_ERROR if it fails.
   */
  async replace(url: string, options: { readonly validateOnly?: boolean } = {}): Promise<void> {
    checkArguments('replace', arguments, { url: is.string, options: is.options })
    const { validateOnly = false } = checkOptions('replace', options, { validateOnly: is.boolean })
    await callAnyBroker(this.#cluster, {
      service,
      method: 'ReplaceStore',
      request: { url, validateOnly },
      operation: 'replace the object store',
    })
  }
}

export function toOffsetRange({ startOffset, endOffset }: RangeMessage): OffsetRange {
  return { startOffset: BigInt(startOffset), endOffset: BigInt(endOffset) }
}

function toRangeMessage({ startOffset, endOffset }: OffsetRange): RangeMessage {
  return { startOffset: String(startOffset), endOffset: String(endOffset) }
}

function toPartitionStorage(message: PartitionMessage): PartitionStorage {
  const { topic, partition, leaderId: leader = -1, state, reason, lagMs } = message
  const parse = (text: string | undefined) => (text === undefined ? undefined : BigInt(text))
  return {
    topic,
    partition,
    leader,
    state,
    reason,
    localBytes: parse(message.localBytes),
    remoteBytes: parse(message.remoteBytes),
    logStart: parse(message.logStartOffset),
    localStart: parse(message.localStartOffset),
    uploadedEnd: parse(message.uploadedEndOffset),
    logEnd: parse(message.logEndOffset),
    lagBytes: parse(message.lagBytes),
    lagMs: lagMs === undefined ? undefined : Number(lagMs),
  }
}

function toStoreRequests(message: RequestsMessage): StoreRequests {
  return {
    kind: message.kind,
    count: BigInt(message.count),
    failures: BigInt(message.failures),
    bytes: BigInt(message.bytes),
    perMonth: BigInt(message.perMonth),
    throttledMs: Number(message.throttledMs),
  }
}
