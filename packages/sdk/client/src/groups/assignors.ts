/** Kafka's partition assignors for classic groups, run by the group leader. */
import { byPartition, formatPartition, type TopicPartition } from '../partition-views.ts'

/** A member of a classic group, as an assignor sees it. */
export interface Subscriber {
  readonly memberId: string
  readonly instanceId: string | null
  readonly topics: readonly string[]
  /** The partitions owned as of `generationId`. Empty under the eager protocol. */
  readonly owned: readonly TopicPartition[]
  readonly generationId: number
  readonly rack: string | null
  readonly userData: Buffer | null
}

/** Assigned partitions by member id. */
export type Assignments = Map<string, TopicPartition[]>
type Assignor = (
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
) => Assignments

export const assignors = {
  range,
  roundrobin: roundRobin,
  'cooperative-sticky': cooperativeSticky,
} satisfies Record<string, Assignor>

/** The built-in assignors of classic groups, which have the names of the Java client's. */
export type AssignorName = keyof typeof assignors

/**
 * Assigns a range of each topic to each member, so that partitions with the same number stay
 * together.
 */
function range(
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Assignments {
  const assignments = emptyAssignments(members)
  for (const [topic, count] of partitionCounts) {
    const subscribers = sortMembers(members).filter(({ topics }) => topics.includes(topic))
    const size = Math.floor(count / subscribers.length)
    const remainder = count % subscribers.length
    let next = 0
    for (const [index, { memberId }] of subscribers.entries()) {
      const end = next + size + (index < remainder ? 1 : 0)
      for (; next < end; next++) assignments.get(memberId)?.push({ topic, partition: next })
    }
  }
  return assignments
}

function roundRobin(
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Assignments {
  const assignments = emptyAssignments(members)
  const ring = sortMembers(members)
  let cursor = 0
  for (const partition of allPartitions(partitionCounts)) {
    const subscribers = ring.filter(({ topics }) => topics.includes(partition.topic))
    if (subscribers.length === 0) continue
    while (!subscribers.includes(ring[cursor % ring.length] as Subscriber)) cursor++
    assignments.get((ring[cursor++ % ring.length] as Subscriber).memberId)?.push(partition)
  }
  return assignments
}

/**
 * Balances with minimal partition movement. A partition that changes owner stays unassigned until
 * the old owner revokes it and triggers a second rebalance (KIP-429).
 */
function cooperativeSticky(
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Assignments {
  const owners = ownersOf(members, partitionCounts)
  const assignments = emptyAssignments(members)
  const unassigned: TopicPartition[] = []
  for (const partition of allPartitions(partitionCounts)) {
    const owner = owners.get(formatPartition(partition))
    if (owner === undefined) unassigned.push(partition)
    else assignments.get(owner)?.push(partition)
  }
  const subscribers = subscribersByTopic(members)
  for (const partition of unassigned)
    leastLoaded(assignments, subscribers.get(partition.topic))?.push(partition)
  // One move can enable another, which would otherwise cost the group a further rebalance.
  let hasMoved = true
  while (hasMoved) hasMoved = balance(assignments, subscribers)
  for (const [memberId, assignment] of assignments) {
    const isAssignable = (partition: TopicPartition) => {
      const owner = owners.get(formatPartition(partition))
      return owner === undefined || owner === memberId
    }
    assignments.set(memberId, assignment.filter(isAssignable))
  }
  return assignments
}

/**
 * Returns the current owner of each partition. Conflicting claims go to the later generation; a tie
 * leaves the partition unowned.
 */
export function ownersOf(
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Map<string, string> {
  const claims = new Map<string, { memberId: string | undefined; generationId: number }>()
  for (const { memberId, owned, topics, generationId } of members) {
    for (const partition of owned) {
      const { topic } = partition
      if (!topics.includes(topic) || partition.partition >= (partitionCounts.get(topic) ?? 0))
        continue
      const key = formatPartition(partition)
      const existing = claims.get(key)
      if (existing === undefined || existing.generationId < generationId) {
        claims.set(key, { memberId, generationId })
      } else if (existing.generationId === generationId) existing.memberId = undefined
    }
  }
  return new Map(
    [...claims].flatMap(([key, { memberId }]) => (memberId === undefined ? [] : [[key, memberId]])),
  )
}

/** Moves partitions to members that own at least two fewer. Returns whether any moved. */
function balance(
  assignments: Assignments,
  subscribers: ReadonlyMap<string, readonly string[]>,
): boolean {
  let hasMoved = false
  for (const [, assignment] of [...assignments].sort(([, a], [, b]) => b.length - a.length)) {
    for (const partition of assignment.toReversed()) {
      const other = leastLoaded(assignments, subscribers.get(partition.topic))
      if (other === undefined || other.length + 1 >= assignment.length) continue
      assignment.splice(assignment.indexOf(partition), 1)
      other.push(partition)
      hasMoved = true
    }
  }
  return hasMoved
}

function leastLoaded(
  assignments: Assignments,
  memberIds: readonly string[] = [],
): TopicPartition[] | undefined {
  const candidates = memberIds.map((memberId) => assignments.get(memberId) as TopicPartition[])
  return candidates.reduce<TopicPartition[] | undefined>(
    (least, assignment) =>
      least === undefined || assignment.length < least.length ? assignment : least,
    undefined,
  )
}

function subscribersByTopic(members: readonly Subscriber[]): Map<string, string[]> {
  const subscribers = new Map<string, string[]>()
  for (const { memberId, topics } of sortMembers(members)) {
    for (const topic of topics)
      subscribers.set(topic, [...(subscribers.get(topic) ?? []), memberId])
  }
  return subscribers
}

/** Static members first, by their instance ids, which survive restarts. */
function sortMembers(members: readonly Subscriber[]): Subscriber[] {
  const nameOf = ({ instanceId, memberId }: Subscriber) =>
    instanceId === null ? `1${memberId}` : `0${instanceId}`
  return members.toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))
}

function allPartitions(partitionCounts: ReadonlyMap<string, number>): TopicPartition[] {
  return [...partitionCounts]
    .flatMap(([topic, count]) =>
      Array.from({ length: count }, (_, partition) => ({ topic, partition })),
    )
    .sort(byPartition)
}

function emptyAssignments(members: readonly Subscriber[]): Assignments {
  return new Map(members.map(({ memberId }) => [memberId, []]))
}
