import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { toErrorCode } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

export function deleteGroups({ executor, groups }: Pick<Ports, 'executor' | 'groups'>) {
  return defineHandler(apis.deleteGroups, async ({ groupsNames }) => {
    const results = await executor.mutate(new Set(groupsNames), async (groupId) => {
      const error = await groups.execute<undefined>(groupId, (coordinator, respond) =>
        coordinator.deleteGroup(groupId, respond),
      )
      return { groupId, errorCode: toErrorCode(error) }
    })
    return { results }
  })
}
