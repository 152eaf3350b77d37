import type { TopicPartition } from '@naru/model'
import type { CommittedOffset } from '../records.ts'

export interface OffsetKey extends TopicPartition {
  readonly groupId: string
}

export interface PendingOffset extends OffsetKey {
  readonly producerId: bigint
  readonly value: CommittedOffset
  /** A later record of the same key has taken effect. */
  isSuperseded: boolean
}

/**
 * The offset commits of open transactions. The committed record that is last in the log wins,
 * whatever the order of the markers, because that is the one that compaction retains.
 */
export class PendingOffsets {
  /** By group and partition, in log order, at most one per producer. */
  readonly #byGroup = new Map<string, Map<string, PendingOffset[]>>()
  readonly #byProducer = new Map<bigint, Set<PendingOffset>>()

  hasGroup(groupId: string): boolean {
    return this.#byGroup.has(groupId)
  }

  groupsOf(producerId: bigint): Set<string> {
    return new Set(Array.from(this.#byProducer.get(producerId) ?? [], ({ groupId }) => groupId))
  }

  ofGroup(groupId: string): PendingOffset[] {
    return [...(this.#byGroup.get(groupId)?.values() ?? [])].flat()
  }

  has(key: OffsetKey): boolean {
    return this.#entriesFor(key).length > 0
  }

  add(producerId: bigint, key: OffsetKey, value: CommittedOffset): void {
    const previous = this.#entriesFor(key).find((offset) => offset.producerId === producerId)
    if (previous !== undefined) this.#remove(previous)
    const offset = { ...key, producerId, value, isSuperseded: false }
    this.#set(key, [...this.#entriesFor(key), offset])
    this.#byProducer.set(producerId, (this.#byProducer.get(producerId) ?? new Set()).add(offset))
  }

  /** Marks the offsets of `key` that precede `winner`, or all of them. */
  supersede(key: OffsetKey, winner?: PendingOffset): void {
    for (const offset of this.#entriesFor(key)) {
      if (offset === winner) return
      offset.isSuperseded = true
    }
  }

  delete(key: OffsetKey): void {
    for (const offset of this.#entriesFor(key)) this.#remove(offset)
  }

  /** Ends a transaction, and returns the offsets that take effect. */
  complete(producerId: bigint, isCommit: boolean): PendingOffset[] {
    const offsets = [...(this.#byProducer.get(producerId) ?? [])]
    const winners = offsets.filter(({ isSuperseded }) => isCommit && !isSuperseded)
    for (const winner of winners) this.supersede(winner, winner)
    for (const offset of offsets) this.#remove(offset)
    return winners
  }

  #entriesFor(key: OffsetKey): readonly PendingOffset[] {
    return this.#byGroup.get(key.groupId)?.get(partitionKey(key)) ?? []
  }

  #remove(offset: PendingOffset): void {
    this.#set(
      offset,
      this.#entriesFor(offset).filter((other) => other !== offset),
    )
    const offsets = this.#byProducer.get(offset.producerId)
    offsets?.delete(offset)
    if (offsets?.size === 0) this.#byProducer.delete(offset.producerId)
  }

  #set(key: OffsetKey, offsets: PendingOffset[]): void {
    const partitions = this.#byGroup.get(key.groupId) ?? new Map<string, PendingOffset[]>()
    if (offsets.length > 0) partitions.set(partitionKey(key), offsets)
    else partitions.delete(partitionKey(key))
    if (partitions.size > 0) this.#byGroup.set(key.groupId, partitions)
    else this.#byGroup.delete(key.groupId)
  }
}

function partitionKey({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}
