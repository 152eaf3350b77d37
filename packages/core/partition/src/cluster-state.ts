/** The cluster metadata that a partition leader depends on. */
import type { NodeId } from '@naru/model'

/** The partition's state in the cluster metadata. */
export interface PartitionRegistration {
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly minIsr: number
  /** Whether replicas must flush records before they are acknowledged. */
  readonly isFlushed: boolean
  /**
   * Whether the leader was elected uncleanly, so followers may have to truncate committed records.
   */
  readonly isRecovering: boolean
}

/** Broker state from the cluster metadata. */
export interface BrokersView {
  /** The registered broker epoch. Undefined for an unknown broker. */
  epochOf(nodeId: NodeId): bigint | undefined
  /** Whether the broker is neither fenced nor in controlled shutdown. */
  isActive(nodeId: NodeId): boolean
}
