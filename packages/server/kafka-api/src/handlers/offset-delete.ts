import type { Outcomes } from '@naru/group-coordinator'
import { isError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { toErrorCode } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

export function offsetDelete({ groups, metadata }: Pick<Ports, 'groups' | 'metadata'>) {
  return defineHandler(apis.offsetDelete, async ({ groupId, topics }) => {
    const topicPartitions = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition }) => ({ topic, partition })),
    )
    const outcomes = await groups.execute<Outcomes>(groupId, (coordinator, respond, time) =>
      coordinator.deleteOffsets(groupId, topicPartitions, respond, time),
    )
    if (isError(outcomes)) return { errorCode: outcomes.code, topics: [] }
    let next = 0
    const results = topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => {
        const isKnown = metadata.image.topics.get(name)?.partitions[partitionIndex] !== undefined
        const missing = isKnown ? undefined : kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
        return { partitionIndex, errorCode: toErrorCode(outcomes[next++] ?? missing) }
      }),
    }))
    return { errorCode: kafkaErrors.NONE.code, topics: results }
  })
}
