import type { ConsumerHeartbeatResult } from '@naru/group-coordinator'
import { isError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { memberHost } from '../group-responses.ts'
import { createQueue, ensureDeadLetters, type QueuePorts, retainTopics } from '../queue-setup.ts'
import { heartbeatResponse } from './consumer-group-heartbeat.ts'

const emptyGroupId = kafkaErrors.INVALID_REQUEST.withMessage('GroupId must not be empty')

export function shareGroupHeartbeat(ports: QueuePorts) {
  const { groups } = ports
  return defineHandler(apis.shareGroupHeartbeat, async (request, context) => {
    const { subscribedTopicNames: topicNames, createsQueue, ...member } = request
    const { groupId, memberEpoch } = member
    const { principal, clientId, clientAddress } = context
    const clientHost = memberHost(clientAddress)
    const heartbeat = { ...member, topicNames, principal, clientId, clientHost }
    const isWorker = createsQueue === true && memberEpoch >= 0
    const result =
      (groupId === '' ? emptyGroupId : undefined) ??
      (isWorker && memberEpoch === 0 ? await createQueue(ports, context, groupId) : undefined) ??
      (await groups.execute<ConsumerHeartbeatResult>(groupId, (coordinator, respond, time) =>
        coordinator.shareHeartbeat(heartbeat, respond, time),
      ))
    if (!isError(result) && memberEpoch >= 0) await retainTopics(ports, context, heartbeat)
    if (!isWorker || isError(result)) return heartbeatResponse(result)
    const warning = (await ensureDeadLetters(ports, context, groupId)) ?? null
    return { ...heartbeatResponse(result), queue: { warning } }
  })
}
