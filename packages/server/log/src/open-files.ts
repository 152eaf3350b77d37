import { Semaphore } from '@naru/async'
import type { File, FileSystem } from '@naru/base'
import { dirname } from './paths.ts'

/** A pinned open file: the pool does not close it before `release`. */
export interface Lease {
  readonly file: File
  release(): void
}

/** Bounds the scan of one eviction. */
const maxSecondChances = 100

interface Entry {
  readonly path: string
  opening?: Promise<Lease>
  /** Set while the file is open. */
  lease?: Lease | undefined
  /** Includes callers that wait for the file to open. */
  pins: number
  /** The reference bit: set on use, cleared by the eviction scan. */
  wasUsed: boolean
  isEvicted: boolean
}

/**
 * The open segment files of all partitions. Never holds more than `limit` descriptors: it evicts
 * idle files, and `open` waits while all are pinned. To rule out deadlock, a caller must not open
 * one file while it holds the lease of another.
 */
export class OpenFiles {
  readonly #fileSystem: FileSystem
  readonly #descriptors: Semaphore
  /** In eviction order. Recently used files get a second chance (the clock algorithm). */
  readonly #entries = new Map<string, Entry>()
  readonly #byDirectory = new Map<string, Set<string>>()
  #closingCount = 0

  constructor(fileSystem: FileSystem, limit: number) {
    this.#fileSystem = fileSystem
    this.#descriptors = new Semaphore(limit)
  }

  /** The file if it is open. Synchronous, for the hot path. */
  lease(path: string): Lease | undefined {
    const entry = this.#entries.get(path)
    if (entry?.lease === undefined) return undefined
    entry.wasUsed = true
    entry.pins++
    return entry.lease
  }

  /**
   * Opens for reading and writing; `create` makes an absent file, otherwise absence is an error.
   */
  async open(path: string, { create }: { create: boolean }): Promise<Lease> {
    const existing = this.lease(path)
    if (existing !== undefined) return existing
    const entry = this.#entries.get(path) ?? this.#add(path)
    entry.pins++
    if (create && entry.opening !== undefined) {
      // The open in flight may be a reader's, which fails if the file does not exist yet.
      return entry.opening.catch(() => this.open(path, { create }))
    }
    entry.opening ??= this.#open(entry, create)
    return entry.opening
  }

  /**
   * Evicts an open or opening file, because its path may be reused. The file closes once unpinned.
   */
  async evict(path: string): Promise<void> {
    const entry = this.#entries.get(path)
    if (entry === undefined) return
    this.#drop(entry)
    if (entry.pins === 0) await this.#close(entry)
  }

  /** Evicts all files in a directory. */
  async evictDirectory(directory: string): Promise<void> {
    const paths = this.#byDirectory.get(directory) ?? []
    await Promise.all([...paths].map((path) => this.evict(path)))
  }

  /** Closes all files, pinned ones when they are released. */
  async closeAll(): Promise<void> {
    await Promise.all([...this.#entries.keys()].map((path) => this.evict(path)))
  }

  /** Waiting opens that no close in flight will satisfy. If there are any, all files are pinned. */
  get #shortfall(): number {
    return this.#descriptors.waiterCount - this.#closingCount
  }

  async #open(entry: Entry, create: boolean): Promise<Lease> {
    const acquired = this.#descriptors.acquire()
    if (this.#shortfall === 1) this.#evictIdle()
    await acquired
    try {
      const file = await this.#fileSystem.open(entry.path, create ? 'write' : 'update')
      entry.lease = { file, release: () => this.#unpin(entry) }
      return entry.lease
    } catch (error) {
      this.#drop(entry)
      this.#descriptors.release()
      throw error
    }
  }

  #unpin(entry: Entry): void {
    entry.pins--
    if (entry.pins === 0 && (entry.isEvicted || this.#shortfall > 0)) this.#evictEntry(entry)
  }

  #evictIdle(): void {
    let chances = maxSecondChances
    for (const [path, entry] of this.#entries) {
      if (entry.pins > 0) continue
      if (!entry.wasUsed || chances-- === 0) {
        this.#evictEntry(entry)
        return
      }
      entry.wasUsed = false
      this.#entries.delete(path)
      this.#entries.set(path, entry)
    }
  }

  #evictEntry(entry: Entry): void {
    this.#drop(entry)
    // Durability depends on the later fsync of the segment, not on close.
    this.#close(entry).catch(() => {})
  }

  async #close(entry: Entry): Promise<void> {
    this.#closingCount++
    try {
      await entry.lease?.file.close()
    } finally {
      this.#closingCount--
      this.#descriptors.release()
    }
  }

  #add(path: string): Entry {
    const entry = { path, lease: undefined, pins: 0, wasUsed: false, isEvicted: false }
    this.#entries.set(path, entry)
    const directory = dirname(path)
    this.#byDirectory.set(
      directory,
      (this.#byDirectory.get(directory) ?? new Set<string>()).add(path),
    )
    return entry
  }

  #drop(entry: Entry): void {
    if (entry.isEvicted) return
    entry.isEvicted = true
    this.#entries.delete(entry.path)
    const directory = dirname(entry.path)
    const siblings = this.#byDirectory.get(directory)
    siblings?.delete(entry.path)
    if (siblings?.size === 0) this.#byDirectory.delete(directory)
  }
}
