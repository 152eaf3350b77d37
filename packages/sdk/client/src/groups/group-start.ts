/** Applies `startOf` to a consumer group, which has no record of when it first started. */
import { kafkaErrors } from '@naru/model'
import { findGroup } from '../admin/describe-group.ts'
import type { GroupView } from '../admin/group-views.ts'
import type { Cluster } from '../cluster.ts'
import type { Assignment, PartitionPosition } from '../consumer/assignment.ts'
import { startOf } from '../consumer/start-rule.ts'
import { hasKafkaError } from '../errors.ts'
import type { Position } from '../offsets.ts'
import type { TopicPartition } from '../partition-views.ts'
import { fetchOffsets } from './committed-offsets.ts'
import { fetchSubscribed, type Subscription } from './topic-watch.ts'

interface Options {
  readonly groupId: string
  readonly topics: Subscription
  /** Where a group that is new to a topic starts in it. */
  positionOf(topic: string): Position | 'none'
}

/**
 * Chooses where a member starts in the partitions for which its group has no committed offset.
 *
 * A group is *new* to a topic that exists before the member joins, if the group has no offset in it
 * then. All topics of a pattern count as one. This is looked up before the join, because afterward
 * a member of a new group would see the offsets that its peers have just committed, and would take
 * its own partitions for added ones.
 */
export class GroupStart {
  readonly #options: Options
  /** The topics to which the group is new, by name. Undefined before `prepare`. */
  #initialTopics: Map<string, { topicId: string; partitionCount: number }> | undefined

  constructor(options: Options) {
    this.#options = options
  }

  /** Must have succeeded before the member's first join. */
  async prepare(cluster: Cluster): Promise<void> {
    if (this.#initialTopics !== undefined) return
    const { groupId, topics, positionOf } = this.#options
    const existing = await fetchSubscribed(cluster, topics)
    // Before the offsets, because a member that stops waiting for a topic commits its start.
    const maySkip = existing.some(({ name }) => positionOf(name ?? '') !== 'earliest')
    const awaits = awaitedBy(maySkip ? await describeIfAllowed(cluster, groupId) : undefined)
    const connection = await cluster.broker(await cluster.coordinatorOf(groupId))
    const offsets = await fetchOffsets(connection, groupId, { requireStable: false })
    const started = new Set<string | null>(offsets.map(({ topic }) => topic))
    const unstarted = existing.filter(({ name }) => !started.has(name) && !awaits(name ?? ''))
    const isStartedPattern = topics instanceof RegExp && unstarted.length < existing.length
    this.#initialTopics = new Map()
    for (const { name, topicId, partitions } of isStartedPattern ? [] : unstarted)
      this.#initialTopics.set(name ?? '', { topicId, partitionCount: partitions.length })
  }

  /** Looks up the start offsets of partitions that have no committed one. */
  async resolve(
    assignment: Assignment,
    partitions: readonly TopicPartition[],
  ): Promise<PartitionPosition[]> {
    const topicIds = await assignment.currentTopicIds(partitions)
    const byPosition = Map.groupBy(partitions, ({ topic, partition }) => {
      const initial = this.#initialTopics?.get(topic)
      const isSameTopic = initial && initial.topicId === (topicIds.get(topic) ?? initial.topicId)
      const initialCount = isSameTopic ? initial.partitionCount : 0
      return startOf(partition, initialCount, this.#options.positionOf(topic))
    })
    const lookups = [...byPosition].map(([position, group]) => assignment.resolve(group, position))
    return (await Promise.all(lookups)).flat()
  }

  /** Whether a result of `resolve` is the first offset, which a successor would choose too. */
  isFromBeginning({ topic, offset }: PartitionPosition): boolean {
    return offset === 0n && this.#options.positionOf(topic) === 'earliest'
  }
}

/** Describing a group requires access to the topics of all its members, which joining does not. */
async function describeIfAllowed(cluster: Cluster, groupId: string) {
  try {
    return await findGroup(cluster, groupId)
  } catch (error) {
    if (hasKafkaError(error, kafkaErrors.TOPIC_AUTHORIZATION_FAILED)) return undefined
    throw error
  }
}

/**
 * Tests whether the members of a group have subscribed to a topic before it existed, and have yet
 * to notice it. The group has no offset in such a topic, but is not new to it.
 */
function awaitedBy(group: GroupView | undefined): (topic: string) => boolean {
  const members = group?.state === 'Stable' ? group.members : []
  const assigned = new Set(members.flatMap((member) => member.assigned.map(({ topic }) => topic)))
  // A pattern that has not matched yet is an empty subscription.
  return (topic) =>
    !assigned.has(topic) &&
    members.some(({ subscribed }) => subscribed.length === 0 || subscribed.includes(topic))
}
