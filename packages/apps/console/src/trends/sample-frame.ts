/** Computes a frame of the trends (frame.ts). Rates are the differences between two samples. */
import { formatPartition, type TopicView } from '@naru/client'
import {
  type ClusterSample,
  clusterSnapshot,
  exactValue,
  partitionLogs,
  type Rate,
} from '@naru/monitoring'
import type { HealthTracker } from '../cluster/health.ts'
import { withoutInternalTopics } from '../internal-names.ts'
import { type Frame, fine, maxSummaryLength, type Row } from './frame.ts'

/** Samples further apart yield no rate, which would be an average over the gap between them. */
const maxRateSpanMs = 2.5 * fine.stepMs
const maxRateError = 0.2

export interface TimedSample {
  readonly sample: ClusterSample
  /** Monotonic, so that a step of the clock cannot distort a rate. */
  readonly takenMs: number
  readonly durationMs: number
}

/** The frame has no lags yet. */
export function sampleFrame(
  atMs: number,
  last: TimedSample | undefined,
  now: TimedSample,
  tracker: HealthTracker,
): Frame {
  const before = last && givesRate(last, now) ? last : undefined
  const counted = withoutInternalTopics(now.sample)
  const sample = before ? withoutNewPartitions(counted, before.sample) : counted
  const snapshot = clusterSnapshot(
    before && { ...withoutInternalTopics(before.sample), nowMs: before.takenMs },
    {
      ...sample,
      nowMs: now.takenMs,
    },
  )
  const row = (name: string, { records, bytes }: Rate): Row =>
    before ? [name, exactValue(records) ?? null, exactValue(bytes) ?? null] : [name, null, null]
  const { health, summary } = tracker.assess(now.sample, snapshot.brokers)
  return {
    version: 1,
    stepMs: fine.stepMs,
    atMs,
    samples: 1,
    responses: 1,
    health,
    summary: health === 'healthy' ? '' : summary.slice(0, maxSummaryLength),
    isPartial: false,
    brokers: snapshot.brokers.map(({ nodeId, rate }) => row(String(nodeId), rate)),
    topics: snapshot.topics.map(({ topic, rate }) => row(topic, rate)),
    lags: [],
  }
}

/** The partitions that were empty and reported no end offset, and have since been written to. */
export function firstWritten(before: ClusterSample, now: ClusterSample): TopicView[] {
  const unused = partitionLogs(withoutInternalTopics(before)).filter(
    (log) => log.end === undefined && log.sizeBytes?.value === 0,
  )
  if (unused.length === 0) return []
  const ids = new Set(unused.map(({ id }) => id))
  const written = partitionLogs(now).filter(({ id, sizeBytes }) => ids.has(id) && sizeBytes?.value)
  const names = new Set(written.map((log) => formatPartition(log)))
  return now.topics.flatMap((view) => {
    const partitions = view.partitions.filter(({ partition }) =>
      names.has(formatPartition({ topic: view.name, partition })),
    )
    return partitions.length === 0 ? [] : { ...view, partitions }
  })
}

/** A sample that had to connect or retry has read its offsets late, which distorts the span. */
function givesRate(last: TimedSample, now: TimedSample): boolean {
  const spanMs = now.takenMs - last.takenMs
  const errorMs = Math.abs(now.durationMs - last.durationMs)
  return spanMs <= maxRateSpanMs && errorMs <= spanMs * maxRateError
}

/**
 * Leaves out the partitions that the previous sample lacks. Such a partition has no rate yet, and
 * would make the totals of its topic and broker unknown.
 */
function withoutNewPartitions(now: ClusterSample, before: ClusterSample): ClusterSample {
  const idOf = ({ name, topicId }: ClusterSample['topics'][number]) => `${topicId}/${name}`
  const counts = new Map(before.topics.map((topic) => [idOf(topic), topic.partitions.length]))
  const topics = now.topics.flatMap((topic) => {
    const count = counts.get(idOf(topic))
    return count === undefined ? [] : { ...topic, partitions: topic.partitions.slice(0, count) }
  })
  return { ...now, topics }
}
