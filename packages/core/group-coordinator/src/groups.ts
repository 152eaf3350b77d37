/** The groups of one partition. Converts them between the protocols as needed. */
import { kafkaErrors, type Result } from '@naru/model'
import { ClassicGroup, fromGroupRecord } from './classic/index.ts'
import {
  ConsumerGroup,
  type ConsumerHeartbeat,
  type ConsumerRecord,
  joinEpoch,
} from './consumer/index.ts'
import type { GroupContext } from './context.ts'
import { downgrade, downgradeEmpty, upgrade } from './conversion.ts'
import { type Group, groupTombstones } from './group.ts'
import type { GroupRecord } from './records.ts'

export class Groups {
  readonly #groups = new Map<string, Group>()

  get(groupId: string): Group | undefined {
    return this.#groups.get(groupId)
  }

  /** Like `get`, but undefined for a share group, which the other protocols cannot use. */
  getUnlessShare(groupId: string): Group | undefined {
    const group = this.#groups.get(groupId)
    return group?.kind === 'share' ? undefined : group
  }

  /** Returns a snapshot, so that callers may delete groups while iterating. */
  all(): Group[] {
    return [...this.#groups.values()]
  }

  add(group: Group): void {
    this.#groups.set(group.groupId, group)
  }

  /** Forgets a group without deleting its records. */
  evict(groupId: string): void {
    this.#groups.delete(groupId)
  }

  /** The group must be empty. */
  delete(group: Group, { outbox }: Pick<GroupContext, 'outbox'>): void {
    for (const record of groupTombstones(group)) outbox.write(record)
    this.#groups.delete(group.groupId)
  }

  /**
   * Returns the group for a JoinGroup request. An empty consumer group is replaced by a classic
   * one.
   */
  resolveForJoin(groupId: string, context: GroupContext): Group {
    const existing = this.#groups.get(groupId)
    if (existing?.kind === 'consumer' && existing.state === 'Empty')
      this.add(downgradeEmpty(existing, context))
    return this.#groups.get(groupId) ?? new ClassicGroup(groupId, context.timestampMs)
  }

  /**
   * Returns the group for a ConsumerGroupHeartbeat request. A join creates the group or upgrades a
   * classic one.
   */
  resolveForHeartbeat(
    { groupId, memberEpoch }: ConsumerHeartbeat,
    context: GroupContext,
  ): Result<ConsumerGroup> {
    const existing = this.#groups.get(groupId)
    if (existing !== undefined && existing.kind !== 'classic') {
      if (existing.kind === 'consumer') return existing
      const message = 'The group must be a consumer group, got a share group (a queue)'
      return kafkaErrors.GROUP_ID_NOT_FOUND.withMessage(message)
    }
    if (memberEpoch !== joinEpoch) return kafkaErrors.GROUP_ID_NOT_FOUND
    const isEmpty = existing === undefined || existing.state === 'Empty'
    const group = isEmpty ? createConsumerGroup(groupId, context) : upgrade(existing, context)
    if (group === undefined) return kafkaErrors.GROUP_ID_NOT_FOUND
    this.#groups.set(groupId, group)
    return group
  }

  /** Downgrades the group if only classic members remain. */
  maybeDowngrade(group: Group, context: GroupContext): Group {
    const classic = group.kind === 'consumer' ? downgrade(group, context) : undefined
    if (classic !== undefined) this.#groups.set(classic.groupId, classic)
    return classic ?? group
  }

  replay(record: GroupRecord): void {
    const { groupId } = record
    const existing = this.#groups.get(groupId)
    switch (record.type) {
      case 'offset':
        if (record.value === null || existing !== undefined) return
        // A commit without a group creates one.
        this.#groups.set(groupId, new ClassicGroup(groupId, Number(record.value.commitTimestamp)))
        return
      case 'classicGroup':
        if (record.value !== null) this.#groups.set(groupId, fromGroupRecord(groupId, record.value))
        else if (existing?.kind === 'classic') this.#groups.delete(groupId)
        return
      default:
        this.#replayModern(record, existing)
    }
  }

  /** Replays a record of a consumer or share group. Tombstones of another type are ignored. */
  #replayModern(record: ConsumerRecord, existing: Group | undefined): void {
    const { groupId } = record
    const kind = record.isShareGroup ? 'share' : 'consumer'
    const current = existing?.kind === kind ? (existing as ConsumerGroup) : undefined
    if (record.value === null && current === undefined) return
    if (record.value === null && record.type === 'consumerGroup') {
      this.#groups.delete(groupId)
      return
    }
    const group = current ?? new ConsumerGroup(groupId, kind)
    group.replay(record)
    this.#groups.set(groupId, group)
  }
}

function createConsumerGroup(groupId: string, context: GroupContext): ConsumerGroup {
  const group = new ConsumerGroup(groupId)
  // Epoch 1 represents the empty group.
  const value = { epoch: 1, metadataHash: 0n }
  context.outbox.write({ type: 'classicGroup', groupId, value: null })
  group.append({ type: 'consumerGroup', groupId, value }, context)
  return group
}
