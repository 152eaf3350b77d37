import { NaruError, type TopicView } from '@naru/client'
import { awaitPartitions } from '@naru/client/internal'
import { kafkaErrors, zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import { KafkaJSAggregateError, KafkaJSCreateTopicError } from '../errors.ts'
import { partitionMetadataOf, type Session } from '../session.ts'
import { translateError } from '../translate-error.ts'
import type { Admin, ITopicConfig } from '../types/index.ts'
import { countOf, invalid, partitionOf, requireArray, requireName } from '../validation.ts'
import { configsOf } from './configs.ts'
import { check, errorOf, send, timeoutOf } from './requests.ts'

type Methods =
  'listTopics' | 'fetchTopicMetadata' | 'createTopics' | 'deleteTopics' | 'createPartitions'

export function topicMethods(session: Session): Pick<Admin, Methods> {
  const allTopics = () => session.use(({ cluster }) => cluster.retry(() => cluster.topics()))
  return {
    listTopics: async () => (await allTopics()).map(({ name }) => name),

    async fetchTopicMetadata({ topics } = { topics: [] }) {
      const names = requireArray('topics', topics || []).map((name) => requireName('topic', name))
      const views = await (names.length === 0 ? allTopics() : requireTopics(session, names, false))
      return {
        topics: views.map((view) => ({ name: view.name, partitions: partitionMetadataOf(view) })),
      }
    },

    createTopics: (options) => createTopics(session, options),

    async deleteTopics({ topics, timeout }) {
      // A retry must not name a topic that an earlier attempt has deleted.
      const remaining = new Set(
        requireArray('topics', topics).map((name) => requireName('topic', name)),
      )
      const timeoutMs = timeoutOf(session, timeout)
      await session.use(({ cluster }) =>
        cluster.retry(async () => {
          const topicNames = [...remaining]
          const request = {
            topics: topicNames.map((name) => ({ name, topicId: zeroTopicId })),
            topicNames,
            timeoutMs,
          }
          const { responses } = await cluster.sendToAnyBroker(apis.deleteTopics, request)
          for (const { name, errorCode } of responses)
            if (errorCode === 0) remaining.delete(name ?? '')
          for (const result of responses) check(result, `delete topic ${result.name}`)
        }),
      )
    },

    async createPartitions({ topicPartitions, validateOnly = false, timeout }) {
      const topics = requireArray('topicPartitions', topicPartitions).map(
        ({ topic, count, assignments }) => ({
          name: requireName('topic', topic),
          count: countOf('count', count),
          assignments: assignments?.length ? assignments.map((brokerIds) => ({ brokerIds })) : null,
        }),
      )
      requireDistinct('topicPartitions', topics)
      const request = { topics, validateOnly, timeoutMs: timeoutOf(session, timeout) }
      await send(session, apis.createPartitions, request, ({ results }) => {
        for (const result of results) check(result, `add partitions to topic ${result.name}`)
      })
      for (const { name, count } of validateOnly ? [] : topics)
        await session.use(({ cluster }) => awaitPartitions(cluster, name, count))
      return undefined as never
    },
  }
}

/** Returns current metadata. A missing topic is reported by its own error, after the retries. */
export function requireTopics(
  session: Session,
  names: readonly string[],
  create: boolean,
): Promise<TopicView[]> {
  return session.use(({ cluster }) =>
    Promise.all(names.map((name) => cluster.topic(name, { create, forceRefresh: true }))).catch(
      (error: unknown) => {
        throw NaruError.is(error, 'NARU_BROKER') ? translateError(error) : error
      },
    ),
  )
}

async function createTopics(
  session: Session,
  {
    topics: configs,
    validateOnly = false,
    waitForLeaders = true,
    timeout,
  }: Parameters<Admin['createTopics']>[0],
): Promise<boolean> {
  const topics = requireArray('topics', configs).map(creationOf)
  requireDistinct('topics', topics)
  const request = { topics, validateOnly, timeoutMs: timeoutOf(session, timeout) }
  const results = await send(session, apis.createTopics, request, (response) => {
    // The controller has moved, or is not ready: nothing was created, so a retry is safe.
    const isRejected = response.topics.every(({ errorCode }) => unavailable.includes(errorCode))
    if (isRejected)
      for (const result of response.topics) check(result, `create topic ${result.name}`)
    return response.topics
  })
  const failures = results.filter(({ errorCode }) => errorCode !== 0)
  if (failures.some(({ errorCode }) => errorCode !== kafkaErrors.TOPIC_ALREADY_EXISTS.code)) {
    const errors = failures.map(
      (result) =>
        new KafkaJSCreateTopicError(errorOf(result, `create topic ${result.name}`), result.name),
    )
    throw new KafkaJSAggregateError(errors.map(({ message }) => message).join('; '), errors)
  }
  if (waitForLeaders && !validateOnly) {
    const created = results.filter(({ errorCode }) => errorCode === 0)
    // A leader responds only once it has opened its partitions.
    await session.use(({ client }) =>
      Promise.all(created.map(({ name }) => client.offsets(name, 'latest'))),
    )
  }
  return failures.length === 0
}

const unavailable = [kafkaErrors.NOT_CONTROLLER.code, kafkaErrors.REPLICA_NOT_AVAILABLE.code]

function creationOf({
  topic,
  numPartitions,
  replicationFactor,
  replicaAssignment,
  configEntries,
}: ITopicConfig) {
  const assignments = requireArray('replicaAssignment', replicaAssignment || []).map(
    ({ partition, replicas }) => ({ partitionIndex: partitionOf(partition), brokerIds: replicas }),
  )
  // Kafka derives the sizes from an assignment, and rejects a request that has both.
  const sizeOf = (name: string, size = -1) =>
    assignments.length > 0 ? -1 : countOf(name, size, -1)
  return {
    name: requireName('topic', topic),
    numPartitions: sizeOf('numPartitions', numPartitions),
    replicationFactor: sizeOf('replicationFactor', replicationFactor),
    assignments,
    configs: configsOf(configEntries ?? []),
  }
}

function requireDistinct(name: string, topics: readonly { name: string }[]): void {
  const names = topics.map((topic) => topic.name)
  if (new Set(names).size < names.length) throw invalid(name, 'distinct', names.join(', '))
}
