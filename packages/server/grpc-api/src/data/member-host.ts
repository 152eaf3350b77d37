/**
 * The broker runs a group member on behalf of each `Consume` stream. The *host* tells that member
 * whether another stream is likely to take over, whether its topics still exist, and which
 * partitions were added while the group was running.
 */
import type { Clock } from '@naru/base'
import { NaruError, type Position } from '@naru/client'
import type { MemberHost } from '@naru/client/internal'
import { type MetadataImage, type TopicImage } from '@naru/metadata'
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
  const { start, topics, image } = options
  return {
    expectsSuccessor: () => start.instanceId !== '' || call.signal.reason === shutdownError,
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
