/** Admin descriptions of partitions. */

import type { TopicPartition } from '@naru/model'
import type { apis, ResponseOf } from '@naru/protocol'
import type { TopicView } from './topic-view.ts'
import { is } from './validation.ts'

export type { TopicPartition }

/** The leader and the replicas of a partition. Replicas are listed by node id. */
export interface PartitionView extends TopicPartition {
  /** -1 if the partition has no leader. */
  readonly leader: number
  readonly leaderEpoch: number
  /** In order of preference. */
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  /**
   * Eligible leader replicas (KIP-966): outside the ISR, but with all committed records. Like
   * `lastKnownElr`, undefined before Kafka 3.8.
   */
  readonly elr: readonly number[] | undefined
  readonly lastKnownElr: readonly number[] | undefined
  readonly offline: readonly number[] | undefined
  /** The replicas that an ongoing reassignment is adding. */
  readonly adding: readonly number[]
  readonly removing: readonly number[]
  /** Undefined when the topic's configuration is not known. */
  readonly minIsr: number | undefined
}

/** The per-partition result of an admin operation. */
export interface PartitionOutcome extends TopicPartition {
  /** 0 on success. */
  readonly errorCode: number
  readonly errorMessage: string | null
}

export type DescribedPartition = Omit<PartitionView, 'adding' | 'removing' | 'minIsr'>

type DescribedTopics = ResponseOf<typeof apis.describeTopicPartitions>['topics']

export function describedPartitions(topics: DescribedTopics): DescribedPartition[] {
  return topics.flatMap(({ name, partitions }) =>
    partitions.map((partition) => ({
      topic: name ?? '',
      partition: partition.partitionIndex,
      leader: partition.leaderId,
      leaderEpoch: partition.leaderEpoch,
      replicas: partition.replicaNodes,
      isr: partition.isrNodes,
      elr: partition.eligibleLeaderReplicas ?? [],
      lastKnownElr: partition.lastKnownElr ?? [],
      offline: partition.offlineReplicas,
    })),
  )
}

/** Fallback for brokers without DescribeTopicPartitions. */
export function partitionsFromMetadata(topics: readonly TopicView[]): DescribedPartition[] {
  return topics.flatMap(({ name, partitions }) =>
    partitions.map((partition) => ({
      topic: name,
      ...partition,
      elr: undefined,
      lastKnownElr: undefined,
      offline: undefined,
    })),
  )
}

export const partitionFields = { topic: is.string, partition: is.int32 }
export const isPartition = is.shape(partitionFields)
export const isPartitionList = is.arrayOf(isPartition)

/** Compares by topic, then by partition index. */
export function byPartition(a: TopicPartition, b: TopicPartition): number {
  if (a.topic !== b.topic) return a.topic < b.topic ? -1 : 1
  return a.partition - b.partition
}

/** Formats a partition as `orders:0`. */
export function formatPartition({ topic, partition }: TopicPartition): string {
  return `${topic}:${partition}`
}

/** The name of a job in errors and listings, such as `emails:0@17`. */
export function formatJob(source: TopicPartition, offset: bigint): string {
  return `${formatPartition(source)}@${offset}`
}

/** Flattens per-topic partition lists into a sorted list. */
export function flattenPartitions(
  topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
): TopicPartition[] {
  return topics
    .flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
    .sort(byPartition)
}

/** Groups partitions by topic, the shape that most requests use. */
export function byTopic<T extends TopicPartition>(partitions: readonly T[]): [string, T[]][] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)]
}
