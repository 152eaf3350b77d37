/** Turns samples of the cluster into responses. */

import { isUnderReplicated, replicationFactorOf, type TopicView } from '@naru/client'
import { formatAddress } from '@naru/client/internal'
import type { ClusterSample, ClusterSnapshot } from '@naru/monitoring'
import type { Cluster, HistoryPoint, Rate, TopicSummary } from '../api-types.ts'
import { healthOf } from './health.ts'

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
  return sum(topics, ({ partitions }) => partitions.filter(isUnderReplicated).length)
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
  return {
    clusterId: sample.cluster.clusterId,
    ...healthOf(sample, snapshot.brokers),
    brokers: snapshot.brokers.map((broker) => {
      const { nodeId, rack, state, quorum, leaders, replicas, inSync, rate, lag } = broker
      const address = formatAddress(broker)
      return { nodeId, address, rack, state, quorum, leaders, replicas, inSync, rate, lag }
    }),
    topics: sample.topics.length,
    partitions: sum(sample.topics, ({ partitions }) => partitions.length),
    underReplicated: countUnderReplicated(sample.topics),
    sizeBytes: sum(sample.progress, ({ sizeBytes }) => sizeBytes),
    rate: totalRate(snapshot),
  }
}

export function topicSummaries(sample: ClusterSample, snapshot: ClusterSnapshot): TopicSummary[] {
  const progress = Map.groupBy(sample.progress, ({ topic }) => topic)
  const replicas = new Map(
    sample.topics.map(({ name, partitions }) => [
      name,
      partitions[0] && replicationFactorOf(partitions[0]),
    ]),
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
