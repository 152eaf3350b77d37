/** Sets of partitions, by topic. */
import type { TopicId } from '@naru/model'

/** Invariant: no topic maps to an empty set. */
export type Partitions = ReadonlyMap<TopicId, ReadonlySet<number>>

export const noPartitions: Partitions = new Map()

export function partitionsOf(
  topics: Iterable<{ readonly topicId: TopicId; readonly partitions: Iterable<number> }>,
): Partitions {
  const sets = new Map<TopicId, Set<number>>()
  for (const { topicId, partitions } of topics) {
    for (const partition of partitions) addPartition(sets, topicId, partition)
  }
  return sets
}

export function addPartition(
  partitions: Map<TopicId, Set<number>>,
  topicId: TopicId,
  partition: number,
): void {
  const set = partitions.get(topicId)
  if (set === undefined) partitions.set(topicId, new Set<number>().add(partition))
  else set.add(partition)
}

export function filter(
  partitions: Partitions,
  isIncluded: (topicId: TopicId, partition: number) => boolean,
): Partitions {
  const included = new Map<TopicId, Set<number>>()
  for (const [topicId, set] of partitions) {
    for (const partition of set) {
      if (isIncluded(topicId, partition)) addPartition(included, topicId, partition)
    }
  }
  return included
}

function has(partitions: Partitions, topicId: TopicId, partition: number): boolean {
  return partitions.get(topicId)?.has(partition) ?? false
}

export function difference(left: Partitions, right: Partitions): Partitions {
  return filter(left, (topicId, partition) => !has(right, topicId, partition))
}

export function intersection(left: Partitions, right: Partitions): Partitions {
  return filter(left, (topicId, partition) => has(right, topicId, partition))
}

export function union(left: Partitions, right: Partitions): Partitions {
  return partitionsOf([...left, ...right].map(([topicId, partitions]) => ({ topicId, partitions })))
}

export function isSubset(left: Partitions, right: Partitions): boolean {
  return difference(left, right).size === 0
}

export function partitionsEqual(left: Partitions, right: Partitions): boolean {
  if (left === right) return true
  return countPartitions(left) === countPartitions(right) && isSubset(left, right)
}

export function countPartitions(partitions: Partitions): number {
  let count = 0
  for (const set of partitions.values()) count += set.size
  return count
}
