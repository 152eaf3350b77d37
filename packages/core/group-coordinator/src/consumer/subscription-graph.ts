/** The graph of members, subscriptions and partitions on which assignors work. */
import type { TopicId } from '@naru/model'
import type { AssignorMember } from './assignor.ts'

export interface Topic {
  readonly topicId: TopicId
  readonly subscribers: Cohort[]
  /** Indexed by partition number. */
  readonly partitions: Partition[]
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

/** The members that have the same subscription, of which only the least loaded one receives. */
export class Cohort {
  readonly topics: Topic[] = []
  readonly members: Member[] = []
  /** The members before this index have one partition more than the one at it. */
  #next = 0

  /** Valid from `sortByLoad` on, while members give only if they have the most partitions. */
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
}

/** No partition has an owner yet. */
export function createGraph(
  assignorMembers: readonly AssignorMember[],
  counts: ReadonlyMap<TopicId, number>,
): Graph {
  const topics = new Map<TopicId, Topic>()
  for (const [topicId, count] of counts) {
    const topic: Topic = { topicId, subscribers: [], partitions: [] }
    for (let index = 0; index < count; index++)
      topic.partitions.push({ topic, index, owner: undefined, isRetained: false })
    topics.set(topicId, topic)
  }
  const cohorts = new Map<ReadonlySet<TopicId>, Cohort>()
  const members = assignorMembers.map(({ memberId, instanceId, topics: topicIds, target }) => {
    const cohort = cohorts.get(topicIds) ?? createCohort(topicIds, topics)
    const member = { memberId, instanceId, topics: topicIds, target, cohort, load: 0 }
    cohorts.set(topicIds, cohort)
    cohort.members.push(member)
    return member
  })
  return { topics, cohorts: [...cohorts.values()], members }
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

/** The cohort that has the least loaded member. */
export function leastLoadedOf(cohorts: readonly Cohort[]): Cohort | undefined {
  let least: Cohort | undefined
  let leastLoad = Number.POSITIVE_INFINITY
  for (const cohort of cohorts) {
    const { load } = cohort.leastLoaded
    if (load >= leastLoad) continue
    least = cohort
    leastLoad = load
  }
  return least
}
