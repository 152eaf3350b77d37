/** The format of a dead letter (KIP-1191). */
import { deadLetterErrorHeader, deadLetterTopicIdHeader, type TopicId } from '@naru/model'
import type { Record, RecordHeader } from '@naru/records'
import type { DeadLetterCause } from '@naru/share-partition'

export interface DeadLetterSource {
  readonly groupId: string
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: number
}

export interface DeadLetter {
  readonly offset: bigint
  readonly deliveryCount: number
  readonly cause: DeadLetterCause
  /** What the worker or the broker has reported. */
  readonly error?: string | undefined
  /** The original record, if the group copies records. */
  readonly copy?: Record | undefined
  /** Why there is no copy, although the group copies records. */
  readonly copyError?: string | undefined
}

const prefix = '__dlq.errors.'
const copyErrorHeader = 'naru.dlq.copy.error'
const naruHeaders = [copyErrorHeader, deadLetterErrorHeader, deadLetterTopicIdHeader]
const maxCopyErrorLength = 160

/** The first two are Kafka's texts, which applications may match. */
const messages = {
  rejected: 'Offset rejected by client.',
  deliveryCountExceeded: 'Offset delivery count exceeded the threshold.',
  delayRefused: 'Offset cannot be delayed as requested.',
}

/** An upper bound of the encoded size of a dead letter, not counting its copy and its error. */
export function contextBytes({ groupId, topic }: DeadLetterSource): number {
  return 410 + maxCopyErrorLength + Buffer.byteLength(groupId) + topic.length
}

export function errorBytes({ error = '' }: DeadLetter): number {
  return Buffer.byteLength(error)
}

export function deadLetterRecord(
  { groupId, topic, topicId, partition }: DeadLetterSource,
  { offset, deliveryCount, cause, error, copy, copyError }: DeadLetter,
  timestamp: bigint,
): Record {
  const context = [
    header(`${prefix}topic`, topic),
    header(`${prefix}partition`, `${partition}`),
    header(`${prefix}offset`, `${offset}`),
    header(`${prefix}group`, groupId),
    header(`${prefix}delivery.count`, `${deliveryCount}`),
    header(`${prefix}message`, messages[cause]),
    header(deadLetterTopicIdHeader, topicId),
  ]
  if (error !== undefined) context.push(header(deadLetterErrorHeader, error))
  if (copyError !== undefined)
    context.push(header(copyErrorHeader, copyError.slice(0, maxCopyErrorLength)))
  // The original may be a dead letter itself, or may pose as one.
  const isOriginal = ({ key }: RecordHeader) =>
    !key.startsWith(prefix) && !naruHeaders.includes(key)
  const headers = [...(copy?.headers.filter(isOriginal) ?? []), ...context]
  return { key: copy?.key ?? null, value: copy?.value ?? null, headers, timestamp }
}

function header(key: string, text: string): RecordHeader {
  return { key, value: Buffer.from(text) }
}
