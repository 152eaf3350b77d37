/**
 * Evens out a count per broker, such as replicas or leaders. Each step takes one item from the
 * fullest broker to one with at least two fewer, directly if possible and otherwise along the
 * shortest chain of moves (an augmenting path, as in Harvey et al., "Semi-Matchings for Bipartite
 * Graphs and Load Balancing").
 */
import type { MoveFilter, PlannedBroker, PlannedPartition } from './layout.ts'

export interface Counted {
  countOf(broker: PlannedBroker): number
  readonly canMove: MoveFilter
  move(partition: PlannedPartition, from: PlannedBroker, to: PlannedBroker): void
}

type Hop = readonly [from: PlannedBroker, to: PlannedBroker]

export function balanceCounts(brokers: readonly PlannedBroker[], counted: Counted): void {
  // A move can enable one that the pass has already skipped.
  while (new Pass(brokers, counted).run());
}

/** Considers each partition at most once for each pair of brokers, which bounds the time. */
class Pass {
  /** In ascending order of count. */
  readonly #brokers: PlannedBroker[]
  readonly #counted: Counted
  readonly #queues = new Map<
    PlannedBroker,
    { partitions: PlannedPartition[]; next: Map<PlannedBroker, number> }
  >()

  constructor(brokers: readonly PlannedBroker[], counted: Counted) {
    this.#brokers = [...brokers]
    this.#counted = counted
  }

  /** Returns whether the balance improved. */
  run(): boolean {
    const { countOf } = this.#counted
    const exhausted = new Set<PlannedBroker>()
    let hasImproved = false
    for (;;) {
      this.#brokers.sort((a, b) => countOf(a) - countOf(b))
      const source = this.#brokers.findLast((broker) => !exhausted.has(broker))
      if (source === undefined) return hasImproved
      const path = this.#findPath(source)
      if (path === undefined) exhausted.add(source)
      else if (path.every((hop) => this.#move(hop))) hasImproved = true
    }
  }

  /** Breadth-first search. Returns the hops in reverse order. */
  #findPath(source: PlannedBroker): Hop[] | undefined {
    const { countOf } = this.#counted
    const isGoal = (broker: PlannedBroker) => countOf(broker) <= countOf(source) - 2
    if (!this.#brokers.some(isGoal)) return undefined
    const paths = new Map<PlannedBroker, Hop[]>([[source, []]])
    for (const [from, path] of paths) {
      for (const to of this.#brokers) {
        if (paths.has(to) || this.#candidate([from, to]) === undefined) continue
        paths.set(to, [[from, to], ...path])
        if (isGoal(to)) return paths.get(to)
      }
    }
    return undefined
  }

  /** Fails if an earlier hop has moved another replica of the only candidate. */
  #move(hop: Hop): boolean {
    const partition = this.#candidate(hop)
    if (partition !== undefined) this.#counted.move(partition, ...hop)
    return partition !== undefined
  }

  #candidate([from, to]: Hop): PlannedPartition | undefined {
    const queue = this.#queues.get(from) ?? { partitions: [...from.partitions], next: new Map() }
    this.#queues.set(from, queue)
    for (let index = queue.next.get(to) ?? 0; ; index++) {
      const partition = queue.partitions[index]
      if (partition !== undefined && !this.#counted.canMove(partition, from, to)) continue
      queue.next.set(to, index)
      return partition
    }
  }
}
