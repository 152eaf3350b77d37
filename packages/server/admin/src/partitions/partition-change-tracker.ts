/**
 * Tracks the latest changes of each partition from metadata events, since the image holds only the
 * current state.
 */
import type { TimelineEvent } from '@naru/metadata'
import type { ElectionCause, NodeId, TopicId } from '@naru/model'

export interface LastElection {
  /** -1 if no replica was eligible. */
  readonly leader: NodeId
  readonly previous: NodeId
  readonly leaderEpoch: number
  /** Milliseconds since the Unix epoch; -1 if unknown. */
  readonly timestampMs: number
  readonly cause: string
  /** Unless it is `clean`, records that were acknowledged may be lost. */
  readonly electionCause: ElectionCause
}

export interface LastIsrChange {
  readonly left: readonly NodeId[]
  readonly joined: readonly NodeId[]
  readonly timestampMs: number
  readonly cause: string
}

export interface LastChanges {
  readonly election?: LastElection
  readonly isrChange?: LastIsrChange
}

/** Limit on tracked topics. The oldest entry is evicted first. */
const maxTopics = 10_000

type Mutable<T> = { -readonly [K in keyof T]: T[K] }
type Event = TimelineEvent & { readonly topicId: TopicId; readonly partition: number }

export class PartitionChangeTracker {
  readonly #changes = new Map<TopicId, Map<number, LastChanges>>()
  /** Marks the `leaderElected` event that follows as unclean. */
  #unclean: (TimelineEvent & { readonly type: 'uncleanElection' }) | undefined

  of(topicId: TopicId, partition: number): LastChanges {
    return this.#changes.get(topicId)?.get(partition) ?? {}
  }

  /** `events` must be in log order. */
  record(events: readonly TimelineEvent[]): void {
    for (const event of events) {
      if (event.type === 'topicDeleted') this.#changes.delete(event.topicId)
      else if (event.type === 'uncleanElection') this.#unclean = event
      else if (event.type === 'leaderElected') this.#recordElection(event)
      else if (event.type === 'isrShrunk')
        this.#recordIsrChange(event, { left: event.nodes, joined: [] })
      else if (event.type === 'isrExpanded')
        this.#recordIsrChange(event, { left: [], joined: event.nodes })
    }
    this.#unclean = undefined
  }

  #recordElection(event: TimelineEvent & { readonly type: 'leaderElected' }): void {
    const { leader, previous, leaderEpoch, timestampMs, cause } = event
    // The same leader in a new epoch: a reassignment has ended.
    if (leader === previous) return
    const unclean = this.#unclean
    const isUnclean = unclean?.topicId === event.topicId && unclean.partition === event.partition
    const electionCause = isUnclean ? unclean.electionCause : 'clean'
    const changes = this.#getOrCreate(event)
    changes.election = { leader, previous, leaderEpoch, timestampMs, cause, electionCause }
  }

  /** Merges the brokers that left and joined in one decision. */
  #recordIsrChange(
    event: Event,
    { left, joined }: { left: readonly NodeId[]; joined: readonly NodeId[] },
  ) {
    const { timestampMs, cause, type } = event
    const changes = this.#getOrCreate(event)
    const before = changes.isrChange
    const isSameDecision =
      type === 'isrExpanded' && before?.timestampMs === timestampMs && before.cause === cause
    changes.isrChange = { left: isSameDecision ? before.left : left, joined, timestampMs, cause }
  }

  #getOrCreate({ topicId, partition }: Event): Mutable<LastChanges> {
    const changes = this.#changes.get(topicId)?.get(partition)
    return changes ?? this.#create(topicId, partition)
  }

  #create(topicId: TopicId, partition: number): Mutable<LastChanges> {
    const changes: Mutable<LastChanges> = {}
    const byPartition = this.#changes.get(topicId) ?? new Map<number, LastChanges>()
    this.#changes.set(topicId, byPartition.set(partition, changes))
    const [oldest] = this.#changes.keys()
    if (this.#changes.size > maxTopics) this.#changes.delete(oldest as TopicId)
    return changes
  }
}
