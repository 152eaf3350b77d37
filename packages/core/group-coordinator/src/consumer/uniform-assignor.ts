/**
 * Balances partitions as evenly as the subscriptions allow, with minimal movement. A partition
 * moves to a member from one that has at least two more, possibly along a path of intermediate
 * members. The assignment is optimal when no such path remains (cost-reducing paths: Harvey,
 * Ladner, Lovász, Tamir, Semi-Matchings for Bipartite Graphs, 2003, theorem 3.1).
 */
import { assert } from '@naru/base'
import type { TopicId } from '@naru/model'
import type { Assignor, AssignorMember } from './assignor.ts'

/** The assignment being built for one member. */
interface Allocation {
  readonly topics: ReadonlySet<TopicId>
  readonly partitions: Map<TopicId, Set<number>>
  count: number
}

type Counts = ReadonlyMap<TopicId, number>

export const uniform: Assignor = (members, counts) => {
  const allocations = new Map(
    members.map(({ memberId, topics }) => [memberId, { topics, partitions: new Map(), count: 0 }]),
  )
  const all: Allocation[] = [...allocations.values()]
  const unassigned = retainCurrent(members, allocations, counts)
  for (const [topicId, partitions] of unassigned) distribute(topicId, partitions, all)
  balance(all)
  return new Map([...allocations].map(([memberId, { partitions }]) => [memberId, partitions]))
}

/**
 * Retains existing assignments up to the quota. Returns the unassigned partitions, topics with the
 * fewest subscribers first.
 */
function retainCurrent(
  members: readonly AssignorMember[],
  allocations: ReadonlyMap<string, Allocation>,
  counts: Counts,
): [TopicId, Set<number>][] {
  const unassigned = new Map(
    [...counts].map(([topicId, count]) => [topicId, new Set(Array(count).keys())]),
  )
  const maxCount = maxQuota(members, counts)
  for (const { memberId, topics, target } of members) {
    const allocation = allocations.get(memberId) as Allocation
    for (const [topicId, partitions] of target) {
      if (!topics.has(topicId)) continue
      for (const partition of partitions) {
        if (allocation.count < maxCount && unassigned.get(topicId)?.delete(partition)) {
          assignPartition(allocation, topicId, partition)
        }
      }
    }
  }
  const subscribers = (topicId: TopicId) =>
    members.filter(({ topics }) => topics.has(topicId)).length
  return [...unassigned]
    .map(([topicId, partitions]) => ({ topicId, partitions, subscribers: subscribers(topicId) }))
    .sort((a, b) => a.subscribers - b.subscribers)
    .map(({ topicId, partitions }) => [topicId, partitions])
}

/** The per-member quota for homogeneous subscriptions; otherwise unbounded. */
function maxQuota(members: readonly AssignorMember[], counts: Counts): number {
  if (members.some(({ topics }) => topics.size < counts.size)) return Number.POSITIVE_INFINITY
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0)
  return Math.ceil(total / members.length)
}

/** Assigns each partition to the least loaded subscriber. */
function distribute(
  topicId: TopicId,
  partitions: ReadonlySet<number>,
  allocations: Allocation[],
): void {
  const subscribers = allocations.filter(({ topics }) => topics.has(topicId))
  subscribers.sort((a, b) => a.count - b.count)
  let next = 0
  for (const partition of partitions) {
    const allocation = subscribers[next] as Allocation
    assignPartition(allocation, topicId, partition)
    // Earlier subscribers now have the same load as this one; later ones have at least its previous
    // load.
    const following = subscribers[next + 1]
    next = following !== undefined && following.count < allocation.count ? next + 1 : 0
  }
}

function balance(allocations: readonly Allocation[]): void {
  const candidates = new Set(allocations)
  while (candidates.size > 0) {
    const leastLoaded = [...candidates].reduce((a, b) => (b.count < a.count ? b : a))
    const donors = findDonors(leastLoaded, candidates)
    const mostLoaded = [...donors.keys()].reduce((a, b) => (b.count > a.count ? b : a), leastLoaded)
    if (mostLoaded.count - leastLoaded.count >= 2)
      transfer(mostLoaded, donors, stepSize(mostLoaded, leastLoaded, donors))
    // These members cannot be balanced any further.
    else for (const allocation of [leastLoaded, ...donors.keys()]) candidates.delete(allocation)
  }
}

/** Maps each donor to the next member on its path to the recipient. */
type Donors = ReadonlyMap<Allocation, Allocation>

/**
 * Breadth-first search for all members that can transfer a partition to `recipient`, directly or
 * transitively.
 */
function findDonors(recipient: Allocation, candidates: ReadonlySet<Allocation>): Donors {
  const donors = new Map<Allocation, Allocation>()
  const seen = new Set<TopicId>()
  const queue = [recipient]
  for (const to of queue) {
    for (const topicId of to.topics) {
      if (seen.has(topicId)) continue
      seen.add(topicId)
      for (const allocation of candidates) {
        if (
          allocation === recipient ||
          donors.has(allocation) ||
          !allocation.partitions.has(topicId)
        )
          continue
        donors.set(allocation, to)
        queue.push(allocation)
      }
    }
  }
  return donors
}

/** Half the distance to the mean. One search per partition would take quadratic time. */
function stepSize(mostLoaded: Allocation, leastLoaded: Allocation, donors: Donors): number {
  const mean =
    donors.keys().reduce((sum, { count }) => sum + count, leastLoaded.count) / (donors.size + 1)
  return Math.max(1, Math.floor(Math.min(mostLoaded.count - mean, mean - leastLoaded.count) / 2))
}

/**
 * Moves the same number of partitions, at most `limit`, along each edge of the path. Returns that
 * number.
 */
function transfer(from: Allocation, donors: Donors, limit: number): number {
  const to = donors.get(from)
  if (to === undefined) return limit
  const movable = from.partitions
    .entries()
    .filter(([topicId]) => to.topics.has(topicId))
    .flatMap(([topicId, partitions]) =>
      [...partitions].slice(-limit).map((partition) => ({ topicId, partition })),
    )
    .take(limit)
    .toArray()
  assert(movable.length > 0, 'Donor has no partition that its recipient subscribes to')
  const count = transfer(to, donors, movable.length)
  for (const { topicId, partition } of movable.slice(0, count)) {
    const partitions = from.partitions.get(topicId)
    partitions?.delete(partition)
    if (partitions?.size === 0) from.partitions.delete(topicId)
    from.count--
    assignPartition(to, topicId, partition)
  }
  return count
}

function assignPartition(allocation: Allocation, topicId: TopicId, partition: number): void {
  const partitions = allocation.partitions.get(topicId) ?? new Set()
  allocation.partitions.set(topicId, partitions.add(partition))
  allocation.count++
}
