import { NaruError } from '../errors.ts'
import type { ConsumerGroupMetadata } from '../group-metadata.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { type AssignorName, assignors, ownersOf, type Subscriber } from './assignors.ts'

/** The partitions of one member, and opaque data from the assignor. */
export interface MemberAssignment {
  readonly partitions: readonly TopicPartition[]
  readonly userData?: Buffer | null
}

/** Assignments by member id. A member that is omitted gets no partitions. */
export type GroupAssignment = ReadonlyMap<string, MemberAssignment>

/** A client-side assignor for classic groups, like Java's `ConsumerPartitionAssignor`. */
export interface PartitionAssignor {
  /** The protocol name. All members of the group must have an assignor with this name. */
  readonly name: string
  /**
   * Members keep their partitions during a rebalance (KIP-429). A partition that `assign` moves is
   * withheld from its new owner until the old one has revoked it and a second rebalance runs.
   */
  readonly isCooperative?: boolean
  /** Returns the user data that this member sends to the leader. Called before every join. */
  userData?(topics: readonly string[]): Buffer | null | Promise<Buffer | null>
  /** Called on the leader. `partitionCounts` has the subscribed topics that exist. */
  assign(
    members: readonly Subscriber[],
    partitionCounts: ReadonlyMap<string, number>,
  ): GroupAssignment | Promise<GroupAssignment>
  /** Called on every member, before it starts to consume new partitions. */
  onAssignment?(
    assignment: Required<MemberAssignment>,
    group: ConsumerGroupMetadata,
  ): void | Promise<void>
}

export function assignorOf(strategy: AssignorName | PartitionAssignor): PartitionAssignor {
  if (typeof strategy !== 'string') return strategy
  return {
    name: strategy,
    isCooperative: strategy === 'cooperative-sticky',
    assign(members, partitionCounts) {
      const assignments = [...assignors[strategy](members, partitionCounts)]
      return new Map(assignments.map(([memberId, partitions]) => [memberId, { partitions }]))
    },
  }
}

/** Runs an assignor, and ensures that no partition has two owners at a time. */
export async function runAssignor(
  assignor: PartitionAssignor,
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): Promise<Map<string, Required<MemberAssignment>>> {
  const target = await assignor.assign(members, partitionCounts)
  const assigned = new Set<string>()
  for (const key of [...target.values()].flatMap(({ partitions }) =>
    partitions.map(formatPartition),
  )) {
    if (assigned.has(key))
      throw new NaruError('NARU_INVALID', `Assignor ${assignor.name} assigned ${key} twice`)
    assigned.add(key)
  }
  const owners = ownersOf(members, partitionCounts)
  return new Map(
    members.map(({ memberId }) => {
      const { partitions = [], userData = null } = target.get(memberId) ?? {}
      const isFree = (entry: TopicPartition) =>
        (owners.get(formatPartition(entry)) ?? memberId) === memberId
      return [memberId, { partitions: partitions.filter(isFree), userData }]
    }),
  )
}
