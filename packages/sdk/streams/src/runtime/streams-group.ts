import { hash } from 'node:crypto'
import type { Client, ConsumerGroupMetadata, GroupMembership, JoinedGroup } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { TopologyError } from '../errors.ts'
import type { QueryEndpoint } from '../queries/query.ts'
import { assignTasks, type Candidate, type TaskAssignment } from './assignor.ts'
import type { StreamsConfig } from './config.ts'
import type { Deployment } from './deployment.ts'
import { hasKafkaError } from './failures.ts'

interface Subscription extends Candidate {
  readonly endpoint: QueryEndpoint | undefined
  /** Makes each join differ, since the coordinator does not rebalance for unchanged metadata. */
  readonly sequence: number
}

interface Peer {
  readonly endpoint: QueryEndpoint | undefined
  readonly active: readonly string[]
}

interface MemberAssignment {
  readonly tasks: TaskAssignment
  readonly peers: readonly Peer[]
}

export interface GroupOptions {
  readonly config: StreamsConfig
  readonly endpoint: QueryEndpoint | undefined
}

export interface GroupListener {
  lags(): Promise<Candidate['lags']>
  /** The member keeps its tasks, but must not commit until `onAssigned`. */
  onRebalance(): Promise<void>
  /** Must commit and release the tasks that are no longer active. */
  onAssigned(tasks: TaskAssignment, member: ConsumerGroupMetadata): Promise<void>
  onLost(): void
}

const encode = (message: Subscription | MemberAssignment) => Buffer.from(JSON.stringify(message))

/** An instance's membership in the group of its application. */
export class StreamsGroup {
  readonly #config: StreamsConfig
  readonly #deployment: Deployment
  readonly #membership: GroupMembership
  #assignment: MemberAssignment = { tasks: { active: [], standby: [], warmup: [] }, peers: [] }
  #sequence = 0

  constructor(
    client: Client,
    deployment: Deployment,
    { config, endpoint }: GroupOptions,
    listener: GroupListener,
  ) {
    this.#config = config
    this.#deployment = deployment
    const { applicationId: groupId, sessionTimeoutMs } = config
    const heartbeatIntervalMs = Math.min(500, sessionTimeoutMs / 3)
    this.#membership = client.groupMembership(
      { groupId, sessionTimeoutMs, heartbeatIntervalMs },
      {
        protocolType: 'naru-streams',
        protocols: async () => {
          const lags = await listener.lags()
          const metadata = encode({ ...this.tasks, lags, endpoint, sequence: this.#sequence++ })
          return [{ name: protocolNameOf(deployment), metadata }]
        },
        assign: (group) => this.#assign(group),
        onAssigned: async ({ assignment }) => {
          const owned = this.tasks.active
          this.#assignment = JSON.parse(assignment.toString())
          await listener.onAssigned(this.tasks, this.#membership.groupMetadata)
          if (owned.some((id) => !this.tasks.active.includes(id))) this.requestRebalance()
        },
        onRevoked: () => listener.onRebalance(),
        onLost: () => listener.onLost(),
      },
    )
  }

  get tasks(): TaskAssignment {
    return this.#assignment.tasks
  }

  /** The other instances. */
  get peers(): readonly Peer[] {
    return this.#assignment.peers
  }

  /** The other instance on which a task is active, if any. */
  ownerOf(taskId: string): Peer | undefined {
    return this.#assignment.peers.find(({ active }) => active.includes(taskId))
  }

  async run(): Promise<void> {
    try {
      await this.#membership.run()
    } catch (cause) {
      if (!hasKafkaError(cause, kafkaErrors.INCONSISTENT_GROUP_PROTOCOL)) throw cause
      const message = `Group ${this.#config.applicationId} has members of another release, with other sources or stores, or that differ in their use of watermarks. Stop them first`
      throw new TopologyError(message, { cause })
    }
  }

  requestRebalance(): void {
    this.#membership.requestRejoin()
  }

  close(): Promise<void> {
    return this.#membership.close()
  }

  #assign(group: JoinedGroup): Map<string, Buffer> {
    const members = group.members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1))
    const subscriptions = members.map(
      ({ metadata }): Subscription => JSON.parse(metadata.toString()),
    )
    // The task of a new partition waits until every member has seen that partition.
    const known = this.#deployment.tasks.filter(({ id }) =>
      subscriptions.every(({ lags }) => id in lags),
    )
    const assignments = assignTasks(known, subscriptions, this.#config)
    const peers = assignments.map(({ active }, index) => ({
      active,
      endpoint: subscriptions[index]?.endpoint,
    }))
    return new Map(
      members.map(({ memberId }, index) => [
        memberId,
        encode({ tasks: assignments[index] as TaskAssignment, peers: peers.toSpliced(index, 1) }),
      ]),
    )
  }
}

/**
 * Makes the coordinator reject a member for which the task IDs would mean something else, or that
 * disagrees on the format of the repartition topics, or on which of them carry watermarks.
 */
function protocolNameOf({ declaredPlan: plan }: Deployment): string {
  const shape = plan.subtopologies.map(({ sourceTopics, stores }) => [
    sourceTopics.toSorted(),
    stores.map(({ name }) => name).sort(),
  ])
  const carriers = plan.subtopologies.flatMap(({ time, repartitionTopics }) =>
    time === undefined ? [] : repartitionTopics,
  )
  return `v2-${hash('sha256', JSON.stringify([...shape, ...carriers.sort()])).slice(0, 16)}`
}
