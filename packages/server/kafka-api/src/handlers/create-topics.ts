import { maxPartitionsPerRequest, tooManyPartitions } from '@naru/metadata'
import { isError, kafkaErrors, zeroTopicId } from '@naru/model'
import { defineHandler } from '@naru/network'
import { onTopic } from '@naru/pipeline'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'

type RequestedTopic = RequestOf<typeof apis.createTopics>['topics'][number]
type TopicResult = ResponseOf<typeof apis.createTopics>['topics'][number]

export function createTopics({
  executor,
  defaultPartitions,
  topics,
  topicConfigs,
  clock,
  access,
}: Pick<Ports, 'executor' | 'defaultPartitions' | 'topics' | 'topicConfigs' | 'clock' | 'access'>) {
  return defineHandler(apis.createTopics, async (request, context) => {
    const remainingMs = timeLeft(clock, request.timeoutMs)
    const total = request.topics.reduce((sum, topic) => sum + partitionCount(topic), 0)
    const limitError = total > maxPartitionsPerRequest ? tooManyPartitions(total) : undefined
    const byName = Map.groupBy(request.topics, (topic) => topic.name)
    const created = await executor.mutate(byName, ([name, [requested, duplicate]]) => {
      if (limitError !== undefined) return errorResult(name, limitError.code, limitError.message)
      return requested === undefined || duplicate !== undefined
        ? errorResult(name, kafkaErrors.INVALID_REQUEST.code, `Duplicate topic ${name} in request`)
        : create(requested, request.validateOnly, remainingMs())
    })
    const mayDescribeConfigs = ({ name, errorCode }: TopicResult) =>
      errorCode !== 0 || (access?.allows(context, onTopic('DESCRIBE_CONFIGS', name)) ?? true)
    return {
      topics: created.map((topic) => (mayDescribeConfigs(topic) ? topic : withoutConfigs(topic))),
    }
  })

  function partitionCount({ assignments, numPartitions }: RequestedTopic): number {
    if (assignments.length > 0) return assignments.length
    return numPartitions === -1 ? defaultPartitions : Math.max(0, numPartitions)
  }

  async function create(
    requested: RequestedTopic,
    validateOnly: boolean,
    timeoutMs: number,
  ): Promise<TopicResult> {
    const { name, configs } = requested
    const result = await topics.create(
      {
        name,
        partitions: requested.numPartitions,
        replicationFactor: requested.replicationFactor,
        assignments: requested.assignments.map(({ partitionIndex, brokerIds }) => ({
          partition: partitionIndex,
          replicas: brokerIds,
        })),
        configs,
      },
      validateOnly,
      timeoutMs,
    )
    if (isError(result)) return errorResult(name, result.code, result.message)
    const overrides = new Map(configs.map((config) => [config.name, config.value]))
    return {
      name,
      topicId: validateOnly ? zeroTopicId : result.topicId,
      ...errorFields(undefined),
      topicConfigErrorCode: 0,
      numPartitions: result.partitions,
      replicationFactor: result.replicationFactor,
      configs: topicConfigs.describe(name).map((config) => ({
        name: config.name,
        value: overrides.get(config.name) ?? config.value,
        readOnly: false,
        configSource: overrides.has(config.name) ? 1 : config.source,
        isSensitive: false,
      })),
    }
  }
}

function withoutConfigs(topic: TopicResult): TopicResult {
  const topicConfigErrorCode = kafkaErrors.TOPIC_AUTHORIZATION_FAILED.code
  return { ...topic, topicConfigErrorCode, numPartitions: -1, replicationFactor: -1, configs: [] }
}

function errorResult(name: string, errorCode: number, errorMessage: string): TopicResult {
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
