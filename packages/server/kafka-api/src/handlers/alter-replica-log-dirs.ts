import { defineHandler } from '@naru/network'
import { apis, type RequestOf } from '@naru/protocol'
import type { RequestedMove } from '@naru/replicas'
import type { Ports } from '../ports.ts'

export function alterReplicaLogDirs({ moves }: Pick<Ports, 'moves'>) {
  return defineHandler(apis.alterReplicaLogDirs, async (request) => {
    const requested = requestedMoves(request)
    const errors = await moves.alter(requested)
    const outcomes = requested.map((move, index) => ({ ...move, error: errors[index] }))
    const results = [...Map.groupBy(outcomes, ({ topic }) => topic)].map(
      ([topicName, entries]) => ({
        topicName,
        partitions: entries.map(({ partition, error }) => ({
          partitionIndex: partition,
          errorCode: error?.code ?? 0,
        })),
      }),
    )
    return { results }
  })
}

/** As in Kafka, the last directory applies to a partition that is listed twice. */
function requestedMoves({ dirs }: RequestOf<typeof apis.alterReplicaLogDirs>): RequestedMove[] {
  const moves = new Map<string, RequestedMove>()
  for (const { path, topics } of dirs) {
    for (const { name: topic, partitions } of topics) {
      for (const partition of partitions)
        moves.set(`${partition}:${topic}`, { topic, partition, path })
    }
  }
  return [...moves.values()]
}
