/**
 * Decides which partitions a share group member fetches, and finds their leaders, through outages
 * of any length.
 *
 * The coordinator assigns each partition to only a few members, so its jobs could wait behind a
 * busy worker while others are idle. But brokers let any member fetch any partition. The member
 * therefore *widens* its assignment to all partitions of its topics.
 */
import { sleep } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import { Condition } from '../consumer/condition.ts'
import { brokerError, NaruError } from '../errors.ts'
import { formatPartition } from '../partition-views.ts'
import type { TopicView } from '../topic-view.ts'
import { keyOf, type SharePartition } from './record-lock.ts'
import type { ShareAssignment } from './share-member.ts'

/** The partitions by the node id of their leader, and then by `keyOf`. */
export type Leaders = ReadonlyMap<number, ReadonlyMap<string, SharePartition>>

interface Listener {
  /** Omits the partitions that have no leader. `leaderIds` also has those that are not fetched. */
  onLeaders(leaders: Leaders, leaderIds: ReadonlyMap<string, number>): void
  onError(error: unknown, failingForMs: number): void
}

/**
 * A member with more topics widens only the topics in its assignment. Otherwise, 200 members that
 * each read all topics would exceed what Naru's brokers assign.
 */
const maxTopics = 50
/** The pause between lookups is a fifth of the outage so far, within these bounds. */
const minPauseMs = 20
const maxPauseMs = 1_000

export class ShareLeaders {
  readonly #cluster: Cluster
  readonly #listener: Listener
  readonly #changed = new Condition()
  #assignment: ShareAssignment = []
  #topics: readonly string[] = []
  #isRestricted = false
  #isStale = false
  #failingSinceMs = 0

  constructor(cluster: Cluster, listener: Listener) {
    this.#cluster = cluster
    this.#listener = listener
  }

  assign(assignment: ShareAssignment, topics: readonly string[]): void {
    this.#assignment = assignment
    this.#topics = topics
    this.#isRestricted = false
    this.refresh(0)
  }

  /** Keeps to the assigned partitions until they change, for a broker that has no room for more. */
  restrict(): void {
    this.#isRestricted = true
  }

  refresh(failingForMs: number): void {
    this.#failingSinceMs = this.#cluster.clock.monotonic() - failingForMs
    this.#isStale = true
    this.#changed.notify()
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#cluster
    while (!signal.aborted) {
      if (!this.#isStale) {
        await this.#changed.wait(signal)
        continue
      }
      this.#isStale = false
      try {
        await this.#lookUp()
      } catch (error) {
        this.#isStale = true
        this.#listener.onError(error, clock.monotonic() - this.#failingSinceMs)
      }
      const pauseMs = (clock.monotonic() - this.#failingSinceMs) / 5
      await sleep(clock, Math.min(Math.max(minPauseMs, pauseMs), maxPauseMs), signal)
    }
  }

  #widen(assignment: ShareAssignment, views: readonly (TopicView | undefined)[]): ShareAssignment {
    // Until a first assignment, Kafka may not have created the state of the group.
    if (this.#isRestricted || assignment.length === 0) return assignment
    const known = views.filter((view) => view !== undefined)
    const isAssigned = ({ topicId }: TopicView) => assignment.some((it) => it.topicId === topicId)
    const topics = known.length <= maxTopics ? known : known.filter(isAssigned)
    return [
      ...assignment,
      ...topics.map(({ topicId, partitions }) => ({ topicId, partitions: [...partitions.keys()] })),
    ]
  }

  /** Publishes the leaders that it finds, and then throws if any is missing. */
  async #lookUp(): Promise<void> {
    const assignment = this.#assignment
    let failure: unknown
    const find = (name: string) =>
      this.#cluster.find(name).catch((error: unknown) => {
        if (!NaruError.is(error) || !error.isRetriable) throw error
        failure = error
        return this.#cluster.cachedTopic(name)
      })
    const views = await Promise.all(this.#topics.map(find))
    const leaders = new Map<number, Map<string, SharePartition>>()
    for (const { topicId, partitions } of this.#widen(assignment, views)) {
      const view = views.find((entry) => entry?.topicId === topicId)
      if (view === undefined) {
        failure ??= brokerError(kafkaErrors.UNKNOWN_TOPIC_ID, `find the topic with id ${topicId}`)
        continue
      }
      for (const partition of partitions) {
        const source = { topic: view.name, topicId, partition }
        const leader = view.partitions[partition]?.leader ?? -1
        if (leader >= 0)
          leaders.set(leader, (leaders.get(leader) ?? new Map()).set(keyOf(source), source))
        else {
          const operation = `find the leader of ${formatPartition(source)}`
          failure ??= brokerError(kafkaErrors.LEADER_NOT_AVAILABLE, operation)
        }
      }
    }
    this.#listener.onLeaders(leaders, leaderIdsOf(views))
    if (failure !== undefined) throw failure
  }
}

function leaderIdsOf(views: readonly (TopicView | undefined)[]): Map<string, number> {
  const leaderIds = new Map<string, number>()
  for (const { topicId, partitions } of views.filter((view) => view !== undefined)) {
    for (const [partition, { leader }] of partitions.entries())
      if (leader !== undefined && leader >= 0) leaderIds.set(keyOf({ topicId, partition }), leader)
  }
  return leaderIds
}
