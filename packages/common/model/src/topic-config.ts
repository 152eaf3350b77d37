/** A topic config of Kafka 4.4 or Naru. The broker's value of `synonym`, if set, is its default. */
import {
  type ConfigKey,
  listOf,
  nearestName,
  type ValidatedValue,
  validateConfigValue,
} from './config-key.ts'
import { maxBatchBytes } from './limits.ts'
import { type MirrorState, mirrorKeys, mirrorStateConfig } from './mirror.ts'
import {
  parseSchemaValidation,
  type SchemaValidationConfig,
  schemaValidationKeys,
} from './schema-validation.ts'
import { parseThrottledReplicas, type ThrottledReplicas } from './throttled-replicas.ts'
import { parseTiering, type TieringConfig, tieredStorageKeys } from './tiered-storage-keys.ts'
import { protectedConfig, protectedKey } from './topic-protection.ts'

interface Definition extends ConfigKey {
  /** The broker key that supplies the default; empty if there is none. */
  readonly synonym: string
  /** The synonym has no default and falls back to another key, such as `log.retention.hours`. */
  readonly isSynonymUnset?: true
}

const maxLong = '9223372036854775807'
const gzipLevels = ['-1', '1', '2', '3', '4', '5', '6', '7', '8', '9']
const replicaListFormat = {
  pattern: /^(\*|(\d+:\d+)?(\s*,\s*(\d+:\d+)?)*)$/,
  description: 'partition:broker pairs like 0:1,1:2, or *',
}

