/**
 * What tiered storage needs from its broker. The numbered rules are those of
 * docs/internals/TIERED-STORAGE.md.
 */
import type { Clock, ClusterTime, Logger, ObjectStore, ObjectStoreError, Random } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { MetadataImage, StartOffsetUpdate } from '@naru/metadata'
import type { KafkaError, NodeId, TopicConfigName, TopicId } from '@naru/model'
import type { Manifest } from '@naru/remote-log'

/** The object store of this cluster. */
export interface Bucket {
  readonly store: ObjectStore
  /** Why the last check of the store failed. Undefined if it succeeded. */
  readonly failure?: ObjectStoreError | undefined
  /**
   * Rule T1: resolves with this cluster's owner epoch, once the store is known to be ours and to
   * honor conditional writes. Rejects with ObjectStoreError until then, while the cluster is held,
   * and after another history has taken over. Nothing may be written before it resolves.
   */
  ownerEpoch(): Promise<number>
  /** Repeats the check now, and rejects with ObjectStoreError if it fails. */
  verify(): Promise<void>
  /**
   * Reports that the store has writes which the cluster lacks, if `isProven` confirms that with the
   * latest metadata. The cluster then starts a new history, and is held: it serves no records until
   * a restore is decided. Does nothing while no controller responds.
   */
  reportAhead(isProven: (image: MetadataImage) => boolean): Promise<void>
}

/** The static configs of tiered storage. */
export interface TieringSettings {
  /** The size at which a segment is uploaded. It exceeds this by at most one chunk. */
  readonly segmentBytes: number
  /** The size of a chunk, the part of a segment that one checksum covers. A batch is not split. */
  readonly chunkBytes: number
  /** The number of segments in a page. */
  readonly pageSize: number
  /** The memory for remote reads, including the downloads in progress. */
  readonly cacheBytes: number
  /** How often a leader looks for work. */
  readonly taskIntervalMs: number
  /** How often a broker lists the objects of its partitions, to find garbage and losses. */
  readonly sweepIntervalMs: number
  /** The upload intervals after which a quiet partition gets a segment. Default: 720. */
  readonly uploadsPerSegment?: number
  /** The fewest partitions in a shared object. If fewer upload, each gets a segment. Default: 2. */
  readonly minRunsPerObject?: number
  /** The fewest segments that are merged. Default: 8. */
  readonly mergeFanIn?: number
}

/** What backups, restores and deletions need from their broker. */
export interface ClusterPorts {
  readonly nodeId: NodeId
  readonly bucket: Bucket
  readonly metadata: Pick<
    MetadataRuntime,
    'image' | 'lastIndex' | 'isCurrent' | 'submit' | 'dryRun'
  > & {
    readonly membership: Pick<MetadataRuntime['membership'], 'brokerEpoch'>
  }
  /** Resolves with undefined if the partition has no leader, or that does not respond. */
  readonly compareLog: (
    key: Pick<ManifestKey, 'topicId' | 'partition'>,
    manifest: Manifest,
  ) => Promise<LogComparison | undefined>
  /** This broker's default for a topic config. */
  readonly topicDefault: (name: TopicConfigName) => string
  /** Whether this broker enforces ACLs. */
  readonly hasAuthorizer: boolean
  /** Whether nobody has set a default for `retention.ms` on this broker. */
  readonly hasBuiltInRetention: () => boolean
  readonly clusterTime: Pick<ClusterTime, 'expiryTimeMs'>
  readonly settings: Omit<TieringSettings, 'pageSize' | 'cacheBytes'>
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** Aborts when the broker stops. */
  readonly signal: AbortSignal
}

/** A restore works on a store that its cluster does not own yet. */
export interface RestorePorts extends Omit<ClusterPorts, 'bucket'> {
  readonly store: ObjectStore
}

/** A leader's log, in relation to a manifest. */
export interface LogComparison {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** Whether the manifest has records, or the outcome of a transaction, that the log lacks. */
  readonly isBehind: boolean
  /** Below this offset, the two are known to have the same records. */
  readonly sharedEndOffset: bigint
  /** The first offset of an open transaction, or else the end offset. */
  readonly stableEndOffset: bigint
  /** Whether the retention on the disks has expired the records that the manifest has deleted. */
  readonly isPrefixExpired: boolean
}

export interface ManifestKey {
  readonly remoteLogId: string
  readonly topicId: TopicId
  readonly partition: number
}

/**
 * Tells a leader whether it still leads, before it deletes records. The store cannot tell it,
 * because a successor leaves the manifest unchanged until it has something to write (rule T2).
 */
export interface Leadership {
  /** False if this broker may have been replaced without learning of it. */
  hasValidLease(): boolean
  /** Resolves with true once this broker has applied every election that precedes the call. */
  isCurrent(): Promise<boolean>
}

/**
 * Records in the metadata which partitions have a manifest. Otherwise a partition whose objects are
 * all lost would look like a new one.
 */
export interface ManifestRegistry {
  has(key: ManifestKey): boolean
  /** Resolves when the attempt has ended, even if it failed. */
  add(key: ManifestKey): Promise<unknown>
}

/** The log start offsets that leaders could not write to their manifests (rule T4). */
export interface StartOffsetRegistry {
  /** 0 if there is none. */
  get(key: ManifestKey): bigint
  /** Resolves once `get` reflects the update, unless that is a deposed leader's. */
  update(update: StartOffsetUpdate): Promise<KafkaError | undefined>
}
