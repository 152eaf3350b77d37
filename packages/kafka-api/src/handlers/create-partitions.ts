import { partitionsPerRequestMax, type Refusal, refusal, tooManyPartitions } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf } from '@naru/protocol'
import { outcomeOf } from '../outcome.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'

type Wanted = RequestOf<typeof apis.createPartitions>['topics'][number]

export function createPartitions({
  executor,
  metadata,
  topics,
  clock,
}: Pick<Ports, 'executor' | 'metadata' | 'topics' | 'clock'>) {
  return defineHandler(apis.createPartitions, async (request) => {
    const left = timeLeft(clock, request.timeoutMs)
    const total = request.topics.reduce((sum, topic) => sum + addedCount(topic), 0)
    const excess = total > partitionsPerRequestMax ? tooManyPartitions(total) : undefined
    const byName = Map.groupBy(request.topics, (topic) => topic.name)
    const results = await executor.mutate(byName, async ([name, wanted]) => {
      const refused =
        wanted.length > 1
          ? refusal(kafkaErrors.INVALID_REQUEST, 'The request names the topic twice')
          : (excess ?? (await grow(wanted[0] as Wanted, request.validateOnly, left())))
      return { name, ...outcomeOf(refused) }
    })
    return { throttleTimeMs: 0, results }
  })

  function addedCount({ name, count }: Wanted): number {
    const topic = metadata.image.topics.get(name)
    return topic === undefined ? 0 : Math.max(0, count - topic.partitions.length)
  }

  function grow(
    wanted: Wanted,
    validateOnly: boolean,
    timeoutMs: number,
  ): Promise<Refusal | undefined> {
    const { name, count } = wanted
    const assignments = wanted.assignments?.map(({ brokerIds }) => brokerIds) ?? null
    return topics.grow({ name, count, assignments }, validateOnly, timeoutMs)
  }
}
