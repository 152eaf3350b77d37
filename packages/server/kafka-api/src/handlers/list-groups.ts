import type { GroupSummary } from '@naru/group-coordinator'
import { isError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { either, onCluster, onGroup } from '@naru/pipeline'
import { apis, listedGroups } from '@naru/protocol'
import type { Ports } from '../ports.ts'

/** Lists the groups that this broker coordinates. Clients query every broker. */
export function listGroups({
  groups,
  executor,
  access,
}: Pick<Ports, 'groups' | 'executor' | 'access'>) {
  return defineHandler(apis.listGroups, async ({ statesFilter, typesFilter }, context) => {
    const states = new Set(statesFilter.map((state) => state.toLowerCase()))
    const kinds = new Set(typesFilter.map((type) => type.toLowerCase()))
    const mayDescribe = (groupId: string) =>
      access?.allows(context, either(onGroup('DESCRIBE', groupId), onCluster('DESCRIBE'))) ?? true
    const matches = ({ groupId, state, kind }: GroupSummary) =>
      (states.size === 0 || states.has(state.toLowerCase())) &&
      (kinds.size === 0 || kinds.has(kind)) &&
      mayDescribe(groupId)
    const builder = listedGroups.builder(apis.listGroups.responseVersion(context.apiVersion))
    const listed = await executor.list(builder, (charge) =>
      groups.list((group) => (matches(group) ? charge(toEntry(group)) : undefined)),
    )
    if (isError(listed)) return { errorCode: listed.code, groups: [] }
    return { errorCode: kafkaErrors.NONE.code, groups: listed }
  })
}

function toEntry({ groupId, protocolType, state, kind }: GroupSummary) {
  return { groupId, protocolType, groupState: state, groupType: kind }
}
