/**
 * Assigns partitions as evenly as the subscriptions allow, with few moves. A member takes a partition from one that has at least two more,
 * if need be through a chain of others. When there is no such chain, no other assignment is more even (cost-reducing paths: Harvey, Ladner,
 * Lovász, Tamir, Semi-Matchings for Bipartite Graphs, 2003, theorem 3.1).
 */
import { assert } from '@naru/base'
import type { TopicId } from '@naru/model'
import type { Assignor, AssignorMember } from './assignor.ts'

/** What a member gets. */
interface Share {
  readonly topics: ReadonlySet<TopicId>
  readonly partitions: Map<TopicId, Set<number>>
  count: number
}

type Counts = ReadonlyMap<TopicId, number>

export const uniform: Assignor = (members, counts) => {
  const shares = new Map(
    members.map(({ memberId, topics }) => [memberId, { topics, partitions: new Map(), count: 0 }]),
  )
  const all: Share[] = [...shares.values()]
  const free = keep(members, shares, counts)
  for (const [topicId, partitions] of free) distribute(topicId, partitions, all)
  even(all)
  return new Map([...shares].map(([memberId, { partitions }]) => [memberId, partitions]))
}

/** Members keep their partitions. Free ones are assigned, the topics with the fewest readers first. */
function keep(
  members: readonly AssignorMember[],
  shares: ReadonlyMap<string, Share>,
  counts: Counts,
): [TopicId, Set<number>][] {
  const free = new Map(
    [...counts].map(([topicId, count]) => [topicId, new Set(Array(count).keys())]),
  )
  const countMax = fairCount(members, counts)
  for (const { memberId, topics, target } of members) {
    const share = shares.get(memberId) as Share
    for (const [topicId, partitions] of target) {
      if (!topics.has(topicId)) continue
      for (const partition of partitions) {
        if (share.count < countMax && free.get(topicId)?.delete(partition)) {
          give(share, topicId, partition)
        }
      }
    }
  }
  const readers = (topicId: TopicId) => members.filter(({ topics }) => topics.has(topicId)).length
  return [...free]
    .map(([topicId, partitions]) => ({ topicId, partitions, readers: readers(topicId) }))
    .sort((some, other) => some.readers - other.readers)
    .map(({ topicId, partitions }) => [topicId, partitions])
}

/** The largest fair share, if all members read the same topics. */
function fairCount(members: readonly AssignorMember[], counts: Counts): number {
  if (members.some(({ topics }) => topics.size < counts.size)) return Number.POSITIVE_INFINITY
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0)
  return Math.ceil(total / members.length)
}

/** Gives each partition to the reader with the fewest. */
function distribute(topicId: TopicId, partitions: ReadonlySet<number>, shares: Share[]): void {
  const readers = shares.filter(({ topics }) => topics.has(topicId))
  readers.sort((some, other) => some.count - other.count)
  let next = 0
  for (const partition of partitions) {
    const share = readers[next] as Share
    give(share, topicId, partition)
    // Readers before this one have as many now, those after it at least as many as it had.
    const following = readers[next + 1]
    next = following !== undefined && following.count < share.count ? next + 1 : 0
  }
}

function even(shares: readonly Share[]): void {
  const open = new Set(shares)
  while (open.size > 0) {
    const poorest = [...open].reduce((some, other) => (other.count < some.count ? other : some))
    const givers = giversTo(poorest, open)
    const richest = [...givers.keys()].reduce(
      (some, other) => (other.count > some.count ? other : some),
      poorest,
    )
    if (richest.count - poorest.count >= 2)
      pass(richest, givers, stepSize(richest, poorest, givers))
    // None of these can get more.
    else for (const share of [poorest, ...givers.keys()]) open.delete(share)
  }
}

/** For each share, to whom it can give a partition. */
type Givers = ReadonlyMap<Share, Share>

/** All shares that can give a partition to `taker`, also through others, the nearest first. */
function giversTo(taker: Share, open: ReadonlySet<Share>): Givers {
  const givers = new Map<Share, Share>()
  const seen = new Set<TopicId>()
  const takers = [taker]
  for (const to of takers) {
    for (const topicId of to.topics) {
      if (seen.has(topicId)) continue
      seen.add(topicId)
      for (const share of open) {
        if (share === taker || givers.has(share) || !share.partitions.has(topicId)) continue
        givers.set(share, to)
        takers.push(share)
      }
    }
  }
  return givers
}

/** Half the way to the mean: a search for each single partition would take quadratic time. */
function stepSize(richest: Share, poorest: Share, givers: Givers): number {
  const mean =
    givers.keys().reduce((sum, { count }) => sum + count, poorest.count) / (givers.size + 1)
  return Math.max(1, Math.floor(Math.min(richest.count - mean, mean - poorest.count) / 2))
}

/** Moves equally many partitions, at most `limit`, over each link of the chain. Returns how many. */
function pass(from: Share, givers: Givers, limit: number): number {
  const to = givers.get(from)
  if (to === undefined) return limit
  const movable = from.partitions
    .entries()
    .filter(([topicId]) => to.topics.has(topicId))
    .flatMap(([topicId, partitions]) =>
      [...partitions].slice(-limit).map((partition) => ({ topicId, partition })),
    )
    .take(limit)
    .toArray()
  assert(movable.length > 0, 'A giver has a partition that its taker subscribes to')
  const count = pass(to, givers, movable.length)
  for (const { topicId, partition } of movable.slice(0, count)) {
    const partitions = from.partitions.get(topicId)
    partitions?.delete(partition)
    if (partitions?.size === 0) from.partitions.delete(topicId)
    from.count--
    give(to, topicId, partition)
  }
  return count
}

function give(share: Share, topicId: TopicId, partition: number): void {
  const partitions = share.partitions.get(topicId) ?? new Set()
  share.partitions.set(topicId, partitions.add(partition))
  share.count++
}
