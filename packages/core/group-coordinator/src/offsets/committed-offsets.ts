import type { TopicPartition } from '@naru/model'
import type { Outbox } from '../outbox.ts'
import type { CommittedOffset, OffsetRecord } from '../records.ts'

/** Keyed by topic, then partition. */
export type GroupOffsets = ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>>

interface OffsetKey extends TopicPartition {
  readonly groupId: string
}

const noOffsets: GroupOffsets = new Map()

/** The committed offsets of groups. Changes are written as records. */
export class CommittedOffsets {
  readonly #outbox: Outbox
  readonly #groups = new Map<string, Map<string, Map<number, CommittedOffset>>>()

  constructor(outbox: Outbox) {
    this.#outbox = outbox
  }

  get(groupId: string): GroupOffsets {
    return this.#groups.get(groupId) ?? noOffsets
  }

  groupIds(): string[] {
    return [...this.#groups.keys()]
  }

  commit(key: OffsetKey, value: CommittedOffset): void {
    this.#append({ type: 'offset', ...key, value })
  }

  /** Deletes the group's offsets that match `predicate`. */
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
  }

  replay({ groupId, topic, partition, value }: OffsetRecord): void {
    if (value === null) {
      this.#delete({ groupId, topic, partition })
      return
    }
    const topics = getOrCreate(this.#groups, groupId)
    getOrCreate(topics, topic).set(partition, value)
  }

  #append(record: OffsetRecord): void {
    this.#outbox.write(record)
    this.replay(record)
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
