import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { codeOf } from '../group-answers.ts'
import type { Ports } from '../ports.ts'

export function deleteGroups({ executor, groups }: Pick<Ports, 'executor' | 'groups'>) {
  return defineHandler(apis.deleteGroups, async ({ groupsNames }) => {
    const results = await executor.mutate(new Set(groupsNames), async (groupId) => {
      const refused = await groups.ask<undefined>(groupId, (coordinator, answer) =>
        coordinator.deleteGroup(groupId, answer),
      )
      return { groupId, errorCode: codeOf(refused) }
    })
    return { throttleTimeMs: 0, results }
  })
}
