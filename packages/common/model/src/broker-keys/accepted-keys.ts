/**
 * Kafka's broker keys that have no effect, grouped by the reason why that is safe. They are
 * validated, described, and logged at startup. A key that promises a limit, security or durability
 * belongs here only if its subject cannot exist, or with `supported` restricting its values.
 */
import { type ConfigKey, listOf } from '../config-key.ts'

interface AcceptedKeyGroup extends Pick<ConfigKey, 'supported'> {
  readonly reason: string
  readonly keys: Readonly<Record<string, readonly [type: ConfigKey['type'], kafkaDefault: string]>>
}

export const acceptedKeyGroups: readonly AcceptedKeyGroup[] = [
  {
    reason: 'Voters are only added by an administrator.',
    supported: { values: 'false', test: (value) => value === 'false' },
    keys: {
      'controller.quorum.auto.join.enable': ['boolean', 'false'],
    },
  },
  {
    reason: 'The classic and consumer group protocols cannot be disabled.',
    supported: {
      values: 'a list with classic and consumer',
      test: (value) =>
        ['classic', 'consumer'].every((name) => listOf(value.toLowerCase()).includes(name)),
    },
    keys: {
      'group.coordinator.rebalance.protocols': ['list', 'classic,consumer,streams'],
    },
  },
  {
    reason:
      'The metadata log is truncated after each snapshot; a shorter retention cannot be configured.',
    supported: {
      values: "-1, Kafka's default or more",
      test: (value, key) => Number(value) < 0 || Number(value) >= Number(key.default),
    },
    keys: {
      'metadata.max.retention.bytes': ['long', '104857600'],
      'metadata.max.retention.ms': ['long', '604800000'],
    },
  },
  {
    reason: 'Two-phase commit (KIP-939) is not supported.',
    supported: { values: 'false', test: (value) => value === 'false' },
    keys: {
      'transaction.two.phase.commit.enable': ['boolean', 'false'],
    },
  },
  {
    reason:
      'The transaction coordinator reacts to timeouts and completed markers without polling, and loads its log in reads of 1 MiB.',
    keys: {
      'add.partitions.to.txn.retry.backoff.ms': ['int', '20'],
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': ['int', '10000'],
      'transaction.state.log.load.buffer.size': ['int', '5242880'],
    },
  },
  {
    reason: 'Share groups always use the simple assignor.',
    supported: {
      values: 'simple',
      test: (value) => /^(simple|org\.apache\.kafka\..*\.SimpleAssignor)$/.test(value),
    },
    keys: {
      'group.share.assignors': ['list', 'simple'],
    },
  },
  {
    reason:
      'The share coordinator writes only snapshots, without compression or delay, and loads its log in reads of 1 MiB.',
    keys: {
      'share.coordinator.append.linger.ms': ['int', '-1'],
      'share.coordinator.cached.buffer.max.bytes': ['int', '1048588'],
      'share.coordinator.load.buffer.size': ['int', '5242880'],
      'share.coordinator.snapshot.update.records.per.snapshot': ['int', '500'],
      'share.coordinator.state.topic.compression.codec': ['int', '0'],
    },
  },
  {
    reason: 'Streams groups cannot be created, so there is no state to limit or replicate.',
    keys: {
      'group.streams.assignment.interval.ms': ['int', '1000'],
      'group.streams.assignors': ['list', 'sticky'],
      'group.streams.heartbeat.interval.ms': ['int', '5000'],
      'group.streams.initial.rebalance.delay.ms': ['int', '3000'],
      'group.streams.max.assignment.interval.ms': ['int', '15000'],
      'group.streams.max.heartbeat.interval.ms': ['int', '15000'],
      'group.streams.max.session.timeout.ms': ['int', '60000'],
      'group.streams.max.size': ['int', '2147483647'],
      'group.streams.max.standby.replicas': ['int', '2'],
      'group.streams.min.assignment.interval.ms': ['int', '0'],
      'group.streams.min.heartbeat.interval.ms': ['int', '5000'],
      'group.streams.min.session.timeout.ms': ['int', '45000'],
      'group.streams.num.standby.replicas': ['int', '0'],
      'group.streams.rack.aware.assignment.tags': ['list', ''],
      'group.streams.session.timeout.ms': ['int', '45000'],
    },
  },
  {
    reason: 'Tunes the implementation of tiered storage in Kafka. See `naru.remote.storage.*`.',
    keys: {
      'follower.fetch.last.tiered.offset.enable': ['boolean', 'false'],
      'log.remote.copy.lag.bytes': ['long', '-1'],
      'log.remote.copy.lag.ms': ['long', '0'],
      'remote.fetch.max.wait.ms': ['int', '500'],
      'remote.list.offsets.request.timeout.ms': ['long', '30000'],
      'remote.log.index.file.cache.total.size.bytes': ['long', '1073741824'],
      'remote.log.manager.copier.thread.pool.size': ['int', '10'],
      'remote.log.manager.copy.quota.window.num': ['int', '11'],
      'remote.log.manager.copy.quota.window.size.seconds': ['int', '1'],
      'remote.log.manager.expiration.thread.pool.size': ['int', '10'],
      'remote.log.manager.fetch.quota.window.num': ['int', '11'],
      'remote.log.manager.fetch.quota.window.size.seconds': ['int', '1'],
      'remote.log.manager.follower.thread.pool.size': ['int', '2'],
      'remote.log.manager.thread.pool.size': ['int', '2'],
      'remote.log.metadata.custom.metadata.max.bytes': ['int', '128'],
      'remote.log.metadata.manager.class.name': [
        'string',
        'org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager',
      ],
      'remote.log.metadata.manager.class.path': ['string', ''],
      'remote.log.metadata.manager.impl.prefix': ['string', 'rlmm.config.'],
      'remote.log.metadata.manager.listener.name': ['string', ''],
      'remote.log.reader.max.pending.tasks': ['int', '100'],
      'remote.log.reader.threads': ['int', '10'],
    },
  },
  {
    reason:
      'Applies only to delegation tokens, Java login modules or the startup order of listeners.',
    keys: {
      'delegation.token.expiry.check.interval.ms': ['long', '3600000'],
      'delegation.token.expiry.time.ms': ['long', '86400000'],
      'delegation.token.max.lifetime.ms': ['long', '604800000'],
      'early.start.listeners': ['list', ''],
      'sasl.login.refresh.buffer.seconds': ['short', '300'],
      'sasl.login.refresh.min.period.seconds': ['short', '60'],
    },
  },
  {
    reason:
      'Sets the sampling window of a quota, not the quota. Client quotas and replication throttles use a fixed window.',
    keys: {
      'alter.log.dirs.replication.quota.window.num': ['int', '11'],
      'alter.log.dirs.replication.quota.window.size.seconds': ['int', '1'],
      'controller.quota.window.num': ['int', '11'],
      'controller.quota.window.size.seconds': ['int', '1'],
      'quota.window.num': ['int', '11'],
      'quota.window.size.seconds': ['int', '1'],
      'replication.quota.window.num': ['int', '11'],
      'replication.quota.window.size.seconds': ['int', '1'],
    },
  },
  {
    reason: 'There are no JMX metrics, Java reporters or client telemetry.',
    keys: {
      'confluent.support.metrics.enable': ['boolean', 'true'],
      'kafka.metrics.polling.interval.secs': ['int', '10'],
      'kafka.metrics.reporters': ['list', ''],
      'metric.reporters': ['list', 'org.apache.kafka.common.metrics.JmxReporter'],
      'metrics.num.samples': ['int', '2'],
      'metrics.recording.level': ['string', 'INFO'],
      'metrics.sample.window.ms': ['long', '30000'],
      'telemetry.max.bytes': ['int', '1048576'],
    },
  },
  {
    reason: 'Affects recovery time only. The journal schedules its own checkpoints.',
    keys: {
      'log.flush.offset.checkpoint.interval.ms': ['int', '60000'],
      'log.flush.start.offset.checkpoint.interval.ms': ['int', '60000'],
    },
  },
  {
    reason:
      'Tunes replica fetchers. Leaders push to followers over flow-controlled streams instead.',
    keys: {
      'num.replica.fetchers': ['int', '1'],
      'replica.fetch.backoff.ms': ['int', '1000'],
      'replica.fetch.max.bytes': ['int', '1048576'],
      'replica.fetch.min.bytes': ['int', '1'],
      'replica.fetch.response.max.bytes': ['int', '10485760'],
      'replica.fetch.wait.max.ms': ['int', '500'],
      'replica.socket.receive.buffer.bytes': ['int', '65536'],
      'replica.socket.timeout.ms': ['int', '30000'],
    },
  },
  {
    reason:
      'Sizes a thread pool or queue of Kafka. Requests run on an event loop and are limited in bytes.',
    keys: {
      'background.threads': ['int', '10'],
      'delete.records.purgatory.purge.interval.requests': ['int', '1'],
      'fetch.purgatory.purge.interval.requests': ['int', '1000'],
      'group.coordinator.background.threads': ['int', '2'],
      'group.coordinator.threads': ['int', '4'],
      'num.io.threads': ['int', '8'],
      'num.network.threads': ['int', '3'],
      'num.recovery.threads.per.data.dir': ['int', '2'],
      'num.replica.alter.log.dirs.threads': ['int', ''],
      'producer.purgatory.purge.interval.requests': ['int', '1000'],
      'queued.max.requests': ['int', '500'],
      'share.coordinator.threads': ['int', '1'],
      'share.fetch.purgatory.purge.interval.requests': ['int', '1000'],
    },
  },
  {
    reason: 'A broker always transfers its leaderships before it stops.',
    keys: {
      'controlled.shutdown.enable': ['boolean', 'true'],
    },
  },
  {
    reason: 'Heartbeats report failed directories, so a broker that cannot report one is fenced.',
    keys: {
      'log.dir.failure.timeout.ms': ['long', '30000'],
    },
  },
  {
    reason: 'A starting broker waits for its quorum indefinitely and is not ready meanwhile.',
    keys: {
      'initial.broker.registration.timeout.ms': ['int', '60000'],
    },
  },
  {
    reason:
      'Tunes KRaft and inter-broker clients. The quorum has its own transport, timers and snapshot schedule.',
    keys: {
      'controller.quorum.append.linger.ms': ['int', '25'],
      'controller.quorum.election.backoff.max.ms': ['int', '1000'],
      'controller.quorum.fetch.max.bytes': ['int', '1048576'],
      'controller.quorum.fetch.snapshot.max.bytes': ['int', '1048576'],
      'controller.quorum.fetch.timeout.ms': ['int', '2000'],
      'controller.quorum.request.timeout.ms': ['int', '2000'],
      'controller.quorum.retry.backoff.ms': ['int', '20'],
      'controller.socket.timeout.ms': ['int', '30000'],
      'metadata.log.max.record.bytes.between.snapshots': ['long', '20971520'],
      'metadata.log.max.snapshot.interval.ms': ['long', '3600000'],
      'metadata.log.segment.bytes': ['int', '1073741824'],
      'metadata.log.segment.ms': ['long', '604800000'],
      'metadata.max.idle.interval.ms': ['int', '500'],
      'request.timeout.ms': ['int', '30000'],
      'socket.connection.setup.timeout.max.ms': ['long', '30000'],
      'socket.connection.setup.timeout.ms': ['long', '10000'],
    },
  },
  {
    reason: 'The operating system and the runtime size socket buffers and the accept queue.',
    keys: {
      'socket.listen.backlog.size': ['int', '50'],
      'socket.receive.buffer.bytes': ['int', '102400'],
      'socket.send.buffer.bytes': ['int', '102400'],
    },
  },
  {
    reason:
      'Performance tuning that does not change which records are accepted, retained or durable.',
    keys: {
      'compression.gzip.level': ['int', '-1'],
      'compression.lz4.level': ['int', '9'],
      'compression.zstd.level': ['int', '3'],
      'group.coordinator.append.linger.ms': ['int', '-1'],
      'group.coordinator.cached.buffer.max.bytes': ['int', '1048588'],
      'log.preallocate': ['boolean', 'false'],
      'log.roll.jitter.hours': ['int', '0'],
      'log.roll.jitter.ms': ['long', ''],
      'offsets.load.buffer.size': ['int', '5242880'],
      'offsets.topic.compression.codec': ['int', '0'],
    },
  },
]

export const acceptedKeys: readonly ConfigKey[] = acceptedKeyGroups.flatMap(
  ({ reason, supported, keys }) =>
    Object.entries(keys).map(([name, [type, kafkaDefault]]) => ({
      name,
      type,
      default: kafkaDefault,
      supported,
      effect: 'accepted',
      documentation: reason,
    })),
)
