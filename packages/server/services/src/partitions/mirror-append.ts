/** Appends of an offset-preserving mirror. See docs/internals/MIRRORING.md. */
import { isError, kafkaErrors, mirrorStateConfig, type Result } from '@naru/model'
import {
  assignOffset,
  baseOffsetAt,
  encodeMarker,
  producerResetMarker,
  validateMirroredBatches,
} from '@naru/records'
import type { LeaderReplica } from '@naru/replication'
import { type AppendInfo, appendToLog, diskFull, writableLeader } from './leader-append.ts'
import type { LocalReplica } from './local-replica.ts'

/**
 * Appends batches unchanged, provided that they start at the log end offset. Retries and zombie
 * workers therefore cannot duplicate or reorder records. Empty `bytes` end a promotion.
 */
export function appendFromMirror(replica: LocalReplica, bytes: Buffer): Result<AppendInfo> {
  const leaderReplica = writableLeader(replica, -1)
  if (isError(leaderReplica)) return leaderReplica
  const isPromotion = bytes.length === 0
  const expectedState = isPromotion ? 'promoting' : 'mirroring'
  const { mirrorState } = replica.config
  if (mirrorState !== expectedState) {
    return kafkaErrors.POLICY_VIOLATION.withMessage(
      `${mirrorStateConfig} of topic ${replica.topic} must be ${expectedState}, got ${mirrorState}`,
    )
  }
  const baseOffset = leaderReplica.core.logEndOffset
  const batches = isPromotion ? promotionMarkers(replica) : validateMirroredBatches(bytes)
  if (isError(batches)) return batches
  if (!isPromotion && baseOffsetAt(bytes, 0) !== baseOffset) {
    return kafkaErrors.OFFSET_OUT_OF_RANGE.withMessage(
      `A mirror append to ${replica.log.name} must start at offset ${baseOffset}, got ${baseOffsetAt(bytes, 0)}`,
    )
  }
  return appendAll(replica, leaderReplica, batches)
}

function appendAll(
  replica: LocalReplica,
  leaderReplica: LeaderReplica,
  batches: readonly Buffer[],
): Result<AppendInfo> {
  const { core } = leaderReplica
  const { leaderEpoch, logEndOffset: baseOffset } = core
  const sizeBytes = batches.reduce((sum, { length }) => sum + length, 0)
  if (!replica.directory.admit(replica.log, sizeBytes)) return diskFull(replica)
  for (const batch of batches) {
    assignOffset(batch, 0, { baseOffset: core.logEndOffset, leaderEpoch })
    appendToLog(replica, leaderReplica, batch)
  }
  return { baseOffset, endOffset: core.logEndOffset, logAppendTimeMs: -1n }
}

/** Aborts the source's open transactions, and frees its producer ids for this cluster's use. */
function promotionMarkers({ state, log, deps }: LocalReplica): Buffer[] {
  if (log.logEndOffset === 0n) return []
  const aborts = [...state.producers.entries()]
    .filter(({ transactionFirstOffset }) => transactionFirstOffset !== undefined)
    .map(({ producerId, epoch: producerEpoch }) => {
      return { producerId, producerEpoch, isCommit: false, coordinatorEpoch: 0 }
    })
  const nowMs = BigInt(deps.clock.now())
  return [...aborts, producerResetMarker].map((marker) => encodeMarker(marker, nowMs))
}