const keys = [
  {
    name: 'cleanup.policy',
    type: 'list',
    default: 'delete',
    synonym: 'log.cleanup.policy',
    oneOf: ['delete', 'compact'],
    effect: 'supported',
    documentation:
      'Cleanup policy: `delete` removes segments past retention, `compact` retains the latest record per key. An empty list retains everything.',
  },
  {
    name: 'compression.gzip.level',
    type: 'int',
    default: '-1',
    synonym: 'compression.gzip.level',
    oneOf: gzipLevels,
    effect: 'accepted',
    documentation: 'Performance tuning only: the broker compresses with a fixed gzip level.',
  },
  {
    name: 'compression.lz4.level',
    type: 'int',
    default: '9',
    synonym: 'compression.lz4.level',
    min: 1,
    max: 17,
    effect: 'accepted',
    documentation: 'Performance tuning only: the broker compresses with a fixed lz4 level.',
  },
  {
    name: 'compression.type',
    type: 'string',
    default: 'producer',
    synonym: 'compression.type',
    oneOf: ['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'],
    effect: 'supported',
    documentation: 'Compression codec of stored batches; `producer` retains the original codec.',
  },
  {
    name: 'compression.zstd.level',
    type: 'int',
    default: '3',
    synonym: 'compression.zstd.level',
    min: -131_072,
    max: 22,
    effect: 'accepted',
    documentation: 'Performance tuning only: the broker compresses with a fixed zstd level.',
  },
  ...schemaValidationKeys,
  {
    name: 'delete.retention.ms',
    type: 'long',
    default: '86400000',
    synonym: 'log.cleaner.delete.retention.ms',
    min: 0,
    effect: 'supported',
    documentation:
      'Retention time of tombstones, counted from the first compaction that processes them. They are kept for longer while a replica is out of sync.',
  },
  {
    name: 'errors.deadletterqueue.group.enable',
    type: 'boolean',
    default: 'false',
    synonym: '',
    effect: 'supported',
    documentation: 'Whether share groups may write their dead letters to this topic (KIP-1191).',
  },
  {
    name: 'file.delete.delay.ms',
    type: 'long',
    default: '60000',
    synonym: 'log.segment.delete.delay.ms',
    min: 0,
    effect: 'supported',
    documentation:
      'Delay before the files of a deleted segment are removed, so that in-flight reads can finish.',
  },
  {
    name: 'flush.messages',
    type: 'long',
    default: maxLong,
    synonym: 'log.flush.interval.messages',
    min: 1,
    effect: 'supported',
    documentation:
      'Maximum number of unflushed records. With any limit, every write is flushed regardless of `naru.flush`.',
  },
  {
    name: 'flush.ms',
    type: 'long',
    default: maxLong,
    synonym: 'log.flush.interval.ms',
    isSynonymUnset: true,
    min: 0,
    effect: 'supported',
    documentation:
      'Maximum time before a record is flushed, regardless of `naru.flush`. Below 1 s every write is flushed; any other limit flushes at least as often as `async`.',
  },
  {
    name: 'follower.replication.throttled.replicas',
    type: 'list',
    default: '',
    synonym: '',
    format: replicaListFormat,
    effect: 'supported',
    documentation:
      'Replicas throttled on the follower side by `follower.replication.throttled.rate`, as partition:broker pairs or `*`.',
  },
  {
    name: 'index.interval.bytes',
    type: 'int',
    default: '4096',
    synonym: 'log.index.interval.bytes',
    min: 0,
    effect: 'supported',
    documentation: 'Bytes of records between index entries.',
  },
  {
    name: 'leader.replication.throttled.replicas',
    type: 'list',
    default: '',
    synonym: '',
    format: replicaListFormat,
    effect: 'supported',
    documentation:
      'Replicas throttled on the leader side by `leader.replication.throttled.rate`, as partition:broker pairs or `*`.',
  },
  {
    name: 'max.compaction.lag.ms',
    type: 'long',
    default: maxLong,
    synonym: 'log.cleaner.max.compaction.lag.ms',
    min: 1,
    effect: 'supported',
    documentation: 'Maximum time that a record remains ineligible for compaction.',
  },
  {
    name: 'max.decompressed.message.bytes',
    type: 'int',
    default: '2147483639',
    synonym: 'max.decompressed.message.bytes',
    min: 1,
    max: 2147483639,
    effect: 'supported',
    documentation:
      'Largest record that is accepted in a compressed batch. It does not apply to stored records.',
  },
  {
    name: 'max.message.bytes',
    type: 'int',
    default: '1048588',
    synonym: 'message.max.bytes',
    min: 0,
    effect: 'supported',
    documentation:
      'Largest record batch that is accepted. Batches above 128 MiB are always rejected.',
  },
  {
    name: 'message.timestamp.after.max.ms',
    type: 'long',
    default: '3600000',
    synonym: 'log.message.timestamp.after.max.ms',
    min: 0,
    effect: 'supported',
    documentation: "How far a record's timestamp may be ahead of the broker's clock.",
  },
  {
    name: 'message.timestamp.before.max.ms',
    type: 'long',
    default: maxLong,
    synonym: 'log.message.timestamp.before.max.ms',
    min: 0,
    effect: 'supported',
    documentation: "How far a record's timestamp may be behind the broker's clock.",
  },
  {
    name: 'message.timestamp.type',
    type: 'string',
    default: 'CreateTime',
    synonym: 'log.message.timestamp.type',
    oneOf: ['CreateTime', 'LogAppendTime'],
    effect: 'supported',
    documentation: 'Whether record timestamps are the create time or the log append time.',
  },
  {
    name: 'min.cleanable.dirty.ratio',
    type: 'double',
    default: '0.5',
    synonym: 'log.cleaner.min.cleanable.ratio',
    min: 0,
    max: 1,
    effect: 'supported',
    documentation: 'Minimum dirty ratio at which a log is eligible for compaction.',
  },
  {
    name: 'min.compaction.lag.ms',
    type: 'long',
    default: '0',
    synonym: 'log.cleaner.min.compaction.lag.ms',
    min: 0,
    effect: 'supported',
    documentation: 'Minimum time that a record remains uncompacted.',
  },
  {
    name: 'min.insync.replicas',
    type: 'int',
    default: '2',
    synonym: 'min.insync.replicas',
    min: 1,
    effect: 'supported',
    documentation: 'Minimum ISR size for writes with acks=all, capped at the replication factor.',
  },
  {
    name: 'naru.flush',
    type: 'string',
    default: 'ack',
    synonym: 'naru.flush',
    oneOf: ['ack', 'async', 'never'],
    effect: 'supported',
    documentation:
      'When writes are acknowledged: after fsync (`ack`), or once in the page cache (`async`, `never`). `async` flushes within 100 ms.',
  },
  ...mirrorKeys,
  protectedKey,
  {
    name: 'preallocate',
    type: 'boolean',
    default: 'false',
    synonym: 'log.preallocate',
    effect: 'accepted',
    documentation: 'Segments are never preallocated; the journal is.',
  },
  ...tieredStorageKeys,
  {
    name: 'remote.storage.enable',
    type: 'boolean',
    default: 'false',
    synonym: '',
    effect: 'supported',
    documentation:
      'Whether the records are uploaded to the object store. Not for compacted topics.',
  },
  {
    name: 'retention.bytes',
    type: 'long',
    default: '-1',
    synonym: 'log.retention.bytes',
    effect: 'supported',
    documentation: 'Retention size per partition; negative for no limit.',
  },
  {
    name: 'retention.ms',
    type: 'long',
    default: '604800000',
    synonym: 'log.retention.ms',
    isSynonymUnset: true,
    min: -1,
    effect: 'supported',
    documentation:
      'Retention time; -1 for no limit. It counts from the timestamps of records. Unless it is set on the topic or on brokers, records are also kept for that long after they were appended. If a queue reads the topic, its oldest unfinished job and all later records are kept beyond this time.',
  },
  {
    name: 'segment.bytes',
    type: 'int',
    default: '1073741824',
    synonym: 'log.segment.bytes',
    min: 1048576,
    effect: 'supported',
    documentation: 'Size at which a segment is rolled.',
  },
  {
    name: 'segment.index.bytes',
    type: 'int',
    default: '10485760',
    synonym: 'log.index.size.max.bytes',
    min: 4,
    effect: 'supported',
    documentation: 'Offset index size at which a segment is rolled.',
  },
  {
    name: 'segment.jitter.ms',
    type: 'long',
    default: '0',
    synonym: 'log.roll.jitter.ms',
    isSynonymUnset: true,
    min: 0,
    effect: 'accepted',
    documentation: 'Performance tuning only: segments roll without jitter.',
  },
  {
    name: 'segment.ms',
    type: 'long',
    default: '604800000',
    synonym: 'log.roll.ms',
    isSynonymUnset: true,
    min: 1,
    effect: 'supported',
    documentation: 'Age at which a segment is rolled.',
  },
  {
    name: 'unclean.leader.election.enable',
    type: 'boolean',
    default: 'false',
    synonym: 'unclean.leader.election.enable',
    effect: 'supported',
    documentation:
      'Whether an out-of-sync replica may be elected leader as a last resort, at the risk of data loss. The reachable replica with the longest log is elected.',
  },
] as const satisfies readonly Definition[]

