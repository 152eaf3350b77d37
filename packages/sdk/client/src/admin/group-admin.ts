/** Administers consumer groups: their members and committed offsets. */

import { isError, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { brokerError, checkErrorCode, NaruError } from '../errors.ts'
import {
  type CommittedOffset,
  commitOffsets,
  fetchOffsets,
  isOffsetList,
} from '../groups/committed-offsets.ts'
import { availableOffsetBounds, type KnownOffsets, type Position } from '../offsets.ts'
import {
  byPartition,
  byTopic,
  isPartitionList,
  type PartitionOutcome,
  type TopicPartition,
} from '../partition-views.ts'
import type { TopicView } from '../topic-view.ts'
import { checkArguments, checkOptions, is } from '../validation.ts'
import { type CoordinatorRequest, findGroup, withCoordinator } from './describe-group.ts'
import { lagAt, lagOfEach, type PartitionLag, positionsOf } from './group-lag.ts'
import type { GroupListing, GroupMemberView, GroupView } from './group-views.ts'
import { listGroups } from './list-groups.ts'
import {
  asCommitted,
  checkReset,
  nonEmptyGroupError,
  type OffsetReset,
  planReset,
  requireEmpty,
  type TopicSelection,
} from './offset-reset.ts'
import { alterStartOffsets, fetchStartOffsets } from './share-offsets.ts'

const { GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP } = kafkaErrors

const isMember = is.shape({ memberId: is.string, instanceId: is.nullable(is.string) })
const isGroupView = is.shape({
  groupId: is.string,
  type: is.string,
  members: is.arrayOf(is.shape({ assigned: isPartitionList })),
})

export type { PartitionLag }

/**
 * Manages consumer groups and their committed offsets.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * for (const { topic, partition, lag } of await client.admin.groups.lag('billing')) {
 *   console.log(topic, partition, lag)
 * }
 * ```
 */
export class GroupAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Lists the groups of all brokers, sorted by id. */
  async list(): Promise<GroupListing[]> {
    checkArguments('list', arguments)
    const groups = await listGroups(this.#cluster)
    return groups.sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
  }

  /** Describes a group of any type. Rejects with GROUP_ID_NOT_FOUND if it is unknown. */
  async describe(groupId: string): Promise<GroupView> {
    checkArguments('describe', arguments, { groupId: is.string })
    const group = await findGroup(this.#cluster, groupId)
    if (group === undefined) throw brokerError(GROUP_ID_NOT_FOUND, `describe group ${groupId}`)
    return group
  }

  /**
   * Returns the committed offsets, sorted by partition; none for an unknown group or a share group.
   * Waits for open transactions that have offsets of the group, unless `requireStable` is false.
   */
  async offsets(
    groupId: string,
    options: { readonly requireStable?: boolean } = {},
  ): Promise<CommittedOffset[]> {
    checkArguments('offsets', arguments, { groupId: is.string, options: is.options })
    const { requireStable = true } = checkOptions('offsets', options, { requireStable: is.boolean })
    const offsets = await this.#withCoordinator(groupId, (connection) =>
      fetchOffsets(connection, groupId, { requireStable }),
    )
    return offsets.sort(byPartition)
  }

  /**
   * The lag in each partition that has a committed offset or is assigned to a member, sorted by
   * partition. Does not wait for open transactions. Rejects with GROUP_ID_NOT_FOUND for an unknown
   * group.
   */
  async lag(groupId: string): Promise<PartitionLag[]> {
    checkArguments('lag', arguments, { groupId: is.string })
    const call = this.#startCall()
    return call.lagOf(await call.describe(groupId))
  }

  /** Like `lag`, for an already described group. */
  async lagOf(group: GroupView): Promise<PartitionLag[]> {
    checkArguments('lagOf', arguments, { group: isGroupView })
    const { groupId, type, members } = group
    const call = this.#startCall()
    const offsets =
      type === 'share'
        ? await fetchStartOffsets(call.#cluster, groupId)
        : await call.offsets(groupId, { requireStable: false })
    const positions = positionsOf(members, offsets).sort(byPartition)
    const bounds = new Map(
      await Promise.all(
        byTopic(positions).map(
          async ([topic, entries]) => [topic, await call.#boundsOf(topic, entries)] as const,
        ),
      ),
    )
    const lagsAt = (entries: typeof positions) =>
      entries.map((entry) =>
        lagAt(entry, type, bounds.get(entry.topic)?.get(entry.partition) ?? {}),
      )
    const lags = lagsAt(positions)
    if (type === 'share' || lags.every(({ deleted }) => deleted === undefined)) return lags
    // The group may have committed and then deleted records between the two reads, as Streams does
    // in its repartition topics. Only an offset that was read after the log start proves a gap.
    const latest = await call.offsets(groupId, { requireStable: false })
    return lagsAt(positionsOf(members, latest).sort(byPartition))
  }

  /**
   * Like `lag` for each group, but the groups share their requests to the leaders.
   * @internal
   */
  lagOfEach(
    groups: readonly GroupListing[],
    topics: ReadonlyMap<string, TopicView>,
  ): Promise<(PartitionLag[] | NaruError)[]> {
    return lagOfEach(this.#cluster.startCall(), groups, topics)
  }

  /**
   * Resets the offsets of an empty group for `topics` (default: all committed partitions), clamped
   * to each log. Resolves with the old and new offsets, sorted by partition; `dryRun` does not
   * commit them. An unknown group is created. Rejects with NON_EMPTY_GROUP if the group has
   * members. For a share group, this is `queues.seek`.
   */
  async resetOffsets(
    groupId: string,
    reset: { to: Position; topics?: readonly TopicSelection[] },
    options: { readonly dryRun?: boolean } = {},
  ): Promise<OffsetReset[]> {
    checkArguments('resetOffsets', arguments, {
      groupId: is.string,
      reset: is.object,
      options: is.options,
    })
    checkReset(reset)
    const { dryRun } = checkOptions('resetOffsets', options, { dryRun: is.boolean })
    const call = this.#startCall()
    const group = await findGroup(call.#cluster, groupId)
    requireEmpty(`reset offsets of group ${groupId}`, group)
    const isShare = group?.type === 'share'
    const current = await (isShare
      ? fetchStartOffsets(call.#cluster, groupId)
      : call.offsets(groupId))
    const plan = await planReset(call.#cluster, reset, current)
    if (dryRun) return plan
    if (isShare) await alterStartOffsets(call.#cluster, groupId, plan.map(asCommitted))
    else await call.commit(groupId, plan.map(asCommitted))
    return plan
  }

  /**
   * Commits offsets for an empty group, without checking that they are within the log. The
   * coordinator rejects this if the group has members. Rejects with NARU_INVALID if an offset is
   * negative.
   */
  async commit(groupId: string, offsets: readonly CommittedOffset[]): Promise<void> {
    checkArguments('commit', arguments, { groupId: is.string, offsets: isOffsetList })
    if (offsets.length === 0) return
    await this.#withCoordinator(groupId, (connection) =>
      commitOffsets(connection, groupId, { offsets }),
    )
  }

  /**
   * Deletes committed offsets, and resolves with a result per partition, which the caller must
   * check: it has GROUP_SUBSCRIBED_TO_TOPIC if a member subscribes to the topic. Rejects with
   * GROUP_ID_NOT_FOUND for an unknown group.
   */
  async deleteOffsets(
    groupId: string,
    partitions: readonly TopicPartition[],
  ): Promise<PartitionOutcome[]> {
    checkArguments('deleteOffsets', arguments, { groupId: is.string, partitions: isPartitionList })
    return this.#withCoordinator(groupId, async (connection) => {
      const response = await connection.request(apis.offsetDelete, {
        groupId,
        topics: byTopic(partitions).map(([name, entries]) => {
          return {
            name,
            partitions: entries.map(({ partition: partitionIndex }) => ({ partitionIndex })),
          }
        }),
      })
      const operation = `delete offsets of group ${groupId}`
      checkErrorCode(response.errorCode, operation, { address: connection.address })
      return response.topics.flatMap(({ name: topic, partitions: entries }) =>
        entries.map(({ partitionIndex: partition, errorCode }) => {
          return { topic, partition, errorCode, errorMessage: null }
        }),
      )
    })
  }

  /**
   * Deletes an empty group and its offsets. `dryRun` only validates the request. Rejects with
   * NON_EMPTY_GROUP if the group has members, and with GROUP_ID_NOT_FOUND if it is unknown.
   */
  async delete(groupId: string, options: { readonly dryRun?: boolean } = {}): Promise<void> {
    checkArguments('delete', arguments, { groupId: is.string, options: is.options })
    const { dryRun } = checkOptions('delete', options, { dryRun: is.boolean })
    const operation = `delete group ${groupId}`
    if (dryRun) return requireEmpty(operation, await this.describe(groupId))
    try {
      await this.#withCoordinator(groupId, async (connection) => {
        const response = await connection.request(apis.deleteGroups, { groupsNames: [groupId] })
        checkErrorCode(response.results[0]?.errorCode ?? -1, operation, {
          address: connection.address,
        })
      })
    } catch (error) {
      if (!NaruError.is(error) || !isError(error.kafka, NON_EMPTY_GROUP)) throw error
      throw nonEmptyGroupError(operation, (await this.describe(groupId)).members)
    }
  }

  /**
   * Removes members, static ones by their instance id. A live member rejoins, unless it is a fenced
   * static member. Rejects with the first member's error, such as UNKNOWN_MEMBER_ID; the other
   * members are still removed.
   */
  async removeMembers(
    groupId: string,
    members: readonly Pick<GroupMemberView, 'memberId' | 'instanceId'>[],
  ): Promise<void> {
    checkArguments('removeMembers', arguments, {
      groupId: is.string,
      members: is.arrayOf(isMember),
    })
    return this.#withCoordinator(groupId, async (connection) => {
      const operation = `remove members of group ${groupId}`
      const response = await connection.request(apis.leaveGroup, {
        groupId,
        memberId: members[0]?.memberId ?? '',
        members: members.map(({ memberId, instanceId: groupInstanceId }) => {
          const isStatic = groupInstanceId !== null
          return {
            memberId: isStatic ? '' : memberId,
            groupInstanceId,
            reason: 'removed by an operator',
          }
        }),
      })
      checkErrorCode(response.errorCode, operation, { address: connection.address })
      for (const { errorCode, memberId, groupInstanceId } of response.members) {
        const name = groupInstanceId ?? memberId
        checkErrorCode(errorCode, `${operation}: ${name}`, { address: connection.address })
      }
    })
  }

  /** A view whose calls share one deadline. */
  #startCall(): GroupAdmin {
    return new GroupAdmin(this.#cluster.startCall())
  }

  async #boundsOf(
    topic: string,
    entries: readonly TopicPartition[],
  ): Promise<ReadonlyMap<number, KnownOffsets>> {
    if ((await this.#cluster.find(topic)) === undefined) return new Map()
    const partitions = entries.map(({ partition }) => partition)
    return (await availableOffsetBounds(this.#cluster, { topic, partitions })).bounds
  }

  #withCoordinator<T>(groupId: string, send: CoordinatorRequest<T>): Promise<T> {
    return withCoordinator(this.#cluster, groupId, send)
  }
}
