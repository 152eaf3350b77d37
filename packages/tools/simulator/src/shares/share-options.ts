/** The group configs, the topic and the behavior of the members, derived from the seed. */
import type { SeededRandom } from '@naru/fakes'

export const groupId = 'workers'
export const deadLetterTopic = { name: 'dlq.orders', topicId: 'ZGVhZC1sZXR0ZXJzLWlkAA' } as const
/** Outlasts a run, so that only the end of a session can free a crashed member's records. */
export const endlessLockMs = 60_000

export type ShareOptions = ReturnType<typeof randomShareOptions>

/** The models of deletion, transactions and resets do not allow for unclean elections. */
export function randomShareOptions(random: SeededRandom, hasUncleanElections: boolean) {
  const isClean = !hasUncleanElections
  return {
    hasUncleanElections,
    offsetReset: isClean && random.chance(0.15) ? 'latest' : 'earliest',
    lockDurationMs: random.pick([200, 600, 1_500, endlessLockMs]),
    deliveryCountLimit: random.pick([2, 3, 5]),
    retryBackoffMs: random.pick([0, 0, 30, 150]),
    retryBackoffMaxMs: random.pick([100, 300]),
    isOrderedByKey: random.chance(0.5),
    maxDelayMs: random.pick([0, 0, 400]),
    isReadCommitted: random.chance(0.6),
    hasDeadLetterQueue: random.chance(0.85),
    copiesRecord: random.chance(0.5),
    partitionCount: random.pick([1, 1, 2]),
    cleanup: isClean ? random.pick(['none', 'none', 'compaction', 'retention'] as const) : 'none',
    hasTransactions: isClean && random.chance(0.4),
    resetsOffsets: isClean && random.chance(0.2),
    /** The probability that a member releases, rejects, renews or forgets a healthy record. */
    failureChance: random.pick([0.05, 0.3]),
  }
}

/** The group configs that also change during a run. */
export function randomWindowConfig(random: SeededRandom): Record<string, string | number> {
  return {
    'share.partition.max.record.locks': random.pick([4, 12, 100]),
    'naru.share.partition.max.waiting.records': random.pick([0, 8, 1_000]),
    'naru.share.window.type': random.pick(['records', 'records', 'offsets']),
  }
}

export function groupConfigOf(options: ShareOptions): Record<string, string | number | boolean> {
  return {
    'share.auto.offset.reset': options.offsetReset,
    'share.record.lock.duration.ms': options.lockDurationMs,
    'share.delivery.count.limit': options.deliveryCountLimit,
    'share.isolation.level': options.isReadCommitted ? 'read_committed' : 'read_uncommitted',
    'errors.deadletterqueue.topic.name': options.hasDeadLetterQueue ? deadLetterTopic.name : '',
    'errors.deadletterqueue.copy.record.enable': options.copiesRecord,
    'naru.share.retry.backoff.ms': options.retryBackoffMs,
    'naru.share.retry.backoff.max.ms': options.retryBackoffMaxMs,
    'naru.share.ordering': options.isOrderedByKey ? 'key' : 'none',
    'naru.share.delivery.delay.max.ms': options.maxDelayMs,
  }
}

export function topicConfigOf({
  cleanup,
  hasUncleanElections,
}: ShareOptions): Record<string, string> {
  if (hasUncleanElections)
    return { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
  if (cleanup === 'compaction') return { 'cleanup.policy': 'compact', 'delete.retention.ms': '100' }
  return cleanup === 'retention' ? { 'retention.bytes': '1500' } : {}
}
