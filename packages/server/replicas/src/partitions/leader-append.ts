/**
 * Appends to the log of a partition that this broker leads.
 *
 * A client's batch is accepted if enough replicas are in sync (for acks=all), its sequence number
 * continues those of its producer, and the disk has room. It then gets the next offsets and the
 * leader epoch, and is queued for the disk and the followers. A retry gets the offsets of the
 * original instead. All of this is synchronous, so no other append comes between check and write.
 */

import { crashOnAssertion } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { mayFollowGap, type SequenceCheck } from '@naru/partition'
import {
  assignLogAppendTime,
  assignOffset,
  type BatchHeader,
  encodeMarker,
  isKeyed,
  readBatchHeader,
  type TransactionMarker,
} from '@naru/records'
import type { LeaderReplica } from '@naru/replication'
import type { LocalReplica } from './local-replica.ts'
import { type PreparedBatch, rejectIfMirrored } from './produced-batch.ts'

export interface AppendInfo {
  readonly baseOffset: bigint
  /** The batch is committed once the high watermark reaches this offset. */
  readonly endOffset: bigint
  /** The batch's max timestamp for `LogAppendTime` topics and for duplicates; otherwise -1. */
  readonly logAppendTimeMs: bigint
}

/** A producer waits for nothing (0), the leader's log (1) or all in-sync replicas (-1). */
export type Acks = 0 | 1 | -1

/**
 * Appends one batch, unless it is a duplicate. The batch is not durable yet, so the caller must
 * wait until `endOffset` is acknowledged before it responds.
 */
export function appendFromClient(
  replica: LocalReplica,
  prepared: PreparedBatch,
  acks: Acks,
): Result<AppendInfo> {
  const leaderReplica = writableLeader(replica, acks)
  if (isError(leaderReplica)) return leaderReplica
  if (isError(prepared)) {
    const isUntimely = prepared.code === kafkaErrors.INVALID_TIMESTAMP.code
    const isInDoubt = isUntimely && replica.deps.clusterTime.appendTimeMs() === undefined
    return isInDoubt ? clockInDoubt(replica) : prepared
  }
  // The topic may have become a read-only mirror topic while the batch was being validated.
  const readOnly = rejectIfMirrored(replica)
  if (readOnly !== undefined) return readOnly
  const sequenceCheck = replica.state.producers.check(prepared.header)
  if (mayFollowGap(sequenceCheck)) {
    const heldBack = holdBack(replica, leaderReplica, prepared.header)
    if (heldBack !== undefined) return heldBack
  }
  const outdated = resolveIfOutdated(replica, prepared.header)
  if (outdated !== undefined) return outdated
  if (isError(sequenceCheck)) return sequenceCheck
  if (sequenceCheck.kind !== 'duplicate') {
    const limited = sequenceCheck.isFirst && replica.deps.producerLimit?.checkNewProducer(replica)
    if (limited) return limited
    const nowMs = replica.config.hasLogAppendTime ? replica.deps.clusterTime.appendTimeMs() : -1
    if (nowMs === undefined) return clockInDoubt(replica)
    if (!replica.directory.admit(replica.log, prepared.batch.length)) return diskFull(replica)
    const { batch, header } = prepared
    replica.deps.traffic?.onAppend(replica.topic, batch.length, header.recordCount)
    return write(replica, leaderReplica, batch, nowMs)
  }
  return duplicateOf(sequenceCheck)
}

function duplicateOf({ original }: SequenceCheck & { kind: 'duplicate' }): AppendInfo {
  const { baseOffset, lastOffset, timestamp } = original
  return { baseOffset, endOffset: lastOffset + 1n, logAppendTimeMs: timestamp }
}

/**
 * The epoch of a batch with an idempotency key is the partition count by which its request was
 * divided, or 0. Once the topic has more partitions, such a batch is accepted only as a duplicate:
 * a retry may have divided the request differently. See "Idempotency keys" in REQUEST-PIPELINE.md.
 *
 * The outcome depends on the key alone, even if the records are invalid. The sender needs to know
 * whether it may divide the request again, which it must not if the partition has stored the batch
 * under earlier limits, or a replacement with its valid records.
 */
export function resolveIfOutdated(
  { deps, topic, topicId, state }: LocalReplica,
  header: BatchHeader,
): Result<AppendInfo> | undefined {
  const { producerId, producerEpoch } = header
  if (producerEpoch <= 0 || !isKeyed(producerId)) return undefined
  const count = deps.partitionCountOf?.(topicId) ?? 0
  if (count <= producerEpoch) return undefined
  const check = state.producers.check(header)
  if (!isError(check) && check.kind === 'duplicate') return duplicateOf(check)
  if (isError(check) && state.producers.epochOfKey(producerId) === producerEpoch) return check
  const message = `Topic ${topic} has ${count} partitions, but the batch assumes ${producerEpoch}`
  return kafkaErrors.INVALID_PRODUCER_EPOCH.withMessage(message)
}

