import { isRefusal, type Refusal, refusal } from '@naru/metadata'
import { kafkaErrors, type TopicId, zeroTopicId } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { outcomeOf } from '../outcome.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'

interface Named {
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
    const left = timeLeft(clock, request.timeoutMs)
    const named: Named[] =
      apiVersion >= 6
        ? request.topics
        : request.topicNames.map((name) => ({ name, topicId: zeroTopicId }))
    const wanted = Map.groupBy(named, (topic) => idOf(topic) ?? `${topic.name}:${topic.topicId}`)
    const responses = await executor.mutate(wanted.values(), async (same) => {
      const name = same.find((topic) => topic.name !== null)?.name ?? null
      const topicId = same.find((topic) => topic.topicId !== zeroTopicId)?.topicId ?? zeroTopicId
      const result = refusedNames(same) ?? (await topics.delete({ name, topicId }, left()))
      return isRefusal(result)
        ? { name, topicId, ...outcomeOf(result) }
        : { name: result.name, topicId: result.topicId, ...outcomeOf(undefined) }
    })
    return { throttleTimeMs: 0, responses }
  })

  /** Finds the id of a topic that is given by name or by id. */
  function idOf({ name, topicId }: Named): TopicId | undefined {
    const { image } = metadata
    return name === null ? image.topicsById.get(topicId)?.topicId : image.topics.get(name)?.topicId
  }
}

/** Refuses a topic that is named twice, in both ways or not at all. */
function refusedNames(same: readonly Named[]): Refusal | undefined {
  const invalid = (message: string) => refusal(kafkaErrors.INVALID_REQUEST, message)
  if (same.length > 1) return invalid('The request names the topic twice')
  const { name, topicId } = same[0] as Named
  if (name === null) return topicId === zeroTopicId ? invalid('Neither name nor id') : undefined
  return topicId === zeroTopicId ? undefined : invalid('A name and an id: only one can be meant')
}
