/** A simulated classic-protocol client, which assigns partitions when it is the group leader. */
import { isError, type KafkaError } from '@naru/model'
import { consumerAssignment, consumerSubscription } from '@naru/protocol'
import type { JoinedGroup, SyncedGroup } from '../classic/index.ts'
import { noPartitions, type Partitions, partitionsOf } from '../consumer/partitions.ts'
import {
  type CoordinatorHarness,
  nameOf,
  type PendingResponse,
  topicIdOf,
} from './coordinator-harness.ts'

interface Options {
  /** Revokes all partitions before joining, as opposed to cooperative rebalancing (KIP-429). */
  readonly isEager?: boolean
  readonly instanceId?: string
}

export class ClassicConsumer {
  readonly #harness: CoordinatorHarness
  readonly #options: Options
  memberId = ''
  generationId = -1
  owned: Partitions = noPartitions
  #pendingJoin: PendingResponse<JoinedGroup> | undefined
  #pendingSync: PendingResponse<SyncedGroup> | undefined

  constructor(harness: CoordinatorHarness, options: Options = {}) {
    this.#harness = harness
    this.#options = options
  }

  /** Performs the next JoinGroup, SyncGroup or Heartbeat step and returns its outcome. */
  step(): string {
    if (this.#pendingSync !== undefined) return this.#handleSyncResponse(this.#pendingSync)
    if (this.#pendingJoin !== undefined) return this.#handleJoinResponse(this.#pendingJoin)
    if (this.generationId < 0) return this.#join()
    const { instanceId = null } = this.#options
    const result = this.#harness.heartbeat(this.memberId, this.generationId, instanceId)
    if (result !== 'ok') this.#resetGeneration(result)
    return result
  }

  #join(): string {
    if (this.#options.isEager) this.owned = noPartitions
    const metadata = consumerSubscription.encode(1, {
      topics: ['orders'],
      userData: null,
      generationId: -1,
      rackId: null,
      ownedPartitions: toTopicPartitions(this.owned),
    })
    this.#pendingJoin = this.#harness.join({
      memberId: this.memberId,
      groupInstanceId: this.#options.instanceId ?? null,
      protocols: [{ name: 'range', metadata }],
    })
    return this.#handleJoinResponse(this.#pendingJoin)
  }

  #handleJoinResponse({ result }: PendingResponse<JoinedGroup>): string {
    if (result === undefined) return 'pending'
    this.#pendingJoin = undefined
    if (isError(result)) return this.#resetGeneration(result.name)
    this.memberId = result.memberId
    this.generationId = result.generationId
    const { memberId, generationId } = this
    const members = result.members.map((member) => member.memberId)
    const { instanceId: groupInstanceId = null } = this.#options
    const assignments = this.#assignRoundRobin(members)
    this.#pendingSync = this.#harness.sync({ memberId, generationId, groupInstanceId, assignments })
    return this.#handleSyncResponse(this.#pendingSync)
  }

  #handleSyncResponse({ result }: PendingResponse<SyncedGroup>): string {
    if (result === undefined) return 'pending'
    this.#pendingSync = undefined
    if (isError(result)) return this.#resetGeneration(result.name)
    const { assignedPartitions } = consumerAssignment.decode(result.assignment)
    const before = this.owned
    this.owned = partitionsOf(
      assignedPartitions.map(({ topic, partitions }) => {
        return { topicId: topicIdOf(topic), partitions }
      }),
    )
    // Rejoin after a revocation so that the partitions can be reassigned.
    const hasRevoked = [...before].some(([topicId, partitions]) =>
      [...partitions].some((partition) => !this.owned.get(topicId)?.has(partition)),
    )
    if (hasRevoked) this.generationId = -1
    return 'synced'
  }

  #assignRoundRobin(members: readonly string[]): Map<string, Buffer> {
    const count = this.#harness.topics.get('orders')?.partitions.length ?? 0
    return new Map(
      members.map((memberId, index) => {
        const all = Array.from({ length: count }, (_, i) => i)
        const partitions = all.filter((i) => i % members.length === index)
        const assignedPartitions = [{ topic: 'orders', partitions }]
        return [memberId, consumerAssignment.encode(0, { assignedPartitions, userData: null })]
      }),
    )
  }

  #resetGeneration(error: KafkaError['name']): string {
    this.generationId = -1
    if (error === 'UNKNOWN_MEMBER_ID') this.memberId = ''
    if (error !== 'REBALANCE_IN_PROGRESS') this.owned = noPartitions
    return error
  }
}

function toTopicPartitions(partitions: Partitions) {
  return [...partitions].map(([topicId, numbers]) => {
    return { topic: nameOf(topicId), partitions: [...numbers] }
  })
}
