import type { Clock } from '@naru/base'
import type { BatchHeader } from '@naru/records'
import type { RetentionPolicy } from './retention.ts'
import type { Segment } from './segment.ts'

export interface RollPolicy extends Pick<RetentionPolicy, 'retentionMs' | 'countsFromAppend'> {
  readonly segmentBytes: number
  readonly segmentMs: number
  readonly segmentIndexBytes: number
}

/** Bounds the segments that a log creates because of record timestamps, which clients choose. */
const maxTimestampRollsPerSecond = 32

/**
 * A roll queues the writes of its indexes and snapshot, which take eight fsyncs. Deletion,
 * truncation, compaction and shutdown wait behind those writes. If a log rolled faster than its
 * disk stores them, that wait would grow without limit, and with it the delay of every metadata
 * change that follows the deletion of a topic. The active segment therefore grows beyond the limits
 * of the policy while this many rolls are pending. Their age tells a slow disk from a mere burst.
 */
const maxBacklog = { rolls: 4, ageMs: 1_000 }

interface RollingLog {
  readonly segments: readonly Segment[]
  /** The monotonic times of the rolls whose files are not stored yet, oldest first. */
  readonly pendingRollsMs: readonly number[]
}

/** Whether the batch has to start a new segment. */
export function shouldRoll(
  log: RollingLog,
  header: BatchHeader,
  policy: RollPolicy,
  clock: Clock,
): boolean {
  const { segmentBytes, segmentMs, segmentIndexBytes } = policy
  const { segments } = log
  const active = segments.at(-1) as Segment
  if (!active.canHold(header.lastOffset, header.sizeBytes)) return true
  const nowMs = clock.now()
  const isDue =
    active.sizeBytes + header.sizeBytes > segmentBytes ||
    (active.indexes?.offset.entries ?? 0) * 8 >= segmentIndexBytes ||
    ageMs(segments, header, nowMs) > segmentMs ||
    postponesRetention(active, policy, nowMs)
  return isDue && !isBacklogged(log, clock)
}

/** Appends whose timestamps do not advance would otherwise renew a segment until it is full. */
function postponesRetention(
  { firstAppendMs = Infinity }: Segment,
  { countsFromAppend = false, retentionMs }: RollPolicy,
  nowMs: number,
): boolean {
  return countsFromAppend && retentionMs >= 0 && nowMs - firstAppendMs > retentionMs
}

function isBacklogged({ pendingRollsMs }: RollingLog, clock: Clock): boolean {
  if (pendingRollsMs.length < maxBacklog.rolls) return false
  return clock.monotonic() - (pendingRollsMs[0] as number) >= maxBacklog.ageMs
}

/**
 * As in Kafka, `segment.ms` is measured in record timestamps, or each old record of a mirror would
 * get its own segment. The wall clock is the fallback for records without a timestamp (-1), and
 * for a log that is rolling too fast.
 */
function ageMs(segments: readonly Segment[], { maxTimestamp }: BatchHeader, nowMs: number): number {
  const { firstTimestamp = -1n, firstAppendMs = nowMs } = segments.at(-1) as Segment
  const burstStartMs = segments.at(-maxTimestampRollsPerSecond)?.firstAppendMs ?? -Infinity
  const usesTimestamps = firstTimestamp >= 0n && maxTimestamp >= 0n && nowMs - burstStartMs >= 1000
  return usesTimestamps ? Number(maxTimestamp - firstTimestamp) : nowMs - firstAppendMs
}
