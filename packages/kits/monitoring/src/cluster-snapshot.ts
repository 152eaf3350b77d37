/** Rates, sizes and replica lag by broker and topic, computed from two samples. */
import { isUnderReplicated } from '@naru/client'
import { type BrokerRow, brokerRows } from './broker-rows.ts'
import { type Measure, maxOf, measured, sumOf } from './measure.ts'
import {
  type ClusterSample,
  directoryBytes,
  type PartitionLog,
  partitionLogs,
} from './partition-logs.ts'

/** Write throughput per second. */
export interface Rate {
  readonly records: Measure
  readonly bytes: Measure
}

export interface BrokerStats extends BrokerRow {
  readonly quorum: 'leader' | 'voter' | 'observer' | undefined
  /** Total across the partitions that the broker leads. */
  readonly rate: Rate
  /** Total lag of the broker's replicas, in records. */
  readonly lag: Measure
  /** The size of all replicas on the broker. */
  readonly diskBytes: Measure
}

export interface TopicStats {
  readonly topic: string
  readonly partitions: number
  readonly state: 'offline' | 'under-replicated' | undefined
  readonly rate: Rate
  /** Lag of the slowest replica, in records. */
  readonly lag: Measure
  /** The size on the leaders. */
  readonly sizeBytes: Measure
  /** The size of all replicas. */
  readonly diskBytes: Measure
}

export interface ClusterSnapshot {
  readonly brokers: readonly BrokerStats[]
  /** Sorted by byte rate, descending. */
  readonly topics: readonly TopicStats[]
  readonly logs: readonly PartitionLog[]
}

/**
 * Without an earlier sample, the rates are unknown.
 * @param isCounted Selects the topics in the partition counts and the rate of each broker.
 */
export function clusterSnapshot(
  before: ClusterSample | undefined,
  now: ClusterSample,
  isCounted: (topic: string) => boolean = () => true,
): ClusterSnapshot {
  const logs = partitionLogs(now)
  const seconds = (now.nowMs - (before ?? now).nowMs) / 1000
  const previous = new Map(
    before && seconds > 0 ? partitionLogs(before).map((log) => [log.id, log]) : [],
  )
  const rateOf = (subset: readonly PartitionLog[]) =>
    totalRate(subset.map((log) => partitionRate(previous.get(log.id), log, seconds)))
  const ledBy = Map.groupBy(
    logs.filter(({ topic }) => isCounted(topic)),
    ({ leader }) => leader,
  )
  const byTopic = Map.groupBy(logs, ({ topic }) => topic)
  const counted = now.topics.filter(({ name }) => isCounted(name))
  const brokers = brokerRows(now.cluster, counted, now.unreachable).map((broker) => {
    const { nodeId } = broker
    const directories = now.directories.get(nodeId)
    return {
      ...broker,
      quorum: roleOf(now, nodeId),
      rate: rateOf(ledBy.get(nodeId) ?? []),
      lag: sumOf(logs.flatMap(({ lags }) => (lags.has(nodeId) ? [lags.get(nodeId) ?? null] : []))),
      diskBytes: directories?.length ? sumOf(directories.map(directoryBytes)) : null,
    }
  })
  const topics = now.topics.map(({ name: topic, partitions }) => {
    const own = byTopic.get(topic) ?? []
    return {
      topic,
      partitions: partitions.length,
      state: stateOf(partitions),
      rate: rateOf(own),
      lag: maxOf(own.flatMap(({ lags }) => [...lags.values()])),
      sizeBytes: sumOf(own.map(({ sizeBytes }) => sizeBytes)),
      diskBytes: sumOf(own.map(({ diskBytes }) => diskBytes)),
    }
  })
  topics.sort((a, b) => (b.rate.bytes?.value ?? -1) - (a.rate.bytes?.value ?? -1))
  return { brokers, topics, logs }
}

export function totalRate(rates: readonly Rate[]): Rate {
  return {
    records: sumOf(rates.map(({ records }) => records)),
    bytes: sumOf(rates.map(({ bytes }) => bytes)),
  }
}

/** A log that has shrunk, by retention or truncation, does not reveal what was written to it. */
function partitionRate(last: PartitionLog | undefined, log: PartitionLog, seconds: number): Rate {
  const perSecond = (growth: number) => (growth < 0 ? null : measured(growth / seconds))
  // The replicas of a partition differ in size.
  const lastSize = last?.leader === log.leader ? last.sizeBytes : null
  const bytes = lastSize && log.sizeBytes && perSecond(log.sizeBytes.value - lastSize.value)
  if (last?.end !== undefined && log.end !== undefined)
    return { records: perSecond(Number(log.end - last.end)), bytes }
  // Naru reports only the size of an idle log.
  return { records: bytes?.value === 0 ? bytes : null, bytes }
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
