/** Admin descriptions of the quorum, brokers and features. */
import {
  type BrokerDemotion,
  type ImpairedVoter,
  type KafkaError,
  kafkaErrorByCode,
  type TopicPartition,
  zeroTopicId,
} from '@naru/model'
import type { apis, ResponseOf } from '@naru/protocol'

/** A registered broker, with its advertised address. */
export interface BrokerView {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** The machine that the broker shares with others (`naru.host.id`). Null from Apache Kafka. */
  readonly hostId: string | null
  /** The number of the broker on its host (`naru.shard.id`). 0 if `hostId` is null. */
  readonly shardId: number
  /** Brokers before Kafka 4.0 do not list fenced brokers. */
  readonly isFenced: boolean
  /** Absent unless the broker, or one of its directories, is demoted. Only Naru demotes. */
  readonly demotions?: readonly BrokerDemotion[]
}

/** The identity and the brokers of a cluster. */
export interface ClusterView {
  readonly clusterId: string
  /**
   * The active controller, or -1. A dedicated one is not among `brokers`. Apache Kafka reports an
   * arbitrary broker instead.
   */
  readonly controller: number
  readonly brokers: readonly BrokerView[]
  /** Set if a Naru cluster has an object store or a tiered topic. */
  readonly usesTieredStorage?: true
  /** Set while a Naru cluster serves no records, until it has taken its object store over. */
  readonly isHeld?: true
  /**
   * Describes the full or hung disks and the broken links for which no broker is demoted, as when
   * all disks are full, and the coordinators and checkpoints that have failed. Absent if there are
   * none, or without the option `symptoms`.
   */
  readonly symptoms?: readonly string[]
  /**
   * Describes the queues whose unfinished jobs keep a topic beyond its `retention.ms`, up to 20 per
   * broker. Absent if there are none, or without the option `symptoms`.
   */
  readonly retentionWarnings?: readonly string[]
  /**
   * Describes the brokers that slow producers down so that a follower can catch up. Absent if there
   * are none, or without the option `symptoms`.
   */
  readonly pacingWarnings?: readonly string[]
}

/** The progress of a voter or an observer, as the quorum leader knows it. */
export interface QuorumReplica {
  readonly nodeId: number
  /** Undefined from brokers before Kafka 3.9. */
  readonly directoryId: string | undefined
  /** Log end offset. This field and the timestamps are undefined if unknown to the leader. */
  readonly logEnd: bigint | undefined
  /** Epoch milliseconds on the leader's clock. */
  readonly lastContactMs: number | undefined
  readonly caughtUpMs: number | undefined
}

/** The state of the metadata quorum. */
export interface QuorumView {
  readonly leader: number
  readonly leaderEpoch: number
  readonly highWatermark: bigint
  readonly voters: readonly QuorumReplica[]
  readonly observers: readonly QuorumReplica[]
  /** The nodes that should have a vote but cannot use it. Always empty from Apache Kafka. */
  readonly impairedVoters: readonly ImpairedVoter[]
  /**
   * The nodes whose `process.roles` is only `broker` or only `controller`, running or not. Always
   * empty from Apache Kafka.
   */
  readonly soleRoles: readonly { readonly nodeId: number; readonly role: string }[]
  readonly nodes: readonly { readonly nodeId: number; readonly endpoints: readonly Endpoint[] }[]
}

/** The address of a named listener. */
export interface Endpoint {
  readonly listener: string
  readonly host: string
  readonly port: number
}

/** The finalized and supported levels of a feature (KIP-584). */
export interface FeatureView {
  readonly feature: string
  /** Undefined if the feature is not finalized. */
  readonly level: number | undefined
  /** The levels that the responding broker supports. */
  readonly supported: { readonly min: number; readonly max: number } | undefined
}

