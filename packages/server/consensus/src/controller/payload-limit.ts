import { type Rejection, rejectWith } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'

/**
 * The largest controller response or metadata log entry; KRaft has the same limit for its
 * batches. Each travels in one message, on the link that also carries Raft's heartbeats.
 */
const maxPayloadBytes = 8 << 20

export function rejectOversized(subject: string, { length }: Buffer): Rejection | undefined {
  if (length <= maxPayloadBytes) return undefined
  const message = `${subject} must be <= ${maxPayloadBytes} bytes, got ${length}; split the request`
  return rejectWith(kafkaErrors.POLICY_VIOLATION, message)
}
