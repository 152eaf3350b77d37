/**
 * The assignor of share groups (KIP-932). It treats each topic separately, so that all its workers
 * help with a busy one. The partitions of a topic all get the same number of members, the smallest
 * that leaves no worker idle, and the workers' numbers of partitions differ by at most one.
 */
import { assert } from '@naru/base'
import type { TopicId } from '@naru/model'
import type { Assignor, AssignorMember } from './assignor.ts'
import { createGraph } from './subscription-graph.ts'
import { selectWorkers } from './topic-workers.ts'

/** The assignment being built for one member. */
interface Allocation {
  readonly member: AssignorMember
  readonly partitions: Map<TopicId, Set<number>>
  /** The number of topics of which the member has one partition more than other workers. */
  surplus: number
}

/** The assignment being built for one member and topic. */
interface Share {
  readonly previous: ReadonlySet<number>
  readonly partitions: Set<number>
  readonly quota: number
}

const none: ReadonlySet<number> = new Set()
/** What the share of one worker costs, relative to the visit of a subscribed topic. */
const visitsPerWorker = 4

export const simple: Assignor = function* (members, counts, budget) {
  const graph = yield* createGraph(members, counts, budget)
  const allocations = new Map<AssignorMember, Allocation>(
    graph.members.map((member) => [member, { member, partitions: new Map(), surplus: 0 }]),
  )
  for (const { topic, workers } of yield* selectWorkers(graph)) {
    const working = [...workers].map((member) => allocations.get(member) as Allocation)
    assignTopic(topic.topicId, topic.partitions.length, working)
    budget.spend(visitsPerWorker * working.length)
    if (budget.isSpent) yield
  }
  return new Map(
    allocations.values().map(({ member, partitions }) => [member.memberId, partitions]),
  )
}

function assignTopic(topicId: TopicId, count: number, workers: readonly Allocation[]): void {
  if (workers.length === 0) return
  const membersPerPartition = Math.ceil(workers.length / count)
  const shares = createShares(topicId, count * membersPerPartition, workers)
  const vacancies = Array<number>(count).fill(membersPerPartition)
  for (const { previous, partitions, quota } of shares) {
    for (const partition of previous) {
      const vacant = vacancies[partition] ?? 0
      if (vacant === 0 || partitions.size === quota) continue
      vacancies[partition] = vacant - 1
      partitions.add(partition)
    }
  }
  const unassigned = vacancies.flatMap((vacant, partition) => Array<number>(vacant).fill(partition))
  distribute(unassigned.reverse(), shares)
}

/** Divides `total` evenly. The remainder goes to members that have had the least of it so far. */
function createShares(topicId: TopicId, total: number, workers: readonly Allocation[]): Share[] {
  const previousOf = ({ member }: Allocation) => member.target.get(topicId) ?? none
  const sorted = workers.toSorted(
    (a, b) => a.surplus - b.surplus || previousOf(b).size - previousOf(a).size,
  )
  return sorted.map((allocation, index) => {
    const surplus = index < total % sorted.length ? 1 : 0
    const partitions = new Set<number>()
    allocation.surplus += surplus
    allocation.partitions.set(topicId, partitions)
    const quota = Math.floor(total / sorted.length) + surplus
    return { previous: previousOf(allocation), partitions, quota }
  })
}

/** Fills the quotas. `unassigned` lists a partition once for each member that it lacks. */
function distribute(unassigned: number[], shares: readonly Share[]): void {
  for (const { partitions, quota } of shares) {
    while (partitions.size < quota) {
      const index = unassigned.findLastIndex((partition) => !partitions.has(partition))
      if (index < 0) break
      partitions.add(unassigned.splice(index, 1)[0] as number)
    }
  }
  // A member that is still short already has the one partition that is left, and no other.
  for (const partition of unassigned) {
    const short = shares.find(({ partitions, quota }) => partitions.size < quota)
    const other = shares.find(({ partitions }) => !partitions.has(partition))
    const [exchanged] = other?.partitions ?? []
    assert(
      short !== undefined && other !== undefined && exchanged !== undefined,
      `No member can take partition ${partition}`,
    )
    other.partitions.delete(exchanged)
    other.partitions.add(partition)
    short.partitions.add(exchanged)
  }
}
