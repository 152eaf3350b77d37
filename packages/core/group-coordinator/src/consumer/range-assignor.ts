/**
 * Assigns contiguous ranges of each topic to the sorted members. Members with the same subscription
 * get the same partition numbers of every topic, as co-partitioned joins require.
 */
import type { TopicId } from '@naru/model'
import type { Assignor, AssignorMember, Budget, Steps } from './assignor.ts'

/** The assignment being built for one member. */
interface Allocation {
  readonly member: AssignorMember
  /** The position among the sorted members. */
  readonly rank: number
  readonly partitions: Map<TopicId, Set<number>>
}

export const range: Assignor = function* (members, counts, budget) {
  const allocations = members
    .toSorted(compareMembers)
    .map((member, rank): Allocation => ({ member, rank, partitions: new Map() }))
  for (const [topicId, subscribers] of yield* firstSubscribers(allocations, counts, budget)) {
    const count = counts.get(topicId) ?? 0
    let next = 0
    for (const [index, { partitions }] of subscribers.entries()) {
      const size =
        Math.floor(count / subscribers.length) + (index < count % subscribers.length ? 1 : 0)
      partitions.set(topicId, new Set(Array.from({ length: size }, () => next++)))
    }
  }
  return new Map(allocations.map(({ member, partitions }) => [member.memberId, partitions]))
}

/** The subscribers that get partitions of each topic: at most as many as it has, in order. */
function* firstSubscribers(
  allocations: readonly Allocation[],
  counts: ReadonlyMap<TopicId, number>,
  budget: Budget,
): Steps<Map<TopicId, Allocation[]>> {
  const candidates = new Map(
    counts.entries().map(([topicId, count]) => [topicId, { count, first: [] as Allocation[] }]),
  )
  for (const [topics, cohort] of Map.groupBy(allocations, ({ member }) => member.topics)) {
    for (const topicId of topics) {
      const topic = candidates.get(topicId)
      topic?.first.push(...cohort.slice(0, topic.count))
    }
    budget.spend(topics.size)
    if (budget.isSpent) yield
  }
  const subscribers = new Map<TopicId, Allocation[]>()
  for (const [topicId, { count, first }] of candidates) {
    subscribers.set(topicId, first.sort((a, b) => a.rank - b.rank).slice(0, count))
    budget.spend(first.length)
    if (budget.isSpent) yield
  }
  return subscribers
}

/** Static members first, since their instance ids survive restarts. */
function compareMembers(a: AssignorMember, b: AssignorMember): number {
  return compare(sortKey(a), sortKey(b))
}

function sortKey({ memberId, instanceId }: AssignorMember): string {
  return instanceId === null ? `1${memberId}` : `0${instanceId}`
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
