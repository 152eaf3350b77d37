import type { Cohort, Graph, Member, Partition, Topic } from './subscription-graph.ts'

/** The steps from a node toward a recipient. A step that has failed or is used up is dropped. */
interface Steps<T> {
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
  readonly #members = new Map<Member, Steps<Partition>>()
  /** The subscribers that can take a partition of a topic. */
  readonly #topics = new Map<Topic, Steps<Cohort>>()
  /** The members of a cohort without recipients that can pass a partition on. */
  readonly #cohorts = new Map<Cohort, Steps<Member>>()

  /** Searches breadth-first, backward from the recipients. */
  constructor({ cohorts }: Graph, maxLoad: number) {
    let frontier = cohorts.filter(({ leastLoaded }) => leastLoaded.load <= maxLoad)
    for (const cohort of frontier) this.#cohorts.set(cohort, { distance: 0, next: [] })
    for (let distance = 0; frontier.length > 0; distance++) {
      const topics = link(this.#topics, distance, frontier, (cohort) => cohort.topics)
      // The last steps are taken first, and moving a retained partition costs a revocation.
      const partitions = topics
        .flatMap((topic) => topic.partitions)
        .sort((a, b) => Number(b.isRetained) - Number(a.isRetained))
      const members = link(this.#members, distance, partitions, ({ owner }) => [owner as Member])
      frontier = link(this.#cohorts, distance + 1, members, ({ cohort }) => [cohort])
    }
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
      const steps = topic && this.#topics.get(topic)
      if (steps === undefined) {
        path.pop()
      } else if (steps.distance === 0) {
        const cohort = topic?.leastLoadedSubscriber()
        if (cohort && cohort.leastLoaded.load <= maxLoad) return this.#shift(donor, path, cohort)
        partitions.pop()
      } else {
        const intermediate = this.#findIntermediate(steps.next)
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

/** Adds steps to `targets` from sources that have no shorter path. Returns the new sources. */
function link<S, T>(
  stepsBySource: Map<S, Steps<T>>,
  distance: number,
  targets: readonly T[],
  sourcesOf: (target: T) => readonly S[],
): S[] {
  const reached: S[] = []
  for (const target of targets) {
    for (const source of sourcesOf(target)) {
      const steps = stepsBySource.get(source)
      if (steps?.distance === distance) steps.next.push(target)
      if (steps !== undefined) continue
      stepsBySource.set(source, { distance, next: [target] })
      reached.push(source)
    }
  }
  return reached
}