/**
 * Appends a coordinator's records even if too few replicas are in sync, because the coordinator has
 * already applied them in memory. Returns undefined if this broker is not the leader.
 */
export function appendFromCoordinator(
  replica: LocalReplica,
  batch: Buffer,
): AppendInfo | undefined {
  const leaderReplica = replica.leaderReplica
  if (leaderReplica === undefined || !replica.isOnline || replica.directory.isClosing)
    return undefined
  // The bytes are counted, but written even if the disk is full. In that case, offset commits are
  // rejected earlier, before they reach the coordinator.
  replica.directory.admit(replica.log, batch.length)
  return write(replica, leaderReplica, batch, replica.deps.clock.now())
}

/** Appends the marker that ends a transaction, unless its producer or coordinator is fenced. */
export function appendMarker(replica: LocalReplica, marker: TransactionMarker): Result<AppendInfo> {
  const leaderReplica = writableLeader(replica, -1)
  if (isError(leaderReplica)) return leaderReplica
  // A topic that is being turned into a mirror topic (`demoting`) takes no new records, but its
  // open transactions must still be able to end.
  const readOnly = replica.config.mirrorState === 'demoting' ? undefined : rejectIfMirrored(replica)
  const rejection = readOnly ?? replica.state.producers.checkMarker(marker)
  if (rejection !== undefined) return rejection
  const { directory, log, deps } = replica
  const nowMs = deps.clock.now()
  const batch = encodeMarker(marker, BigInt(nowMs))
  // An open transaction blocks consumers and compaction, so it may end even on a full disk.
  if (!directory.admit(log, batch.length) && directory.reserve?.isExhausted)
    return diskFull(replica)
  replica.verifications.onMarker(marker)
  return write(replica, leaderReplica, batch, nowMs)
}

export function writableLeader(replica: LocalReplica, acks: Acks): Result<LeaderReplica> {
  const leaderReplica = replica.leaderReplica
  if (!replica.isOnline)
    return kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(replica.directory.offline?.message ?? '')
  if (leaderReplica === undefined || replica.directory.isClosing) {
    return kafkaErrors.NOT_LEADER_OR_FOLLOWER.withMessage(
      `Broker ${replica.deps.nodeId} is not the leader of ${replica.log.name}`,
    )
  }
  if (acks === -1 && !leaderReplica.core.hasMinIsr) {
    const { members } = leaderReplica.core.isr
    const message = `ISR size of ${replica.log.name} is ${members.length}, but min.insync.replicas is ${leaderReplica.core.registration.minIsr}`
    return kafkaErrors.NOT_ENOUGH_REPLICAS.withMessage(message)
  }
  return leaderReplica
}

export function diskFull({ directory, log }: LocalReplica): KafkaError {
  const message = `Cannot append to ${log.name}: log directory ${directory.path} is full`
  return kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(message)
}

function clockInDoubt({ deps, log }: LocalReplica): KafkaError {
  const message = `Cannot append to ${log.name} until the other brokers have checked the clock of broker ${deps.nodeId}`
  return kafkaErrors.LEADER_NOT_AVAILABLE.withMessage(message)
}

/**
 * Returns a retriable error if an earlier batch of the producer was rejected, or may have been by
 * the previous leader. See rejections.ts.
 */
function holdBack(
  replica: LocalReplica,
  { core: { leaderEpoch, epochStartOffset } }: LeaderReplica,
  header: BatchHeader,
): KafkaError | undefined {
  const { rejections } = replica.deps
  const leadership = { leaderEpoch, epochStartOffset, producers: replica.state.producers }
  return rejections.holdBack(replica, header) ?? rejections.infer(replica, header, leadership)
}

function write(
  replica: LocalReplica,
  leaderReplica: LeaderReplica,
  batch: Buffer,
  nowMs: number,
): AppendInfo {
  const usesLogAppendTime = replica.config.hasLogAppendTime
  const { leaderEpoch, logEndOffset: baseOffset } = leaderReplica.core
  assignOffset(batch, 0, { baseOffset, leaderEpoch })
  if (usesLogAppendTime) assignLogAppendTime(batch, 0, batch.length, BigInt(nowMs))
  const endOffset = appendToLog(replica, leaderReplica, batch).lastOffset + 1n
  return { baseOffset, endOffset, logAppendTimeMs: usesLogAppendTime ? BigInt(nowMs) : -1n }
}

/** Appends a batch that has its final offsets and leader epoch. */
export function appendToLog(
  replica: LocalReplica,
  leaderReplica: LeaderReplica,
  batch: Buffer,
): BatchHeader {
  const header = readBatchHeader(batch)
  try {
    replica.log.append(batch, header)
    replica.state.replay(header, batch)
    leaderReplica.onAppend(batch, header)
  } catch (error) {
    crashOnAssertion(error)
    throw error
  }
  return header
}
