import type { JoinedGroup } from '@naru/group-coordinator'
import { isError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { memberHost } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

const noGeneration = { generationId: -1, protocolType: null, protocolName: null, leader: '' }

export function joinGroup({ groups }: Pick<Ports, 'groups'>) {
  return defineHandler(apis.joinGroup, async (request, context) => {
    const { apiVersion, clientId, clientAddress, principal } = context
    const { groupId, memberId, groupInstanceId, sessionTimeoutMs, rebalanceTimeoutMs } = request
    const newMemberId = groups.newMemberId(groupInstanceId ?? clientId)
    const joinRequest = {
      groupId,
      principal,
      memberId,
      newMemberId,
      groupInstanceId,
      clientId,
      sessionTimeoutMs,
      clientHost: memberHost(clientAddress),
      rebalanceTimeoutMs: apiVersion === 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
      protocolType: request.protocolType,
      protocols: request.protocols,
      requireKnownMemberId: apiVersion >= 4,
      canSkipAssignment: apiVersion >= 9,
    }
    const joined = await groups.execute<JoinedGroup>(groupId, (coordinator, respond, time) =>
      coordinator.joinGroup(joinRequest, respond, time),
    )
    if (isError(joined)) {
      const isIdRequired = isError(joined, kafkaErrors.MEMBER_ID_REQUIRED)
      const memberFields = { memberId: isIdRequired ? newMemberId : memberId, members: [] }
      // The field is not nullable before v7.
      const protocolName = apiVersion >= 7 ? null : ''
      const generationFields = { ...noGeneration, protocolName, skipAssignment: false }
      return { errorCode: joined.code, ...generationFields, ...memberFields }
    }
    return {
      errorCode: kafkaErrors.NONE.code,
      generationId: joined.generationId,
      protocolType: joined.protocolType,
      protocolName: joined.protocolName,
      leader: joined.leaderId,
      skipAssignment: joined.skipsAssignment,
      memberId: joined.memberId,
      members: [...joined.members],
    }
  })
}
