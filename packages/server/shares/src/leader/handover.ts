/**
 * Passes record locks between the successive members of one instance.
 *
 * A gRPC worker is an *instance*, for which a broker runs one member per stream. Its jobs go on
 * when that broker stops, so the end of such a member's session releases nothing. The next member
 * *claims* the locks of the running jobs, by renewing or acknowledging them. It finds the others
 * listed as inherited in its fetch responses, and gives them back. Without a next member, the locks
 * expire at no cost in attempts.
 */
import { type KafkaError, kafkaErrors } from '@naru/model'
import type { LocalReplica } from '@naru/replicas'
import type { AcknowledgementBatch } from '@naru/share-partition'
import type { Delivery } from './delivery.ts'
import type { Session } from './share-fetch.ts'
import { predecessorsOf } from './share-sessions.ts'

/**
 * Gives the member its predecessors' locks if any of the batches is a claim.
 *
 * A claim names the leader epoch of its records. After an unclean election, a predecessor may have
 * locked another record at the offset of a running job, which the job's outcome must not finish.
 */
export function applyClaims(
  session: Session,
  batches: readonly AcknowledgementBatch[],
  { replica, delivery }: { replica: LocalReplica; delivery: Delivery },
): KafkaError | undefined {
  const isPredecessor = predecessorsOf(session)
  if (isPredecessor === undefined) return undefined
  const epochAt = (offset: bigint) =>
    replica.state.epochs.entries.findLast(({ startOffset }) => startOffset <= offset)?.epoch
  let hasClaim = false
  for (const { firstOffset, lastOffset, details } of batches) {
    const epoch = details?.handover?.claimedEpoch ?? -1
    if (epoch < 0) continue
    hasClaim = true
    if (epochAt(firstOffset) === epoch && epochAt(lastOffset) === epoch) continue
    const message = `The log has no records of leader epoch ${epoch} at offsets ${firstOffset}-${lastOffset}`
    return kafkaErrors.INVALID_RECORD_STATE.withMessage(message)
  }
  if (hasClaim) delivery.inherit(session.owner, isPredecessor, 'all')
  return undefined
}
