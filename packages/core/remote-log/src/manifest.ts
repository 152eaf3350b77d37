/**
 * The manifest of a remote log is its source of truth: an object holds records only while the
 * manifest lists it. Each change replaces the whole manifest, by a conditional write. The backup of
 * a compacted topic has the same format.
 *
 * This package cites the T and S rules of docs/internals/TIERED-STORAGE.md, and the B rules of
 * docs/internals/CLUSTER-RESTORE.md.
 */
import { firstIndexWhere, max } from '@naru/base'
import { array, boolean, int32, int64, string, struct, tagged } from '@naru/protocol'
import { sealedCodec } from './sealed-codec.ts'

/**
 * An immutable object and the offsets that it contributes. A segment holds record batches, possibly
 * more than `[baseOffset, endOffset)`. A page holds the extents of older segments.
 */
export interface Extent {
  /** The last component of the object's key. */
  readonly name: string
  readonly baseOffset: bigint
  readonly endOffset: bigint
  /** The size of the record batches. In a segment, the index follows them. */
  readonly sizeBytes: bigint
  /** The size of a segment's index, or 0 for a page. */
  readonly indexBytes: number
  /** The largest record timestamp, or -1. */
  readonly maxTimestamp: bigint
  /** The time from which retention counts: `maxTimestamp`, or else the time of the upload. */
  readonly retainedFromMs: bigint
  /**
   * When the last of the records was first uploaded, from which the built-in retention counts too.
   * -1 if a broker that does not know this field has written the list of extents.
   */
  readonly uploadedMs: bigint
}

export interface EpochStart {
  readonly epoch: number
  readonly startOffset: bigint
}

/** An object that a remote log needs, and that is missing or else corrupt. */
export interface Loss {
  readonly name: string
  readonly isMissing: boolean
}

/** Orders the writers of a manifest: by history first, then by leader. */
export interface WriterEpoch {
  /** Rises whenever a new history takes the bucket over. */
  readonly ownerEpoch: number
  readonly leaderEpoch: number
}

export interface Manifest extends WriterEpoch {
  /** Increases with every write, so that no two versions have the same content. */
  readonly sequence: bigint
  /** Set before the objects of a deleted remote log are removed. Fences every leader. */
  readonly isDeleted: boolean
  /** The partition's log start offset. */
  readonly startOffset: bigint
  /** Every record from `startOffset` up to here is in the bucket. */
  readonly endOffset: bigint
  /** The log end offset when tiering began. Plain retention deleted nothing from here on. */
  readonly initialEndOffset: bigint
  /** The leader epochs of the records, ascending in both fields (KIP-101). */
  readonly epochs: readonly EpochStart[]
  /** Contiguous. The first contains `startOffset`, and the last ends at `endOffset`. */
  readonly extents: readonly Extent[]
  /**
   * The objects that a leader has found missing or corrupt. The next leader needs this list,
   * because a corrupt object looks intact in a listing of the store.
   */
  readonly losses: readonly Loss[]
  /** The `fingerprintOf` the leader's batch that ends at `endOffset`, or `noFingerprint`. */
  readonly lastFingerprint: bigint
  /**
   * Whether a leader has found that its log lacks records of this manifest. The finding is stored
   * because later appends and compaction could hide the difference from the next leader.
   */
  readonly hasDiverged: boolean
  /** The end offset before a restore has cut off lost segments. 0 from the next append on. */
  readonly lostEndOffset: bigint
  /**
   * Whether an operator has chosen the brokers' disks over this backup in a restore. The backup
   * stays until its leader has rewritten it.
   */
  readonly isReplaceable: boolean
  /** Batches that leaders of lower epochs have uploaded in shared objects are ignored (S3). */
  readonly minRunEpoch: number
}

export const noFingerprint = -1n

const extents = array(
  struct({
    name: string,
    baseOffset: int64,
    endOffset: int64,
    sizeBytes: int64,
    indexBytes: int32,
    maxTimestamp: int64,
    retainedFromMs: int64,
    uploadedMs: tagged(0, 0, int64, -1n),
  }),
)

export const manifestCodec = sealedCodec<Manifest>(
  struct({
    sequence: int64,
    ownerEpoch: int32,
    leaderEpoch: int32,
    isDeleted: boolean,
    startOffset: int64,
    endOffset: int64,
    initialEndOffset: int64,
    epochs: array(struct({ epoch: int32, startOffset: int64 })),
    extents,
    losses: tagged(0, 0, array(struct({ name: string, isMissing: boolean })), []),
    lastFingerprint: tagged(1, 0, int64, noFingerprint),
    hasDiverged: tagged(2, 0, boolean, false),
    lostEndOffset: tagged(3, 0, int64, 0n),
    isReplaceable: tagged(4, 0, boolean, false),
    minRunEpoch: tagged(5, 0, int32, 0),
  }),
)

/** The content of a page. `name` lets a reader detect an object stored under the wrong key. */
export interface Page {
  readonly name: string
  readonly extents: readonly Extent[]
}

export const pageCodec = sealedCodec<Page>(struct({ name: string, extents }))

export function isPage({ indexBytes }: Extent): boolean {
  return indexBytes === 0
}

/** The extent that contains `offset`, if any. */
export function extentOf(list: readonly Extent[], offset: bigint): Extent | undefined {
  const extent = list[firstIndexWhere(list.length, (i) => (list[i] as Extent).endOffset > offset)]
  return extent !== undefined && extent.baseOffset <= offset ? extent : undefined
}

export type ExtentTimes = Pick<Extent, 'maxTimestamp' | 'retainedFromMs' | 'uploadedMs'>

/** The times of an extent that is uploaded at `nowMs`. */
export function timesOfUpload(maxTimestamp: bigint, nowMs: number): ExtentTimes {
  const uploadedMs = BigInt(Math.floor(nowMs))
  return { maxTimestamp, retainedFromMs: maxTimestamp < 0n ? uploadedMs : maxTimestamp, uploadedMs }
}

/** The times of an extent that has the records of `list`. A rewrite does not renew them. */
export function latestTimes(list: readonly Extent[]): ExtentTimes {
  const latest = (time: keyof ExtentTimes) => list.map((it) => it[time]).reduce((a, b) => max(a, b))
  return {
    maxTimestamp: latest('maxTimestamp'),
    retainedFromMs: latest('retainedFromMs'),
    uploadedMs: latest('uploadedMs'),
  }
}

/** The size of the record batches in `list`. */
export function sizeOf(list: readonly Extent[]): bigint {
  return list.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0n)
}
