/**
 * Keys found in Kafka configurations that are not broker keys here. Their values may be secrets,
 * so they are never stored, described or logged.
 */

interface KeyRule {
  /** Key names; `*` matches any text. */
  readonly names: readonly string[]
  readonly reason: string
}

interface UnsupportedKeyRule extends KeyRule {
  /** The value that, like an empty one, leaves the feature off. */
  readonly off?: string
}

/** Keys that enable a missing feature. They fail startup unless they leave it off. */
export const unsupportedKeys: readonly UnsupportedKeyRule[] = [
  { names: ['*ssl.engine.factory.class'], reason: 'Java plugins cannot be loaded' },
  {
    names: ['security.protocol'],
    off: 'PLAINTEXT',
    reason: 'it is a client key; use listeners and listener.security.protocol.map',
  },
  {
    names: ['*sasl.server.callback.handler.class'],
    off: 'org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler',
    reason: 'Java plugins cannot be loaded',
  },
  {
    names: ['delegation.token.secret.key', 'delegation.token.master.key'],
    reason: 'this version has no delegation tokens',
  },
  {
    names: ['*principal.builder.class'],
    off: 'org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder',
    reason: 'Java plugins cannot be loaded; use ssl.principal.mapping.rules',
  },
  {
    names: ['listener.name.*.max.connections', 'listener.name.*.max.connection.creation.rate'],
    off: '2147483647',
    reason: 'connection limits cannot be set per listener',
  },
  {
    names: ['create.topic.policy.class.name', 'alter.config.policy.class.name'],
    reason: 'this version has no policies',
  },
  {
    names: ['rsm.config.encryption.enabled'],
    off: 'false',
    reason: 'brokers do not encrypt remote records; set naru.remote.storage.s3.encryption',
  },
  { names: ['client.quota.callback.class'], reason: 'quotas cannot be customized' },
  {
    names: ['group.streams.topology.description.plugin.class'],
    reason: 'this version has no streams groups',
  },
  {
    names: ['quota.producer.default', 'quota.consumer.default'],
    off: '9223372036854775807',
    reason: 'set default quotas with naru quota set',
  },
  {
    names: ['*.replication.throttled.rate'],
    off: '9223372036854775807',
    reason: 'throttle rates can only be set dynamically',
  },
  {
    names: ['log.message.timestamp.difference.max.ms'],
    off: '9223372036854775807',
    reason: 'use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms',
  },
  {
    names: ['zookeeper.metadata.migration.enable'],
    off: 'false',
    reason: 'metadata cannot be migrated from ZooKeeper',
  },
]

/** Keys that are ignored with a warning, unless `unsupportedKeys` matches. */
export const ignoredKeys: readonly KeyRule[] = [
  {
    names: [
      'ssl.*',
      'sasl.*',
      'security.providers',
      'listener.name.*',
      'config.providers.*',
      'remote.log.*',
    ],
    reason:
      'Those not listed above: parameters of Java, or of a feature that is off or rejected. Store types are detected.',
  },
  {
    names: ['zookeeper.*'],
    reason:
      'Unused with KRaft. Without a controller quorum, `zookeeper.connect` is rejected unless `broker.id` is set to 1, because several brokers would form separate clusters.',
  },
  {
    names: [
      'advertised.host.name',
      'advertised.port',
      'auto.include.jmx.reporter',
      'broker.id.generation.enable',
      'control.plane.listener.name',
      'controlled.shutdown.max.retries',
      'controlled.shutdown.retry.backoff.ms',
      'group.coordinator.new.enable',
      'host.name',
      'inter.broker.protocol.version',
      'leader.imbalance.per.broker.percentage',
      'log.message.downconversion.enable',
      'log.message.format.version',
      'offsets.commit.required.acks',
      'password.encoder.*',
      'port',
      'reserved.broker.max.id',
    ],
    reason: 'Removed from Kafka, which ignores them too.',
  },
  {
    names: [
      'confluent.*',
      'controller.performance.*',
      'group.consumer.regex.refresh.interval.ms',
      'group.share.*',
      'internal.*',
      'log.initial.task.delay.ms',
      'producer.id.expiration.check.interval.ms',
      'server.max.startup.time.ms',
      'share.coordinator.*',
      'unclean.leader.election.interval.ms',
      'unstable.*',
    ],
    reason: 'Internal to Kafka or specific to one distribution.',
  },
]

export function isKafkaOnlyKey(name: string): boolean {
  return [...unsupportedKeys, ...ignoredKeys].some((rule) => matches(rule, name))
}

/** Why the setting cannot be honored, or undefined if it requests nothing that is missing. */
export function unsupportedReason(name: string, value: string): string | undefined {
  const rule = unsupportedKeys.find((candidate) => matches(candidate, name))
  const isDisabled = ['', rule?.off?.toLowerCase()].includes(value.trim().toLowerCase())
  return isDisabled ? undefined : rule?.reason
}

function matches({ names }: KeyRule, name: string): boolean {
  return names.some((pattern) => {
    const [prefix = '', suffix] = pattern.split('*')
    return suffix === undefined ? name === prefix : name.startsWith(prefix) && name.endsWith(suffix)
  })
}
