import { setTimeout as sleep } from 'node:timers/promises'
import type { Address } from '@naru/base'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import type { Coordinators } from './coordinators.ts'
import type { GroupProtocol, Member } from './group-members.ts'
import { RequestConnection } from './request-connection.ts'
import { partitionsPerTopic } from './sizes.ts'

interface RunningMember {
  readonly member: Member
  /** Never rejects. */
  leave(): Promise<void>
}

/** Kubernetes replaces a quarter of a deployment at a time. */
const deploymentWaves = 4
const pollIntervalMs = 100
const stableTimeoutMs = 300_000
const leaveTimeoutMs = 30_000

/** A group whose members each have a connection to its coordinator. */
export class LargeGroup implements AsyncDisposable {
  readonly #groupId: string
  readonly #coordinators: Coordinators
  readonly #protocol: GroupProtocol
  /** Oldest first. */
  readonly #members: RunningMember[] = []
  #failure: unknown

  constructor(groupId: string, coordinators: Coordinators, protocol: GroupProtocol) {
    this.#groupId = groupId
    this.#coordinators = coordinators
    this.#protocol = protocol
  }

  /** Starts `count` members at once, and waits until the group is stable. */
  async start(count: number, topics: readonly string[]): Promise<void> {
    const coordinator = await this.#findCoordinator()
    for (let index = 0; index < count; index++) this.#members.push(this.#join(coordinator, topics))
    await this.#waitUntilStable(topics)
  }

  /** Replaces all members in waves, and waits after each until the group is stable. */
  async deploy(topics: readonly string[]): Promise<void> {
    const coordinator = await this.#findCoordinator()
    const waveSize = Math.ceil(this.#members.length / deploymentWaves)
    for (let old = this.#members.length; old > 0; old -= waveSize) {
      const replaced = this.#members.splice(0, Math.min(old, waveSize))
      this.#members.push(...replaced.map(() => this.#join(coordinator, topics)))
      await Promise.all(replaced.map(({ leave }) => leave()))
      await this.#waitUntilStable(topics)
    }
  }

  /** Makes all members leave. */
  async stop(): Promise<void> {
    this.#failure ??= new Error(`Group ${this.#groupId} was stopped`)
    await Promise.all(this.#members.splice(0).map(({ leave }) => leave()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #findCoordinator(): Promise<Address> {
    for (;;) {
      const [coordinator] = (await this.#coordinators.find('group', [this.#groupId])).values()
      if (coordinator !== undefined) return coordinator
      await sleep(pollIntervalMs)
    }
  }

  #join(coordinator: Address, topics: readonly string[]): RunningMember {
    const leaving = new AbortController()
    const member = { groupId: this.#groupId, topics, leaving: leaving.signal, settled: undefined }
    const connection = new RequestConnection(coordinator)
    const ended = this.#protocol(connection, member).catch((error: unknown) => {
      this.#failure ??= error
    })
    return {
      member,
      async leave() {
        leaving.abort()
        await Promise.race([ended, sleep(leaveTimeoutMs, undefined, { ref: false })])
        connection[Symbol.dispose]()
      },
    }
  }

  async #waitUntilStable(topics: readonly string[]): Promise<void> {
    const deadlineMs = performance.now() + stableTimeoutMs
    while (performance.now() < deadlineMs) {
      if (this.#failure !== undefined) throw this.#failure
      const assignments = this.#members.map(({ member }) => member.settled)
      if (isStable(assignments, topics.length * partitionsPerTopic)) return
      await sleep(pollIntervalMs)
    }
    throw brokerError(kafkaErrors.REBALANCE_IN_PROGRESS, `stabilize group ${this.#groupId}`, {
      message: `It is still rebalancing after ${stableTimeoutMs / 1000} s`,
    })
  }
}

/**
 * Whether all members are in one epoch, and each partition has one owner. A member without
 * partitions has joined after the assignment of that epoch was computed.
 */
function isStable(assignments: readonly Member['settled'][], partitionCount: number): boolean {
  const epoch = assignments[0]?.epoch
  const isCurrent = (settled: Member['settled']) =>
    settled !== undefined && settled.epoch === epoch && settled.partitions.length > 0
  if (!assignments.every(isCurrent)) return false
  const owned = assignments.flatMap((settled) => settled?.partitions ?? [])
  return owned.length === partitionCount && new Set(owned).size === partitionCount
}
