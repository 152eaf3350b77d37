import type { ConsumerGroupView, Partitions } from '@naru/group-coordinator'
import type { MetadataImage } from '@naru/metadata'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { groupOperations, operationsNotAsked } from '../authorized-operations.ts'
import { partitionLists } from '../group-answers.ts'
import type { Ports } from '../ports.ts'

type Described = ResponseOf<typeof apis.consumerGroupDescribe>['groups'][number]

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
        : operationsNotAsked
      const described = await executor.query(groupIds, async (groupId) => {
        const view = await groups.ask<ConsumerGroupView>(groupId, (coordinator, answer, at) =>
          coordinator.describeConsumerGroup(groupId, answer, at),
        )
        return 'code' in view
          ? refused(groupId, view)
          : { ...describedGroup(view, metadata.image), authorizedOperations }
      })
      return { throttleTimeMs: 0, groups: described }
    },
  )
}

function describedGroup(
  view: ConsumerGroupView,
  image: MetadataImage,
): Omit<Described, 'authorizedOperations'> {
  return {
    errorCode: kafkaErrors.NONE.code,
    errorMessage: null,
    groupId: view.groupId,
    groupState: view.state,
    groupEpoch: view.epoch,
    assignmentEpoch: view.targetEpoch,
    assignorName: view.assignor,
    members: view.members.map(({ memberId, memberEpoch, subscription, assigned, target }) => ({
      ...{ memberId, memberEpoch, instanceId: subscription.instanceId },
      ...{ rackId: subscription.rackId, clientId: subscription.clientId },
      clientHost: subscription.clientHost,
      subscribedTopicNames: [...subscription.topicNames],
      subscribedTopicRegex: subscription.topicPattern,
      assignment: { topicPartitions: named(assigned, image) },
      targetAssignment: { topicPartitions: named(target, image) },
      memberType: subscription.classic === null ? memberTypes.consumer : memberTypes.classic,
    })),
  }
}

/** A topic that is gone has no name. */
function named(partitions: Partitions, { topicsById }: MetadataImage) {
  return partitionLists(partitions).flatMap((topic) => {
    const topicName = topicsById.get(topic.topicId)?.name
    return topicName === undefined ? [] : [{ ...topic, topicName }]
  })
}

function refused(groupId: string, { code, description }: KafkaError) {
  return {
    ...{ errorCode: code, errorMessage: description, groupId, groupState: '' },
    ...{ groupEpoch: 0, assignmentEpoch: 0, assignorName: '', members: [] },
    authorizedOperations: operationsNotAsked,
  }
}
