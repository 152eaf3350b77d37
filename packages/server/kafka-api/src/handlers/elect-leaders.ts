import type { PartitionOutcome } from '@naru/admin'
import { isError, kafkaErrors } from '@naru/model'
import { defineHandler, type ResponseBody } from '@naru/network'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'

type RequestedTopics = NonNullable<RequestOf<typeof apis.electLeaders>['topicPartitions']>
type Response = ResponseBody<ResponseOf<typeof apis.electLeaders>>
type Outcome = ReturnType<typeof errorFields>

const kinds = ['preferred', 'unclean'] as const

export function electLeaders({
  metadata,
  partitionAdmin,
  clock,
}: Pick<Ports, 'metadata' | 'partitionAdmin' | 'clock'>) {
  return defineHandler(apis.electLeaders, async (request) => {
    const { electionType, topicPartitions: requested, timeoutMs } = request
    const kind = kinds[electionType]
    if (kind === undefined) {
      const message = `ElectionType must be 0 (preferred) or 1 (unclean), got ${electionType}`
      return errorResponse(requested, errorFields(kafkaErrors.INVALID_REQUEST.withMessage(message)))
    }
    const topicPartitions = requested?.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition })),
    )
    const outcomes = await partitionAdmin.elect(
      kind,
      topicPartitions ?? null,
      timeLeft(clock, timeoutMs),
    )
    if (isError(outcomes)) return errorResponse(requested, errorFields(outcomes))
    if (requested === null)
      return toResponse(resultsByTopic([...metadata.image.topics.keys()], outcomes))
    let next = 0
    return toResponse(results(requested, () => errorFields(outcomes[next++]?.rejection)))
  })
}

function toResponse(replicaElectionResults: Response['replicaElectionResults']): Response {
  return { errorCode: kafkaErrors.NONE.code, replicaElectionResults }
}

/** Repeats a top-level error for each partition, because v0 has no top-level error code. */
function errorResponse(requested: RequestedTopics | null, outcome: Outcome): Response {
  return { ...toResponse(results(requested ?? [], () => outcome)), errorCode: outcome.errorCode }
}

function results(
  requested: RequestedTopics,
  nextOutcome: () => Outcome,
): Response['replicaElectionResults'] {
  return requested.map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions.map((partitionId) => ({ partitionId, ...nextOutcome() })),
  }))
}

/**
 * The response to a request for all partitions lists every topic, even if it needed no election.
 */
function resultsByTopic(
  topics: readonly string[],
  outcomes: readonly PartitionOutcome[],
): Response['replicaElectionResults'] {
  const byTopic = Map.groupBy(outcomes, ({ topic }) => topic)
  return topics.map((topic) => ({
    topic,
    partitionResult: (byTopic.get(topic) ?? []).map(({ partition, rejection }) => {
      return { partitionId: partition, ...errorFields(rejection) }
    }),
  }))
}
