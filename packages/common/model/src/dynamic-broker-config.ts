/** Dynamic broker configs (KIP-226): stored in the metadata, per broker or cluster-wide. */
import { acceptedKeys } from './broker-keys/accepted-keys.ts'
import { brokerConfigKeys } from './broker-keys/config-keys.ts'
import { copyQuotaKey, fetchQuotaKey } from './broker-keys/remote-storage-keys.ts'
import type { ConfigKey } from './config-key.ts'
import { topicConfigKeys } from './topic-config.ts'

const unlimited = '9223372036854775807'

export const cordonKey = 'cordoned.log.dirs'
export const autoDemotionKey = 'naru.auto.demotion.enable'
export const deleteDelayKey = 'naru.remote.storage.delete.delay.ms'
export const moveThrottleKey = 'replica.alter.log.dirs.io.max.bytes.per.second'
export const reassignmentThrottleKey = 'naru.reassignment.throttled.rate'

const dynamicOnlyKeys = [
  {
    name: moveThrottleKey,
    type: 'long',
    default: unlimited,
    min: 0,
    effect: 'supported',
    documentation:
      'Maximum bytes per second that this broker copies between its log directories (KIP-113).',
  },
  {
    name: 'follower.replication.throttled.rate',
    type: 'long',
    default: unlimited,
    min: 0,
    effect: 'supported',
    documentation:
      'Maximum bytes per second received by out-of-sync followers on this broker that are listed in `follower.replication.throttled.replicas`.',
  },
  {
    name: 'leader.replication.throttled.rate',
    type: 'long',
    default: unlimited,
    min: 0,
    effect: 'supported',
    documentation:
      'Maximum bytes per second sent to out-of-sync followers by leaders on this broker that are listed in `leader.replication.throttled.replicas`.',
  },
  {
    name: reassignmentThrottleKey,
    type: 'long',
    default: unlimited,
    min: 1,
    effect: 'supported',
    documentation:
      'Maximum bytes per second that each broker receives for the replicas that reassignments add to it. Cluster-wide only. The controller deletes it within 10 seconds of the end of the last reassignment.',
  },
  {
    name: autoDemotionKey,
    type: 'boolean',
    default: 'true',
    effect: 'supported',
    documentation:
      'Whether the controller moves leaderships away from (demotes) brokers with a full, slow or hung disk or a faulty network. If false, it only reports these faults, and ends all demotions except those that an operator has requested. Cluster-wide only.',
  },
  {
    name: deleteDelayKey,
    type: 'long',
    default: '86400000',
    min: 0,
    max: 3_650 * 86_400_000,
    effect: 'supported',
    documentation:
      'How long the objects of a deleted tiered topic stay in the store for `naru topic restore`. 0 erases them at once. A change applies to later deletions. Cluster-wide only.',
  },
] as const satisfies readonly ConfigKey[]

/** The keys that only the metadata can set. */
export type DynamicOnlyKeyName = (typeof dynamicOnlyKeys)[number]['name']

/** A stored limit of 0 would lock out the client that could raise it again. */
const connectionLimitKeys = brokerConfigKeys
  .filter(({ name }) =>
    ['max.connections', 'max.connections.per.ip', 'max.connection.creation.rate'].includes(name),
  )
  .map((key) => ({ ...key, min: 1 }))

const dynamicNames = new Set([
  // The controller and all replicas must agree on `naru.flush`, so only topics alter it.
  ...topicConfigKeys.map(({ synonym }) => synonym).filter((name) => name !== 'naru.flush'),
  cordonKey,
  'log.cleaner.backoff.ms',
  'log.cleaner.dedupe.buffer.size',
  'log.cleaner.io.buffer.load.factor',
  'log.cleaner.io.buffer.size',
  'log.cleaner.io.max.bytes.per.second',
  'log.cleaner.threads',
  'max.connections.per.ip.overrides',
  'producer.id.expiration.ms',
  copyQuotaKey,
  fetchQuotaKey,
  'transaction.partition.verification.enable',
  // No effect, but dynamic in Kafka and commonly set by provisioning tools.
  'background.threads',
  'metric.reporters',
  'num.io.threads',
  'num.network.threads',
  'num.recovery.threads.per.data.dir',
  'num.replica.fetchers',
])

export const dynamicBrokerConfigKeys: readonly ConfigKey[] = [
  ...dynamicOnlyKeys,
  ...connectionLimitKeys,
  ...[...brokerConfigKeys, ...acceptedKeys].filter(({ name }) => dynamicNames.has(name)),
]

/** Keys that apply, in order, if the one in milliseconds is not set; each with its unit in ms. */
export const brokerKeyFallbacks: Readonly<Record<string, Readonly<Record<string, bigint>>>> = {
  'log.flush.interval.ms': { 'log.flush.scheduler.interval.ms': 1n },
  'log.retention.ms': { 'log.retention.minutes': 60_000n, 'log.retention.hours': 3_600_000n },
  'log.roll.jitter.ms': { 'log.roll.jitter.hours': 3_600_000n },
  'log.roll.ms': { 'log.roll.hours': 3_600_000n },
}

const byName = new Map(dynamicBrokerConfigKeys.map((key) => [key.name, key]))

export function dynamicBrokerConfigKey(name: string): ConfigKey | undefined {
  return byName.get(name)
}

/** Parses a rate in bytes per second; Infinity if unlimited. */
export function parseThrottleRate(value: string): number {
  return value === unlimited ? Number.POSITIVE_INFINITY : Number(value)
}
