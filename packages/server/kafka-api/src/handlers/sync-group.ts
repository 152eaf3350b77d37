import type { SyncedGroup } from '@naru/group-coordinator'
import { isError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import type { Ports } from '../ports.ts'

const noAssignment = Buffer.alloc(0)

export function syncGroup({ groups }: Pick<Ports, 'groups'>) {
  return defineHandler(apis.syncGroup, async (request, { principal }) => {
    const assignments = new Map(
      request.assignments.map(({ memberId, assignment }) => [memberId, assignment]),
    )
    const synced = await groups.execute<SyncedGroup>(
      request.groupId,
      (coordinator, respond, time) =>
        coordinator.syncGroup({ ...request, principal, assignments }, respond, time),
    )
    if (!isError(synced)) {
      return { errorCode: kafkaErrors.NONE.code, ...synced }
    }
    const emptyFields = { protocolType: null, protocolName: null, assignment: noAssignment }
    // Clients expect a loading coordinator from JoinGroup, but not from here. A rebalance that the
    // previous coordinator left unfinished has to start over anyway.
    const isLoading = synced.code === kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS.code
    const { code } = isLoading ? kafkaErrors.REBALANCE_IN_PROGRESS : synced
    return { errorCode: code, ...emptyFields }
  })
}
