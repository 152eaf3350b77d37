import { isError, type KafkaError, kafkaErrors, type TopicId, zeroTopicId } from '@naru/model'
import { defineHandler } from '@naru/network'
import { onTopicDeletion, type RequestContext } from '@naru/pipeline'
import { apis } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'

interface TopicRef {
  readonly name: string | null
  readonly topicId: TopicId
}

export function deleteTopics({
  executor,
  topics,
  metadata,
  clock,
  access,
}: Pick<Ports, 'executor' | 'topics' | 'metadata' | 'clock' | 'access'>) {
  return defineHandler(apis.deleteTopics, async (request, context) => {
    const remainingMs = timeLeft(clock, request.timeoutMs)
    const refs: TopicRef[] =
      context.apiVersion >= 6
        ? request.topics
        : request.topicNames.map((name) => ({ name, topicId: zeroTopicId }))
    const requested = Map.groupBy(refs, (topic) => idOf(topic) ?? `${topic.name}:${topic.topicId}`)
    const responses = await executor.mutate(requested.values(), async (entries) => {
      const name = entries.find((topic) => topic.name !== null)?.name ?? null
      const topicId = entries.find((topic) => topic.topicId !== zeroTopicId)?.topicId ?? zeroTopicId
      const result =
        validateTopicRefs(entries) ??
        checkAccess({ name, topicId }, context) ??
        (await topics.delete({ name, topicId }, remainingMs()))
      return isError(result)
        ? { name, topicId, ...errorFields(result) }
        : { name: result.name, topicId: result.topicId, ...errorFields(undefined) }
    })
    return { responses }
  })

  /** An unknown id is not submitted: the controller may know a topic that this broker does not. */
  function checkAccess(topic: TopicRef, context: RequestContext): KafkaError | undefined {
    if (access === undefined) return undefined
    const name = topic.name ?? metadata.image.topicsById.get(topic.topicId)?.name
    if (name === undefined) return kafkaErrors.UNKNOWN_TOPIC_ID
    const denial = access.check(context, onTopicDeletion(name))
    const isKnownMissing = idOf(topic) === undefined && access.mayDescribe(context, name)
    return denial && isKnownMissing ? kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION : denial
  }

  /** Finds the id of a topic that is given by name or by id. */
  function idOf({ name, topicId }: TopicRef): TopicId | undefined {
    const { image } = metadata
    return name === null ? image.topicsById.get(topicId)?.topicId : image.topics.get(name)?.topicId
  }
}

/** Each topic must appear once, identified by either name or id. */
function validateTopicRefs(entries: readonly TopicRef[]): KafkaError | undefined {
  const invalid = (message: string) => kafkaErrors.INVALID_REQUEST.withMessage(message)
  if (entries.length > 1)
    return invalid(`Duplicate topic ${entries[0]?.name ?? entries[0]?.topicId} in request`)
  const { name, topicId } = entries[0] as TopicRef
  if (name === null)
    return topicId === zeroTopicId
      ? invalid('Either a topic name or a topic id is required')
      : undefined
  return topicId === zeroTopicId
    ? undefined
    : invalid(`Expected either a topic name or a topic id, got both ${name} and ${topicId}`)
}
