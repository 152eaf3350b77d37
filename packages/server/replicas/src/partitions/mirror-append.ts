/**
 * The writes to a mirror topic. Its state is `mirroring` while a worker copies batches into it, and
 * `promoting` while it is being made writable. A reversal (state `demoting`) goes the other way: it
 * stops the writes to an ordinary topic (state `none`), truncates the records that the other
 * cluster lacks, and makes it a mirror topic. See docs/internals/MIRRORING.md.
 */
import { DecodeError } from '@naru/base'
import { isError, kafkaErrors, type MirrorState, mirrorStateConfig, type Result } from '@naru/model'
import {
  assignOffset,
  baseOffsetAt,
  contentWithin,
  encodeMarker,
  fillerBatch,
  maxInlineBytes,
  mirroredRecordScanner,
  producerResetMarker,
  readBatchHeader,
  validateMirroredBatches,
} from '@naru/records'
import type { LeaderReplica } from '@naru/replication'
import { type AppendInfo, appendToLog, diskFull, writableLeader } from './leader-append.ts'
import type { LocalReplica } from './local-replica.ts'

/** Splits a mirror append into batches, and validates their records without blocking. */
export async function prepareMirroredBatches(
  { deps: { slicer, streamer } }: LocalReplica,
  bytes: Buffer,
): Promise<Result<Buffer[]>> {
  const batches = bytes.length === 0 ? [] : validateMirroredBatches(bytes)
  if (isError(batches)) return batches
  for (const batch of batches) {
    if (slicer.shouldYield()) await slicer.yield()
    const header = readBatchHeader(batch)
    const scanner = mirroredRecordScanner(header)
    try {
      const content = contentWithin(batch, header, maxInlineBytes)
      const rejection = content === undefined ? await streamer.admit(batch, scanner) : undefined
      if (rejection !== undefined)
        return rejection.withMessage(`Offset ${header.baseOffset}: ${rejection.message}`)
      if (content !== undefined) scanner.end(content)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      return kafkaErrors.INVALID_RECORD.withMessage(
        `Mirrored batch at offset ${header.baseOffset} is malformed: ${error.message}`,
      )
    }
  }
  return batches
}

/**
 * Appends batches unchanged, provided that they start at the log end offset. Retries and zombie
 * workers therefore cannot duplicate or reorder records. An append without batches is the barrier
 * of a reversal.
 */
export function appendFromMirror(
  replica: LocalReplica,
  batches: Result<readonly Buffer[]>,
): Result<AppendInfo> {
  const leaderReplica = writableLeader(replica, -1)
  if (isError(leaderReplica)) return leaderReplica
  if (!isError(batches) && batches.length === 0) return appendBarrier(replica, leaderReplica)
  if (replica.config.mirrorState !== 'mirroring')
    return kafkaErrors.POLICY_VIOLATION.withMessage(unexpectedState(replica, 'mirroring'))
  if (isError(batches)) return batches
  const baseOffset = baseOffsetAt(batches[0] as Buffer, 0)
  const { logEndOffset } = leaderReplica.core
  if (baseOffset !== logEndOffset) {
    return kafkaErrors.OFFSET_OUT_OF_RANGE.withMessage(
      `A mirror append to ${replica.log.name} must start at offset ${logEndOffset}, got ${baseOffset}`,
    )
  }
  return appendAll(replica, leaderReplica, batches)
}

/** Aborts the source's open transactions, and frees its producer ids for this cluster's use. */
export function appendPromotionMarkers(replica: LocalReplica): Result<AppendInfo> {
  const leaderReplica = writableLeader(replica, -1)
  if (isError(leaderReplica)) return leaderReplica
  const { mirrorState } = replica.config
  if (mirrorState !== 'promoting') {
    // A leader that is still mirroring lags behind the metadata, so the sender must retry.
    const { LEADER_NOT_AVAILABLE, POLICY_VIOLATION } = kafkaErrors
    const error = mirrorState === 'mirroring' ? LEADER_NOT_AVAILABLE : POLICY_VIOLATION
    return error.withMessage(unexpectedState(replica, 'promoting'))
  }
  return appendAll(replica, leaderReplica, promotionMarkers(replica))
}

/**
 * Serves a *barrier*, by which a reversal learns that the partition has stopped taking records.
 * Once the barrier is acknowledged, every record that the partition has accepted is committed.
 */
function appendBarrier(replica: LocalReplica, leaderReplica: LeaderReplica): Result<AppendInfo> {
  const { mirrorState } = replica.config
  if (mirrorState !== 'demoting') {
    // A leader that is still writable lags behind the metadata, so the sender must retry.
    const { LEADER_NOT_AVAILABLE, POLICY_VIOLATION } = kafkaErrors
    const error = mirrorState === 'none' ? LEADER_NOT_AVAILABLE : POLICY_VIOLATION
    return error.withMessage(unexpectedState(replica, 'demoting'))
  }
  const { logStartOffset, logEndOffset: baseOffset } = replica.log
  // A replica tells by its last leader epoch whether it has yet to apply the reversal's truncation.
  // A log whose records were all deleted has no epoch, so it gets an empty batch.
  const needsBatch = baseOffset > 0n && baseOffset === logStartOffset
  const filler = fillerBatch({ baseOffset, lastOffsetDelta: 0, leaderEpoch: -1 })
  return appendAll(replica, leaderReplica, needsBatch ? [filler] : [])
}

function unexpectedState({ topic, config }: LocalReplica, expected: MirrorState): string {
  return `${mirrorStateConfig} of topic ${topic} must be ${expected}, got ${config.mirrorState}`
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

function promotionMarkers({ state, log, deps }: LocalReplica): Buffer[] {
  if (log.logEndOffset === 0n) return []
  const aborts = state.producers.unstable.openEntries.map(
    ({ producerId, epoch: producerEpoch }) => {
      return { producerId, producerEpoch, isCommit: false, coordinatorEpoch: 0 }
    },
  )
  const nowMs = BigInt(deps.clock.now())
  return [...aborts, producerResetMarker].map((marker) => encodeMarker(marker, nowMs))
}
