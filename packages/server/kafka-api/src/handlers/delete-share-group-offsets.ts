import { isError, kafkaErrors, type Result, type TopicId, zeroTopicId } from '@naru/model'
import { defineHandler } from '@naru/network'
import { onGroup, onTopic } from '@naru/pipeline'
import { apis } from '@naru/protocol'
import type { EmptinessCheck } from '@naru/shares'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { changeShareGroup } from '../share-group-changes.ts'

type DeletePorts = Pick<Ports, 'groups' | 'metadata' | 'shareState' | 'queueTopics' | 'access'>

const { UNKNOWN_TOPIC_OR_PARTITION } = kafkaErrors
const hasNoOffsets = UNKNOWN_TOPIC_OR_PARTITION.withMessage(
  'The group has no offsets for this topic',
)

/** Deletes the state that an empty share group has of some topics. */
export function deleteShareGroupOffsets(ports: DeletePorts) {
  const { groups, metadata, access } = ports
  return defineHandler(apis.deleteShareGroupOffsets, async ({ groupId, topics }, context) => {
    const rejection = access?.check(context, onGroup('DELETE', groupId))
    if (rejection !== undefined) return { ...errorFields(rejection), responses: [] }
    const resolve = (topicName: string): Result<TopicId> =>
      access?.check(context, onTopic('READ', topicName)) ??
      metadata.image.topics.get(topicName)?.topicId ??
      UNKNOWN_TOPIC_OR_PARTITION
    const resolved = topics.map(({ topicName }) => ({ topicName, id: resolve(topicName) }))
    const topicIds = new Set(resolved.flatMap(({ id }) => (isError(id) ? [] : id)))
    const deleted = await changeShareGroup(groups, { groupId, change: 'deleteOffsets' }, (check) =>
      deleteTopics(ports, { groupId, topicIds }, check),
    )
    if (isError(deleted)) return { ...errorFields(deleted), responses: [] }
    const responses = resolved.map(({ topicName, id }) =>
      !isError(id) && deleted.has(id)
        ? { topicName, topicId: id, ...errorFields(undefined) }
        : { topicName, topicId: zeroTopicId, ...errorFields(isError(id) ? id : hasNoOffsets) },
    )
    return { ...errorFields(undefined), responses }
  })
}

/** Returns the topics of which the group had state. */
async function deleteTopics(
  { metadata, shareState, queueTopics }: DeletePorts,
  { groupId, topicIds }: { groupId: string; topicIds: ReadonlySet<TopicId> },
  check: EmptinessCheck,
): Promise<Result<ReadonlySet<TopicId>>> {
  const progress = await shareState.describe(groupId)
  if (isError(progress)) return progress
  const known = new Set(progress.map(({ topicId }) => topicId)).intersection(topicIds)
  const names = [...topicIds].flatMap((id) => metadata.image.topicsById.get(id)?.name ?? [])
  // The list goes first, because leaders create the missing state of a listed topic.
  const error = await queueTopics.remove(groupId, names)
  if (error !== undefined || known.size === 0) return error ?? known
  return (await shareState.delete({ groupId, topicIds: [...known] }, check)) ?? known
}
