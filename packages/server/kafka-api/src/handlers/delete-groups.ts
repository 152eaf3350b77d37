import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { changeShareGroup } from '../share-group-changes.ts'

type DeletePorts = Pick<Ports, 'executor' | 'groups' | 'shareState' | 'queueTopics'>

export function deleteGroups(ports: DeletePorts) {
  return defineHandler(apis.deleteGroups, async ({ groupsNames }) => {
    const results = await ports.executor.mutate(new Set(groupsNames), async (groupId) => {
      const error = await deleteGroup(ports, groupId)
      return { groupId, ...errorFields(error) }
    })
    return { results }
  })
}

/** Deletes the state of a share group first, so that a new group of that id cannot inherit it. */
async function deleteGroup(
  { groups, shareState, queueTopics }: DeletePorts,
  groupId: string,
): Promise<KafkaError | undefined> {
  const deleteRecords = () =>
    groups.execute<undefined>(groupId, (coordinator, respond) =>
      coordinator.deleteGroup(groupId, respond),
    )
  const error = await changeShareGroup(
    groups,
    { groupId, change: 'deleteGroup' },
    async (check) =>
      (await shareState.delete({ groupId }, check)) ??
      (await queueTopics.remove(groupId)) ??
      deleteRecords(),
  )
  return isError(error, kafkaErrors.GROUP_ID_NOT_FOUND) ? deleteRecords() : error
}
