import type { ConsumerGroupView, Partitions } from '@naru/group-coordinator'
import type { MetadataImage } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { defineHandler, type HandlerContext } from '@naru/network'
import { apis, type RequestOf, type ResponseOf, subscribedTopicNames } from '@naru/protocol'
import { authorizedOperations, authorizedOperationsOmitted } from '../authorized-operations.ts'
import { partitionLists } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

type DescribedGroup = ResponseOf<typeof apis.consumerGroupDescribe>['groups'][number]

const memberTypes = { classic: 0, consumer: 1 }
const hasHiddenTopics = kafkaErrors.TOPIC_AUTHORIZATION_FAILED.withMessage(
  'The group is assigned topics that the caller is not authorized to describe',
)

type DescribePorts = Pick<Ports, 'executor' | 'groups' | 'metadata' | 'access'>

export function consumerGroupDescribe(ports: DescribePorts) {
  return defineHandler(apis.consumerGroupDescribe, (request, context) =>
    describeAll(ports, request, context, (groupId) =>
      ports.groups.execute<ConsumerGroupView>(groupId, (coordinator, respond, time) =>
        coordinator.describeConsumerGroup(groupId, respond, time),
      ),
    ),
  )
}

/** The response has a subset of the fields of ConsumerGroupDescribe. */
export function shareGroupDescribe(ports: DescribePorts) {
  return defineHandler(apis.shareGroupDescribe, (request, context) =>
    describeAll(ports, request, context, async (groupId) =>
      ports.groups.execute<ConsumerGroupView>(groupId, (coordinator, respond, time) =>
        coordinator.describeShareGroup(groupId, respond, time),
      ),
    ),
  )
}

async function describeAll(
  { executor, metadata, access }: DescribePorts,
  { groupIds, includeAuthorizedOperations }: RequestOf<typeof apis.consumerGroupDescribe>,
  context: HandlerContext,
  viewOf: (groupId: string) => Promise<Result<ConsumerGroupView>>,
): Promise<{ groups: DescribedGroup[] }> {
  const groups = await executor.query(groupIds, async (groupId) => {
    const view = await viewOf(groupId)
    if (isError(view)) return errorResult(groupId, view)
    const group = describedGroup(view, metadata.image, context.apiVersion)
    if (access && ![...topicNamesOf(group)].every((name) => access.mayDescribe(context, name))) {
      return errorResult(groupId, hasHiddenTopics)
    }
    return {
      ...group,
      authorizedOperations: includeAuthorizedOperations
        ? authorizedOperations(access, context, 'GROUP', groupId)
        : authorizedOperationsOmitted,
    }
  })
  return { groups }
}

function describedGroup(
  view: ConsumerGroupView,
  image: MetadataImage,
  version: number,
): Omit<DescribedGroup, 'authorizedOperations'> {
  const lists = new Set(view.members.map(({ subscription }) => subscription.topicNames))
  const encoded = new Map(lists.values().map((names) => [names, encodeNames(names, version)]))
  return {
    errorCode: kafkaErrors.NONE.code,
    errorMessage: null,
    groupId: view.groupId,
    groupState: view.state,
    groupEpoch: view.epoch,
    assignmentEpoch: view.targetEpoch,
    assignorName: view.assignor,
    members: view.members.map(({ memberId, memberEpoch, subscription, assigned, target }) => ({
      memberId,
      memberEpoch,
      instanceId: subscription.instanceId,
      rackId: subscription.rackId,
      clientId: subscription.clientId,
      clientHost: subscription.clientHost,
      subscribedTopicNames: encoded.get(subscription.topicNames) as string[],
      subscribedTopicRegex: subscription.topicPattern,
      assignment: { topicPartitions: withTopicNames(assigned, image) },
      targetAssignment: { topicPartitions: withTopicNames(target, image) },
      memberType: subscription.classic === null ? memberTypes.consumer : memberTypes.classic,
    })),
  }
}

function encodeNames(names: readonly string[], version: number): string[] {
  const builder = subscribedTopicNames.builder({ version, isFlexible: true })
  for (const name of names) builder.push(name)
  return builder.values
}

function topicNamesOf({ members }: Pick<DescribedGroup, 'members'>): Set<string> {
  const topics = members
    .flatMap(({ assignment, targetAssignment }) => [assignment, targetAssignment])
    .flatMap(({ topicPartitions }) => topicPartitions)
  return new Set(topics.map(({ topicName }) => topicName))
}

/** Omits deleted topics, whose names cannot be resolved. */
function withTopicNames(partitions: Partitions, { topicsById }: MetadataImage) {
  return partitionLists(partitions).flatMap((topic) => {
    const topicName = topicsById.get(topic.topicId)?.name
    return topicName === undefined ? [] : [{ ...topic, topicName }]
  })
}

function errorResult(groupId: string, { code, message }: KafkaError) {
  return {
    errorCode: code,
    errorMessage: message,
    groupId,
    groupState: '',
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: '',
    members: [],
    authorizedOperations: authorizedOperationsOmitted,
  }
}
