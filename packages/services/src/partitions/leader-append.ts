/** Appends to the log of a partition that this broker leads. */
import { refusal } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import {
  assignLogAppendTime,
  assignOffset,
  type BatchRefusal,
  readBatchHeader,
} from '@naru/records'
import type { LeadingReplica } from '@naru/replication'
import type { PartitionHost } from './partition-host.ts'
import type { PreparedBatch } from './produced-batch.ts'

export interface Appended {
  readonly baseOffset: bigint
  /** The high watermark that acknowledges it. */
  readonly endOffset: bigint
  /** -1, except with `LogAppendTime` and for a repeated batch: then its largest timestamp. */
  readonly logAppendTimeMs: bigint
}

/** A producer waits for nothing (0), the leader's log (1) or all in-sync replicas (-1). */
export type Acks = 0 | 1 | -1

/** Appends one batch, unless it is a duplicate. The caller waits for `endOffset`. */
export function appendFromClient(
  host: PartitionHost,
  prepared: PreparedBatch,
  acks: Acks,
): Appended | BatchRefusal {
  const leading = host.leading
  if (!host.isOnline)
    return refusal(kafkaErrors.KAFKA_STORAGE_ERROR, host.directory.offline?.message ?? '')
  if (leading === undefined) {
    return refusal(kafkaErrors.NOT_LEADER_OR_FOLLOWER, 'It leads no more')
  }
  if (acks === -1 && !leading.core.hasEnoughInSync) {
    const { members } = leading.core.inSync
    const message = `In sync are ${members.length}: min.insync.replicas is ${leading.core.registration.minIsr}`
    return refusal(kafkaErrors.NOT_ENOUGH_REPLICAS, message)
  }
  if ('error' in prepared) return prepared
  const verdict = host.state.producers.check(prepared.header)
  if (verdict.kind === 'refuse') return refusal(verdict.error, verdict.message)
  if (verdict.kind !== 'duplicate') {
    const { directory, log } = host
    if (!directory.admit(log, prepared.batch.length)) {
      const message = `Cannot append to ${log.name}: log directory ${directory.path} is full`
      return refusal(kafkaErrors.KAFKA_STORAGE_ERROR, message)
    }
    return write(host, leading, prepared.batch, host.around.clock.now())
  }
  const { baseOffset, lastOffset, timestamp } = verdict.of
  return { baseOffset, endOffset: lastOffset + 1n, logAppendTimeMs: timestamp }
}

/**
 * Appends records of a coordinator, also while too few replicas are in sync, since its memory has them already. Undefined when the
 * partition is led elsewhere.
 */
export function appendFromCoordinator(host: PartitionHost, batch: Buffer): Appended | undefined {
  const leading = host.leading
  if (leading === undefined || !host.isOnline) return undefined
  // Only accounted for: offset commits are rejected before they reach the coordinator.
  host.directory.admit(host.log, batch.length)
  return write(host, leading, batch, host.around.clock.now())
}

function write(
  host: PartitionHost,
  leading: LeadingReplica,
  batch: Buffer,
  nowMs: number,
): Appended {
  const isStamped = host.config.hasLogAppendTime
  const { leaderEpoch, logEndOffset: baseOffset } = leading.core
  assignOffset(batch, 0, { baseOffset, leaderEpoch })
  if (isStamped) assignLogAppendTime(batch, 0, batch.length, BigInt(nowMs))
  const header = readBatchHeader(batch)
  host.log.append(batch, header)
  host.state.replay(header)
  leading.appended(batch, header)
  const endOffset = header.lastOffset + 1n
  return { baseOffset, endOffset, logAppendTimeMs: isStamped ? BigInt(nowMs) : -1n }
}
