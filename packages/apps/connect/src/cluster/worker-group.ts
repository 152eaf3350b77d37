import type { Timer } from '@naru/base'
import type { AssignedGeneration, GroupProtocol, JoinedGroup } from '@naru/client'
import { compileParser, GroupMember, type Static, Type } from '@naru/service-kit'
import type { WorkerContext } from '../config/worker-keys.ts'
import { sessionOptions } from '../tasks/task.ts'
import { assignTasks } from './assignor.ts'

const names = Type.Array(Type.String())
const assignmentShape = Type.Object({
  generation: Type.Integer(),
  members: Type.Record(Type.String(), names),
  delayed: names,
  delayMs: Type.Number(),
  /** All tasks that the leader knew of. */
  tasks: names,
  workers: names,
  leader: Type.String(),
})
const memberShape = Type.Object({
  workerId: Type.String(),
  owned: names,
  /** Makes the metadata differ from that of the last join, so that the coordinator rebalances. */
  tasks: names,
  /** Every member carries the assignor's state, so it survives the loss of the leader. */
  previous: Type.Optional(assignmentShape),
})
const parseAssignment = compileParser(assignmentShape)
const parseMember = compileParser(memberShape)

export type GroupAssignment = Static<typeof assignmentShape>

export interface GroupListener {
  /** The names of all tasks in the config topic. */
  tasks(): readonly string[]
  /** Applies the config topic up to its end. */
  catchUp(): Promise<void>
  /** Resolves when the tasks that are no longer owned have stopped. */
  onAssigned(owned: readonly string[]): Promise<void>
  /** Other workers may already be running this worker's tasks. */
  onLost(): void
}

/** A worker's membership in its cluster. */
export class WorkerGroup {
  readonly #context: WorkerContext
  readonly #listener: GroupListener
  #workerId = ''
  #member: GroupMember | undefined
  #assignment: GroupAssignment | undefined
  #assignedAtMs = 0
  #owned: readonly string[] = []
  #delay: Timer | undefined
  #isMember = false

  constructor(context: WorkerContext, listener: GroupListener) {
    this.#context = context
    this.#listener = listener
  }

  /** `host:port`. */
  get workerId(): string {
    return this.#workerId
  }

  /** The latest assignment of the whole group. */
  get assignment(): GroupAssignment | undefined {
    return this.#assignment
  }

  get isMember(): boolean {
    return this.#isMember
  }

  /** Resolves after the first assignment. From then on, every failure is retried. */
  join(workerId: string): Promise<void> {
    this.#workerId = workerId
    const { client, clock, config, logger } = this.#context
    this.#member = new GroupMember({
      client,
      clock,
      group: {
        ...sessionOptions(config),
        groupId: config['group.id'],
        rebalanceTimeoutMs: config['rebalance.timeout.ms'],
      },
      protocol: this.#protocol(),
      onFailure: (err) => logger.warn('group-membership-failed', { err }),
    })
    return this.#member.join()
  }

  /** Rebalances if tasks were added or removed since the last assignment. */
  onConfigChanged(): void {
    if (this.#isMember && this.#isOutdated) this.#member?.requestRejoin()
  }

  async leave(): Promise<void> {
    this.#delay?.cancel()
    await this.#member?.[Symbol.asyncDispose]()
  }

  get #isOutdated(): boolean {
    return JSON.stringify(this.#listener.tasks()) !== JSON.stringify(this.#assignment?.tasks)
  }

  #protocol(): GroupProtocol {
    // The coordinator rejects members with another protocol name. That keeps out the workers of
    // other config topics, and Kafka's, which cannot run these connectors.
    const name = `naru-v1:${this.#context.config['config.storage.topic']}`
    return {
      protocolType: 'connect',
      protocols: () => [{ name, metadata: encode(this.#metadata()) }],
      assign: (group) => this.#assign(group),
      onAssigned: (generation) => this.#onAssigned(generation),
      onLost: () => {
        this.#isMember = false
        this.#owned = []
        this.#listener.onLost()
      },
    }
  }

  #metadata(): Static<typeof memberShape> {
    const elapsedMs = this.#context.clock.monotonic() - this.#assignedAtMs
    const previous = this.#assignment
    return {
      workerId: this.#workerId,
      owned: [...this.#owned],
      tasks: [...this.#listener.tasks()],
      ...(previous && { previous: { ...previous, delayMs: previous.delayMs - elapsedMs } }),
    }
  }

  async #assign({ generationId, members: joined }: JoinedGroup): Promise<Map<string, Buffer>> {
    await this.#listener.catchUp()
    const members = joined.map(({ memberId, metadata }) => ({
      ...parseMember(JSON.parse(String(metadata))),
      memberId,
    }))
    const [previous] = members
      .flatMap((member) => member.previous ?? [])
      .sort((a, b) => b.generation - a.generation || a.delayMs - b.delayMs)
    const tasks = this.#listener.tasks()
    const maxDelayMs = this.#context.config['scheduled.rebalance.max.delay.ms']
    const assignment = encode({
      ...assignTasks({ members, tasks, previous, maxDelayMs }),
      generation: generationId,
      tasks,
      workers: members.map(({ workerId }) => workerId),
      leader: this.#workerId,
    })
    return new Map(members.map(({ memberId }) => [memberId, assignment]))
  }

  async #onAssigned({ memberId, leaderId, assignment: bytes }: AssignedGeneration): Promise<void> {
    const { clock, logger } = this.#context
    const assignment = parseAssignment(JSON.parse(String(bytes)))
    const { generation, delayed, delayMs, workers } = assignment
    const owned = assignment.members[memberId] ?? []
    const hasRevoked = this.#owned.some(
      (task) => !owned.includes(task) && assignment.tasks.includes(task),
    )
    this.#assignment = assignment
    this.#assignedAtMs = clock.monotonic()
    this.#owned = owned
    this.#isMember = true
    logger.info('tasks-assigned', { generation, workers: workers.length, owned, delayed })
    this.#delay?.cancel()
    if (delayed.length > 0)
      this.#delay = clock.setTimer(delayMs, () => this.#member?.requestRejoin())
    await this.#listener.onAssigned(owned)
    if (hasRevoked || (memberId === leaderId && this.#isOutdated)) this.#member?.requestRejoin()
  }
}

function encode(message: object): Buffer {
  return Buffer.from(JSON.stringify(message))
}