/** A log directory of a broker, with the replicas that it holds. */
export interface LogDirectoryView {
  /** Path on the broker's host. */
  readonly path: string
  /** Undefined while the directory is online. */
  readonly failure: KafkaError | undefined
  /** Total size of the partitions in the directory. */
  readonly sizeBytes: bigint
  readonly replicas: readonly (TopicPartition & { readonly sizeBytes: bigint })[]
  /** Copies of replicas that are moving here from another directory of the broker (KIP-113). */
  readonly futureReplicas: readonly (TopicPartition & {
    readonly sizeBytes: bigint
    /** The offsets that remain to be copied. */
    readonly offsetLag: bigint
  })[]
  /** Whether the directory receives no new replicas (KIP-1066). False before Kafka 4.3. */
  readonly isCordoned: boolean
  /** Volume size. Like `usableBytes`, undefined for an offline directory or before Kafka 3.3. */
  readonly totalBytes: bigint | undefined
  readonly usableBytes: bigint | undefined
}

type QuorumResponse = ResponseOf<typeof apis.describeQuorum>
type QuorumPartition = QuorumResponse['topics'][number]['partitions'][number]

export function quorumViewOf(
  partition: QuorumPartition,
  nodes: QuorumResponse['nodes'],
): QuorumView {
  return {
    leader: partition.leaderId,
    leaderEpoch: partition.leaderEpoch,
    highWatermark: partition.highWatermark,
    voters: partition.currentVoters.map(replicaOf),
    observers: partition.observers.map(replicaOf),
    impairedVoters: partition.impairedVoters,
    soleRoles: partition.soleRoles,
    nodes: nodes.map(({ nodeId, listeners }) => ({
      nodeId,
      endpoints: listeners.map(({ name, host, port }) => ({ listener: name, host, port })),
    })),
  }
}

function replicaOf(replica: QuorumPartition['currentVoters'][number]): QuorumReplica {
  const { replicaId, replicaDirectoryId, logEndOffset } = replica
  const time = (ms: bigint) => (ms < 0n ? undefined : Number(ms))
  return {
    nodeId: replicaId,
    directoryId: replicaDirectoryId === zeroTopicId ? undefined : replicaDirectoryId,
    logEnd: logEndOffset < 0n ? undefined : logEndOffset,
    lastContactMs: time(replica.lastFetchTimestamp),
    caughtUpMs: time(replica.lastCaughtUpTimestamp),
  }
}

/** Returns the features sorted by name. */
export function featureViewsOf(response: ResponseOf<typeof apis.apiVersions>): FeatureView[] {
  const views = new Map<string, FeatureView>()
  for (const { name, minVersion: min, maxVersion: max } of response.supportedFeatures) {
    views.set(name, { feature: name, level: undefined, supported: { min, max } })
  }
  for (const { name, maxVersionLevel: level } of response.finalizedFeatures) {
    views.set(name, { feature: name, supported: views.get(name)?.supported, level })
  }
  return [...views.values()].sort((a, b) => (a.feature < b.feature ? -1 : 1))
}

export function logDirectoryViewOf(
  directory: ResponseOf<typeof apis.describeLogDirs>['results'][number],
): LogDirectoryView {
  const { errorCode, logDir, topics, totalBytes, usableBytes, isCordoned } = directory
  const optionalSize = (bytes: bigint) => (bytes < 0n ? undefined : bytes)
  const select = (isFuture: boolean) =>
    topics.flatMap(({ name: topic, partitions }) =>
      partitions
        .filter(({ isFutureKey }) => isFutureKey === isFuture)
        .map(({ partitionIndex: partition, partitionSize: sizeBytes, offsetLag }) => {
          return { topic, partition, sizeBytes, offsetLag }
        }),
    )
  const replicas = select(false).map(({ offsetLag: _, ...replica }) => replica)
  return {
    path: logDir,
    failure: errorCode === 0 ? undefined : kafkaErrorByCode(errorCode),
    sizeBytes: replicas.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0n),
    replicas,
    futureReplicas: select(true),
    isCordoned,
    totalBytes: optionalSize(totalBytes),
    usableBytes: optionalSize(usableBytes),
  }
}
