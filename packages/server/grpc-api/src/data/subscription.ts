/** What the `start` frames of `Consume` and `Receive` have in common. */
import type { TopicImage } from '@naru/metadata'
import { type KafkaError, kafkaErrors, type Result, validateTopicName } from '@naru/model'
import type { ReceiveStart } from '@naru/proto/v1'
import { type LocalMetadata, lookupTopics } from '../calls/local-metadata.ts'
import { millisecondsOf } from '../calls/proto-time.ts'
import { invalidField } from '../calls/rejection.ts'

const defaultProcessingTimeoutMs = 300_000
const maxProcessingTimeoutMs = 24 * 60 * 60_000

export function validateSubscription(
  {
    group,
    topics,
    creditRecords,
    processingTimeout,
  }: Omit<ReceiveStart, 'attempts' | 'resumedRecordIds'>,
  maxCreditRecords: number,
): KafkaError | undefined {
  const invalid = (name: string, problem: string) =>
    invalidField(`start.${name}`, `start.${name} ${problem}`)
  if (group === '') return invalid('group', 'is required')
  if (topics.length === 0) return invalid('topics', 'must list at least one topic')
  for (const topic of topics) {
    const problem = validateTopicName(topic)
    if (problem !== undefined) return invalidField('start.topics', problem)
  }
  if (creditRecords < 0 || creditRecords > maxCreditRecords)
    return invalid(
      'credit_records',
      `must be between 0 and ${maxCreditRecords}, got ${creditRecords}`,
    )
  const timeoutMs = processingTimeoutMsOf(processingTimeout)
  if (timeoutMs >= 1 && timeoutMs <= maxProcessingTimeoutMs) return undefined
  return invalid('processing_timeout', `must be between 1 ms and 24 hours, got ${timeoutMs} ms`)
}

export function processingTimeoutMsOf(timeout: ReceiveStart['processingTimeout']): number {
  return timeout == null ? defaultProcessingTimeoutMs : Math.floor(millisecondsOf(timeout))
}

/**
 * Returns the subscribed topics. A topic that does not exist is an error, because a
 * member with a misspelled topic would look merely idle.
 */
export async function lookupSubscription(
  { image, isCurrent }: LocalMetadata,
  names: readonly string[],
): Promise<Result<readonly TopicImage[]>> {
  // The topic may just have been created through another broker.
  if (names.some((name) => !image.topics.has(name)) && !(await isCurrent()))
    return kafkaErrors.BROKER_NOT_AVAILABLE.withMessage(
      'Cannot look up the topics: no controller responds',
    )
  return lookupTopics(image, [...new Set(names)], 'start.topics')
}
