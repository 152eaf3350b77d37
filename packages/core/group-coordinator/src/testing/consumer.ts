/** A simulated consumer-protocol client (KIP-848). */
import { isError, type Result } from '@naru/model'
import type { ConsumerHeartbeat, ConsumerHeartbeatResult } from '../consumer/index.ts'
import { noPartitions, type Partitions } from '../consumer/partitions.ts'
import type { GroupCaller } from '../limits/index.ts'
import { type CoordinatorHarness, nameOf } from './coordinator-harness.ts'

export class Consumer {
  readonly memberId: string
  epoch = 0
  owned: Partitions = noPartitions
  readonly #harness: CoordinatorHarness
  #joinFields: Partial<ConsumerHeartbeat>

  constructor(
    harness: CoordinatorHarness,
    memberId: string,
    joinFields: Partial<ConsumerHeartbeat & GroupCaller> = {},
  ) {
    this.#harness = harness
    this.memberId = memberId
    this.#joinFields = { rebalanceTimeoutMs: 60_000, topicNames: ['orders'], ...joinFields }
  }

  get instanceId(): string | null {
    return this.#joinFields.instanceId ?? null
  }

  subscribe(topicNames: readonly string[]): void {
    this.#joinFields = { ...this.#joinFields, topicNames }
    if (this.epoch > 0) this.heartbeat({ topicNames })
  }

  /** The fields of a full heartbeat, as sent after a lost response. */
  get fullRequest(): Partial<ConsumerHeartbeat> {
    return { ...this.#joinFields, owned: this.owned }
  }

  /** Sends a raw heartbeat without applying the response. */
  send(request: Partial<ConsumerHeartbeat & GroupCaller>): Result<ConsumerHeartbeatResult> {
    const fullRequest: ConsumerHeartbeat = {
      groupId: 'g',
      memberId: this.memberId,
      memberEpoch: this.epoch,
      instanceId: this.instanceId,
      rackId: null,
      clientId: 'client',
      clientHost: '/127.0.0.1',
      rebalanceTimeoutMs: -1,
      topicNames: null,
      topicPattern: null,
      assignor: null,
      owned: null,
      ...request,
    }
    const { result } = this.#harness.execute<ConsumerHeartbeatResult>(
      (coordinator, respond, time) => coordinator.consumerHeartbeat(fullRequest, respond, time),
    )
    if (result === undefined) throw new Error('Heartbeat received no response')
    return result
  }

  /**
   * Sends a heartbeat, joining if necessary, and applies the response. Returns the error name, or
   * the epoch and any new assignment.
   */
  heartbeat(request: Partial<ConsumerHeartbeat> = {}): string {
    const joinFields = this.epoch === 0 ? { ...this.#joinFields, owned: noPartitions } : {}
    const response = this.send({ ...joinFields, ...request })
    if (isError(response)) return response.name
    this.epoch = response.memberEpoch
    if (response.assigned !== null) this.owned = response.assigned
    return response.assigned === null
      ? `${this.epoch}`
      : `${this.epoch} ${formatPartitions(this.owned)}`
  }

  /** Heartbeats until the response stops changing, acknowledging revocations immediately. */
  reconcile(): string {
    for (let previous = ''; ;) {
      const current = this.heartbeat(this.epoch === 0 ? {} : { owned: this.owned })
      if (current === previous) return formatPartitions(this.owned)
      previous = current
    }
  }

  leave(memberEpoch = -1): string {
    const response = this.send({ memberEpoch })
    this.epoch = 0
    this.owned = noPartitions
    return isError(response) ? response.name : `${response.memberEpoch}`
  }
}

/** `orders:0,1 payments:2`, or `nothing`. */
export function formatPartitions(partitions: Partitions): string {
  const topics = [...partitions].map(
    ([topicId, numbers]) => `${nameOf(topicId)}:${[...numbers].sort((a, b) => a - b).join()}`,
  )
  return topics.length === 0 ? 'nothing' : topics.sort().join(' ')
}
