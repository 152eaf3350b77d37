import type { GroupProgress } from '@naru/group-coordinator'
import type { TopicId } from '@naru/model'

interface Entry {
  readonly partition: number
  readonly progress: GroupProgress
  /** In offsets. */
  readonly size: number
}

/** A client chooses the group id, which must not take far more memory than is counted. */
const idCharactersPerOffset = 256

/**
 * Keeps the offsets of the most recently active groups that have left memory, for their lag
 * metrics: a consumer that has died is idle, and must still raise an alert. A group is loaded
 * before it changes, so an entry stays correct until then.
 */
export class EvictedGroups {
  readonly #maxOffsets: number
  readonly #entries = new Map<string, Entry>()
  #size = 0

  /** Has the latest `maxOffsets` offsets, and at most twice as many. */
  constructor(maxOffsets: number) {
    this.#maxOffsets = maxOffsets
  }

  /** By the partition of `__consumer_offsets`. */
  byPartition(): ReadonlyMap<number, readonly Pick<Entry, 'progress'>[]> {
    return Map.groupBy(this.#entries.values(), ({ partition }) => partition)
  }

  add(partition: number, group: GroupProgress): void {
    const { groupId } = group
    this.delete(groupId)
    let size = Math.floor(groupId.length / idCharactersPerOffset)
    const offsets = new Map<string, ReturnType<typeof withoutMetadata>>()
    for (const [topic, partitions] of group.offsets) {
      if (size + partitions.size > this.#maxOffsets) continue
      size += partitions.size
      offsets.set(topic, withoutMetadata(partitions))
    }
    if (offsets.size === 0) return
    this.#entries.set(groupId, { partition, progress: { ...group, offsets }, size })
    this.#size += size
    if (this.#size > 2 * this.#maxOffsets) this.#dropOldest()
  }

  delete(groupId: string): void {
    this.#size -= this.#entries.get(groupId)?.size ?? 0
    this.#entries.delete(groupId)
  }

  /** Called when another coordinator may change the groups of the partition. */
  deletePartition(partition: number): void {
    for (const [groupId, entry] of this.#entries)
      if (entry.partition === partition) this.delete(groupId)
  }

  #dropOldest(): void {
    const newestFirst = [...this.#entries.values()].sort(
      (a, b) => b.progress.lastActiveMs - a.progress.lastActiveMs,
    )
    let kept = 0
    for (const { progress, size } of newestFirst) {
      if (kept < this.#maxOffsets) kept += size
      else this.delete(progress.groupId)
    }
  }
}

function withoutMetadata(partitions: ReadonlyMap<number, { offset: bigint; topicId: TopicId }>) {
  return new Map(
    partitions
      .entries()
      .map(([partition, { offset, topicId }]) => [partition, { offset, topicId }]),
  )
}
