/** Every topic configuration key of Kafka 4.2, and ours. The default is the broker's value of `synonym` where it has one. */
import {
  type CheckedValue,
  type ConfigKey,
  checkedValue,
  listOf,
  nearestName,
} from './config-key.ts'
import { maxBatchBytes } from './limits.ts'
import { parseThrottledReplicas, type ThrottledReplicas } from './throttled-replicas.ts'

export interface TopicConfigKey extends ConfigKey {
  /** The broker key that gives the default of all topics; empty when there is none. */
  readonly synonym: string
  /** The broker key has no default: what it leaves open is decided by another one, as hours stand in for milliseconds. */
  readonly isSynonymUnset?: true
}

const forever = '9223372036854775807'
const gzipLevels = ['-1', '1', '2', '3', '4', '5', '6', '7', '8', '9']
const replicas = {
  pattern: /^(\*|(\d+:\d+)?(\s*,\s*(\d+:\d+)?)*)$/,
  words: 'pairs of partition and broker like 0:1,1:2, or *',
}

export const topicConfigKeys: readonly TopicConfigKey[] = [
  {
    name: 'cleanup.policy',
    type: 'list',
    default: 'delete',
    synonym: 'log.cleanup.policy',
    oneOf: ['delete', 'compact'],
    effect: 'works',
    documentation:
      'What happens to closed segments: `delete` removes those that retention does not ask for, `compact` keeps the newest record of each key; an empty list keeps everything.',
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
    effect: 'works',
    documentation: 'Codec in which batches are stored; `producer` keeps them as they came.',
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
  {
    name: 'delete.retention.ms',
    type: 'long',
    default: '86400000',
    synonym: 'log.cleaner.delete.retention.ms',
    min: 0,
    effect: 'works',
    documentation:
      'How long tombstones stay in a compacted topic, from when compaction first meets them.',
  },
  {
    name: 'file.delete.delay.ms',
    type: 'long',
    default: '60000',
    synonym: 'log.segment.delete.delay.ms',
    min: 0,
    effect: 'works',
    documentation:
      'How long a removed segment stays on the disk for readers that are in the middle of it.',
  },
  {
    name: 'flush.messages',
    type: 'long',
    default: forever,
    synonym: 'log.flush.interval.messages',
    min: 1,
    effect: 'works',
    documentation:
      'Maximum number of unflushed records. With any limit, every write is flushed regardless of `naru.flush`.',
  },
  {
    name: 'flush.ms',
    type: 'long',
    default: forever,
    synonym: 'log.flush.interval.ms',
    isSynonymUnset: true,
    min: 0,
    effect: 'works',
    documentation:
      'Maximum time before a record is flushed, regardless of `naru.flush`. Below 1 s every write is flushed; any other limit flushes at least as often as `async`.',
  },
  {
    name: 'follower.replication.throttled.replicas',
    type: 'list',
    default: '',
    synonym: '',
    form: replicas,
    effect: 'works',
    documentation:
      'Replicas, as pairs of partition and broker or `*`, whose catching up is throttled on the broker of the follower (`follower.replication.throttled.rate`).',
  },
  {
    name: 'index.interval.bytes',
    type: 'int',
    default: '4096',
    synonym: 'log.index.interval.bytes',
    min: 0,
    effect: 'works',
    documentation: "Bytes of records between two entries of a segment's indexes.",
  },
  {
    name: 'leader.replication.throttled.replicas',
    type: 'list',
    default: '',
    synonym: '',
    form: replicas,
    effect: 'works',
    documentation:
      'Replicas, as pairs of partition and broker or `*`, whose catching up is throttled on the broker of the leader (`leader.replication.throttled.rate`).',
  },
  {
    name: 'local.retention.bytes',
    type: 'long',
    default: '-2',
    synonym: 'log.local.retention.bytes',
    min: -2,
    effect: 'accepted',
    documentation: 'Applies only to tiered storage, which cannot be enabled.',
  },
  {
    name: 'local.retention.ms',
    type: 'long',
    default: '-2',
    synonym: 'log.local.retention.ms',
    min: -2,
    effect: 'accepted',
    documentation: 'Applies only to tiered storage, which cannot be enabled.',
  },
  {
    name: 'max.compaction.lag.ms',
    type: 'long',
    default: forever,
    synonym: 'log.cleaner.max.compaction.lag.ms',
    min: 1,
    effect: 'works',
    documentation: 'Longest time that a record of a compacted topic may stay uncompacted.',
  },
  {
    name: 'max.message.bytes',
    type: 'int',
    default: '1048588',
    synonym: 'message.max.bytes',
    min: 0,
    effect: 'works',
    documentation:
      'Largest record batch that is accepted. Batches above 128 MiB are always rejected.',
  },
  {
    name: 'message.timestamp.after.max.ms',
    type: 'long',
    default: '3600000',
    synonym: 'log.message.timestamp.after.max.ms',
    min: 0,
    effect: 'works',
    documentation: "How far a record's timestamp may be ahead of the broker's clock.",
  },
  {
    name: 'message.timestamp.before.max.ms',
    type: 'long',
    default: forever,
    synonym: 'log.message.timestamp.before.max.ms',
    min: 0,
    effect: 'works',
    documentation: "How far a record's timestamp may be behind the broker's clock.",
  },
  {
    name: 'message.timestamp.type',
    type: 'string',
    default: 'CreateTime',
    synonym: 'log.message.timestamp.type',
    oneOf: ['CreateTime', 'LogAppendTime'],
    effect: 'works',
    documentation: "Whether records keep the producer's timestamp or take the broker's.",
  },
  {
    name: 'min.cleanable.dirty.ratio',
    type: 'double',
    default: '0.5',
    synonym: 'log.cleaner.min.cleanable.ratio',
    min: 0,
    max: 1,
    effect: 'works',
    documentation: 'Share of a log that must be uncompacted before it is compacted.',
  },
  {
    name: 'min.compaction.lag.ms',
    type: 'long',
    default: '0',
    synonym: 'log.cleaner.min.compaction.lag.ms',
    min: 0,
    effect: 'works',
    documentation: 'Shortest time that a record of a compacted topic stays uncompacted.',
  },
  {
    name: 'min.insync.replicas',
    type: 'int',
    default: '2',
    synonym: 'min.insync.replicas',
    min: 1,
    effect: 'works',
    documentation:
      'In-sync replicas that acks=all needs; counted as at most the number of replicas.',
  },
  {
    name: 'naru.flush',
    type: 'string',
    default: 'ack',
    synonym: 'naru.flush',
    oneOf: ['ack', 'async', 'never'],
    effect: 'works',
    documentation:
      'What an acknowledgement waits for: `ack` the disk, `async` and `never` the page cache; `async` reaches the disk within 100 ms.',
  },
  {
    name: 'preallocate',
    type: 'boolean',
    default: 'false',
    synonym: 'log.preallocate',
    effect: 'accepted',
    documentation: 'Segments are never preallocated; the journal is.',
  },
  {
    name: 'remote.log.copy.disable',
    type: 'boolean',
    default: 'false',
    synonym: '',
    effect: 'accepted',
    documentation: 'Applies only to tiered storage, which cannot be enabled.',
  },
  {
    name: 'remote.log.delete.on.disable',
    type: 'boolean',
    default: 'false',
    synonym: '',
    effect: 'accepted',
    documentation: 'Applies only to tiered storage, which cannot be enabled.',
  },
  {
    name: 'remote.storage.enable',
    type: 'boolean',
    default: 'false',
    synonym: '',
    effect: 'works',
    documentation: 'Tiered storage; only `false` is taken.',
  },
  {
    name: 'retention.bytes',
    type: 'long',
    default: '-1',
    synonym: 'log.retention.bytes',
    effect: 'works',
    documentation: 'Size that a partition is kept to; -1, or any number below, for no limit.',
  },
  {
    name: 'retention.ms',
    type: 'long',
    default: '604800000',
    synonym: 'log.retention.ms',
    isSynonymUnset: true,
    min: -1,
    effect: 'works',
    documentation: 'Time that records are kept; -1 for no limit.',
  },
  {
    name: 'segment.bytes',
    type: 'int',
    default: '1073741824',
    synonym: 'log.segment.bytes',
    min: 1048576,
    effect: 'works',
    documentation: 'Size at which a segment is closed.',
  },
  {
    name: 'segment.index.bytes',
    type: 'int',
    default: '10485760',
    synonym: 'log.index.size.max.bytes',
    min: 4,
    effect: 'works',
    documentation: "Size of a segment's offset index at which the segment is closed.",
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
    effect: 'works',
    documentation: 'Age at which a segment is closed.',
  },
  {
    name: 'unclean.leader.election.enable',
    type: 'boolean',
    default: 'false',
    synonym: 'unclean.leader.election.enable',
    effect: 'works',
    documentation:
      'Whether a replica that may lack acknowledged records leads where no complete one can: what it lacks is lost. The longest log of those that answer is taken.',
  },
]

const byName = new Map(topicConfigKeys.map((key) => [key.name, key]))

export function topicConfigKey(name: string): TopicConfigKey | undefined {
  return byName.get(name)
}

export function checkedTopicConfig(name: string, given: string): CheckedValue {
  const key = byName.get(name)
  if (key === undefined) {
    const nearest = nearestName(name, byName.keys())
    const hint = nearest === undefined ? '' : `; did you mean ${nearest}?`
    return { problem: `Unknown topic configuration ${name}${hint}` }
  }
  const checked = checkedValue(key, given)
  // Kafka takes it, and here it would silently do nothing.
  const asksForTiers = name === 'remote.storage.enable' && checked.value === 'true'
  return asksForTiers
    ? { problem: `Cannot honour ${name}: this version has no tiered storage` }
    : checked
}

/** How a log is compacted. */
export interface CompactionConfig {
  readonly minLagMs: number
  readonly maxLagMs: number
  readonly minDirtyRatio: number
  readonly deleteRetentionMs: number
}

/** What the broker reads of a topic's configuration, parsed. */
export interface TopicConfig {
  readonly compressionType: string
  readonly maxMessageBytes: number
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
  /** Undefined for a topic that is not compacted. */
  readonly compaction: CompactionConfig | undefined
  /** Clients may not delete what compaction is to keep. */
  readonly isDeletable: boolean
  readonly fileDeleteDelayMs: number
  readonly throttledLeaders: ThrottledReplicas
  readonly throttledFollowers: ThrottledReplicas
}

/** Parses the effective values; `setting` gives the topic's own value or the broker's default. */
export function parseTopicConfig(setting: (name: string) => string): TopicConfig {
  const policies = listOf(setting('cleanup.policy'))
  const deletes = policies.includes('delete')
  const compaction = policies.includes('compact') ? parseCompaction(setting) : undefined
  return {
    compressionType: setting('compression.type'),
    maxMessageBytes: Math.min(Number(setting('max.message.bytes')), maxBatchBytes),
    hasLogAppendTime: setting('message.timestamp.type') === 'LogAppendTime',
    timestampBeforeMaxMs: BigInt(setting('message.timestamp.before.max.ms')),
    timestampAfterMaxMs: BigInt(setting('message.timestamp.after.max.ms')),
    minInSyncReplicas: Number(setting('min.insync.replicas')),
    flush: parseFlushMode(setting),
    isFlushGuaranteed: setting('naru.flush') === 'ack',
    segmentBytes: Number(setting('segment.bytes')),
    // Only what lies in a closed segment is compacted.
    segmentMs: Math.min(Number(setting('segment.ms')), compaction?.maxLagMs ?? Infinity),
    segmentIndexBytes: Number(setting('segment.index.bytes')),
    indexIntervalBytes: Number(setting('index.interval.bytes')),
    retentionMs: deletes ? Number(setting('retention.ms')) : -1,
    retentionBytes: deletes ? Number(setting('retention.bytes')) : -1,
    compaction,
    isDeletable: deletes || compaction === undefined,
    fileDeleteDelayMs: Number(setting('file.delete.delay.ms')),
    throttledLeaders: parseThrottledReplicas(setting('leader.replication.throttled.replicas')),
    throttledFollowers: parseThrottledReplicas(setting('follower.replication.throttled.replicas')),
  }
}

/** The shortest `flush.ms` that background flushing meets with a margin. */
const minAsyncFlushMs = 1_000

function parseFlushMode(setting: (name: string) => string): TopicConfig['flush'] {
  const flushMs = setting('flush.ms')
  if (setting('flush.messages') !== forever || Number(flushMs) < minAsyncFlushMs) return 'ack'
  const mode = setting('naru.flush') as TopicConfig['flush']
  return mode === 'never' && flushMs !== forever ? 'async' : mode
}

function parseCompaction(setting: (name: string) => string): CompactionConfig {
  return {
    minLagMs: Number(setting('min.compaction.lag.ms')),
    maxLagMs: Number(setting('max.compaction.lag.ms')),
    minDirtyRatio: Number(setting('min.cleanable.dirty.ratio')),
    deleteRetentionMs: Number(setting('delete.retention.ms')),
  }
}
