import { randomId } from '@naru/base'
import type { Cluster } from '../cluster.ts'
import type { Deserializers, FetchOptions } from '../consumer/read-options.ts'
import type { TopicPartition } from '../partition-views.ts'
import type { AssignorName } from './assignors.ts'
import { ClassicMember } from './classic-member.ts'
import { ConsumerMember } from './consumer-member.ts'
import type { CoordinatorClient } from './coordinator-client.ts'
import { resolveTopics, type SubscribeOptions, type Topics } from './group-record.ts'
import {
  type AssignmentHandler,
  groupDefaults,
  type MemberHost,
  type Membership,
} from './membership.ts'
import type { PartitionAssignor } from './partition-assignor.ts'

/** A partition that a member has just received. */
export interface AssignedPartition extends TopicPartition {
  /** The offset at which consumption starts. */
  readonly offset: bigint
}

/** The options of `Client.consumer`. */
export interface GroupConsumerOptions<K = Buffer, V = Buffer>
  extends FetchOptions,
    Deserializers<K, V> {
  /** The group whose members share the partitions and the committed offsets (`group.id`). */
  readonly groupId: string
  /** `group.protocol`. `consumer` (KIP-848) requires Kafka 4.0 or later. Default: `classic`. */
  readonly protocol?: 'classic' | 'consumer'
  /**
   * `partition.assignment.strategy`, in order of preference. Classic protocol only. Default:
   * `range`, then `cooperative-sticky`.
   */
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
  /**
   * `processed` (default) auto-commits periodically and on revocation. `manual` commits nothing by
   * itself, except where the group has started in a partition.
   */
  readonly commit?: 'processed' | 'manual'
  /** `auto.commit.interval.ms`. Default: 5 s. */
  readonly autoCommitIntervalMs?: number
  /** `heartbeat.interval.ms`. Classic protocol only; otherwise the broker sets it. Default: 3 s. */
  readonly heartbeatIntervalMs?: number
  /** `session.timeout.ms`. Classic protocol only; otherwise the broker sets it. Default: 45 s. */
  readonly sessionTimeoutMs?: number
  /** How often to check for new partitions, and for topics that match a pattern. Default: 30 s. */
  readonly topicRefreshIntervalMs?: number
  /**
   * `max.poll.interval.ms`: how long processing a record may take before the member leaves the
   * group. The wait in the queue of `process` does not count. With `batches`, it limits the time
   * without progress on the oldest batch whose partition is not paused. Default: 5 minutes.
   */
  readonly maxPollIntervalMs?: number
  /** Called with newly assigned partitions, and awaited before their first record is delivered. */
  readonly onAssigned?: (partitions: readonly AssignedPartition[]) => void | Promise<void>
  /** Called when revocation waits for in-flight records, which have `timeoutMs` to complete. */
  readonly onRevoking?: (partitions: readonly TopicPartition[], timeoutMs: number) => void
  /** Called before the final commit, once no record of these partitions is in flight. */
  readonly onRevoked?: (partitions: readonly TopicPartition[]) => void | Promise<void>
  /** Called when partitions are lost without revocation; other members may already own them. */
  readonly onLost?: (partitions: readonly TopicPartition[]) => void | Promise<void>
}

/** The options of a consumer and of one subscription, with the defaults applied. */
export type GroupSettings<K, V> = GroupConsumerOptions<K, V> &
  SubscribeOptions &
  Required<Pick<GroupConsumerOptions, keyof typeof groupDefaults>> & {
    readonly topics: readonly string[] | RegExp
    readonly host?: MemberHost
    readonly asRuns?: boolean
  }

/** Applies the defaults to options that were checked. */
export function resolveGroupSettings<K, V>(
  topics: Topics,
  options: GroupConsumerOptions<K, V> & SubscribeOptions,
): GroupSettings<K, V> {
  return { ...groupDefaults, ...resolveTopics<K, V, typeof options>(topics, options) }
}

/** Creates a member, which joins the group on `run`. */
export function createMember(
  cluster: Cluster,
  settings: GroupSettings<unknown, unknown>,
  deps: {
    readonly coordinator: CoordinatorClient
    readonly handler: AssignmentHandler
  },
): Membership {
  const { instanceId = null, rack = null, maxPollIntervalMs: rebalanceTimeoutMs } = settings
  const options = { ...settings, instanceId, rack, rebalanceTimeoutMs }
  if (settings.protocol !== 'consumer') return new ClassicMember(cluster, options, deps)
  const { memberId = randomId(cluster.random), serverAssignor: assignor = null } = settings
  return new ConsumerMember(cluster, { ...options, memberId, assignor }, deps)
}
