/** Finds and creates share groups, and keeps them empty while their offsets are changed. */
import { isError, kafkaErrors, type Result, type TopicId } from '@naru/model'
import { ConsumerGroup, joinEpoch } from '../consumer/index.ts'
import type { GroupContext } from '../context.ts'
import type { Groups } from '../groups.ts'
import type { ShareHeartbeat } from './heartbeat-request.ts'

/** A change to the state that the share coordinator has of an empty group. */
export type ShareGroupChange = 'alterOffsets' | 'deleteOffsets' | 'deleteGroup'

const { COORDINATOR_LOAD_IN_PROGRESS, GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP } = kafkaErrors
const emptyGroupEpoch = 1

export class ShareGroups {
  readonly #groups: Groups
  /** The changes in progress, by group id. Not stored: after a failover, the client retries. */
  readonly #changes = new Map<string, Set<{ readonly change: ShareGroupChange }>>()

  constructor(groups: Groups) {
    this.#groups = groups
  }

  /** False for a group that is being deleted, whose state must not be created again. */
  has(groupId: string): boolean {
    const isDeleting = this.#changes
      .get(groupId)
      ?.values()
      .some(({ change }) => change === 'deleteGroup')
    return this.#groups.get(groupId)?.kind === 'share' && !isDeleting
  }

  /** Whether the group has never had a member. An offset reset creates one at the first epoch. */
  isNew(groupId: string): boolean {
    const group = this.#groups.get(groupId)
    return group === undefined || (group.kind === 'share' && group.epoch === emptyGroupEpoch)
  }

  isChanging(groupId: string): boolean {
    return this.#changes.has(groupId)
  }

  /** Whether the topic was created after the group subscribed to its name. */
  isNewTopic(groupId: string, name: string, topicId: TopicId): Result<boolean> {
    const group = this.get(groupId)
    if (isError(group) || !this.has(groupId))
      return GROUP_ID_NOT_FOUND.withMessage(`Share group ${groupId} does not exist`)
    return (group.initialTopicIds?.get(name) ?? topicId) !== topicId
  }

  get(groupId: string): Result<ConsumerGroup> {
    const group = this.#groups.get(groupId)
    if (group?.kind === 'share') return group
    // The id is left out, because it may be too long for an error message.
    return GROUP_ID_NOT_FOUND.withMessage(
      group === undefined
        ? 'The share group does not exist'
        : `The group must be a share group, got a ${group.kind} group`,
    )
  }

  /** A join creates the group. Unlike other types, it never replaces an empty group of the id. */
  resolveForHeartbeat(
    { groupId, memberEpoch }: ShareHeartbeat,
    context: GroupContext,
  ): Result<ConsumerGroup> {
    if (memberEpoch !== joinEpoch) return this.get(groupId)
    return this.#changes.has(groupId)
      ? COORDINATOR_LOAD_IN_PROGRESS
      : this.#getOrCreate(groupId, context)
  }

  /**
   * Rejects joins with a retriable error until the returned function is called. Otherwise a member
   * could join a group whose position is about to be moved or deleted.
   */
  beginChange(
    groupId: string,
    change: ShareGroupChange,
    context: GroupContext,
  ): Result<() => void> {
    const changes = this.#changes.get(groupId) ?? new Set()
    // A deletion must not overlap with another change, which could write state for a deleted group.
    if (changes.size > 0 && (change === 'deleteGroup' || !this.has(groupId)))
      return COORDINATOR_LOAD_IN_PROGRESS
    const group =
      change === 'alterOffsets' ? this.#getOrCreate(groupId, context) : this.get(groupId)
    if (isError(group)) return group
    if (group.members.size > 0) return NON_EMPTY_GROUP
    if (change === 'deleteOffsets' && group.initialTopicIds !== undefined) {
      // Drop `initialTopicIds`. A topic that they show as new is read from its first record, but
      // after a deletion of offsets the group must follow its reset policy.
      const value = { epoch: group.epoch, metadataHash: group.metadataHash }
      group.append({ type: 'consumerGroup', groupId, value }, context)
    }
    const entry = { change }
    this.#changes.set(groupId, changes.add(entry))
    return () => {
      if (changes.delete(entry) && changes.size === 0) this.#changes.delete(groupId)
    }
  }

  #getOrCreate(groupId: string, context: GroupContext): Result<ConsumerGroup> {
    if (this.#groups.get(groupId) !== undefined) return this.get(groupId)
    const group = new ConsumerGroup(groupId, 'share')
    group.append(
      { type: 'consumerGroup', groupId, value: { epoch: emptyGroupEpoch, metadataHash: 0n } },
      context,
    )
    this.#groups.add(group)
    return group
  }
}
