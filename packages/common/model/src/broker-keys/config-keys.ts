/** The broker keys that take effect. The others are in accepted-keys.ts. */

import { type ConfigKey, listOf } from '../config-key.ts'
import type { ConfigValuesOf, KeysByName } from '../config-resolver.ts'
import { authenticationKeys } from './authentication-keys.ts'
import { authorizationKeys } from './authorization-keys.ts'
import { cleanerKeys } from './cleaner-keys.ts'
import { groupKeys } from './group-keys.ts'
import { internalKeys } from './internal-keys.ts'
import { networkKeys } from './network-keys.ts'
import { quorumKeys } from './quorum-keys.ts'
import { remoteStorageKeys } from './remote-storage-keys.ts'
import { schemaRegistryKeys } from './schema-registry-keys.ts'
import { shareKeys } from './share-keys.ts'
import { transactionKeys } from './transaction-keys.ts'

const int = { type: 'int', effect: 'supported' } as const
const long = { type: 'long', effect: 'supported' } as const
const string = { type: 'string', effect: 'supported' } as const
const boolean = { type: 'boolean', effect: 'supported' } as const
const list = { type: 'list', effect: 'supported' } as const
/** Kafka's class names for `replica.selector.class`. */
export const replicaSelectors = {
  leader: 'org.apache.kafka.common.replica.LeaderSelector',
  rackAware: 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
} as const
const maxLong = '9223372036854775807'

