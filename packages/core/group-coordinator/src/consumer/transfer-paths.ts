/**
 * Lets the uniform assignor balance members with different subscriptions. If A has too many
 * partitions and C subscribes to none of their topics, A may give one to B, and B another one to C.
 * See `subscription-graph.ts` for cohorts and loads.
 */
import type { Steps } from './assignor.ts'
import type { Cohort, Graph, Member, Partition, Topic } from './subscription-graph.ts'

/** The hops from a node toward a recipient. A hop that has failed or is used up is dropped. */
interface Hops<T> {
  /** The number of intermediate members on the way. */
  readonly distance: number
  readonly next: T[]
}

/**
 * The shortest paths along which members can pass a partition to a recipient, that is, to a member
 * with a load of at most `maxLoad`. Each intermediate member takes a partition and gives another.
 * One search serves many transfers, like the level graph in Dinic's maximum flow algorithm.
 */
export class TransferPaths {
  /** The partitions that a member can give. */
  readonly #members = new Map<Member, Hops<Partition>>()
  /** The subscribers that can take a partition of a topic. */
  readonly #topics = new Map<Topic, Hops<Cohort>>()
  /** The members of a cohort without recipients that can pass a partition on. */
  readonly #cohorts = new Map<Cohort, Hops<Member>>()

  /** Searches breadth-first, backward from the recipients. */
  static *search({ cohorts, budget }: Graph, maxLoad: number): Steps<TransferPaths> {
    const paths = new TransferPaths()
    let frontier = cohorts.filter(({ leastLoaded }) => leastLoaded.load <= maxLoad)
    for (const cohort of frontier) paths.#cohorts.set(cohort, { distance: 0, next: [] })
    for (let distance = 0; frontier.length > 0; distance++) {
      const topics: Topic[] = []
      for (const cohort of frontier) {
        for (const topic of cohort.topics)
          if (link(paths.#topics, topic, cohort, distance)) topics.push(topic)
        budget.spend(cohort.topics.length)
        if (budget.isSpent) yield
      }
      // Hops are taken from the end of their list. Partitions that are still with their previous
      // owner go to the front, because moving one forces that member to revoke it.
      const partitions = topics
        .flatMap((topic) => topic.partitions)
        .sort((a, b) => Number(b.isRetained) - Number(a.isRetained))
      budget.spend(partitions.length)
      frontier = []
      for (const partition of partitions) {
        const member = partition.owner as Member
        if (!link(paths.#members, member, partition, distance)) continue
        if (link(paths.#cohorts, member.cohort, member, distance + 1)) frontier.push(member.cohort)
      }
    }
    return paths
  }

  /** False if no partition that the member has or gets can ever reach a recipient. */
  mayHavePath(member: Member): boolean {
    return this.#cohorts.has(member.cohort)
  }

  /** Passes one partition of `donor` on. Returns the recipient, or undefined if no path is left. */
  transfer(donor: Member, maxLoad: number): Member | undefined {
    const path = [donor]
    for (let member = path.at(-1); member !== undefined; member = path.at(-1)) {
      const partitions = this.#partitionsOf(member)
      const topic = partitions.at(-1)?.topic
      const hops = topic && this.#topics.get(topic)
      if (hops === undefined) {
        path.pop()
      } else if (hops.distance === 0) {
        const cohort = topic?.leastLoadedSubscriber()
        if (cohort && cohort.leastLoaded.load <= maxLoad) return this.#shift(donor, path, cohort)
        partitions.pop()
      } else {
        const intermediate = this.#findIntermediate(hops.next)
        if (intermediate === undefined) partitions.pop()
        else path.push(intermediate)
      }
    }
    return undefined
  }

  #partitionsOf(member: Member): Partition[] {
    return this.#members.get(member)?.next ?? []
  }

  #findIntermediate(cohorts: Cohort[]): Member | undefined {
    for (let cohort = cohorts.at(-1); cohort !== undefined; cohort = cohorts.at(-1)) {
      const members = this.#cohorts.get(cohort)?.next ?? []
      const member = members.at(-1)
      if (member === undefined) cohorts.pop()
      else if (this.#partitionsOf(member).length === 0) members.pop()
      else return member
    }
    return undefined
  }

  /** Each member of `path` gives a partition to the next, and the last to a member of `cohort`. */
  #shift(donor: Member, path: readonly Member[], cohort: Cohort): Member {
    const recipient = cohort.receive()
    donor.load--
    for (const [index, member] of path.entries()) {
      const partition = this.#partitionsOf(member).pop() as Partition
      partition.owner = path[index + 1] ?? recipient
      partition.isRetained = false
    }
    return recipient
  }
}

/** Adds a hop, unless `source` has a shorter path. Returns whether it had no path before. */
function link<S, T>(hopsBySource: Map<S, Hops<T>>, source: S, target: T, distance: number) {
  const hops = hopsBySource.get(source)
  if (hops === undefined) hopsBySource.set(source, { distance, next: [target] })
  else if (hops.distance === distance) hops.next.push(target)
  return hops === undefined
}
