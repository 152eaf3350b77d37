/** Sticky, cooperative task assignment with warm-up replicas (KIP-429, KIP-441). */

export interface AssignableTask {
  readonly id: string
  readonly subtopologyId: number
  readonly hasChangelog: boolean
}

export interface TaskAssignment {
  readonly active: string[]
  readonly standby: string[]
  /** Tasks that move here once their state has caught up and their owner has released them. */
  readonly warmup: string[]
}

/** An instance with its current tasks. */
export interface Candidate extends TaskAssignment {
  /** By task, the changelog records that the instance would have to restore. */
  readonly lags: Readonly<Record<string, number>>
}

export interface AssignorOptions {
  readonly standbyReplicas: number
  readonly acceptableRecoveryLag: number
}

class Member {
  readonly result: TaskAssignment = { active: [], standby: [], warmup: [] }
  /** The tasks that it runs once all moves have completed. */
  readonly target = new Set<AssignableTask>()
  readonly owned: ReadonlySet<string>
  readonly warming: ReadonlySet<string>
  readonly standbys: ReadonlySet<string>
  readonly lags: Candidate['lags']
  readonly #acceptableLag: number

  constructor({ active, standby, warmup, lags }: Candidate, acceptableLag: number) {
    this.owned = new Set(active)
    this.warming = new Set(warmup)
    this.standbys = new Set(standby)
    this.lags = lags
    this.#acceptableLag = acceptableLag
  }

  lag({ id }: AssignableTask): number {
    return this.lags[id] ?? Infinity
  }

  /** Zero if the member is caught up. */
  recoveryCost(task: AssignableTask): number {
    return this.lag(task) <= this.#acceptableLag ? 0 : this.lag(task)
  }
}

/**
 * Returns an assignment per candidate. No task is active on one member while another still owns
 * it: the owner releases it and rejoins. Repeated rounds end with task counts within one.
 */
export function assignTasks(
  tasks: readonly AssignableTask[],
  candidates: readonly Candidate[],
  { standbyReplicas, acceptableRecoveryLag }: AssignorOptions,
): TaskAssignment[] {
  const members = candidates.map((candidate) => new Member(candidate, acceptableRecoveryLag))
  const placement = place(tasks, members)
  balance(members)
  for (const [task, current] of placement) {
    const target = members.find((member) => member.target.has(task)) as Member
    const next = target.recoveryCost(task) <= current.recoveryCost(task) ? target : current
    const isReleased = members.every((member) => member === next || !member.owned.has(task.id))
    if (isReleased) next.result.active.push(task.id)
    if (!isReleased || next !== target) target.result.warmup.push(task.id)
  }
  const replicas = Math.min(standbyReplicas, members.length - 1)
  addStandbys(
    tasks.filter((task) => task.hasChangelog),
    members,
    replicas,
  )
  return members.map(({ result }) => result)
}

/** Leaves each task with its owner, or else puts it where it can start soonest. */
function place(tasks: readonly AssignableTask[], members: readonly Member[]) {
  const placement = new Map<AssignableTask, Member>()
  // The most constrained tasks go first, so that the others fill the gaps.
  const freedom = ({ id, hasChangelog }: AssignableTask) => {
    if (members.some(({ owned, warming }) => owned.has(id) || warming.has(id))) return 0
    return hasChangelog ? 1 : 2
  }
  for (const task of tasks.toSorted((a, b) => freedom(a) - freedom(b))) {
    const best = minBy(members, (member) => [
      !member.owned.has(task.id),
      member.recoveryCost(task),
      !member.warming.has(task.id),
      member.lag(task),
      member.target.size,
    ])
    best.target.add(task)
    placement.set(task, best)
  }
  return placement
}

/** Evens out the targets with the fewest moves, and spreads each sub-topology where it can. */
function balance(members: readonly Member[]): void {
  for (;;) {
    const from = minBy(members, ({ target }) => [-target.size])
    const to = minBy(members, ({ target }) => [target.size])
    if (from.target.size - to.target.size <= 1) return
    const [fromCount, toCount] = [siblingCounter(from), siblingCounter(to)]
    const moved = minBy([...from.target], (task) => [
      !to.warming.has(task.id),
      from.owned.has(task.id),
      toCount(task) - fromCount(task),
      to.lag(task),
    ])
    from.target.delete(moved)
    to.target.add(moved)
  }
}

/** Counts the member's tasks in the sub-topology of a task. */
function siblingCounter({ target }: Member): (task: AssignableTask) => number {
  const groups = Map.groupBy(target, (task) => task.subtopologyId)
  return (task) => groups.get(task.subtopologyId)?.length ?? 0
}

function addStandbys(tasks: AssignableTask[], members: readonly Member[], replicas: number): void {
  const fairShare = Math.ceil((tasks.length * replicas) / members.length)
  for (const task of tasks) {
    const free = new Set(
      members.filter(({ result }) => ![...result.active, ...result.warmup].includes(task.id)),
    )
    for (let count = 0; count < replicas && free.size > 0; count++) {
      const best = minBy([...free], (member) => [
        member.result.standby.length >= fairShare,
        !member.standbys.has(task.id),
        member.recoveryCost(task),
        member.result.standby.length,
      ])
      best.result.standby.push(task.id)
      free.delete(best)
    }
  }
}

/** The first item with the lexicographically smallest rank, where false precedes true. */
function minBy<T>(items: readonly T[], rankOf: (item: T) => (number | boolean)[]): T {
  return items
    .map((item) => ({ item, rank: rankOf(item) }))
    .reduce((best, next) => {
      const at = next.rank.findIndex((value, index) => value !== best.rank[index])
      return at >= 0 && Number(next.rank[at]) < Number(best.rank[at]) ? next : best
    }).item
}
