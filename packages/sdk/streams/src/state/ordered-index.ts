import { type Binary, int64, pack, unpack } from './binary.ts'
import { CacheItem, type WriteBehindCache } from './state-cache.ts'

const maxPageBytes = 6144
/** Estimated heap cost of a string and its array slot. */
const keyOverheadBytes = 48

/** A leaf has no children. Otherwise `keys[i]` is the lower bound of `children[i + 1]`. */
class Page extends CacheItem {
  keys: Binary[] = []
  children: Binary[] = []
  keyBytes = 0

  constructor(id: Binary, stored: Binary | null) {
    super(id)
    if (stored === null) return
    const [keys, children] = unpack<[Binary, Binary]>(stored)
    this.assign(unpack(keys), unpack(children))
  }

  get isLeaf(): boolean {
    return this.children.length === 0
  }

  get isEmpty(): boolean {
    return this.isLeaf && this.keys.length === 0
  }

  get isOverfull(): boolean {
    return this.sizeBytes > maxPageBytes && this.keys.length >= 4
  }

  get sizeBytes(): number {
    return this.keyBytes + (this.keys.length + this.children.length) * keyOverheadBytes
  }

  encode(): Binary | null {
    return this.isEmpty ? null : pack([pack(this.keys), pack(this.children)])
  }

  assign(keys: Binary[], children: Binary[]): void {
    this.keys = keys
    this.children = children
    this.keyBytes = keys.reduce((sum, key) => sum + key.length, 0)
  }

  insertKey(at: number, key: Binary): void {
    this.keys.splice(at, 0, key)
    this.keyBytes += key.length
  }

  removeKey(at: number): void {
    this.keyBytes -= this.keys.splice(at, 1)[0]?.length ?? 0
  }

  /** The number of keys up to and including `key`. */
  rank(key: Binary): number {
    let low = 0
    let high = this.keys.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.keys[middle] as Binary) <= key) low = middle + 1
      else high = middle
    }
    return low
  }
}

/**
 * A sorted set of keys: a B+tree whose pages are values of the store. It provides synchronous range
 * scans over an engine that has only synchronous point reads, and its pages are cached and
 * checkpointed together with the data. Pages are freed when empty rather than merged.
 */
export class OrderedIndex {
  readonly #cache: WriteBehindCache
  readonly #rootId: Binary
  readonly #nextPageNumber: () => number

  constructor(cache: WriteBehindCache, rootId: Binary, nextPageNumber: () => number) {
    this.#cache = cache
    this.#rootId = rootId
    this.#nextPageNumber = nextPageNumber
  }

  add(key: Binary): void {
    const root = this.#cache.load(this.#rootId, Page)
    this.#add(root, key)
    if (!root.isOverfull) return
    const child = this.#allocate(root.keys, root.children)
    root.assign([], [child.id])
    this.#split(root, 0, child)
  }

  /** `key` must be present. */
  delete(key: Binary): void {
    this.#delete(this.#cache.load(this.#rootId, Page), key)
  }

  /** The keys in `[from, to)`. Seeks once per leaf, so the tree may change during the scan. */
  *range(from: Binary, to: string): Generator<Binary> {
    for (let start: Binary | undefined = from; start !== undefined && start < to;) {
      let page = this.#cache.load(this.#rootId, Page)
      let nextLeaf: Binary | undefined
      while (!page.isLeaf) {
        const at = page.rank(start)
        nextLeaf = page.keys[at] ?? nextLeaf
        page = this.#child(page, at)
      }
      let first = page.rank(start)
      if (first > 0 && page.keys[first - 1] === start) first--
      let end = first
      while (end < page.keys.length && (page.keys[end] as Binary) < to) end++
      yield* page.keys.slice(first, end)
      start = nextLeaf
    }
  }

  #add(page: Page, key: Binary): void {
    const at = page.rank(key)
    if (page.isLeaf) {
      if (at > 0 && page.keys[at - 1] === key) return
      page.insertKey(at, key)
      this.#cache.markDirty(page)
      return
    }
    const child = this.#child(page, at)
    this.#add(child, key)
    if (child.isOverfull) this.#split(page, at, child)
  }

  #split(parent: Page, at: number, child: Page): void {
    const { keys, children, isLeaf } = child
    const middle = keys.length >>> 1
    const right = this.#allocate(
      keys.slice(isLeaf ? middle : middle + 1),
      children.slice(middle + 1),
    )
    child.assign(keys.slice(0, middle), children.slice(0, middle + 1))
    parent.insertKey(at, keys[middle] as Binary)
    parent.children.splice(at + 1, 0, right.id)
    this.#cache.markDirty(child)
    this.#cache.markDirty(parent)
  }

  #delete(page: Page, key: Binary): void {
    const at = page.rank(key)
    if (!page.isLeaf) {
      const child = this.#child(page, at)
      this.#delete(child, key)
      if (!child.isEmpty) return
      page.children.splice(at, 1)
    }
    page.removeKey(Math.max(0, at - 1))
    this.#cache.markDirty(page)
  }

  #child(page: Page, at: number): Page {
    return this.#cache.load(page.children[at] as Binary, Page)
  }

  #allocate(keys: Binary[], children: Binary[]): Page {
    const page = this.#cache.load(this.#rootId + int64(this.#nextPageNumber()), Page, true)
    page.assign(keys, children)
    this.#cache.markDirty(page)
    return page
  }
}
