/**
 * The assignment that the reassignment planner edits, with running totals per broker. The shards of
 * one host fail together, so a host gets at most one replica of a partition.
 */
import type { TopicPartition } from '@naru/client'

/** Why a broker that is expected to return would not bring a new replica in sync now. */
export type Outage = 'fenced' | 'demoted'

export interface BrokerLoad {
  readonly nodeId: number
  readonly rack: string | null
  /** Null if the broker is a host of its own. */
  readonly hostId: string | null
  readonly shardId: number
  /** False if the broker has an outage or is cordoned. It then takes no part in balancing. */
  readonly isEligible: boolean
  readonly outage?: Outage | undefined
  /** The disk space that a plan may fill. */
  readonly freeBytes: number
}

export interface PartitionLoad extends TopicPartition {
  /** Preferred leader first. The target replicas if a reassignment is in progress. */
  readonly replicas: readonly number[]
  /** Empty if the partition is offline. */
  readonly isr: readonly number[]
  readonly sizeBytes: number
}

export interface ClusterLoad {
  readonly brokers: readonly BrokerLoad[]
  readonly partitions: readonly PartitionLoad[]
}

export interface PlannedPartition {
  readonly current: PartitionLoad
  readonly replicas: number[]
}

export interface PlannedBroker extends BrokerLoad {
  readonly partitions: Set<PlannedPartition>
  leaders: number
  bytes: number
  /**
   * Bytes to copy to the broker. Departing replicas are not subtracted, as they are deleted later.
   */
  incomingBytes: number
}

export type MoveFilter = (
  partition: PlannedPartition,
  from: PlannedBroker,
  to: PlannedBroker,
) => boolean

export class Layout {
  readonly partitions: readonly PlannedPartition[]
  readonly brokers: ReadonlyMap<number, PlannedBroker>
  readonly eligible: readonly PlannedBroker[]

  constructor({ brokers, partitions }: ClusterLoad) {
    const totals = { leaders: 0, bytes: 0, incomingBytes: 0 }
    const planned = brokers.map(
      (broker): PlannedBroker => ({ ...broker, ...totals, partitions: new Set() }),
    )
    this.brokers = new Map(planned.map((broker) => [broker.nodeId, broker]))
    this.eligible = planned.filter(({ isEligible }) => isEligible)
    this.partitions = interleaveTopics(partitions).map((current) => ({ current, replicas: [] }))
    for (const partition of this.partitions) this.assign(partition, partition.current.replicas)
  }

  assign(partition: PlannedPartition, replicas: readonly number[]): void {
    this.#account(partition, -1)
    for (const nodeId of partition.replicas) {
      if (!replicas.includes(nodeId)) this.brokers.get(nodeId)?.partitions.delete(partition)
    }
    partition.replicas.splice(0, partition.replicas.length, ...replicas)
    for (const nodeId of replicas) this.brokers.get(nodeId)?.partitions.add(partition)
    this.#account(partition, 1)
  }

  /** Replaces a replica, keeping its position. */
  move(partition: PlannedPartition, from: number, to: number): void {
    this.assign(partition, partition.replicas.with(partition.replicas.indexOf(from), to))
  }

  /** Whether a move is possible and leaves the replicas as well spread across racks as before. */
  readonly canMove: MoveFilter = (partition, from, to) =>
    partition.replicas.includes(from.nodeId) &&
    !partition.replicas.includes(to.nodeId) &&
    isOnline(partition) &&
    !this.isHostTaken(partition, to, from.nodeId) &&
    this.rackPeers(partition, to.nodeId, from.nodeId) <= this.rackPeers(partition, from.nodeId)

  /** Whether the host of a broker has a replica, other than that of `excluded`. */
  isHostTaken({ replicas }: PlannedPartition, { hostId }: BrokerLoad, excluded?: number): boolean {
    if (hostId === null) return false
    return replicas.some((id) => id !== excluded && this.brokers.get(id)?.hostId === hostId)
  }

  /**
   * Counts the replicas whose shard number differs from that of the given broker, except the one on
   * `excluded`. If shard N replicates only to shard N of other hosts, there are fewer replication
   * streams, with larger batches.
   */
  shardMismatches(
    { replicas }: PlannedPartition,
    { shardId }: BrokerLoad,
    excluded?: number,
  ): number {
    let count = 0
    for (const id of replicas) {
      if (id !== excluded && (this.brokers.get(id)?.shardId ?? shardId) !== shardId) count++
    }
    return count
  }

  /** The number of replicas in the rack of `nodeId`, other than that of `excluded`. */
  rackPeers({ replicas }: PlannedPartition, nodeId: number, excluded = nodeId): number {
    const rack = this.brokers.get(nodeId)?.rack
    let count = 0
    for (const other of replicas) {
      if (other !== excluded && this.brokers.get(other)?.rack === rack) count++
    }
    return count
  }

  #account(partition: PlannedPartition, sign: 1 | -1): void {
    const bytes = sign * partition.current.sizeBytes
    for (const [index, nodeId] of partition.replicas.entries()) {
      const broker = this.brokers.get(nodeId)
      if (broker === undefined) continue
      if (index === 0) broker.leaders += sign
      broker.bytes += bytes
      if (isCopy(partition, nodeId)) broker.incomingBytes += bytes
    }
  }
}

/** An offline partition has no leader to copy from. */
export function isOnline({ current }: PlannedPartition): boolean {
  return current.isr.length > 0
}

/** Whether a replica on this broker would have to be copied. */
export function isCopy({ current }: PlannedPartition, nodeId: number): boolean {
  return !current.replicas.includes(nodeId)
}

export function fits({ current }: PlannedPartition, broker: PlannedBroker): boolean {
  return broker.incomingBytes + current.sizeBytes <= broker.freeBytes
}

/**
 * Orders partitions so that every prefix has the same share of each topic. Moves are chosen in this
 * order, which spreads every topic, and with it its traffic, over new brokers.
 */
function interleaveTopics(partitions: readonly PartitionLoad[]): PartitionLoad[] {
  return [...Map.groupBy(partitions, ({ topic }) => topic).values()]
    .flatMap((topic) =>
      topic.map((load, index) => ({ load, position: (index + 0.5) / topic.length })),
    )
    .sort((a, b) => a.position - b.position)
    .map(({ load }) => load)
}
