/**
 * The committed metadata log and its image: the reference that all replicas are checked against.
 */
import { crc32c } from '@naru/base'
import {
  cloneImage,
  decodeMetadataRecords,
  emptyImage,
  encodeMetadataRecords,
  imageRecords,
  type MetadataImage,
  type MetadataRecord,
  replay,
  restoreImage,
} from '@naru/metadata'
import type { ReplicaKey } from '@naru/raft'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { ArchivedEntry } from './log-archive.ts'
import { PartitionInvariants } from './partition-invariants.ts'

export class CommittedMetadata {
  readonly image: MetadataImage = emptyImage()
  onRecord: (record: MetadataRecord) => void = () => {}
  /** Committed entries, starting at index 1. */
  readonly #log: ArchivedEntry[] = []
  /** The image hash after each entry, starting at index 1. */
  readonly #hashes: number[] = []
  readonly #invariants = new PartitionInvariants()
  readonly #topicIds = new Set<string>()
  readonly #onCommitted: (item: ArchivedEntry) => void
  /** Interval, in log indexes, between image comparisons. */
  readonly #checkInterval: bigint

  constructor(checkInterval: number, onCommitted: (item: ArchivedEntry) => void) {
    this.#checkInterval = BigInt(checkInterval)
    this.#onCommitted = onCommitted
  }

  get last(): ArchivedEntry | undefined {
    return this.#log.at(-1)
  }

  get lastIndex(): bigint {
    return BigInt(this.#log.length)
  }

  at(index: bigint): ArchivedEntry | undefined {
    return this.#log[Number(index) - 1]
  }

  /** Whether a topic with that id was ever created. */
  wasCreated(topicId: string): boolean {
    return this.#topicIds.has(topicId)
  }

  /** Checks that all replicas apply the same entry at each index (Raft §5.4.3). */
  recordApplied(replica: ReplicaKey, item: ArchivedEntry): void {
    const { index, term } = item.entry
    const existing = this.at(index)
    if (existing !== undefined) {
      checkInvariant(
        existing === item,
        'state machine safety',
        () =>
          `${replica} applied ${index}/${term}, but the committed term is ${existing.entry.term}`,
      )
      return
    }
    const added: ArchivedEntry[] = []
    let cursor: ArchivedEntry | undefined = item
    for (; cursor !== undefined && cursor.entry.index > this.lastIndex; cursor = cursor.previous) {
      added.push(cursor)
    }
    checkInvariant(
      cursor === this.last,
      'state machine safety',
      () =>
        `${replica} applied ${index}/${term} after ${cursor?.entry.index}/${cursor?.entry.term}`,
    )
    for (const next of added.reverse()) this.#commit(next)
  }

  /** Checks that a replica's image equals a replay of the committed log up to `index`. */
  checkImage(replica: string, index: bigint, image: MetadataImage): void {
    const expected =
      index % this.#checkInterval === 0n ? this.#hashes[Number(index) - 1] : undefined
    if (expected === undefined || expected === hashOf(image)) return
    checkInvariant(false, 'image matches the committed log', () => `${replica} at ${index}`)
  }

  /** Checks that a snapshot contains the state at its index. */
  checkSnapshot(replica: string, index: bigint, state: Buffer): void {
    const expected = this.#hashes[Number(index) - 1]
    const image = emptyImage()
    restoreImage(image, decodeMetadataRecords(state))
    const matches = expected === undefined || expected === hashOf(image)
    checkInvariant(matches, 'snapshot matches the committed log', () => `${replica} at ${index}`)
  }

  /** Whether `image` equals the committed image. */
  isEqual(image: MetadataImage): boolean {
    return hashOf(image) === hashOf(this.image)
  }

  #commit(item: ArchivedEntry): void {
    this.#log.push(item)
    const { entry } = item
    this.#onCommitted(item)
    if (entry.kind === 'data') this.#replay(entry.index, decodeMetadataRecords(entry.payload))
    this.#hashes.push(hashOf(this.image))
  }

  #replay(index: bigint, records: readonly MetadataRecord[]): void {
    const before = cloneImage(this.image)
    for (const record of records) {
      if (record.type === 'topic') {
        const { topicId, name } = record
        const isNew = !this.#topicIds.has(topicId)
        checkInvariant(isNew, 'topic ids are never reused', () => `${name} at ${index}`)
        this.#topicIds.add(topicId)
      }
      replay(this.image, record)
      this.onRecord(record)
    }
    checkFeatureLevels(index, this.image)
    this.#invariants.check({ index, before, after: this.image, records })
  }
}

/** Every registered broker must support every finalized feature level (KIP-584). */
function checkFeatureLevels(index: bigint, { features, brokers }: MetadataImage): void {
  for (const [name, level] of features) {
    for (const broker of brokers.values()) {
      const existing = broker.features.find((feature) => feature.name === name)
      const isSupported = existing !== undefined && level >= existing.min && level <= existing.max
      checkInvariant(isSupported, 'brokers support all finalized feature levels', () => {
        return `at index ${index}: broker ${broker.nodeId} does not support ${name} level ${level}`
      })
    }
  }
}

function hashOf(image: MetadataImage): number {
  return crc32c(encodeMetadataRecords(imageRecords(image)))
}
