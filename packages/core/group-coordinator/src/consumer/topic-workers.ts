/**
 * Selects the members of a share group that read each topic: its *workers*, or its *team*. Normally
 * these are all its subscribers. With many members and many topics, assignments, share sessions and
 * fetches would then grow with members times topics, so the size of the teams is limited.
 */
import type { TopicId } from '@naru/model'
import type { Budget, Steps } from './assignor.ts'
import type { Graph, Member, Topic } from './subscription-graph.ts'

/**
 * The places in all teams together, divided evenly among the topics. A topic with more partitions
 * than places may still have one worker per partition.
 */
const maxWorkers = 10_000

interface Team {
  readonly topic: Topic
  readonly size: number
  readonly workers: Set<Member>
}

/** Puts every subscriber in at least one team. A member's `load` becomes its number of teams. */
export function* selectWorkers({ topics, members, budget }: Graph): Steps<Iterable<Team>> {
  const limit = Math.ceil(maxWorkers / topics.size)
  const teams = new Map<TopicId, Team>()
  for (const topic of topics.values()) {
    teams.set(topic.topicId, createTeam(topic, limit))
    budget.spend(topic.subscribers.length)
    if (budget.isSpent) yield
  }
  const total = teams.values().reduce((sum, { size }) => sum + size, 0)
  const meanLoad = total / members.length
  for (const member of members) {
    for (const topicId of member.target.keys()) {
      const team = member.topics.has(topicId) ? teams.get(topicId) : undefined
      if (team && team.workers.size < team.size && member.load < meanLoad) enlist(team, member)
    }
  }
  for (const team of teams.values()) yield* fillVacancies(team, budget)
  const quota = Math.max(1, Math.floor(meanLoad))
  for (const member of members) {
    fillQuota(member, quota, teams, budget)
    if (budget.isSpent) yield
  }
  return teams.values()
}

function createTeam(topic: Topic, limit: number): Team {
  const subscriberCount = topic.subscribers.reduce((sum, { members }) => sum + members.length, 0)
  const size = Math.min(subscriberCount, Math.max(limit, topic.partitions.length))
  const team = { topic, size, workers: new Set<Member>() }
  if (size < subscriberCount) return team
  for (const { members } of topic.subscribers) for (const member of members) enlist(team, member)
  return team
}

/** Enlists the least loaded subscribers, and among them first the previous workers. */
function* fillVacancies(team: Team, budget: Budget): Steps {
  const { topic, size, workers } = team
  while (workers.size < size) {
    if (budget.isSpent) yield
    const candidates = leastLoadedCandidates(team, budget)
    const previous = candidates.filter(({ target }) => target.has(topic.topicId))
    for (const member of previous.concat(candidates)) {
      if (workers.size === size) return
      enlist(team, member)
    }
  }
}

function leastLoadedCandidates({ topic, workers }: Team, budget: Budget): Member[] {
  let candidates: Member[] = []
  let leastLoad = Number.POSITIVE_INFINITY
  for (const { members } of topic.subscribers) {
    budget.spend(members.length)
    for (const member of members) {
      if (member.load > leastLoad || workers.has(member)) continue
      if (member.load < leastLoad) candidates = []
      leastLoad = member.load
      candidates.push(member)
    }
  }
  return candidates
}

/**
 * Brings `member` up to `quota` teams, in the place of workers that are in more than that. If it is
 * still in no team, it joins the smallest one as an extra worker.
 */
function fillQuota(
  member: Member,
  quota: number,
  teams: ReadonlyMap<TopicId, Team>,
  budget: Budget,
): void {
  let smallest: Team | undefined
  for (const topicId of member.topics) {
    if (member.load >= quota) return
    const team = teams.get(topicId)
    budget.spend(team?.workers.size ?? 0)
    if (team === undefined || team.workers.has(member)) continue
    if (smallest === undefined || team.workers.size < smallest.workers.size) smallest = team
    const replaced = team.workers.values().find(({ load }) => load > quota)
    if (replaced === undefined) continue
    team.workers.delete(replaced)
    replaced.load--
    enlist(team, member)
  }
  if (member.load === 0 && smallest !== undefined) enlist(smallest, member)
}

function enlist({ workers }: Team, member: Member): void {
  if (workers.has(member)) return
  workers.add(member)
  member.load++
}
