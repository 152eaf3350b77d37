/** The cluster metadata that a partition leader depends on. */
import type { Impairment, NodeId } from '@naru/model'

/** The partition's state in the cluster metadata. */
export interface PartitionRegistration {
  readonly replicas: readonly NodeId[]
  /** Parallel to `replicas`: the log directory that holds each. */
  readonly directories?: readonly string[]
  readonly isr: readonly NodeId[]
  /** The replicas that a reassignment is removing. */
  readonly removingReplicas?: readonly NodeId[]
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
  /** Whether records pass between this broker and the other, as far as is known. */
  isReachable(nodeId: NodeId): boolean
  /** Whether two different brokers are shards of one host. */
  shareHost(a: NodeId, b: NodeId): boolean
  /** The impairment for which a directory or its broker is demoted. */
  impairmentOf(nodeId: NodeId, directoryId: string | undefined): Impairment
}
