/** The data of `naru top`, computed from two samples. */
import { type PartitionProgress, partitionText } from '@naru/client'
import { type BrokerRow, brokerRows } from '../cluster/broker-rows.ts'
import type { ClusterState } from '../cluster/health-checks.ts'

export interface ClusterSample extends ClusterState {
  readonly progress: readonly PartitionProgress[]
  /** Node ids. */
  readonly unreachable: readonly number[]
}

/** What is written, per second. */
export interface Rate {
  readonly records: number
  readonly bytes: number
}

export interface BrokerPicture extends BrokerRow {
  readonly quorum: 'leader' | 'voter' | 'observer' | undefined
  /** Of the partitions that it leads. */
  readonly rate: Rate
  /** Records that its replicas are behind, in total. */
  readonly lag: number
}

export interface TopicPicture {
  readonly topic: string
  readonly partitions: number
  readonly state: 'offline' | 'under-replicated' | undefined
  readonly rate: Rate
  /** Records that the slowest replica is behind. */
  readonly lag: number
}

export interface ClusterPicture {
  readonly brokers: readonly BrokerPicture[]
  /** Those that are written to most come first. */
  readonly topics: readonly TopicPicture[]
}

export function clusterPicture(before: ClusterSample, now: ClusterSample): ClusterPicture {
  const rates = partitionRates(before, now)
  const rateOf = (some: readonly PartitionProgress[]) =>
    sumOf(some.map((progress) => rates.get(partitionText(progress)) ?? still))
  const leaders = new Map(
    now.topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, leader }) => [partitionText({ topic, partition }), leader]),
    ),
  )
  const ledBy = Map.groupBy(now.progress, (progress) => leaders.get(partitionText(progress)))
  const byTopic = Map.groupBy(now.progress, ({ topic }) => topic)
  const brokers = brokerRows(now.cluster, now.topics, now.unreachable).map((broker) => {
    const { nodeId } = broker
    const lags = now.progress.map((progress) => lagOf(progress, nodeId))
    const lag = lags.reduce((sum, each) => sum + each, 0)
    return { ...broker, quorum: roleOf(now, nodeId), rate: rateOf(ledBy.get(nodeId) ?? []), lag }
  })
  const topics = now.topics.map(({ name: topic, partitions }) => {
    const progress = byTopic.get(topic) ?? []
    const lags = progress.flatMap((each) => [...each.followers.keys()].map((id) => lagOf(each, id)))
    return {
      topic,
      partitions: partitions.length,
      state: stateOf(partitions),
      rate: rateOf(progress),
      lag: lags.reduce((most, each) => Math.max(most, each), 0),
    }
  })
  return { brokers, topics: topics.sort((a, b) => b.rate.bytes - a.rate.bytes) }
}

const still: Rate = { records: 0, bytes: 0 }

/** A rate is never negative: the size shrinks when old segments are deleted or another replica leads. */
function partitionRates(before: ClusterSample, now: ClusterSample): Map<string, Rate> {
  // The first sample is compared with itself.
  const seconds = Math.max(0.001, (now.nowMs - before.nowMs) / 1000)
  const known = new Map(before.progress.map((progress) => [partitionText(progress), progress]))
  const perSecond = (difference: number) => Math.max(0, difference / seconds)
  return new Map(
    now.progress.map((progress) => {
      const last = known.get(partitionText(progress)) ?? progress
      const records = perSecond(Number(progress.logEnd - last.logEnd))
      return [
        partitionText(progress),
        { records, bytes: perSecond(progress.sizeBytes - last.sizeBytes) },
      ]
    }),
  )
}

function sumOf(rates: readonly Rate[]): Rate {
  return rates.reduce(
    (sum, { records, bytes }) => ({ records: sum.records + records, bytes: sum.bytes + bytes }),
    still,
  )
}

/** 0 for a broker that does not follow the partition. */
function lagOf({ logEnd, followers }: PartitionProgress, nodeId: number): number {
  return Math.max(0, Number(logEnd - (followers.get(nodeId) ?? logEnd)))
}

function roleOf({ quorum }: ClusterSample, nodeId: number): BrokerPicture['quorum'] {
  if ('why' in quorum) return undefined
  if (quorum.leader === nodeId) return 'leader'
  return quorum.voters.some((voter) => voter.nodeId === nodeId) ? 'voter' : 'observer'
}

function stateOf(partitions: ClusterSample['topics'][number]['partitions']): TopicPicture['state'] {
  if (partitions.some(({ leader }) => leader < 0)) return 'offline'
  const isWhole = partitions.every(({ isr, replicas }) => isr.length === replicas.length)
  return isWhole ? undefined : 'under-replicated'
}
