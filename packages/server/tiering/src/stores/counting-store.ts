import {
  type ByteRange,
  type Clock,
  type ObjectListing,
  type ObjectStore,
  ObjectStoreError,
  type StoredObject,
} from '@naru/base'

const dayMs = 86_400_000
const monthMs = 30 * dayMs

/** The kinds by which a store bills. One DELETE removes up to 1,000 objects. */
const kinds = ['GET', 'PUT', 'LIST', 'DELETE'] as const

type Kind = (typeof kinds)[number]

/** The requests of one kind since the broker started. */
export interface RequestCount {
  readonly kind: string
  readonly count: number
  /** A missing object and an unmet condition are results, not failures. */
  readonly failures: number
  /** The content of the objects that were read or written. */
  readonly bytes: number
  /** The count of 30 days, at the rate of the last one or two days, or of the time so far. */
  readonly perMonth: number
}

interface Period {
  readonly startMs: number
  readonly counts: Record<Kind, number>
}

const zeros = (): Record<Kind, number> => ({ GET: 0, PUT: 0, LIST: 0, DELETE: 0 })

/** Counts the calls of a store, which do not include its own retries. */
export class CountingStore implements ObjectStore {
  readonly location: string
  readonly #store: ObjectStore
  readonly #clock: Clock
  readonly #counts = zeros()
  readonly #failures = zeros()
  readonly #bytes = zeros()
  /** The counts at the start of the current day and of the one before it. */
  #current: Period
  #previous: Period

  constructor(store: ObjectStore, clock: Clock) {
    this.location = store.location
    this.#store = store
    this.#clock = clock
    this.#current = { startMs: clock.monotonic(), counts: zeros() }
    this.#previous = this.#current
  }

  get requests(): RequestCount[] {
    const { startMs, counts } = this.#previous
    const months = Math.max(1, this.#clock.monotonic() - startMs) / monthMs
    return kinds.map((kind) => ({
      kind,
      count: this.#counts[kind],
      failures: this.#failures[kind],
      bytes: this.#bytes[kind],
      perMonth: Math.round((this.#counts[kind] - counts[kind]) / months),
    }))
  }

  get(key: string): Promise<StoredObject | undefined> {
    return this.#count('GET', this.#store.get(key), (stored) => stored?.bytes.length ?? 0)
  }

  getRange(key: string, range: ByteRange): Promise<Buffer | undefined> {
    return this.#count('GET', this.#store.getRange(key, range), (bytes) => bytes?.length ?? 0)
  }

  put(key: string, parts: readonly Buffer[]): Promise<void> {
    // The store may empty the parts.
    const sizeBytes = parts.reduce((sum, part) => sum + part.length, 0)
    return this.#count('PUT', this.#store.put(key, parts), () => sizeBytes)
  }

  replace(key: string, bytes: Buffer, version: string | undefined): Promise<string> {
    return this.#count('PUT', this.#store.replace(key, bytes, version), () => bytes.length)
  }

  list(prefix: string, startAfter?: string): Promise<ObjectListing> {
    return this.#count('LIST', this.#store.list(prefix, startAfter))
  }

  delete(keys: readonly string[]): Promise<void> {
    const deletion = this.#store.delete(keys)
    return keys.length === 0 ? deletion : this.#count('DELETE', deletion)
  }

  #count<T>(kind: Kind, request: Promise<T>, sizeOf = (_: T) => 0): Promise<T> {
    const nowMs = this.#clock.monotonic()
    if (nowMs >= this.#current.startMs + dayMs) {
      this.#previous = this.#current
      this.#current = { startMs: nowMs, counts: { ...this.#counts } }
    }
    this.#counts[kind]++
    request.then(
      (result) => {
        this.#bytes[kind] += sizeOf(result)
      },
      (error: unknown) => {
        const isConflict = error instanceof ObjectStoreError && error.code === 'CONFLICT'
        if (!isConflict) this.#failures[kind]++
      },
    )
    return request
  }
}
