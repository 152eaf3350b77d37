import { maxPartitionsPerRequest, tooManyPartitions } from '@naru/metadata'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'

type RequestedTopic = RequestOf<typeof apis.createPartitions>['topics'][number]

export function createPartitions({
  executor,
  metadata,
  topics,
  clock,
}: Pick<Ports, 'executor' | 'metadata' | 'topics' | 'clock'>) {
  return defineHandler(apis.createPartitions, async (request) => {
    const remainingMs = timeLeft(clock, request.timeoutMs)
    const total = request.topics.reduce((sum, topic) => sum + addedCount(topic), 0)
    const limitError = total > maxPartitionsPerRequest ? tooManyPartitions(total) : undefined
    const byName = Map.groupBy(request.topics, (topic) => topic.name)
    const results = await executor.mutate(byName, async ([name, requested]) => {
      const error =
        requested.length > 1
          ? kafkaErrors.INVALID_REQUEST.withMessage(`Duplicate topic ${name} in request`)
          : (limitError ??
            (await addPartitions(
              requested[0] as RequestedTopic,
              request.validateOnly,
              remainingMs(),
            )))
      return { name, ...errorFields(error) }
    })
    return { results }
  })

  function addedCount({ name, count }: RequestedTopic): number {
    const topic = metadata.image.topics.get(name)
    return topic === undefined ? 0 : Math.max(0, count - topic.partitions.length)
  }

  function addPartitions(
    requested: RequestedTopic,
    validateOnly: boolean,
    timeoutMs: number,
  ): Promise<KafkaError | undefined> {
    const { name, count } = requested
    const assignments = requested.assignments?.map(({ brokerIds }) => brokerIds) ?? null
    return topics.createPartitions({ name, count, assignments }, validateOnly, timeoutMs)
  }
}
