import type { PartitionImage, TopicImage } from '@naru/metadata'
import {
  isInternalTopic,
  type KafkaError,
  kafkaErrors,
  validateTopicName,
  zeroTopicId,
} from '@naru/model'
import { closeConnection, defineHandler, type ResponseBody } from '@naru/network'
import { onTopic } from '@naru/pipeline'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import { authorizedOperations, authorizedOperationsOmitted } from '../authorized-operations.ts'
import type { Ports } from '../ports.ts'
import { type ReplicaViewContext, replicaView } from '../replica-view.ts'
import { stepCounter } from '../response-steps.ts'

type Request = RequestOf<typeof apis.describeTopicPartitions>
type Response = ResponseBody<ResponseOf<typeof apis.describeTopicPartitions>>
type Topic = Response['topics'][number]

/** Pages through topics by name; the cursor names the next partition to describe. */
export function describeTopicPartitions(
  ports: Pick<Ports, 'nodeId' | 'metadata' | 'partitions' | 'limits' | 'access' | 'executor'>,
) {
  const { access, metadata, limits, executor } = ports
  return defineHandler(apis.describeTopicPartitions, async (request, context) => {
    if (!isCursorValid(request)) return errorResponse(request)
    const requested = namesFromCursor(request, metadata.image.topics.keys())
    const steps = describePage(requested, {
      ports: { ...ports, listener: context.listener },
      cursor: request.cursor,
      limit: Math.max(1, Math.min(request.responsePartitionLimit, limits.maxDescribedPartitions)),
      isVisible: (name) => access?.mayDescribe(context, name) ?? true,
      operationsOn: (name) => authorizedOperations(access, context, 'TOPIC', name),
    })
    const response = await executor.build(steps, context)
    if (response === undefined) return closeConnection
    for (const name of request.topics.length === 0 ? [] : requested) {
      const denial = access?.check(context, onTopic('DESCRIBE', name))
      if (denial !== undefined) response.topics.push(errorTopic(name, denial))
    }
    return response
  })
}

interface PageOptions {
  readonly ports: ReplicaViewContext
  readonly cursor: Request['cursor']
  /** In partitions. */
  readonly limit: number
  readonly isVisible: (topic: string) => boolean
  readonly operationsOn: (topic: string) => number
}

/** Authorizes only the topics up to the end of the page. */
function* describePage(
  names: readonly string[],
  { ports, cursor, limit, isVisible, operationsOn }: PageOptions,
): Generator<void, Response> {
  const isStepDone = stepCounter()
  let remaining = limit
  const topics: Topic[] = []
  const add = (name: string, topic: Topic) =>
    topics.push({ ...topic, topicAuthorizedOperations: operationsOn(name) })
  for (const name of names) {
    if (isStepDone()) yield
    if (!isVisible(name)) continue
    const first = cursor?.topicName === name ? cursor.partitionIndex : 0
    const topic = ports.metadata.image.topics.get(name)
    if (topic === undefined) {
      const isInvalid = validateTopicName(name) !== undefined
      const { INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION } = kafkaErrors
      add(name, errorTopic(name, isInvalid ? INVALID_TOPIC_EXCEPTION : UNKNOWN_TOPIC_OR_PARTITION))
      continue
    }
    if (remaining === 0) return page(topics, { topicName: name, partitionIndex: first })
    const described = topic.partitions.slice(first, first + remaining)
    remaining -= described.length
    add(name, describeTopic(topic, described, ports))
    const next = first + described.length
    if (next < topic.partitions.length)
      return page(topics, { topicName: name, partitionIndex: next })
  }
  return page(topics, null)
}

/** The cursor has to name one of the requested topics, unless all are requested. */
function isCursorValid({ cursor, topics }: Request): boolean {
  if (cursor === null) return true
  const isRequested = topics.length === 0 || topics.some(({ name }) => name === cursor.topicName)
  return isRequested && cursor.partitionIndex >= 0
}

function errorResponse({ topics }: Request): Response {
  const error = kafkaErrors.INVALID_REQUEST
  return page(
    topics.map(({ name }) => errorTopic(name, error)),
    null,
  )
}

/** The requested topics, or all topics, sorted by name and starting at the cursor. */
function namesFromCursor({ cursor, topics }: Request, all: Iterable<string>): string[] {
  const names = topics.length === 0 ? all : new Set(topics.map(({ name }) => name))
  return [...names].filter((name) => cursor === null || name >= cursor.topicName).sort()
}

function page(topics: Topic[], nextCursor: Response['nextCursor']): Response {
  return { topics, nextCursor }
}

function errorTopic(name: string, error: KafkaError): Topic {
  return {
    errorCode: error.code,
    name,
    topicId: zeroTopicId,
    isInternal: false,
    partitions: [],
    topicAuthorizedOperations: authorizedOperationsOmitted,
  }
}

function describeTopic(
  topic: TopicImage,
  partitions: readonly PartitionImage[],
  ports: ReplicaViewContext,
): Topic {
  return {
    errorCode: kafkaErrors.NONE.code,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: isInternalTopic(topic.name),
    partitions: partitions.map((partition) => {
      const { leaderId, offlineReplicas } = replicaView(topic.name, partition, ports)
      return {
        errorCode: kafkaErrors.NONE.code,
        partitionIndex: partition.partition,
        leaderId,
        leaderEpoch: partition.leaderEpoch,
        replicaNodes: [...partition.replicas],
        isrNodes: [...partition.isr],
        eligibleLeaderReplicas: [...partition.elr],
        lastKnownElr: [...partition.lastKnownElr],
        offlineReplicas: [...offlineReplicas],
      }
    }),
    topicAuthorizedOperations: authorizedOperationsOmitted,
  }
}
