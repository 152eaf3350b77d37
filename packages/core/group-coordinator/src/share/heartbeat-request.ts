import { instanceIdOfShareMember, type KafkaError, kafkaErrors } from '@naru/model'
import { type ConsumerHeartbeat, joinEpoch, leaveEpoch, noPartitions } from '../consumer/index.ts'

/** A ShareGroupHeartbeat request. Null fields mean unchanged. */
export type ShareHeartbeat = Pick<
  ConsumerHeartbeat,
  'groupId' | 'memberId' | 'memberEpoch' | 'rackId' | 'clientId' | 'clientHost' | 'topicNames'
>

/** Validates the request independently of group state. */
export function validateHeartbeat(request: ShareHeartbeat): KafkaError | undefined {
  const { memberId, memberEpoch, rackId, topicNames } = request
  const invalid = (message: string) => kafkaErrors.INVALID_REQUEST.withMessage(message)
  if (memberId === '') return invalid('MemberId must not be empty')
  if (rackId === '') return invalid('RackId must not be empty')
  if (memberEpoch < leaveEpoch)
    return invalid(`MemberEpoch must be >= ${leaveEpoch}, got ${memberEpoch}`)
  if (memberEpoch === joinEpoch && !topicNames?.length)
    return invalid('SubscribedTopicNames must not be empty when joining')
  return undefined
}

/** The member of a share group acts like a consumer that never owns a partition. */
export function toConsumerHeartbeat(request: ShareHeartbeat): ConsumerHeartbeat {
  return {
    ...request,
    instanceId: instanceIdOfShareMember(request.memberId),
    fencesInstance: true,
    rebalanceTimeoutMs: 0,
    topicPattern: null,
    assignor: null,
    owned: noPartitions,
  }
}
