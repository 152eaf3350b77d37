import { randomId } from '@naru/base'
import type { Cluster } from '../cluster.ts'
import type { ReadBudget } from '../consumer/read-budget.ts'
import type { TopicPartition } from '../partition-views.ts'
import type { AssignorName } from './assignors.ts'
import { ClassicMember } from './classic-member.ts'
import { ConsumerMember } from './consumer-member.ts'
import type { CoordinatorClient } from './coordinator-client.ts'
import { type AssignmentHandler, groupDefaults, type Membership } from './membership.ts'
import type { PartitionAssignor } from './partition-assignor.ts'
import type { Subscription } from './topic-watch.ts'

export interface AssignedPartition extends TopicPartition {
  /** The offset at which consumption starts. */
  readonly offset: bigint
}

export interface GroupConsumerOptions {
  readonly groupId: string
  /** `group.protocol`. `consumer` (KIP-848) requires Kafka 4.0 or later. Default: `classic`. */
  readonly protocol?: 'classic' | 'consumer'
  /** `partition.assignment.strategy`, in order of preference. Classic protocol only. */
  readonly strategies?: readonly (AssignorName | PartitionAssignor)[]
  /** `group.remote.assignor`: `uniform` or `range`. Consumer protocol only. */
  readonly serverAssignor?: string
  /**
   * A member that rejoins with the same id, from any process, keeps its assignment. Consumer
   * protocol only. Default: a random id.
   */
  readonly memberId?: string
  /** `group.instance.id`. A static member keeps its assignment across restarts (KIP-345). */
  readonly instanceId?: string
  /** `processed` (default) auto-commits periodically and on revocation; `manual` disables that. */
  readonly commit?: 'processed' | 'manual'
  readonly autoCommitIntervalMs?: number
  readonly heartbeatIntervalMs?: number
  readonly sessionTimeoutMs?: number
  /** How often to check for new partitions, and for topics that match a pattern. Default: 30 s. */
  readonly topicRefreshIntervalMs?: number
  /**
   * `max.poll.interval.ms`: how long a record may be processed before the member leaves the group.
   */
  readonly maxPollIntervalMs?: number
  readonly isReadCommitted?: boolean
  /** `fetch.max.bytes`. Up to two responses per broker are buffered. Default: 16 MiB. */
  readonly fetchMaxBytes?: number
  /** Bounds memory across readers; decoding counts only in `batches`. Default: unlimited. */
  readonly budget?: ReadBudget
  readonly rack?: string
  readonly onAssigned?: (partitions: readonly AssignedPartition[]) => void | Promise<void>
  /** Called when revocation waits for in-flight records, which have `timeoutMs` to complete. */
  readonly onRevoking?: (partitions: readonly TopicPartition[], timeoutMs: number) => void
  /** Called before the final commit, once no record of these partitions is in flight. */
  readonly onRevoked?: (partitions: readonly TopicPartition[]) => void | Promise<void>
  /** Called when partitions are lost without revocation; other members may already own them. */
  readonly onLost?: (partitions: readonly TopicPartition[]) => void | Promise<void>
}

/** For a broker, whose members outlive their gRPC streams. */
export interface RejoinHook {
  /**
   * Called when the iteration ends. Return true if the member will rejoin with the same `memberId`;
   * it then keeps its assignment until the session expires.
   */
  readonly willRejoin?: () => Promise<boolean>
}

/** Creates a member, which joins the group on `run`. */
export function createMember(
  cluster: Cluster,
  options: GroupConsumerOptions & { readonly topics: Subscription },
  deps: RejoinHook & {
    readonly coordinator: CoordinatorClient
    readonly handler: AssignmentHandler
  },
): Membership {
  const { groupId, instanceId = null, rack = null, topics } = options
  const rebalanceTimeoutMs = options.maxPollIntervalMs ?? groupDefaults.maxPollIntervalMs
  const { topicRefreshIntervalMs = groupDefaults.topicRefreshIntervalMs } = options
  const common = { topicRefreshIntervalMs, groupId, topics, instanceId, rebalanceTimeoutMs }
  if (options.protocol === 'consumer') {
    const { memberId = randomId(cluster.random), serverAssignor: assignor = null } = options
    const { willRejoin = async () => false } = deps
    const consumerOptions = { memberId, assignor, rack, willRejoin }
    return new ConsumerMember(cluster, { ...common, ...consumerOptions }, deps)
  }
  return new ClassicMember(cluster, { ...groupDefaults, ...options, ...common }, deps)
}
