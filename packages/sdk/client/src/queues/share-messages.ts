/** The parts that ShareFetch and ShareAcknowledge have in common. */
import { type KafkaError, kafkaErrorByCode, kafkaErrors } from '@naru/model'
import { keyOf, type SharePartition } from './record-lock.ts'
import { acknowledgementBatchesOf, type SentAcknowledgements } from './record-locks.ts'

/** The acknowledgements of one request, by `keyOf`. */
export type Sent = ReadonlyMap<string, SentAcknowledgements>

export function topicsOf(sources: readonly SharePartition[], sent: Sent) {
  return [...Map.groupBy(sources, ({ topicId }) => topicId)].map(([topicId, ofTopic]) => ({
    topicId,
    partitions: ofTopic.map((source) => {
      const acknowledgements = sent.get(keyOf(source))
      const acknowledgementBatches = acknowledgements
        ? acknowledgementBatchesOf(acknowledgements)
        : []
      return { partitionIndex: source.partition, acknowledgementBatches }
    }),
  }))
}

export function resultsOf<P extends { readonly partitionIndex: number }>(
  responses: readonly { readonly topicId: string; readonly partitions: readonly P[] }[],
): Map<string, P> {
  return new Map(
    responses.flatMap(({ topicId, partitions }) =>
      partitions.map(
        (result) => [keyOf({ topicId, partition: result.partitionIndex }), result] as const,
      ),
    ),
  )
}

/** A partition that is missing from a response is not confirmed. */
export function errorOf(code: number | undefined, message?: string | null): KafkaError | undefined {
  if (code === 0) return undefined
  if (code === undefined)
    return kafkaErrors.UNKNOWN_SERVER_ERROR.withMessage('The response omits the partition')
  const error = kafkaErrorByCode(code)
  return message ? error.withMessage(message) : error
}
