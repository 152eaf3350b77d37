import { writeMarker } from '@naru/coordinators'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { toErrorCode } from '../group-responses.ts'
import type { Ports } from '../ports.ts'

/** Administrators use this API to abort a hanging transaction (KIP-664). */
export function writeTxnMarkers(ports: Pick<Ports, 'executor' | 'groups' | 'partitions'>) {
  return defineHandler(apis.writeTxnMarkers, async (request) => {
    const writes = request.markers.flatMap(({ topics, transactionResult: isCommit, ...fields }) => {
      const marker = { ...fields, isCommit }
      return topics.flatMap(({ name: topic, partitionIndexes }) =>
        partitionIndexes.map((partition) => ({ topic, partition, marker })),
      )
    })
    const errors = await ports.executor.mutate(writes, (write) =>
      writeMarker(ports, write, write.marker),
    )
    let next = 0
    const markers = request.markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({
          partitionIndex,
          errorCode: toErrorCode(errors[next++]),
        })),
      })),
    }))
    return { markers }
  })
}
