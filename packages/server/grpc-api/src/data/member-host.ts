/**
 * The broker runs a group member on behalf of each `Consume` stream. The *host* tells that member
 * whether another stream is likely to take over, whether its topics still exist, and which
 * partitions were added while the group was running.
 */
import type { Clock } from '@naru/base'
import { NaruError, type Position } from '@naru/client'
import type { MemberHost } from '@naru/client/internal'
import { formerPartitionCounts, type MetadataImage, type TopicImage } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import type { ConsumeStart } from '@naru/proto/v1'
import { shutdownError } from '../calls/stream-call.ts'
import type { CallContext } from '../calls/unary-call.ts'

interface HostOptions {
  readonly start: ConsumeStart
  readonly autoOffsetReset: Position
  readonly topics: readonly TopicImage[]
  readonly image: MetadataImage
  readonly clock: Clock
}

export async function createMemberHost(
  call: CallContext,
  options: HostOptions,
): Promise<MemberHost> {
  const { start, autoOffsetReset, topics, image } = options
  const counts = autoOffsetReset === 'latest' ? await countsAtStart(call, options) : undefined
  return {
    expectsSuccessor: () => start.instanceId !== '' || call.signal.reason === shutdownError,
    isNewPartition: ({ topic, partition }) => partition >= (counts?.get(topic) ?? Infinity),
    requireSameTopics() {
      const deleted = topics.find(({ topicId }) => !image.topicsById.has(topicId))
      if (deleted === undefined) return
      const kafka = kafkaErrors.UNKNOWN_TOPIC_ID
      throw new DeletedTopicError('NARU_BROKER', `Topic ${deleted.name} was deleted`, { kafka })
    },
  }
}

/** Kafka's error for an unknown topic is retriable, but a deleted one does not come back. */
class DeletedTopicError extends NaruError {
  override get isRetriable(): boolean {
    return false
  }
}

/**
 * The partition count of each topic, beyond which a partition counts as new. Starting a new one at
 * `latest` would skip its first records. A stream may open just after a topic has grown, so a group
 * that has offsets in that topic gets the former count.
 */
async function countsAtStart(
  { caller, signal }: CallContext,
  { start, topics, image, clock }: HostOptions,
): Promise<Map<string, number>> {
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]))
  const formerCountOf = (topic: string) => formerPartitionCounts(image, topic, clock.now())[0]
  if (topics.every(({ name }) => formerCountOf(name) === undefined)) return counts
  const committed = await caller.client
    .withSignal(signal)
    .admin.groups.offsets(start.group, { requireStable: false })
  for (const topic of new Set(committed.map((entry) => entry.topic))) {
    const formerCount = formerCountOf(topic)
    if (formerCount !== undefined) counts.set(topic, formerCount)
  }
  return counts
}