export type TopicConfigName = (typeof keys)[number]['name']

export interface TopicConfigKey extends Definition {
  readonly name: TopicConfigName
}

export const topicConfigKeys: readonly TopicConfigKey[] = keys

const byName = new Map<string, TopicConfigKey>(topicConfigKeys.map((key) => [key.name, key]))

export function topicConfigKey(name: string): TopicConfigKey | undefined {
  return byName.get(name)
}

export function validateTopicConfig(name: string, raw: string): ValidatedValue {
  const key = byName.get(name)
  if (key === undefined) {
    const nearest = nearestName(name, byName.keys())
    const hint = nearest === undefined ? '' : `; did you mean ${nearest}?`
    return { problem: `Unknown topic configuration ${name}${hint}` }
  }
  return validateConfigValue(key, raw)
}

export interface CompactionConfig {
  readonly minLagMs: number
  readonly maxLagMs: number
  readonly minDirtyRatio: number
  readonly deleteRetentionMs: number
}

/** The parsed topic configs that the broker uses. */
export interface TopicConfig {
  readonly compressionType: string
  readonly maxMessageBytes: number
  readonly maxDecompressedRecordBytes: number
  readonly hasLogAppendTime: boolean
  readonly timestampBeforeMaxMs: bigint
  readonly timestampAfterMaxMs: bigint
  readonly minInSyncReplicas: number
  /** The strictest of `naru.flush`, `flush.messages` and `flush.ms`. */
  readonly flush: 'ack' | 'async' | 'never'
  /** `naru.flush=ack`: elections may rely on acknowledged records surviving a power loss. */
  readonly isFlushGuaranteed: boolean
  readonly segmentBytes: number
  readonly segmentMs: number
  readonly segmentIndexBytes: number
  readonly indexIntervalBytes: number
  readonly retentionMs: number
  readonly retentionBytes: number
  /** The retention is *built-in*: nobody has set `retention.ms`, on the topic or on brokers. */
  readonly countsFromAppend: boolean
  readonly tiering: TieringConfig
  /** Undefined for a topic that is not compacted. */
  readonly compaction: CompactionConfig | undefined
  /** Whether DeleteRecords is allowed; false for protected and compact-only topics. */
  readonly isDeletable: boolean
  readonly fileDeleteDelayMs: number
  readonly throttledLeaders: ThrottledReplicas
  readonly throttledFollowers: ThrottledReplicas
  /** Undefined for a topic without schema id validation. */
  readonly schemaValidation: SchemaValidationConfig | undefined
  readonly mirrorState: MirrorState
  /** `errors.deadletterqueue.group.enable` */
  readonly acceptsDeadLetters: boolean
}

