/** The keys from `gte` up to, but excluding, `lt`. */
export interface KeyRange {
  readonly gte: string
  readonly lt: string
  readonly reverse?: boolean
}

export type StoreEntry = readonly [key: string, value: Buffer]
/** An undefined value deletes the key. */
export type StoreChange = readonly [key: string, value: Buffer | undefined]

/** Throws unless `actual` is the value that a write expects. */
export function checkExpected([key, expected]: StoreChange, actual: Buffer | undefined): void {
  const isSame = expected === undefined ? actual === undefined : actual?.equals(expected)
  if (!isSame) throw new Error(`The value of ${key} in the coordinator store has changed`)
}

/**
 * The ordered key-value store that holds the coordinator checkpoints of a broker. After an
 * operation has failed, the store may be empty.
 */
export interface StateStore extends AsyncDisposable {
  /** Reads all values from one version of the store. */
  getMany(keys: readonly string[]): Promise<(Buffer | undefined)[]>
  /** Yields pages of entries in key order, from the version at the start of the iteration. */
  scan(range: KeyRange): AsyncIterable<readonly StoreEntry[]>
  /**
   * Applies all changes or none, in order, and resolves once they are durable. Rejects unless the
   * key of `expected` has that value. Writes must not overlap.
   */
  write(changes: readonly StoreChange[], expected?: StoreChange): Promise<void>
}
