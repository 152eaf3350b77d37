/** The topic, the groups' configs and the behavior of their members, derived from the seed. */
import type { SeededRandom } from '@naru/fakes'

export const sharedDeadLetters = { name: 'dlq.orders', topicId: 'ZGVhZC1sZXR0ZXJzLWlkAA' } as const
/** Outlasts a run, so that only the end of a session can free a crashed member's records. */
export const endlessLockMs = 60_000
/** `retention.ms` of a topic whose cleanup is `expiry`. */
export const retentionMs = 1_200
/**
 * An acquisition is cancelled unless its state is committed within half the lock duration. It may
 * wait for two writes, each with a round trip to the share coordinator and one to its followers.
 */
const roundTripsPerLock = 8

/** The choices that also affect the cluster. */
export interface Scenario {
  readonly hasUncleanElections: boolean
  /** Whether some batches have so many waiting records that the share state needs pages. */
  readonly hasBursts: boolean
}

export type TopicOptions = ReturnType<typeof randomTopicOptions>
export type ShareOptions = ReturnType<typeof randomShareOptions>

/** The models of deletion, transactions and resets do not allow for unclean elections. */
export function randomTopicOptions(random: SeededRandom, scenario: Scenario) {
  const isClean = !scenario.hasUncleanElections
  const cleanups = ['none', 'none', 'compaction', 'retention', 'expiry', 'expiry'] as const
  return {
    ...scenario,
    groupCount: random.pick([2, 2, 2, 3]),
    partitionCount: random.pick([1, 1, 2]),
    cleanup: isClean ? random.pick(cleanups) : 'none',
    hasTransactions: isClean && random.chance(0.3),
  }
}

/** The first group has workers, and the second only Kafka's members. */
export function randomShareOptions(
  random: SeededRandom,
  topic: TopicOptions,
  { index, maxRoundTripMs }: { index: number; maxRoundTripMs: number },
) {
  const isClean = !topic.hasUncleanElections
  const groupId = `group-${index}`
  const workerChance = [random.pick([1, 1, 1, 0.5]), 0][index] ?? random.pick([0, 0.5, 1])
  /** A queue gets the configs in `queueConfigs` from its first worker. */
  const isQueue = workerChance === 1 && random.chance(topic.cleanup === 'expiry' ? 0.95 : 0.7)
  const hasOwnTopic = isQueue && random.chance(0.7)
  const hasDeadLetterQueue = isQueue || random.chance(0.85)
  const deadLetterTopic = hasOwnTopic ? `dlq.${groupId}` : sharedDeadLetters.name
  // The end of a session does not free a durable lock if its leader has failed.
  const lockDurations = workerChance > 0 ? [300, 1_000, 2_000] : [200, 600, 1_500, endlessLockMs]
  return {
    ...topic,
    groupId,
    /** The probability that a member uses Naru's extensions. */
    workerChance,
    isQueue,
    /** Whether the first member joins during the faults. */
    startsLate: index > 0 && random.chance(0.4),
    offsetReset: isClean && !isQueue && random.chance(0.15) ? 'latest' : 'earliest',
    lockDurationMs: Math.max(random.pick(lockDurations), roundTripsPerLock * maxRoundTripMs),
    deliveryCountLimit: random.pick([2, 3, 5]),
    retryBackoffMs: random.pick([0, 0, 30, 150]),
    retryBackoffMaxMs: random.pick([100, 300]),
    isOrderedByKey: random.chance(0.5),
    maxDelayMs: random.pick([0, topic.hasBursts ? 1_400 : 400, 10_000, 10_000]),
    isReadCommitted: isQueue || random.chance(0.6),
    hasDeadLetterQueue,
    deadLetterTopic: hasDeadLetterQueue ? deadLetterTopic : '',
    copiesRecord: isQueue || random.chance(0.5),
    resetsOffsets: isClean && random.chance(0.1),
    /** Whether the window grows after the faults, which saves most of the writes of a drain. */
    widensWindow: random.chance(0.75),
    pauses: random.chance(0.25),
    /** 0 for no limit. */
    recordsPerSecond: random.chance(0.15) ? (topic.hasBursts ? 300 : 50) : 0,
    /** The probability that a member releases, rejects, renews or forgets a healthy record. */
    failureChance: random.pick([0.05, 0.3]),
  }
}

type Config = Record<string, string | number | boolean>

/** The group configs that also change during a run. */
export function randomWindowConfig(random: SeededRandom, { hasBursts }: TopicOptions): Config {
  return {
    'share.partition.max.record.locks': random.pick(hasBursts ? [50, 200] : [4, 12, 100]),
    'naru.share.partition.max.waiting.records': random.pick(
      hasBursts ? [100, 1_000, 1_000] : [0, 8, 1_000],
    ),
    'naru.share.window.type': random.chance(hasBursts ? 0.1 : 0.3) ? 'offsets' : 'records',
  }
}

export const wideWindowConfig: Config = {
  'share.partition.max.record.locks': 500,
  'naru.share.partition.max.waiting.records': 1_000,
  'naru.share.window.type': 'records',
}

export function groupConfigOf(options: ShareOptions): Config {
  const { isQueue, deadLetterTopic, recordsPerSecond } = options
  const queueConfigs = {
    'share.auto.offset.reset': options.offsetReset,
    'share.isolation.level': options.isReadCommitted ? 'read_committed' : 'read_uncommitted',
    'errors.deadletterqueue.copy.record.enable': options.copiesRecord,
  }
  const namesTopic = !isQueue || deadLetterTopic === sharedDeadLetters.name
  return {
    ...(!isQueue && queueConfigs),
    ...(namesTopic && { 'errors.deadletterqueue.topic.name': deadLetterTopic }),
    ...(recordsPerSecond > 0 && { 'naru.share.max.records.per.second': recordsPerSecond }),
    'share.record.lock.duration.ms': options.lockDurationMs,
    'share.delivery.count.limit': options.deliveryCountLimit,
    'naru.share.retry.backoff.ms': options.retryBackoffMs,
    'naru.share.retry.backoff.max.ms': options.retryBackoffMaxMs,
    'naru.share.ordering': options.isOrderedByKey ? 'key' : 'none',
    'naru.share.delivery.delay.max.ms': options.maxDelayMs,
  }
}

export function topicConfigOf({ cleanup, hasUncleanElections }: TopicOptions): Config {
  if (hasUncleanElections)
    return { 'unclean.leader.election.enable': true, 'min.insync.replicas': 1 }
  if (cleanup === 'compaction') return { 'cleanup.policy': 'compact', 'delete.retention.ms': 100 }
  if (cleanup === 'expiry') return { 'retention.ms': retentionMs }
  return cleanup === 'retention' ? { 'retention.bytes': 1_500 } : {}
}

export function entriesOf(config: Config): { name: string; value: string }[] {
  return Object.entries(config).map(([name, value]) => ({ name, value: String(value) }))
}
