import { type TopicId, type TopicPartition, zeroTopicId } from '@naru/model'
import type { Outbox } from '../outbox.ts'
import type { CommittedOffset, OffsetRecord } from '../records.ts'
import { type OffsetKey, PendingOffsets } from './pending-offsets.ts'

/** Keyed by topic, then partition. */
export type GroupOffsets = ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>>

const noOffsets: GroupOffsets = new Map()

/** The committed offsets of groups. Changes are written as records. */
export class CommittedOffsets {
  readonly #outbox: Outbox
  readonly #groups = new Map<string, Map<string, Map<number, CommittedOffset>>>()
  readonly #pending = new PendingOffsets()

  constructor(outbox: Outbox) {
    this.#outbox = outbox
  }

  get pending(): Pick<PendingOffsets, 'has' | 'hasGroup' | 'ofGroup'> {
    return this.#pending
  }

  get(groupId: string): GroupOffsets {
    return this.#groups.get(groupId) ?? noOffsets
  }

  /** Forgets the offsets of a group without deleting their records. None may be pending. */
  evict(groupId: string): void {
    this.#groups.delete(groupId)
  }

  /** With a `producerId`, the offset is pending until `completeTransaction`. */
  commit(key: OffsetKey, value: CommittedOffset, producerId?: bigint): void {
    this.#append({ type: 'offset', ...key, value }, producerId)
  }

  /** Returns the groups that had offsets in the transaction. */
  completeTransaction(producerId: bigint, isCommit: boolean): Set<string> {
    const groupIds = this.#pending.groupsOf(producerId)
    for (const offset of this.#pending.complete(producerId, isCommit))
      this.#set(offset, offset.value)
    return groupIds
  }

  /** Deletes the committed and pending offsets of a partition. */
  delete(key: OffsetKey): void {
    const isCommitted = this.get(key.groupId).get(key.topic)?.has(key.partition)
    if (isCommitted || this.#pending.has(key)) this.#append({ type: 'offset', ...key, value: null })
  }

  /** Deletes the group's committed and pending offsets that match `predicate`. */
  deleteIf(
    groupId: string,
    predicate: (offset: TopicPartition & { value: CommittedOffset }) => boolean,
  ): void {
    for (const [topic, partitions] of [...this.get(groupId)]) {
      for (const [partition, value] of [...partitions]) {
        if (!predicate({ topic, partition, value })) continue
        this.#append({ type: 'offset', groupId, topic, partition, value: null })
      }
    }
    for (const offset of this.#pending.ofGroup(groupId)) {
      const { topic, partition, isSuperseded } = offset
      if (isSuperseded || !predicate(offset)) continue
      this.#append({ type: 'offset', groupId, topic, partition, value: null })
    }
  }

  /** Whether the group has an offset without a topic id. */
  lacksTopicIds(groupId: string): boolean {
    for (const partitions of this.get(groupId).values())
      for (const { topicId } of partitions.values()) if (topicId === zeroTopicId) return true
    return false
  }

  /** Rewrites the offsets without a topic id, or deletes them if `topicIdOf` finds no topic. */
  assignTopicIds(groupId: string, topicIdOf: (topic: string) => TopicId | undefined): void {
    for (const [topic, partitions] of this.get(groupId)) {
      for (const [partition, value] of partitions) {
        if (value.topicId !== zeroTopicId) continue
        const key = { groupId, topic, partition }
        const topicId = topicIdOf(topic)
        if (topicId === undefined) this.delete(key)
        // The new record would supersede the offset of an open transaction.
        else if (!this.#pending.has(key)) this.commit(key, { ...value, topicId })
      }
    }
  }

  replay(record: OffsetRecord, producerId?: bigint): void {
    const { value } = record
    if (value === null) {
      this.#pending.delete(record)
      this.#delete(record)
    } else if (producerId === undefined) {
      this.#pending.supersede(record)
      this.#set(record, value)
    } else this.#pending.add(producerId, record, value)
  }

  #append(record: OffsetRecord, producerId?: bigint): void {
    this.#outbox.write(record)
    this.replay(record, producerId)
  }

  #set({ groupId, topic, partition }: OffsetKey, value: CommittedOffset): void {
    getOrCreate(getOrCreate(this.#groups, groupId), topic).set(partition, value)
  }

  #delete({ groupId, topic, partition }: OffsetKey): void {
    const topics = this.#groups.get(groupId)
    const partitions = topics?.get(topic)
    partitions?.delete(partition)
    if (partitions?.size === 0) topics?.delete(topic)
    if (topics?.size === 0) this.#groups.delete(groupId)
  }
}

function getOrCreate<K, L, V>(map: Map<K, Map<L, V>>, key: K): Map<L, V> {
  const existing = map.get(key)
  if (existing !== undefined) return existing
  const created = new Map<L, V>()
  map.set(key, created)
  return created
}
