import type { TopicPartition } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'

/** Omits unknown partitions and those without a reassignment in progress. */
export function listPartitionReassignments({ partitionAdmin }: Pick<Ports, 'partitionAdmin'>) {
  return defineHandler(apis.listPartitionReassignments, ({ topics }) => {
    const listed =
      topics === null
        ? byTopic(null)
        : topics.flatMap(({ name, partitionIndexes }) =>
            byTopic(partitionIndexes.map((partition) => ({ topic: name, partition }))),
          )
    return { ...errorFields(undefined), topics: listed }
  })

  function byTopic(requested: readonly TopicPartition[] | null) {
    const result = Map.groupBy(partitionAdmin.reassignments(requested), ({ topic }) => topic)
    return [...result].map(([name, reassignments]) => ({
      name,
      partitions: reassignments.map(({ partition, replicas, adding, removing }) => ({
        partitionIndex: partition,
        replicas: [...replicas],
        addingReplicas: [...adding],
        removingReplicas: [...removing],
      })),
    }))
  }
}
