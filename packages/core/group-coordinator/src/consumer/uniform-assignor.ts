/**
 * Balances partitions as evenly as the subscriptions allow, with minimal movement. A partition
 * moves to a member from one that has at least two more, possibly along a path of intermediate
 * members. The assignment is optimal when no such path remains (cost-reducing paths: Harvey,
 * Ladner, Lovász, Tamir, Semi-Matchings for Bipartite Graphs, 2003, theorem 3.1).
 */
import type { TopicId } from '@naru/model'
import type { Assignor, Steps } from './assignor.ts'
import { addPartition } from './partitions.ts'
import { createGraph, type Graph, type Member } from './subscription-graph.ts'
import { TransferPaths } from './transfer-paths.ts'

export const uniform: Assignor = function* (members, counts, budget) {
  const graph = yield* createGraph(members, counts, budget)
  retainCurrent(graph)
  yield* distribute(graph)
  yield* balance(graph)
  const targets = new Map(
    members.map(({ memberId }) => [memberId, new Map<TopicId, Set<number>>()]),
  )
  for (const { topicId, partitions } of graph.topics.values()) {
    for (const { owner, index } of partitions) {
      const target = owner && targets.get(owner.memberId)
      if (target !== undefined) addPartition(target, topicId, index)
    }
  }
  return targets
}

/** Retains existing assignments up to the quota. */
function retainCurrent(graph: Graph): void {
  const maxLoad = maxQuota(graph)
  for (const member of graph.members) {
    for (const [topicId, indexes] of member.target) {
      if (!member.topics.has(topicId)) continue
      for (const index of indexes) {
        const partition = graph.topics.get(topicId)?.partitions[index]
        if (member.load === maxLoad || partition === undefined || partition.isRetained) continue
        partition.owner = member
        partition.isRetained = true
        member.load++
      }
    }
  }
}

/** The per-member quota for homogeneous subscriptions; otherwise unbounded. */
function maxQuota({ topics, cohorts, members }: Graph): number {
  if (cohorts.some((cohort) => cohort.topics.length < topics.size)) return Number.POSITIVE_INFINITY
  const total = topics.values().reduce((sum, { partitions }) => sum + partitions.length, 0)
  return Math.ceil(total / members.length)
}

/** Gives the other partitions to their least loaded subscribers, exclusive topics first. */
function* distribute({ topics, cohorts, budget }: Graph): Steps {
  for (const cohort of cohorts) cohort.sortByLoad()
  const sorted = [...topics.values()].sort((a, b) => a.subscribers.length - b.subscribers.length)
  for (const topic of sorted) {
    for (const partition of topic.partitions) {
      partition.owner ??= topic.leastLoadedSubscriber()?.receive()
      if (budget.isSpent) yield
    }
  }
}

/**
 * Lowers the highest load step by step. A member that has given a partition therefore never
 * qualifies as a recipient again, and one that has no path to a recipient never gets one.
 */
function* balance(graph: Graph): Steps {
  /** A member is also listed under the loads that it had earlier. */
  const byLoad: Member[][] = []
  const list = (member: Member) => {
    byLoad[member.load] ??= []
    byLoad[member.load]?.push(member)
  }
  for (const member of graph.members) list(member)
  let paths = yield* TransferPaths.search(graph, byLoad.length - 3)
  for (let load = byLoad.length - 1; load >= 2; load--) {
    let donors = byLoad[load] ?? []
    for (;;) {
      for (const donor of donors) {
        const recipient = donor.load === load ? paths.transfer(donor, load - 2) : undefined
        if (recipient !== undefined) for (const member of [donor, recipient]) list(member)
        if (graph.budget.isSpent) yield
      }
      donors = donors.filter((donor) => donor.load === load && paths.mayHavePath(donor))
      if (donors.length === 0) break
      paths = yield* TransferPaths.search(graph, load - 2)
    }
  }
}
