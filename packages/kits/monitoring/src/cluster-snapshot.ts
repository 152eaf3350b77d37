/** Rates and replica lag by broker and topic, computed from two samples. */
import { formatPartition, isUnderReplicated, type PartitionProgress } from '@naru/client'
import { type BrokerRow, brokerRows } from './broker-rows.ts'
import type { ClusterState } from './health-checks.ts'

export interface ClusterSample extends ClusterState {
  readonly progress: readonly PartitionProgress[]
  /** Node ids. */
  readonly unreachable: readonly number[]
}

/** Write throughput per second. */
export interface Rate {
  readonly records: number
  readonly bytes: number
}

export interface BrokerStats extends BrokerRow {
  readonly quorum: 'leader' | 'voter' | 'observer' | undefined
  /** Total across the partitions that the broker leads. */
  readonly rate: Rate
  /** Total lag of the broker's replicas, in records. */
  readonly lag: number
}

export interface TopicStats {
  readonly topic: string
  readonly partitions: number
  readonly state: 'offline' | 'under-replicated' | undefined
  readonly rate: Rate
  /** Lag of the slowest replica, in records. */
  readonly lag: number
}

export interface ClusterSnapshot {
  readonly brokers: readonly BrokerStats[]
  /** Sorted by byte rate, descending. */
  readonly topics: readonly TopicStats[]
}

export function clusterSnapshot(before: ClusterSample, now: ClusterSample): ClusterSnapshot {
  const rates = partitionRates(before, now)
  const rateOf = (subset: readonly PartitionProgress[]) =>
    sumOf(subset.map((progress) => rates.get(formatPartition(progress)) ?? zeroRate))
  const leaders = new Map(
    now.topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, leader }) => [formatPartition({ topic, partition }), leader]),
    ),
  )
  const ledBy = Map.groupBy(now.progress, (progress) => leaders.get(formatPartition(progress)))
  const byTopic = Map.groupBy(now.progress, ({ topic }) => topic)
  const brokers = brokerRows(now.cluster, now.topics, now.unreachable).map((broker) => {
    const { nodeId } = broker
    const lags = now.progress.map((progress) => lagOf(progress, nodeId))
    const lag = lags.reduce((sum, entry) => sum + entry, 0)
    return { ...broker, quorum: roleOf(now, nodeId), rate: rateOf(ledBy.get(nodeId) ?? []), lag }
  })
  const topics = now.topics.map(({ name: topic, partitions }) => {
    const progress = byTopic.get(topic) ?? []
    const lags = progress.flatMap((entry) =>
      [...entry.followers.keys()].map((id) => lagOf(entry, id)),
    )
    return {
      topic,
      partitions: partitions.length,
      state: stateOf(partitions),
      rate: rateOf(progress),
      lag: lags.reduce((highest, entry) => Math.max(highest, entry), 0),
    }
  })
  return { brokers, topics: topics.sort((a, b) => b.rate.bytes - a.rate.bytes) }
}

const zeroRate: Rate = { records: 0, bytes: 0 }

/** Rates are clamped to 0, because the log size can shrink after retention or a leader change. */
function partitionRates(before: ClusterSample, now: ClusterSample): Map<string, Rate> {
  // The first sample is compared with itself.
  const seconds = Math.max(0.001, (now.nowMs - before.nowMs) / 1000)
  const previous = new Map(before.progress.map((progress) => [formatPartition(progress), progress]))
  const perSecond = (difference: number) => Math.max(0, difference / seconds)
  return new Map(
    now.progress.map((progress) => {
      const last = previous.get(formatPartition(progress)) ?? progress
      const records = perSecond(Number(progress.logEnd - last.logEnd))
      return [
        formatPartition(progress),
        { records, bytes: perSecond(progress.sizeBytes - last.sizeBytes) },
      ]
    }),
  )
}

function sumOf(rates: readonly Rate[]): Rate {
  return rates.reduce(
    (sum, { records, bytes }) => ({ records: sum.records + records, bytes: sum.bytes + bytes }),
    zeroRate,
  )
}

/** 0 for a broker that does not follow the partition. */
function lagOf({ logEnd, followers }: PartitionProgress, nodeId: number): number {
  return Math.max(0, Number(logEnd - (followers.get(nodeId) ?? logEnd)))
}

function roleOf({ quorum }: ClusterSample, nodeId: number): BrokerStats['quorum'] {
  if ('reason' in quorum) return undefined
  if (quorum.leader === nodeId) return 'leader'
  return quorum.voters.some((voter) => voter.nodeId === nodeId) ? 'voter' : 'observer'
}

function stateOf(partitions: ClusterSample['topics'][number]['partitions']): TopicStats['state'] {
  if (partitions.some(({ leader }) => leader < 0)) return 'offline'
  return partitions.some(isUnderReplicated) ? 'under-replicated' : undefined
}
