import { isRefusal, partitionsPerRequestMax, tooManyPartitions } from '@naru/metadata'
import { kafkaErrors, zeroTopicId } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import { outcomeOf } from '../outcome.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'

type Wanted = RequestOf<typeof apis.createTopics>['topics'][number]
type Created = ResponseOf<typeof apis.createTopics>['topics'][number]

export function createTopics({
  executor,
  defaultPartitions,
  topics,
  topicConfigs,
  clock,
}: Pick<Ports, 'executor' | 'defaultPartitions' | 'topics' | 'topicConfigs' | 'clock'>) {
  return defineHandler(apis.createTopics, async (request) => {
    const left = timeLeft(clock, request.timeoutMs)
    const total = request.topics.reduce((sum, topic) => sum + partitionCount(topic), 0)
    const excess = total > partitionsPerRequestMax ? tooManyPartitions(total) : undefined
    const byName = Map.groupBy(request.topics, (topic) => topic.name)
    const created = await executor.mutate(byName, ([name, [wanted, another]]) => {
      if (excess !== undefined) return refused(name, excess.error.code, excess.message)
      return wanted === undefined || another !== undefined
        ? refused(name, kafkaErrors.INVALID_REQUEST.code, 'The request names the topic twice')
        : create(wanted, request.validateOnly, left())
    })
    return { throttleTimeMs: 0, topics: created }
  })

  function partitionCount({ assignments, numPartitions }: Wanted): number {
    if (assignments.length > 0) return assignments.length
    return numPartitions === -1 ? defaultPartitions : Math.max(0, numPartitions)
  }

  async function create(
    wanted: Wanted,
    validateOnly: boolean,
    timeoutMs: number,
  ): Promise<Created> {
    const { name, configs } = wanted
    const result = await topics.create(
      {
        name,
        partitions: wanted.numPartitions,
        replicationFactor: wanted.replicationFactor,
        assignments: wanted.assignments.map(({ partitionIndex, brokerIds }) => ({
          partition: partitionIndex,
          replicas: brokerIds,
        })),
        configs,
      },
      validateOnly,
      timeoutMs,
    )
    if (isRefusal(result)) return refused(name, result.error.code, result.message)
    const given = new Map(configs.map((config) => [config.name, config.value]))
    return {
      name,
      topicId: validateOnly ? zeroTopicId : result.topicId,
      ...outcomeOf(undefined),
      topicConfigErrorCode: 0,
      numPartitions: result.partitions,
      replicationFactor: result.replicationFactor,
      configs: topicConfigs.describe(name).map((config) => ({
        name: config.name,
        value: given.get(config.name) ?? config.value,
        readOnly: false,
        configSource: given.has(config.name) ? 1 : config.source,
        isSensitive: false,
      })),
    }
  }
}

function refused(name: string, errorCode: number, errorMessage: string): Created {
  return {
    name,
    topicId: zeroTopicId,
    errorCode,
    errorMessage,
    topicConfigErrorCode: 0,
    numPartitions: -1,
    replicationFactor: -1,
    configs: [],
  }
}
