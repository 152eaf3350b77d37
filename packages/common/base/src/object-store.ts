/**
 * A bucket with S3's guarantees: each operation on a key is atomic and linearizable, and a listing
 * has every object that was written before it began and not deleted. Keys are relative paths,
 * and no key is a directory of another.
 *
 * Every call settles within the store's timeout, and rejects only with an {@link ObjectStoreError}.
 * A write or deletion that was rejected may still take effect, at any later time.
 */
export interface ObjectStore {
  /** The URL of the store, without credentials. */
  readonly location: string
  /** Resolves with undefined if there is no such object. */
  get(key: string): Promise<StoredObject | undefined>
  /** Like `get`, for part of an object. Returns fewer bytes if the object ends within the range. */
  getRange(key: string, range: ByteRange): Promise<Buffer | undefined>
  /**
   * Writes the concatenation of `parts`. The store may take over their `ArrayBuffer`s, which
   * empties every view of those, including views that are not among the parts.
   */
  put(key: string, parts: readonly Buffer[]): Promise<void>
  /**
   * Writes an object if it still has `version`, or is absent if that is undefined. Resolves with
   * the new version. Rejects with CONFLICT otherwise, which may follow a retry of this very write.
   */
  replace(key: string, bytes: Buffer, version: string | undefined): Promise<string>
  /**
   * Lists the keys that start with `prefix`, in ascending order, after `startAfter`. The prefix is
   * empty or ends with a slash: SeaweedFS skips keys when it resumes the listing of any other.
   */
  list(prefix: string, startAfter?: string): Promise<ObjectListing>
  /** Deletes at most {@link maxKeysPerRequest} objects. Ignores those that do not exist. */
  delete(keys: readonly string[]): Promise<void>
  /** Whether deleted and replaced objects may remain as versions. Absent if they never do. */
  keepsVersions?(): Promise<boolean>
}

/** The most keys in a listing or a deletion. */
export const maxKeysPerRequest = 1_000

/** The most that `get` reads into memory. Far above any object that a broker writes. */
export const maxObjectBytes = 512 << 20

export interface StoredObject {
  readonly bytes: Buffer
  /** Differs for different content, like an ETag. With SSE-KMS, it differs after any write. */
  readonly version: string
}

export interface ByteRange {
  readonly position: number
  /** At least 1. */
  readonly length: number
}

export interface ListedObject {
  readonly key: string
  readonly sizeBytes: number
}

export interface ObjectListing {
  readonly objects: readonly ListedObject[]
  /** Whether more keys follow. A truncated listing is never empty. */
  readonly isTruncated: boolean
}

/**
 * `UNAVAILABLE`: an outage or a timeout. `CONFLICT`: the condition of a write did not hold.
 * `MISCONFIGURED`: an operator must act, for example on wrong credentials or a missing bucket.
 */
export type ObjectStoreErrorCode = 'UNAVAILABLE' | 'CONFLICT' | 'MISCONFIGURED'

export class ObjectStoreError extends Error {
  override readonly name = 'ObjectStoreError'
  readonly code: ObjectStoreErrorCode

  constructor(code: ObjectStoreErrorCode, message: string, cause?: unknown) {
    super(message, { cause })
    this.code = code
  }
}
