import { isError, type KafkaError, kafkaErrors, zeroTopicId } from '@naru/model'
import { defineHandler, type HandlerContext } from '@naru/network'
import { onGroup, onTopic } from '@naru/pipeline'
import { apis, type RequestOf } from '@naru/protocol'
import type { LocatedOffset } from '@naru/shares'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { changeShareGroup } from '../share-group-changes.ts'

type AlterPorts = Pick<
  Ports,
  'executor' | 'groups' | 'metadata' | 'shareState' | 'queueTopics' | 'access'
>
type TopicRequest = RequestOf<typeof apis.alterShareGroupOffsets>['topics'][number]

/** Moves the start offsets of an empty share group, which is created if it does not exist. */
export function alterShareGroupOffsets(ports: AlterPorts) {
  const { groups, shareState, queueTopics, access } = ports
  return defineHandler(apis.alterShareGroupOffsets, async ({ groupId, topics }, context) => {
    const rejection = access?.check(context, onGroup('READ', groupId))
    if (rejection !== undefined) return { ...errorFields(rejection), responses: [] }
    const checked = topics.map((topic) => checkTopic(ports, topic, context))
    const { principal } = context
    const error = await changeShareGroup(
      groups,
      { groupId, principal, change: 'alterOffsets' },
      async (check) => {
        const offsets = await locateOffsets(ports, checked)
        if (offsets.length === 0) return undefined
        const located = checked.filter(({ partitions }) => partitions.some((it) => !it.error))
        const topicNames = located.map(({ topicName }) => topicName)
        // If the group is a queue, retention must now keep its unfinished records in these topics.
        await queueTopics.add(groupId, topicNames)
        // `check` fails if the group has a new coordinator, which may have admitted members.
        return shareState.reset({ groupId, principal, offsets }, check)
      },
    )
    if (error !== undefined) return { ...errorFields(error), responses: [] }
    const responses = checked.map(({ partitions, ...topic }) => ({
      ...topic,
      partitions: partitions.map((entry) => ({
        partitionIndex: entry.partitionIndex,
        ...errorFields(entry.error),
      })),
    }))
    return { ...errorFields(undefined), responses }
  })
}

/** Returns the offsets that their leaders confirm, and gives the other partitions their errors. */
async function locateOffsets(
  { executor, shareState }: AlterPorts,
  topics: readonly ReturnType<typeof checkTopic>[],
): Promise<LocatedOffset[]> {
  const valid = topics.flatMap(({ topicId, partitions }) =>
    partitions.flatMap((entry) => (entry.error === undefined ? { topicId, entry } : [])),
  )
  const results = await executor.mutate(valid, async ({ topicId, entry }) => {
    const { partitionIndex: partition, startOffset } = entry
    const located = await shareState.locate({ topicId, partition, startOffset })
    if (isError(located)) entry.error = toPartitionError(located)
    return isError(located) ? [] : [located]
  })
  return results.flat()
}

/**
 * Unlike Naru, Kafka does not contact partition leaders for this request, so clients do not expect
 * errors such as NOT_LEADER_OR_FOLLOWER. A retriable error is reported as a coordinator error.
 */
function toPartitionError(error: KafkaError): KafkaError {
  return error.retriable ? kafkaErrors.COORDINATOR_NOT_AVAILABLE.withMessage(error.message) : error
}

function checkTopic(
  { metadata, access }: AlterPorts,
  { topicName, partitions }: TopicRequest,
  context: HandlerContext,
) {
  const denial = access?.check(context, onTopic('READ', topicName))
  const topic = denial === undefined ? metadata.image.topics.get(topicName) : undefined
  const validate = (partition: number, startOffset: bigint): KafkaError | undefined => {
    if (topic?.partitions[partition] === undefined)
      return denial ?? kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
    if (startOffset >= 0n) return undefined
    return kafkaErrors.INVALID_REQUEST.withMessage(`StartOffset must be >= 0, got ${startOffset}`)
  }
  return {
    topicName,
    topicId: topic?.topicId ?? zeroTopicId,
    partitions: partitions.map((entry) => ({
      ...entry,
      error: validate(entry.partitionIndex, entry.startOffset),
    })),
  }
}
