import { type Binary, int64, readInt64 } from './binary.ts'
import { CacheItem } from './state-cache.ts'

/** The cached value of one key of a `StateStore`. */
export class Entry extends CacheItem {
  /** Null if the key is absent. */
  data: Binary | null
  timestamp: number
  /** The deserialized `data`, if it is safe to share. */
  value: unknown
  needsLogging = false

  constructor(id: Binary, stored: Binary | null) {
    super(id)
    this.data = stored === null ? null : stored.slice(8)
    this.timestamp = stored === null ? -1 : readInt64(stored, 0)
  }

  /** Includes an allowance for `value`. */
  get sizeBytes(): number {
    return 2 * (this.data?.length ?? 0)
  }

  encode(): Binary | null {
    return this.data === null ? null : int64(this.timestamp) + this.data
  }
}