const keys = [
  {
    name: 'node.id',
    ...int,
    default: '1',
    min: 0,
    documentation: 'Id of this node in the cluster.',
  },
  {
    name: 'naru.cluster.id',
    ...string,
    default: '',
    supported: {
      values: 'up to 200 ASCII characters without blanks',
      test: (value) => /^[!-~]{0,200}$/.test(value),
    },
    documentation:
      'Id of a new cluster; random if empty. A node does not start if its cluster was created with a different value of this key. Also set by the variables `CLUSTER_ID` and `KAFKA_KRAFT_CLUSTER_ID`.',
  },
  {
    name: 'broker.rack',
    ...string,
    default: '',
    documentation:
      'Rack of this broker, used for rack-aware replica placement and follower fetching (`replica.selector.class`).',
  },
  {
    name: 'naru.host.id',
    ...string,
    default: '',
    format: {
      pattern: /^[\w.:-]{0,255}$/,
      description: 'at most 255 letters, digits, dots, colons, underscores and hyphens',
    },
    documentation:
      'The machine that this broker shares with other brokers (shards). A host holds at most one replica of a partition, and one voter. If empty, the broker is a host of its own.',
  },
  {
    name: 'naru.shard.id',
    ...int,
    default: '0',
    min: 0,
    documentation:
      'Number of this broker on its host (`naru.host.id`). The replicas of a partition are preferably placed on shards with the same number, which keeps replication batches large.',
  },
  {
    name: 'listeners',
    ...list,
    default: 'PLAINTEXT://localhost:9092',
    documentation:
      'Listeners to bind, as NAME://host:port. An empty host or 0.0.0.0 binds every IPv4 and IPv6 address.',
  },
  {
    name: 'advertised.listeners',
    ...list,
    default: '',
    documentation:
      'Listeners advertised to clients; defaults to `listeners`. An empty host is the canonical host name. A listener on 0.0.0.0 defaults to that name in a cluster, and to localhost on a single broker.',
  },
  {
    name: 'listener.security.protocol.map',
    ...list,
    default: 'PLAINTEXT:PLAINTEXT',
    documentation:
      'Security protocol of each listener name: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. CONTROLLER is the internal listener. GRPC and HTTP default to the listener of `naru.client.listener.name`.',
  },
  {
    name: 'inter.broker.listener.name',
    ...string,
    default: '',
    documentation:
      'Listener through which brokers forward the requests of gRPC clients. Defaults to PLAINTEXT if present, otherwise to the first of `listeners`, provided that all have the same security.',
  },
  {
    name: 'naru.client.listener.name',
    ...string,
    default: '',
    documentation:
      'Listener whose protocol and security settings apply to the HTTP port and the unnamed gRPC port, unless `listener.security.protocol.map` lists HTTP or GRPC. Required if the listeners differ in their security. Ignored by a dedicated controller.',
  },
  ...authenticationKeys,
  ...quorumKeys,
  {
    name: 'log.dirs',
    ...list,
    default: '',
    documentation:
      'Log directories, one per disk. Required, unless `log.dir` is set. A dedicated controller needs only `metadata.log.dir`.',
  },
  {
    name: 'log.dir',
    ...string,
    default: '',
    documentation: 'Log directory used if `log.dirs` is not set.',
  },
  {
    name: 'naru.base.dir',
    ...string,
    default: '',
    documentation:
      'Directory against which relative log and metadata directories are resolved, instead of the working directory. In a config file, it is itself relative to that file, so with `.` the file and the data can move together.',
  },
  {
    name: 'cordoned.log.dirs',
    ...list,
    default: '',
    supported: {
      values: '* or a list of log directories',
      test: (value) => value === '*' || !listOf(value).includes('*'),
    },
    documentation:
      'Entries of `log.dirs` that receive no new replicas, or `*` for all (KIP-1066). A dynamic value is per broker only, and is removed when the broker is unregistered.',
  },
  {
    name: 'metadata.log.dir',
    ...string,
    default: '',
    documentation: 'Directory of the metadata log. Defaults to the first log directory.',
  },
  {
    name: 'naru.lost.directory.ids',
    ...list,
    default: '',
    documentation:
      'Ids of directories whose data is permanently lost. Their replicas are recreated in the remaining directories. Has no effect on an intact directory.',
  },
  {
    name: 'naru.storage.moved',
    ...boolean,
    default: 'false',
    documentation:
      'Declares that the directories were copied after a clean stop and that the originals have not run since, so that the broker trusts the copies to be complete. Applies to one move; remove it afterwards.',
  },
  {
    name: 'naru.storage.restored',
    ...boolean,
    default: 'false',
    documentation:
      'Declares that the directories were restored from a backup or snapshot, so that they are not trusted to be complete. Needed for one startup only.',
  },
  {
    name: 'num.partitions',
    ...int,
    default: '1',
    min: 1,
    documentation: 'Default partition count of new topics.',
  },
  {
    name: 'default.replication.factor',
    ...int,
    default: '3',
    min: 1,
    documentation:
      'Default replication factor of new topics. Unless set explicitly, it is capped at the number of brokers, including those that are down and voters that have not registered yet.',
  },
  {
    name: 'replica.high.watermark.checkpoint.interval.ms',
    ...long,
    default: '5000',
    min: 1,
    documentation:
      'How often the high watermarks are saved. After a crash, a follower refuses to truncate below the saved one.',
  },
  {
    name: 'replica.lag.time.max.ms',
    ...long,
    default: '5000',
    min: 1,
    documentation: 'Maximum time that a follower may lag before it is removed from the ISR.',
  },
  {
    name: 'replica.selector.class',
    ...string,
    default: '',
    format: {
      pattern: /^(|org\.apache\.kafka\.common\.replica\.(Leader|RackAwareReplica)Selector)$/,
      description: `empty, ${replicaSelectors.leader} or ${replicaSelectors.rackAware}`,
    },
    documentation:
      'Selects the preferred read replica: the leader by default, or an in-sync replica whose `broker.rack` matches `client.rack`.',
  },
  {
    name: 'unclean.leader.election.enable',
    ...boolean,
    default: 'false',
    documentation:
      'Whether an out-of-sync replica may be elected leader as a last resort, at the risk of data loss. The value on the active controller is the default for all topics.',
  },
  {
    name: 'auto.leader.rebalance.enable',
    ...boolean,
    default: 'true',
    documentation: 'Enables automatic preferred leader election.',
  },
  {
    name: 'leader.imbalance.check.interval.seconds',
    ...long,
    default: '300',
    min: 1,
    documentation:
      'Interval at which the controller checks for partitions not led by their preferred replica.',
  },
  {
    name: 'auto.create.topics.enable',
    ...boolean,
    default: 'true',
    documentation: 'Whether a metadata request for an unknown topic creates the topic.',
  },
  {
    name: 'naru.startup.topics',
    ...list,
    default: '',
    documentation:
      'Topics that the broker creates at startup unless they exist, as `name:partitions:replicas:cleanup.policy`, such as `orders:3:1` or `users:1:1:compact+delete`. Trailing parts are optional. Also set by the variable `KAFKA_CREATE_TOPICS`.',
  },
  {
    name: 'delete.topic.enable',
    ...boolean,
    default: 'true',
    documentation: 'Whether topics can be deleted.',
  },
  {
    name: 'min.insync.replicas',
    ...int,
    default: '2',
    min: 1,
    documentation: 'Minimum ISR size for writes with acks=all, capped at the replication factor.',
  },
  {
    name: 'message.max.bytes',
    ...int,
    default: '1048588',
    min: 0,
    documentation:
      'Largest record batch that is accepted. Batches above 128 MiB are always rejected.',
  },
  {
    name: 'max.decompressed.message.bytes',
    ...int,
    default: '2147483639',
    min: 1,
    max: 2147483639,
    documentation:
      'Largest record that is accepted in a compressed batch. It does not apply to stored records.',
  },
  {
    name: 'compression.type',
    ...string,
    default: 'producer',
    oneOf: ['uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'],
    documentation: 'Compression codec of stored batches; `producer` retains the original codec.',
  },
  {
    name: 'naru.flush',
    ...string,
    default: 'ack',
    oneOf: ['ack', 'async', 'never'],
    documentation:
      'When writes are acknowledged: after fsync (`ack`), or once in the page cache (`async`, `never`).',
  },
  {
    name: 'log.flush.interval.messages',
    ...long,
    default: maxLong,
    min: 1,
    documentation: 'Default of the topic key `flush.messages`.',
  },
  {
    name: 'log.flush.interval.ms',
    ...long,
    default: '',
    min: 0,
    documentation: 'Default of the topic key `flush.ms`.',
  },
  {
    name: 'log.flush.scheduler.interval.ms',
    ...long,
    default: maxLong,
    min: 0,
    documentation: 'Used if `log.flush.interval.ms` is not set.',
  },
  {
    name: 'log.segment.bytes',
    ...int,
    default: '1073741824',
    min: 1048576,
    documentation: 'Size at which a segment is rolled.',
  },
  {
    name: 'log.roll.hours',
    ...int,
    default: '168',
    min: 1,
    documentation: 'Age at which a segment is rolled.',
  },
  {
    name: 'log.roll.ms',
    ...long,
    default: '',
    min: 1,
    documentation: 'Age at which a segment is rolled. Overrides `log.roll.hours`.',
  },
  {
    name: 'log.retention.hours',
    ...int,
    default: '168',
    documentation:
      'Retention time; -1 for no limit. If no retention time is set, records are also kept for seven days after they were appended.',
  },
  {
    name: 'log.retention.minutes',
    ...int,
    default: '',
    documentation: 'Retention time. Overrides `log.retention.hours`.',
  },
  {
    name: 'log.retention.ms',
    ...long,
    default: '',
    format: { pattern: /[1-9]/, description: '-1 (unlimited) or at least 1' },
    documentation: 'Retention time. Overrides `log.retention.minutes`.',
  },
  {
    name: 'log.retention.bytes',
    ...long,
    default: '-1',
    documentation: 'Retention size per partition; -1 for no limit.',
  },
  {
    name: 'log.retention.check.interval.ms',
    ...long,
    default: '300000',
    min: 1,
    documentation: 'How often retention is applied.',
  },
  {
    name: 'log.segment.delete.delay.ms',
    ...long,
    default: '60000',
    min: 0,
    documentation:
      'Delay before the files of a deleted segment are removed, so that in-flight reads can finish.',
  },
  {
    name: 'log.index.interval.bytes',
    ...int,
    default: '4096',
    min: 0,
    documentation: 'Bytes of records between index entries.',
  },
  {
    name: 'log.index.size.max.bytes',
    ...int,
    default: '10485760',
    min: 4,
    documentation: 'Offset index size at which a segment is rolled.',
  },
  {
    name: 'log.message.timestamp.type',
    ...string,
    default: 'CreateTime',
    oneOf: ['CreateTime', 'LogAppendTime'],
    documentation: 'Whether record timestamps are the create time or the log append time.',
  },
  {
    name: 'log.message.timestamp.before.max.ms',
    ...long,
    default: maxLong,
    min: 0,
    documentation: 'How far a timestamp may be behind the clock.',
  },
  {
    name: 'log.message.timestamp.after.max.ms',
    ...long,
    default: '3600000',
    min: 0,
    documentation: 'How far a timestamp may be ahead of the clock.',
  },
  {
    name: 'log.cleanup.policy',
    ...list,
    default: 'delete',
    oneOf: ['delete', 'compact'],
    documentation:
      'Default cleanup policy: `delete` removes old segments, `compact` retains the latest record per key.',
  },
  ...cleanerKeys,
  {
    name: 'naru.log.max.open.files',
    ...int,
    default: '100000',
    min: 16,
    documentation: 'Maximum open segment files. The descriptor limit also bounds them.',
  },
  {
    name: 'naru.log.dir.reserved.bytes',
    ...long,
    default: '-1',
    min: -1,
    documentation:
      'Free disk space below which a log directory rejects records. -1 means 5% of the disk, between 4 and 256 MiB.',
  },
  ...networkKeys,
  {
    name: 'producer.id.expiration.ms',
    ...int,
    default: '86400000',
    min: 1,
    documentation: 'Time after which the state of an idle producer id expires.',
  },
  {
    name: 'naru.producer.state.max.entries',
    ...int,
    default: '8000000',
    min: 1000,
    documentation:
      'Producer ids and idempotency keys that a broker retains, summed over its partitions. Each takes 60 to 200 bytes, and temporarily up to twice that after a change of leader. One topic may use 75% of the entries that other topics are not using, but each partition may always have 100. Beyond that, new producers get the retriable NOT_ENOUGH_REPLICAS until others expire.',
  },
  ...groupKeys,
  ...shareKeys,
  ...transactionKeys,
  ...authorizationKeys,
  ...schemaRegistryKeys,
  ...remoteStorageKeys,
  ...internalKeys,
  {
    name: 'naru.log.level',
    ...string,
    default: 'info',
    oneOf: ['debug', 'info', 'warn', 'error'],
    documentation: 'Minimum log level.',
  },
  {
    name: 'naru.log.format',
    ...string,
    default: 'auto',
    oneOf: ['auto', 'json', 'pretty'],
    documentation: 'Log output format; `auto` selects `pretty` on a terminal.',
  },
] as const satisfies readonly ConfigKey[]

export const brokerConfigKeys: readonly ConfigKey[] = keys

/** The type of each broker key's value. A key that is accepted without effect has none. */
export type BrokerValues = ConfigValuesOf<KeysByName<typeof keys>>
export type BrokerKeyName = keyof BrokerValues
