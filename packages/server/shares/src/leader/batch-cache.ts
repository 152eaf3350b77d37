import type { DecodedBatch } from './decoded-batch.ts'

/** The batch at the end of the window, and those from which records are being retried. */
const maxBatchesPerOwner = 8

interface Entry {
  readonly batch: DecodedBatch
  /** Whether it was read under `read_committed`, and so is known not to be aborted. */
  readonly isStable: boolean
  readonly owner: object
}

/**
 * The batches from which share-partitions have delivered only a part. Members that take a few
 * records at a time would otherwise have a large batch read and decompressed for each fetch.
 */
export class BatchCache {
  readonly #capacityBytes: number
  /** The least recently used entries come first, here and for each owner. */
  readonly #entries = new Set<Entry>()
  readonly #byOwner = new WeakMap<object, Set<Entry>>()
  #sizeBytes = 0

  constructor(capacityBytes: number) {
    this.#capacityBytes = capacityBytes
  }

  find(owner: object, offset: bigint, { isReadCommitted }: { isReadCommitted: boolean }) {
    for (const entry of this.#byOwner.get(owner) ?? []) {
      const { baseOffset, lastOffset } = entry.batch.header
      if (offset < baseOffset || offset > lastOffset) continue
      this.#delete(entry)
      if (isReadCommitted && !entry.isStable) return undefined
      this.#insert(entry)
      return entry.batch
    }
    return undefined
  }

  add(owner: object, batch: DecodedBatch, { isReadCommitted }: { isReadCommitted: boolean }) {
    const own = this.#byOwner.get(owner) ?? new Set()
    this.#byOwner.set(owner, own)
    if (own.values().some((entry) => entry.batch.header.baseOffset === batch.header.baseOffset))
      return
    this.#insert({ batch: batch.detach(), isStable: isReadCommitted, owner })
    for (const entry of own) if (own.size > maxBatchesPerOwner) this.#delete(entry)
    for (const entry of this.#entries) {
      if (this.#sizeBytes <= this.#capacityBytes) break
      this.#delete(entry)
    }
  }

  /** Drops the owner's batches that end before `offset`, or all of them. */
  evict(owner: object, offset?: bigint): void {
    for (const entry of this.#byOwner.get(owner) ?? [])
      if (offset === undefined || entry.batch.header.lastOffset < offset) this.#delete(entry)
  }

  #insert(entry: Entry): void {
    this.#entries.add(entry)
    this.#byOwner.get(entry.owner)?.add(entry)
    this.#sizeBytes += entry.batch.sizeBytes
  }

  #delete(entry: Entry): void {
    this.#entries.delete(entry)
    this.#byOwner.get(entry.owner)?.delete(entry)
    this.#sizeBytes -= entry.batch.sizeBytes
  }
}
