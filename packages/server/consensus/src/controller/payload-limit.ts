import { type KafkaError, kafkaErrors } from '@naru/model'

/**
 * The largest controller response or metadata log entry; KRaft has the same limit for its
 * batches. Each is decoded at once, and an older peer receives it in one message.
 */
const maxPayloadBytes = 8 << 20

export function rejectOversized(subject: string, { length }: Buffer): KafkaError | undefined {
  if (length <= maxPayloadBytes) return undefined
  const message = `${subject} must be <= ${maxPayloadBytes} bytes, got ${length}; split the request`
  return kafkaErrors.POLICY_VIOLATION.withMessage(message)
}
