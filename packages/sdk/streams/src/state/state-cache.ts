import { StateStoreError } from '../errors.ts'
import { type Binary, toBinary, toBuffer } from './binary.ts'
import type { ByteStore, ByteWrite } from './byte-store.ts'

/** Estimated heap cost of an item, its map slot and its string headers. */
const itemOverheadBytes = 192
/** Estimated heap cost of the update that a table holds back for a dirty item until the commit. */
const pendingUpdateBytes = 320

/** The decoded form of one value of a `ByteStore`. */
export abstract class CacheItem {
  readonly id: Binary
  chargedBytes = 0
  isDirty = false
  wasReused = false

  constructor(id: Binary) {
    this.id = id
  }

  abstract get sizeBytes(): number
  /** Null deletes the item. */
  abstract encode(): Binary | null
}

/**
 * The memory budget that all stores of an instance share. Uncommitted writes may take half of it;
 * the rest caches reads.
 */
export class StateCache {
  readonly maxBytes: number
  readonly members = new Set<WriteBehindCache>()
  usedBytes = 0
  dirtyBytes = 0

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes
  }

  /** Whether a commit is due. Tasks take no input until stores have been checkpointed. */
  get isFull(): boolean {
    return this.dirtyBytes > this.maxBytes / 2
  }

  /** Evicts clean items in bulk. Those that were read again get a second chance. */
  trim(): void {
    // A sweep also visits dirty items, so it must free a comparable amount to stay amortized O(1).
    const limit = Math.max(this.maxBytes, this.dirtyBytes * 1.5)
    if (this.usedBytes <= limit) return
    for (let pass = 0; pass < 2 && this.usedBytes > limit * 0.75; pass++) {
      for (const member of this.members) member.sweep()
    }
  }
}

/** Caches one `ByteStore`. Writes stay pinned here, and off the disk, until `persist`. */
export class WriteBehindCache {
  readonly budget: StateCache
  readonly #bytes: ByteStore
  readonly #items = new Map<Binary, CacheItem>()
  /** An update reads its item several times in a row, and a large map is slow to search. */
  readonly #last: { id: Binary | undefined; item: CacheItem | undefined } = {
    id: undefined,
    item: undefined,
  }
  #dirty: CacheItem[] = []
  #isPersisting = false

  constructor(bytes: ByteStore, budget: StateCache) {
    this.#bytes = bytes
    this.budget = budget
    budget.members.add(this)
  }

  get dirty(): readonly CacheItem[] {
    return this.#dirty
  }

  /** The item, if it is in memory. */
  cached(id: Binary): CacheItem | undefined {
    const last = this.#last
    if (id !== last.id || last.item === undefined) {
      last.id = id
      last.item = this.#items.get(id)
    }
    if (last.item !== undefined) last.item.wasReused = true
    return last.item
  }

  /**
   * Returns the item, which is valid until the next `trim`. Absent keys are cached too.
   * @param skipRead Avoids the disk when the caller knows that the stored value is irrelevant.
   */
  load<T extends CacheItem>(
    id: Binary,
    Item: new (id: Binary, stored: Binary | null) => T,
    skipRead = false,
  ): T {
    const cached = this.cached(id)
    if (cached !== undefined) return cached as T
    const item = new Item(id, skipRead ? null : this.#read(id))
    this.#items.set(id, item)
    this.#last.item = item
    this.#charge(item)
    return item
  }

  /** A dirty item as of the last commit. `persist` follows a commit, so its items are committed. */
  committed<T extends CacheItem>(item: T, Item: new (id: Binary, stored: Binary | null) => T): T {
    return this.#isPersisting ? item : new Item(item.id, this.#read(item.id))
  }

  /** The stored and the dirty IDs in `[from, to)`, in order. */
  async *ids(from: Binary, to: Binary): AsyncGenerator<Binary> {
    const dirty = this.#dirty.filter(({ id }) => id >= from && id < to).map(({ id }) => id)
    dirty.sort()
    let next = 0
    for await (const key of this.#bytes.keys({ gte: toBuffer(from), lt: toBuffer(to) })) {
      const id = toBinary(key)
      while ((dirty[next] ?? id) < id) yield dirty[next++] as Binary
      if (dirty[next] === id) next++
      yield id
    }
    yield* dirty.slice(next)
  }

  /** Must follow every change to an item. */
  markDirty(item: CacheItem): void {
    if (this.#isPersisting) throw new StateStoreError('A store was written during its checkpoint')
    if (!item.isDirty) {
      item.isDirty = true
      this.#dirty.push(item)
      this.budget.dirtyBytes += item.chargedBytes
    }
    this.budget.dirtyBytes += this.#charge(item)
  }

  /** Forgets the dirty items that nothing will read, so that they never reach the disk. */
  discard(isObsolete: (item: CacheItem) => boolean): void {
    this.#last.item = undefined
    this.#dirty = this.#dirty.filter((item) => {
      if (!isObsolete(item)) return true
      this.#items.delete(item.id)
      this.budget.usedBytes -= item.chargedBytes
      this.budget.dirtyBytes -= item.chargedBytes
      return false
    })
  }

  /** Writes the dirty items and `metadata` atomically. */
  async persist(metadata: ByteWrite): Promise<void> {
    this.#isPersisting = true
    try {
      await this.#bytes.write(writesOf(this.#dirty, metadata))
    } finally {
      this.#isPersisting = false
    }
    this.#unpin()
  }

  sweep(): void {
    this.#last.item = undefined
    for (const item of this.#items.values()) {
      if (item.isDirty) continue
      if (item.wasReused) {
        item.wasReused = false
      } else {
        this.#items.delete(item.id)
        this.budget.usedBytes -= item.chargedBytes
      }
    }
  }

  /** Discards all items, including dirty ones. */
  close(): void {
    this.#unpin()
    for (const item of this.#items.values()) this.budget.usedBytes -= item.chargedBytes
    this.#items.clear()
    this.#last.item = undefined
    this.budget.members.delete(this)
  }

  #read(id: Binary): Binary | null {
    if (!this.budget.members.has(this)) throw new StateStoreError('The store is closed')
    try {
      const stored = this.#bytes.get(toBuffer(id))
      return stored === undefined ? null : toBinary(stored)
    } catch (cause) {
      throw new StateStoreError(`Failed to read local state: ${cause}`, { cause })
    }
  }

  #unpin(): void {
    for (const item of this.#dirty) {
      item.isDirty = false
      this.budget.dirtyBytes -= item.chargedBytes
      this.#charge(item)
    }
    this.#dirty = []
  }

  #charge(item: CacheItem): number {
    const overheadBytes = itemOverheadBytes + (item.isDirty ? pendingUpdateBytes : 0)
    const growth = overheadBytes + item.id.length + item.sizeBytes - item.chargedBytes
    item.chargedBytes += growth
    this.budget.usedBytes += growth
    return growth
  }
}

function* writesOf(items: readonly CacheItem[], last: ByteWrite): Iterable<ByteWrite> {
  for (const item of items) {
    const value = item.encode()
    yield { key: toBuffer(item.id), value: value === null ? null : toBuffer(value) }
  }
  yield last
}
