import { randomId } from '@naru/base'
import type { Cluster } from '../cluster.ts'
import type { ReadBudget } from '../consumer/read-budget.ts'
import type { NamedPartition } from '../partition-views.ts'
import type { AssignorName } from './assignors.ts'
import { ClassicMember } from './classic-member.ts'
import { ConsumerMember } from './consumer-member.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import type { Membership, Share } from './membership.ts'

export interface AssignedPartition extends NamedPartition {
  /** Where it begins to read. */
  readonly offset: bigint
}

export interface GroupConsumerOptions {
  readonly group: string
  /** `classic` works with every broker. With `consumer` the broker assigns the partitions (KIP-848, since Kafka 4.0). */
  readonly protocol?: 'classic' | 'consumer'
  /** Assignment strategies by preference, for the classic protocol. */
  readonly strategies?: readonly AssignorName[]
  /** `uniform` or `range`, for the consumer protocol. Default: the broker's choice. */
  readonly serverAssignor?: string
  /**
   * For the consumer protocol: a member that returns with the same id, from any process, keeps its partitions. Default: a new id each time.
   */
  readonly memberId?: string
  /**
   * Called when the loop has ended: whether this member will return with its `memberId`. If so, it does not leave, and keeps its partitions
   * until its session expires.
   */
  readonly comesBack?: () => Promise<boolean>
  /** Makes it a static member, which keeps its partitions if it returns within its session timeout (KIP-345). */
  readonly instanceId?: string
  /** `processed` commits processed records in the background and at the end. `manual` commits only on request. */
  readonly commit?: 'processed' | 'manual'
  readonly commitIntervalMs?: number
  readonly heartbeatMs?: number
  readonly sessionTimeoutMs?: number
  /** How long one record may take before its partitions go to other members, like Kafka's `max.poll.interval.ms`. */
  readonly processingMsMax?: number
  readonly isReadCommitted?: boolean
  /** Limit for one answer. Up to two answers of each broker are kept in memory. Default: 16 MiB. */
  readonly fetchBytes?: number
  /** Bounds memory across readers; decoding counts only in `batches`. Default: unlimited. */
  readonly budget?: ReadBudget
  readonly rack?: string
  readonly onAssigned?: (partitions: readonly AssignedPartition[]) => void | Promise<void>
  /** These partitions go to other members. No more records come; those in processing may still finish. */
  readonly onRevoking?: (partitions: readonly NamedPartition[], withinMs: number) => void
  /** The last call before the final commit: no record of these partitions is being processed any more. */
  readonly onRevoked?: (partitions: readonly NamedPartition[]) => void | Promise<void>
  /** The group has removed this member, and others read these partitions already. */
  readonly onLost?: (partitions: readonly NamedPartition[]) => void | Promise<void>
}

/** Those of Apache Kafka's consumer. */
export const groupDefaults = {
  strategies: ['range', 'cooperative-sticky'],
  commitIntervalMs: 5_000,
  heartbeatMs: 3_000,
  sessionTimeoutMs: 45_000,
  processingMsMax: 300_000,
} as const

/** Creates the member. It joins when it runs. */
export function memberOf(
  cluster: Cluster,
  options: GroupConsumerOptions & { readonly topics: readonly string[] },
  reached: { readonly link: CoordinatorLink; readonly share: Share },
): Membership {
  const { group: groupId, instanceId = null, rack = null, topics } = options
  const rebalanceTimeoutMs = options.processingMsMax ?? groupDefaults.processingMsMax
  const common = { groupId, topics, instanceId, rebalanceTimeoutMs }
  if (options.protocol === 'consumer') {
    const { memberId = randomId(cluster.random), serverAssignor: assignor = null } = options
    const { comesBack = async () => false } = options
    const own = { memberId, assignor, rack, comesBack }
    return new ConsumerMember(cluster, { ...common, ...own }, reached)
  }
  return new ClassicMember(cluster, { ...groupDefaults, ...options, ...common }, reached)
}
