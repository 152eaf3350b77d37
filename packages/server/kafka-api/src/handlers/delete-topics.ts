import { isError, type KafkaError, kafkaErrors, type TopicId, zeroTopicId } from '@naru/model'
import { defineHandler } from '@naru/network'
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
}: Pick<Ports, 'executor' | 'topics' | 'metadata' | 'clock'>) {
  return defineHandler(apis.deleteTopics, async (request, { apiVersion }) => {
    const remainingMs = timeLeft(clock, request.timeoutMs)
    const refs: TopicRef[] =
      apiVersion >= 6
        ? request.topics
        : request.topicNames.map((name) => ({ name, topicId: zeroTopicId }))
    const requested = Map.groupBy(refs, (topic) => idOf(topic) ?? `${topic.name}:${topic.topicId}`)
    const responses = await executor.mutate(requested.values(), async (entries) => {
      const name = entries.find((topic) => topic.name !== null)?.name ?? null
      const topicId = entries.find((topic) => topic.topicId !== zeroTopicId)?.topicId ?? zeroTopicId
      const result =
        validateTopicRefs(entries) ?? (await topics.delete({ name, topicId }, remainingMs()))
      return isError(result)
        ? { name, topicId, ...errorFields(result) }
        : { name: result.name, topicId: result.topicId, ...errorFields(undefined) }
    })
    return { responses }
  })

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
