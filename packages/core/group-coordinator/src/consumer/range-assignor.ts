/**
 * Assigns contiguous ranges of each topic to the sorted members. Members with the same subscription
 * get the same partition numbers of every topic, as co-partitioned joins require.
 */
import type { TopicId } from '@naru/model'
import type { Assignor, AssignorMember } from './assignor.ts'
import type { Partitions } from './partitions.ts'

export const range: Assignor = (members, counts) => {
  const assigned = new Map(
    [...members]
      .sort(compareMembers)
      .map(({ memberId }) => [memberId, new Map<TopicId, Set<number>>()]),
  )
  const sorted = [...members].sort(compareMembers)
  for (const [topicId, count] of counts) {
    const subscribers = sorted.filter(({ topics }) => topics.has(topicId))
    let next = 0
    for (const [index, { memberId }] of subscribers.entries()) {
      const size =
        Math.floor(count / subscribers.length) + (index < count % subscribers.length ? 1 : 0)
      const partitions = new Set(Array.from({ length: size }, () => next++))
      if (size > 0) assigned.get(memberId)?.set(topicId, partitions)
    }
  }
  return assigned satisfies ReadonlyMap<string, Partitions>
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
