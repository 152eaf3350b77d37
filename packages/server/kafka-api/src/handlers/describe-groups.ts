import type { GroupView } from '@naru/group-coordinator'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { authorizedOperationsOmitted, groupOperations } from '../authorized-operations.ts'
import type { Ports } from '../ports.ts'

type DescribedGroup = ResponseOf<typeof apis.describeGroups>['groups'][number]

export function describeGroups({ executor, groups }: Pick<Ports, 'executor' | 'groups'>) {
  return defineHandler(
    apis.describeGroups,
    async ({ groups: groupIds, includeAuthorizedOperations }, { apiVersion }) => {
      const authorizedOperations = includeAuthorizedOperations
        ? groupOperations
        : authorizedOperationsOmitted
      const described = await executor.query(groupIds, async (groupId) => {
        const view = await groups.execute<GroupView>(groupId, (coordinator, respond) =>
          coordinator.describeGroup(groupId, respond),
        )
        return { ...describedGroup(groupId, view, apiVersion), authorizedOperations }
      })
      return { throttleTimeMs: 0, groups: described }
    },
  )
}

function describedGroup(
  groupId: string,
  view: GroupView | KafkaError,
  apiVersion: number,
): Omit<DescribedGroup, 'authorizedOperations'> {
  if ('code' in view) return errorResult(groupId, view, apiVersion)
  return {
    errorCode: kafkaErrors.NONE.code,
    errorMessage: null,
    groupId,
    groupState: view.state,
    protocolType: view.protocolType,
    protocolData: view.protocolName,
    members: view.members.map(({ metadata, assignment, ...member }) => {
      return { ...member, memberMetadata: metadata, memberAssignment: assignment }
    }),
  }
}

/** Before version 6 an unknown group is described as dead (KIP-1043). */
function errorResult(groupId: string, error: KafkaError, apiVersion: number) {
  const isDead = error === kafkaErrors.GROUP_ID_NOT_FOUND
  const isError = !isDead || apiVersion >= 6
  return {
    errorCode: isError ? error.code : kafkaErrors.NONE.code,
    errorMessage: isDead && isError ? `Group ${groupId} not found.` : null,
    groupId,
    groupState: isDead ? 'Dead' : '',
    protocolType: '',
    protocolData: '',
    members: [],
  }
}
