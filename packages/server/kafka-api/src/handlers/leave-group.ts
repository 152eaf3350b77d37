import type { Outcomes } from '@naru/group-coordinator'
import { isError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { toErrorCode } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

export function leaveGroup({ groups }: Pick<Ports, 'groups'>) {
  return defineHandler(apis.leaveGroup, async ({ groupId, memberId, members }, { apiVersion }) => {
    const isSingleMember = apiVersion <= 2
    const leaving = isSingleMember ? [{ memberId, groupInstanceId: null }] : members
    const outcomes = await groups.execute<Outcomes>(groupId, (coordinator, respond, time) =>
      coordinator.leaveGroup(groupId, leaving, respond, time),
    )
    if (isError(outcomes)) return { errorCode: outcomes.code, members: [] }
    const errorCode = isSingleMember ? toErrorCode(outcomes[0]) : kafkaErrors.NONE.code
    const memberResponses = leaving.map(({ memberId, groupInstanceId }, i) => {
      return { memberId, groupInstanceId, errorCode: toErrorCode(outcomes[i]) }
    })
    return { errorCode, members: memberResponses }
  })
}
