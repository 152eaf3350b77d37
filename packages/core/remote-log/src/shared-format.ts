/**
 * The format of a shared object. Shared objects keep records safe for a restore until their
 * partitions upload segments of their own (see `shared-runs.ts`).
 *
 * The index comes first, and its size is part of the object's key, so one ranged request shows what
 * the object holds.
 *
 * Rule S5 is in docs/internals/TIERED-STORAGE.md.
 */
import { assert, crc32c, type Random } from '@naru/base'
import { array, boolean, int32, int64, string, struct } from '@naru/protocol'
import type { TransactionRange } from '@naru/records'
import type { EpochStart } from './manifest.ts'
import { backupsRoot, logsRoot, partitionPrefix } from './object-names.ts'
import { sealedCodec } from './sealed-codec.ts'

export const sharedRoot = 'shared/'

const sharedKey =
  /^shared\/(\d{15})-(\d{1,10})-(\d{1,10})-(\d{1,18})-[0-9a-f]{16}-([1-9]\d{0,7})\.runs$/
/** An id becomes part of a key, which must not leave the store's prefix. */
const validId = /^[\w-][\w.-]*$/

/** What the key of a shared object says. */
export interface SharedObject {
  readonly key: string
  /** By the clock of its broker. */
  readonly uploadedMs: number
  /** After this long, each of its partitions should have a segment with the same records. */
  readonly lifetimeMs: number
  readonly ownerEpoch: number
  /**
   * A rising number that the broker commits to the cluster metadata before the upload. A cluster
   * whose metadata lacks the stamp of an object has gone back in time (rule S5).
   */
  readonly stamp: bigint
  readonly indexBytes: number
}

/** Identifies a manifest. */
export interface RemotePartition {
  /** The id of a remote log, or of the topic of a backup. */
  readonly id: string
  readonly partition: number
  readonly isBackup: boolean
}

/** The prefix of the manifest and the segments. */
export function prefixOf({ id, partition, isBackup }: RemotePartition): string {
  return partitionPrefix(id, partition, isBackup ? backupsRoot : logsRoot)
}

/** Committed batches of one partition, and all that a segment's index needs to know of them. */
export interface Run extends RemotePartition {
  /** The epoch of the leader that uploaded the run. */
  readonly leaderEpoch: number
  /** The leader epoch of the record before `baseOffset`, or -1. */
  readonly previousEpoch: number
  readonly baseOffset: bigint
  readonly endOffset: bigint
  readonly sizeBytes: number
  /** The largest record timestamp, or -1. */
  readonly maxTimestamp: bigint
  readonly epochs: readonly EpochStart[]
  readonly lastFingerprint: bigint
  /** Every aborted transaction that overlaps the run, in marker order. */
  readonly aborted: readonly TransactionRange[]
}

export interface StoredRun extends Run {
  /** Relative to the end of the index. */
  readonly position: number
  readonly checksum: number
}

export interface SharedIndex {
  /** This field and `stamp` repeat the key, to detect an object stored under the wrong one. */
  readonly ownerEpoch: number
  readonly stamp: bigint
  readonly runs: readonly StoredRun[]
}

export const sharedIndexCodec = sealedCodec<SharedIndex>(
  struct({
    ownerEpoch: int32,
    stamp: int64,
    runs: array(
      struct({
        id: string,
        partition: int32,
        isBackup: boolean,
        leaderEpoch: int32,
        previousEpoch: int32,
        baseOffset: int64,
        endOffset: int64,
        sizeBytes: int32,
        maxTimestamp: int64,
        epochs: array(struct({ epoch: int32, startOffset: int64 })),
        lastFingerprint: int64,
        aborted: array(struct({ producerId: int64, firstOffset: int64, lastOffset: int64 })),
        position: int32,
        checksum: int32,
      }),
    ),
  }),
)

export interface LoadedRun {
  readonly run: Run
  readonly batches: Buffer
}

/** Returns the object and its content. */
export function buildSharedObject(
  header: Omit<SharedObject, 'key' | 'indexBytes'>,
  loaded: readonly LoadedRun[],
  random: Pick<Random, 'bytes'>,
): { object: SharedObject; bytes: Buffer } {
  const { uploadedMs, lifetimeMs, ownerEpoch, stamp } = header
  let end = 0
  const runs = loaded.map(({ run, batches }) => {
    const position = end
    end += batches.length
    return { ...run, position, checksum: crc32c(batches) | 0 }
  })
  const index = sharedIndexCodec.encode({ ownerEpoch, stamp, runs })
  const unique = random.bytes(8).toString('hex')
  const time = String(uploadedMs).padStart(15, '0')
  const key = `${sharedRoot}${time}-${lifetimeMs}-${ownerEpoch}-${stamp}-${unique}-${index.length}.runs`
  // A restore would take the object for a foreign one, and ignore its records.
  assert(sharedKey.test(key), `The key of a shared object is malformed: ${key}`)
  const bytes = Buffer.concat([index, ...loaded.map(({ batches }) => batches)])
  return { object: { ...header, key, indexBytes: index.length }, bytes }
}

/** Undefined unless `key` is that of a shared object. */
export function parseSharedKey(key: string): SharedObject | undefined {
  const [, uploadedMs, lifetimeMs, ownerEpoch, stamp, indexBytes] = sharedKey.exec(key) ?? []
  if (stamp === undefined) return undefined
  return {
    key,
    uploadedMs: Number(uploadedMs),
    lifetimeMs: Number(lifetimeMs),
    ownerEpoch: Number(ownerEpoch),
    stamp: BigInt(stamp),
    indexBytes: Number(indexBytes),
  }
}

export function isRunIntact({ sizeBytes, checksum }: StoredRun, batches: Buffer): boolean {
  return batches.length === sizeBytes && (crc32c(batches) | 0) === checksum
}

/** Describes why `index` is not a valid index of `object`. Undefined if it is valid. */
export function findIndexFault(object: SharedObject, index: SharedIndex): string | undefined {
  if (index.stamp !== object.stamp || index.ownerEpoch !== object.ownerEpoch)
    return `It holds the object with stamp ${index.stamp} of owner epoch ${index.ownerEpoch}`
  const invalid = index.runs.findIndex((run) => !isValid(run))
  return invalid < 0 ? undefined : `Its run ${invalid} is inconsistent`
}

function isValid(run: StoredRun): boolean {
  const offsets = [...run.epochs.map(({ startOffset }) => startOffset), run.endOffset]
  return (
    validId.test(run.id) &&
    Math.min(run.partition, run.position, run.sizeBytes - 1, run.epochs.length - 1) >= 0 &&
    run.epochs.every(({ epoch }, index) => epoch > (run.epochs[index - 1]?.epoch ?? -Infinity)) &&
    offsets[0] === run.baseOffset &&
    offsets.every((offset, index) => offset > (offsets[index - 1] ?? -1n))
  )
}
