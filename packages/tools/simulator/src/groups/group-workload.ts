/**
 * A workload of consumer groups whose members join, leave, crash and stall during coordinator
 * failovers, and of groups that are idle most of the time.
 */

import type { SeededRandom } from '@naru/fakes'
import { offsetsTopic } from '@naru/model'
import { ensureFixedTopic } from '../replication/fixed-topic.ts'
import { InternalSegments } from '../replication/partition-changes.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { Workload } from '../replication/workload.ts'
import { CoordinatorClient } from './coordinator-client.ts'
import { GroupOracle } from './group-oracle.ts'
import { IdleGroup, idleGroupIds } from './idle-group.ts'
import { partitionCount, SimulatedMember } from './simulated-member.ts'

const maxMembers = 5

interface Group {
  readonly groupId: string
  readonly oracle: GroupOracle
  readonly members: Set<SimulatedMember>
  /** No member joins before this time. */
  emptyUntilMs: number
}

export class GroupWorkload implements Workload {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #groups: readonly Group[]
  readonly #idleGroups: readonly IdleGroup[]
  readonly #segments: InternalSegments
  #isDone = false

  constructor(cluster: ReplicationCluster) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
    this.#groups = Array.from({ length: this.#random.pick([1, 2]) }, (_, index) => ({
      groupId: `g${index}`,
      oracle: new GroupOracle(),
      members: new Set<SimulatedMember>(),
      emptyUntilMs: 0,
    }))
    this.#idleGroups = idleGroupIds.map((id) => new IdleGroup(cluster, this.#random.split(), id))
    this.#segments = new InternalSegments(cluster, this.#random)
  }

  step(): void {
    const nowMs = this.#cluster.clock.monotonic()
    if (ensureFixedTopic(this.#cluster, this.#random, partitionCount))
      for (const group of this.#idleGroups) group.step({ isFinishing: this.#isDone })
    this.#segments.shrink()
    for (const group of this.#groups) {
      const { groupId, oracle, members } = group
      if (this.#random.chance(0.2)) this.#checkOffsets(group)
      if (!this.#isDone && nowMs < group.emptyUntilMs) continue
      const shouldAddMember = members.size === 0 || (!this.#isDone && this.#random.chance(0.02))
      if (shouldAddMember && members.size < maxMembers) {
        const member = { groupId, oracle }
        members.add(new SimulatedMember(this.#cluster, this.#random.split(), member))
      } else if (!this.#isDone && members.size > 1 && this.#random.chance(0.01)) {
        const member = this.#random.pick([...members])
        members.delete(member)
        if (this.#random.chance(0.5)) member.crash()
        else member.leave()
      } else if (!this.#isDone && oracle.commits > 0 && this.#random.chance(0.005)) {
        for (const member of members) member.leave()
        members.clear()
        group.emptyUntilMs = nowMs + this.#random.pick([400, 1_500])
      }
    }
  }

  /** Fetches the group's offsets as a non-member, like an admin client. */
  #checkOffsets({ groupId, oracle }: Group): void {
    const client = new CoordinatorClient(this.#cluster, this.#random, groupId)
    const partitions = Array.from({ length: partitionCount }, (_, partition) => partition)
    const ackedOffsets = partitions.map((partition) => oracle.ackedOffset(partition))
    client.fetchOffsets((offsets) => {
      client.close()
      if (offsets === undefined) return
      for (const partition of partitions) {
        const offset = offsets.get(partition) ?? 0n
        oracle.checkFetchedOffset(partition, {
          offset,
          ackedOffset: ackedOffsets[partition] ?? 0n,
        })
      }
    })
  }

  finish(): void {
    this.#isDone = true
    // Lost heartbeats evict members, which would keep the group from stabilizing.
    this.#cluster.transport.lossChance = 0
  }

  close(): void {
    for (const { members } of this.#groups) for (const member of members) member.crash()
    for (const group of this.#idleGroups) group.close()
  }

  /** Yields each unstable group. A stable group has all partitions assigned in one generation. */
  *problems(): Generator<string> {
    const topic = this.#cluster.committedMetadata.image.topics.get(offsetsTopic)
    if (topic?.partitions.some((state) => this.#cluster.isOffline(state))) return
    for (const { groupId, isVerified } of this.#idleGroups)
      if (!isVerified) yield `${groupId} has not been read since the faults`
    for (const { groupId, members } of this.#groups) {
      const assignments = [...members].map(({ assignment }) => assignment)
      const generations = new Set(assignments.map((assignment) => assignment?.generationId))
      const assignedPartitions = new Set(
        assignments.flatMap((assignment) => assignment?.partitions ?? []),
      )
      if (generations.size === 1 && assignedPartitions.size === partitionCount) continue
      yield `${groupId}: ${JSON.stringify(assignments)}`
    }
  }

  /** Responses are checked as they arrive. */
  check(): void {}
}
