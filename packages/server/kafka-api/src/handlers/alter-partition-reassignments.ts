import { isError } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'

export function alterPartitionReassignments({
  partitionAdmin,
  clock,
}: Pick<Ports, 'partitionAdmin' | 'clock'>) {
  return defineHandler(apis.alterPartitionReassignments, async (request) => {
    const { topics, allowReplicationFactorChange, timeoutMs } = request
    const reassignments = topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, replicas }) => {
        return { topic: name, partition: partitionIndex, replicas }
      }),
    )
    const outcomes = await partitionAdmin.reassign(reassignments, {
      allowReplicationFactorChange,
      remainingMs: timeLeft(clock, timeoutMs),
    })
    const topLevelError = isError(outcomes) ? outcomes : undefined
    let next = 0
    const nextOutcome = () =>
      errorFields(isError(outcomes) ? outcomes : outcomes[next++]?.rejection)
    return {
      allowReplicationFactorChange,
      ...errorFields(topLevelError),
      responses: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => {
          return { partitionIndex, ...nextOutcome() }
        }),
      })),
    }
  })
}
