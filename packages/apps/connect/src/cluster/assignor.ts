/**
 * Incremental cooperative assignment (KIP-415). A task stays where it is unless the balance
 * requires a move, which takes two rebalances: its owner first stops it, and then rejoins.
 */

export interface Member {
  readonly memberId: string
  /** The tasks that the member is running. */
  readonly owned: readonly string[]
}

export interface Assignment {
  /** The tasks of each member. */
  readonly members: Readonly<Record<string, readonly string[]>>
  /** The tasks of departed members, which wait for a replacement. */
  readonly delayed: readonly string[]
  /** The time until the `delayed` tasks are reassigned. */
  readonly delayMs: number
}

export interface AssignorInput {
  readonly members: readonly Member[]
  readonly tasks: readonly string[]
  /** The latest assignment that any member knows, with the delay that remains now. */
  readonly previous: Assignment | undefined
  /** `scheduled.rebalance.max.delay.ms`. */
  readonly maxDelayMs: number
}

export function assignTasks(input: AssignorInput): Assignment {
  const owners = currentOwners(input)
  const { delayed, delayMs } = delayedTasks(input, owners)
  const active = input.tasks.filter((task) => !delayed.includes(task))
  const loads = input.members
    .map(({ memberId }) => ({
      memberId,
      tasks: active.filter((task) => owners.get(task) === memberId),
    }))
    .sort((a, b) => b.tasks.length - a.tasks.length)
  // The members with the most tasks get the remainder, so that the fewest tasks move.
  for (const [rank, { tasks }] of loads.entries()) {
    tasks.splice(
      Math.floor(active.length / loads.length) + (rank < active.length % loads.length ? 1 : 0),
    )
  }
  for (const task of active.filter((each) => !owners.has(each))) {
    loads.reduce((a, b) => (b.tasks.length < a.tasks.length ? b : a)).tasks.push(task)
  }
  const members = Object.fromEntries(loads.map(({ memberId, tasks }) => [memberId, tasks]))
  return { members, delayed, delayMs }
}

/** If two members claim a task, the one to which it was last assigned keeps it. */
function currentOwners({ members, previous }: AssignorInput): Map<string, string> {
  const owners = new Map<string, string>()
  for (const { memberId, owned } of members) {
    for (const task of owned) {
      if (!owners.has(task) || previous?.members[memberId]?.includes(task))
        owners.set(task, memberId)
    }
  }
  return owners
}

/** A new member ends the delay, because it is most likely the departed one or its replacement. */
function delayedTasks(
  { members, tasks, previous, maxDelayMs }: AssignorInput,
  owners: ReadonlyMap<string, string>,
): Pick<Assignment, 'delayed' | 'delayMs'> {
  const none = { delayed: [], delayMs: 0 }
  if (previous === undefined) return none
  const memberIds = new Set(members.map(({ memberId }) => memberId))
  const hasNewMember = [...memberIds].some((memberId) => previous.members[memberId] === undefined)
  const departed = Object.entries(previous.members).filter(([memberId]) => !memberIds.has(memberId))
  const lost = new Set([...previous.delayed, ...departed.flatMap(([, owned]) => owned)])
  const delayed = tasks.filter((task) => lost.has(task) && !owners.has(task))
  const delayMs = previous.delayed.length > 0 ? previous.delayMs : maxDelayMs
  return hasNewMember || delayed.length === 0 || delayMs <= 0 ? none : { delayed, delayMs }
}
