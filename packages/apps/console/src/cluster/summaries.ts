/** Turns samples of the cluster into responses. */

import { pluralize } from '@naru/base'
import { formatAddress, type TopicView } from '@naru/client'
import {
  type ClusterSample,
  type ClusterSnapshot,
  type HealthCheck,
  healthChecks,
  isHealthy,
} from '@naru/monitoring'
import type { Cluster, HistoryPoint, Rate, TopicSummary } from '../api-types.ts'

export function sum<T>(items: readonly T[], valueFor: (item: T) => number): number {
  return items.reduce((total, item) => total + valueFor(item), 0)
}

function totalRate({ topics }: ClusterSnapshot): Rate {
  return {
    records: sum(topics, ({ rate }) => rate.records),
    bytes: sum(topics, ({ rate }) => rate.bytes),
  }
}

function countUnderReplicated(topics: readonly TopicView[]): number {
  return sum(topics, ({ partitions }) =>
    sum(partitions, ({ isr, replicas }) => Number(isr.length < replicas.length)),
  )
}

export function historyPoint(
  atMs: number,
  snapshot: ClusterSnapshot,
  topics: readonly TopicView[],
): HistoryPoint {
  const byBroker = Object.fromEntries(
    snapshot.brokers.map(({ nodeId, rate }) => [nodeId, rate.records]),
  )
  return { atMs, ...totalRate(snapshot), underReplicated: countUnderReplicated(topics), byBroker }
}

export function clusterSummary(
  sample: ClusterSample,
  snapshot: ClusterSnapshot,
): Omit<Cluster, 'isStale'> {
  const checks = healthChecks(sample)
  const partitions = sum(sample.topics, (topic) => topic.partitions.length)
  const brokers = pluralize(snapshot.brokers.length, 'broker')
  return {
    clusterId: sample.cluster.clusterId,
    isHealthy: isHealthy(checks),
    summary: isHealthy(checks)
      ? `${brokers} alive, ${pluralize(partitions, 'partition')}, every replica in sync.`
      : describeProblems(sample, checks),
    brokers: snapshot.brokers.map((broker) => {
      const { nodeId, rack, state, quorum, leaders, replicas, inSync, rate, lag } = broker
      const address = formatAddress(broker)
      return { nodeId, address, rack, state, quorum, leaders, replicas, inSync, rate, lag }
    }),
    topics: sample.topics.length,
    partitions,
    underReplicated: countUnderReplicated(sample.topics),
    sizeBytes: sum(sample.progress, ({ sizeBytes }) => sizeBytes),
    rate: totalRate(snapshot),
  }
}

function describeProblems({ quorum }: ClusterSample, checks: readonly HealthCheck[]): string {
  // The other checks would describe outdated metadata.
  if ('reason' in quorum && quorum.isFailure)
    return `The quorum is unavailable (${quorum.reason}), so failed leaders cannot be replaced.`
  const problems = checks.filter(({ status }) => status === 'failing').toReversed()
  return `${problems.map(({ check, detail }) => (check === 'quorum' ? `quorum ${detail}` : detail)).join('; ')}.`
}

export function topicSummaries(sample: ClusterSample, snapshot: ClusterSnapshot): TopicSummary[] {
  const progress = Map.groupBy(sample.progress, ({ topic }) => topic)
  const replicas = new Map(
    sample.topics.map(({ name, partitions }) => [name, partitions[0]?.replicas.length]),
  )
  return snapshot.topics.map(({ topic: name, partitions, state, rate }) => ({
    name,
    partitions,
    replicas: replicas.get(name) ?? 0,
    state: state ?? 'healthy',
    sizeBytes: sum(progress.get(name) ?? [], ({ sizeBytes }) => sizeBytes),
    rate,
  }))
}