/** Returns the canonical value of a key. */
type TopicSetting = (name: TopicConfigName) => string

/** Parses the effective values. `chosen` gives the one that is set on the topic or on brokers. */
export function parseTopicConfig(
  chosen: (name: TopicConfigName) => string | undefined,
): TopicConfig {
  const setting: TopicSetting = (name) => chosen(name) ?? (byName.get(name) as Definition).default
  const mirrorState = setting(mirrorStateConfig) as MirrorState
  // `naru mirror reverse` first saves the records that were never mirrored, of which this topic has
  // the only copy. Retention and compaction are suspended meanwhile.
  const policies = mirrorState === 'demoting' ? [] : listOf(setting('cleanup.policy'))
  const deletes = policies.includes('delete')
  const hasCompactPolicy = policies.includes('compact')
  // A tiered topic is never compacted. The controller rejects that combination, but a broker can
  // still be restarted with `log.cleanup.policy=compact` as its default.
  const isCompacted = hasCompactPolicy && setting('remote.storage.enable') !== 'true'
  const compaction = isCompacted ? parseCompaction(setting) : undefined
  const retention = {
    retentionMs: deletes ? Number(setting('retention.ms')) : -1,
    retentionBytes: deletes ? Number(setting('retention.bytes')) : -1,
    countsFromAppend: chosen('retention.ms') === undefined,
  }
  return {
    compressionType: setting('compression.type'),
    maxMessageBytes: Math.min(Number(setting('max.message.bytes')), maxBatchBytes),
    maxDecompressedRecordBytes: Number(setting('max.decompressed.message.bytes')),
    hasLogAppendTime: setting('message.timestamp.type') === 'LogAppendTime',
    timestampBeforeMaxMs: BigInt(setting('message.timestamp.before.max.ms')),
    timestampAfterMaxMs: BigInt(setting('message.timestamp.after.max.ms')),
    minInSyncReplicas: Number(setting('min.insync.replicas')),
    flush: parseFlushMode(setting),
    isFlushGuaranteed: setting('naru.flush') === 'ack',
    segmentBytes: Number(setting('segment.bytes')),
    // The active segment is never compacted, so it must roll within the maximum lag.
    segmentMs: Math.min(Number(setting('segment.ms')), compaction?.maxLagMs ?? Infinity),
    segmentIndexBytes: Number(setting('segment.index.bytes')),
    indexIntervalBytes: Number(setting('index.interval.bytes')),
    ...retention,
    tiering: parseTiering(setting, retention, {
      isSuspended: mirrorState === 'demoting',
      hasCompactPolicy,
    }),
    compaction,
    isDeletable: setting(protectedConfig) !== 'true' && (deletes || compaction === undefined),
    fileDeleteDelayMs: Number(setting('file.delete.delay.ms')),
    throttledLeaders: parseThrottledReplicas(setting('leader.replication.throttled.replicas')),
    throttledFollowers: parseThrottledReplicas(setting('follower.replication.throttled.replicas')),
    mirrorState,
    schemaValidation: parseSchemaValidation(setting),
    acceptsDeadLetters: setting('errors.deadletterqueue.group.enable') === 'true',
  }
}

/** The shortest `flush.ms` that background flushing meets with a margin. */
const minAsyncFlushMs = 1_000

function parseFlushMode(setting: TopicSetting): TopicConfig['flush'] {
  const flushMs = setting('flush.ms')
  if (setting('flush.messages') !== maxLong || Number(flushMs) < minAsyncFlushMs) return 'ack'
  const mode = setting('naru.flush') as TopicConfig['flush']
  return mode === 'never' && flushMs !== maxLong ? 'async' : mode
}

function parseCompaction(setting: TopicSetting): CompactionConfig {
  return {
    minLagMs: Number(setting('min.compaction.lag.ms')),
    maxLagMs: Number(setting('max.compaction.lag.ms')),
    minDirtyRatio: Number(setting('min.cleanable.dirty.ratio')),
    deleteRetentionMs: Number(setting('delete.retention.ms')),
  }
}
