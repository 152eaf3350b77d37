import type { GroupView } from '@naru/group-coordinator'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { authorizedOperations, authorizedOperationsOmitted } from '../authorized-operations.ts'
import type { Ports } from '../ports.ts'

type DescribedGroup = ResponseOf<typeof apis.describeGroups>['groups'][number]

export function describeGroups({
  executor,
  groups,
  access,
}: Pick<Ports, 'executor' | 'groups' | 'access'>) {
  return defineHandler(
    apis.describeGroups,
    async ({ groups: groupIds, includeAuthorizedOperations }, context) => {
      const described = await executor.query(groupIds, async (groupId) => {
        const view = await groups.execute<GroupView>(groupId, (coordinator, respond) =>
          coordinator.describeGroup(groupId, respond),
        )
        return {
          ...describedGroup(groupId, view, context.apiVersion),
          authorizedOperations: includeAuthorizedOperations
            ? authorizedOperations(access, context, 'GROUP', groupId)
            : authorizedOperationsOmitted,
        }
      })
      return { groups: described }
    },
  )
}

function describedGroup(
  groupId: string,
  view: Result<GroupView>,
  apiVersion: number,
): Omit<DescribedGroup, 'authorizedOperations'> {
  if (isError(view)) return errorResult(groupId, view, apiVersion)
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
  const isDead = isError(error, kafkaErrors.GROUP_ID_NOT_FOUND)
  const reportsError = !isDead || apiVersion >= 6
  return {
    errorCode: reportsError ? error.code : kafkaErrors.NONE.code,
    errorMessage: isDead && reportsError ? `Group ${groupId} not found.` : null,
    groupId,
    groupState: isDead ? 'Dead' : '',
    protocolType: '',
    protocolData: '',
    members: [],
  }
}
