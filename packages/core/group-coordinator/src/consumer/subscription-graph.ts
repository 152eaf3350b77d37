/**
 * The graph of members, subscriptions and partitions on which assignors work. Members with the same
 * subscription form a *cohort*, and a topic links to cohorts instead of members. The graph of 1,000
 * identical members thus has one edge per topic.
 */
import type { TopicId } from '@naru/model'
import type { AssignorMember, Budget, Steps } from './assignor.ts'

export class Topic {
  readonly topicId: TopicId
  readonly subscribers: Cohort[] = []
  /** Indexed by partition number. */
  readonly partitions: Partition[] = []
  readonly #budget: Budget
  /** The cohorts that tied for the least load at the last search, in reverse order. */
  #candidates: Cohort[] = []
  #leastLoad = 0

  constructor(topicId: TopicId, count: number, budget: Budget) {
    this.topicId = topicId
    this.#budget = budget
    for (let index = 0; index < count; index++)
      this.partitions.push({ topic: this, index, owner: undefined, isRetained: false })
  }

  /**
   * The subscribed cohort that has the least loaded member. The loads of members that receive
   * partitions only rise, so the result of a search is reused until each of its cohorts has grown.
   */
  leastLoadedSubscriber(): Cohort | undefined {
    for (let cohort = this.#candidates.at(-1); cohort; cohort = this.#candidates.at(-1)) {
      if (cohort.leastLoaded.load <= this.#leastLoad) return cohort
      this.#candidates.pop()
    }
    this.#budget.spend(this.subscribers.length)
    this.#leastLoad = Number.POSITIVE_INFINITY
    for (const cohort of this.subscribers) {
      const { load } = cohort.leastLoaded
      if (load > this.#leastLoad) continue
      if (load < this.#leastLoad) this.#candidates = []
      this.#leastLoad = load
      this.#candidates.push(cohort)
    }
    return this.#candidates.reverse().at(-1)
  }
}

export interface Partition {
  readonly topic: Topic
  readonly index: number
  owner: Member | undefined
  /** Whether the owner had the partition in the previous assignment. */
  isRetained: boolean
}

export interface Member extends AssignorMember {
  readonly cohort: Cohort
  /** The amount of work that the member has been given so far. */
  load: number
}

/** The members that have the same subscription. A partition always goes to the least loaded one. */
export class Cohort {
  readonly topics: Topic[] = []
  readonly members: Member[] = []
  /** The members before this index have one partition more than the one at it. */
  #next = 0

  /** Valid after `sortByLoad`, as long as only the most loaded members lose partitions. */
  get leastLoaded(): Member {
    return this.members[this.#next] as Member
  }

  sortByLoad(): void {
    this.members.sort((a, b) => a.load - b.load)
  }

  /** Adds one to the load of the least loaded member, and returns that member. */
  receive(): Member {
    const member = this.leastLoaded
    member.load++
    const following = this.members[this.#next + 1]
    this.#next = following !== undefined && following.load < member.load ? this.#next + 1 : 0
    return member
  }
}

export interface Graph {
  readonly topics: ReadonlyMap<TopicId, Topic>
  readonly cohorts: readonly Cohort[]
  readonly members: readonly Member[]
  readonly budget: Budget
}

/** No partition has an owner yet. */
export function* createGraph(
  assignorMembers: readonly AssignorMember[],
  counts: ReadonlyMap<TopicId, number>,
  budget: Budget,
): Steps<Graph> {
  const topics = new Map(counts.entries().map(([id, count]) => [id, new Topic(id, count, budget)]))
  const cohorts = new Map<ReadonlySet<TopicId>, Cohort>()
  const members: Member[] = []
  for (const { memberId, instanceId, topics: topicIds, target } of assignorMembers) {
    if (!cohorts.has(topicIds)) budget.spend(topicIds.size)
    const cohort = cohorts.get(topicIds) ?? createCohort(topicIds, topics)
    const member = { memberId, instanceId, topics: topicIds, target, cohort, load: 0 }
    cohorts.set(topicIds, cohort)
    cohort.members.push(member)
    members.push(member)
    if (budget.isSpent) yield
  }
  return { topics, cohorts: [...cohorts.values()], members, budget }
}

function createCohort(topicIds: ReadonlySet<TopicId>, topics: Graph['topics']): Cohort {
  const cohort = new Cohort()
  for (const topicId of topicIds) {
    const topic = topics.get(topicId)
    if (topic === undefined) continue
    topic.subscribers.push(cohort)
    cohort.topics.push(topic)
  }
  return cohort
}
