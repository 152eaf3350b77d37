import type { ConsumerGroupView, Partitions } from '@naru/group-coordinator'
import type { MetadataImage } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { authorizedOperationsOmitted, groupOperations } from '../authorized-operations.ts'
import { partitionLists } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

type DescribedGroup = ResponseOf<typeof apis.consumerGroupDescribe>['groups'][number]

const memberTypes = { classic: 0, consumer: 1 }

export function consumerGroupDescribe({
  executor,
  groups,
  metadata,
}: Pick<Ports, 'executor' | 'groups' | 'metadata'>) {
  return defineHandler(
    apis.consumerGroupDescribe,
    async ({ groupIds, includeAuthorizedOperations }) => {
      const authorizedOperations = includeAuthorizedOperations
        ? groupOperations
        : authorizedOperationsOmitted
      const described = await executor.query(groupIds, async (groupId) => {
        const view = await groups.execute<ConsumerGroupView>(
          groupId,
          (coordinator, respond, time) => coordinator.describeConsumerGroup(groupId, respond, time),
        )
        return isError(view)
          ? errorResult(groupId, view)
          : { ...describedGroup(view, metadata.image), authorizedOperations }
      })
      return { groups: described }
    },
  )
}

function describedGroup(
  view: ConsumerGroupView,
  image: MetadataImage,
): Omit<DescribedGroup, 'authorizedOperations'> {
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
      subscribedTopicNames: [...subscription.topicNames],
      subscribedTopicRegex: subscription.topicPattern,
      assignment: { topicPartitions: withTopicNames(assigned, image) },
      targetAssignment: { topicPartitions: withTopicNames(target, image) },
      memberType: subscription.classic === null ? memberTypes.consumer : memberTypes.classic,
    })),
  }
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
