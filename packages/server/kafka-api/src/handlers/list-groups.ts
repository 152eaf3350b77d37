import type { GroupSummary } from '@naru/group-coordinator'
import { isError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { either, onCluster, onGroup } from '@naru/pipeline'
import { apis, type ResponseOf } from '@naru/protocol'
import type { Ports } from '../ports.ts'

/** Lists the groups that this broker coordinates. Clients query every broker. */
export function listGroups({ groups, access }: Pick<Ports, 'groups' | 'access'>) {
  return defineHandler(apis.listGroups, async ({ statesFilter, typesFilter }, context) => {
    const states = new Set(statesFilter.map((state) => state.toLowerCase()))
    const kinds = new Set(typesFilter.map((type) => type.toLowerCase()))
    const results = await groups.executeAll<readonly GroupSummary[]>((coordinator, respond) =>
      coordinator.listGroups(respond),
    )
    const listed: ResponseOf<typeof apis.listGroups>['groups'] = []
    for (const result of results) {
      // Leadership has moved; the new coordinator lists these groups.
      if (isError(result, kafkaErrors.NOT_COORDINATOR)) continue
      if (isError(result)) return { errorCode: result.code, groups: [] }
      for (const { groupId, protocolType, state, kind } of result) {
        if (states.size > 0 && !states.has(state.toLowerCase())) continue
        if (kinds.size > 0 && !kinds.has(kind)) continue
        listed.push({ groupId, protocolType, groupState: state, groupType: kind })
      }
    }
    const mayDescribe = ({ groupId }: { groupId: string }) =>
      access?.allows(context, either(onGroup('DESCRIBE', groupId), onCluster('DESCRIBE'))) ?? true
    return { errorCode: kafkaErrors.NONE.code, groups: listed.filter(mayDescribe) }
  })
}
