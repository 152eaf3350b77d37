/**
 * The object that holds the backup of the cluster's metadata.
 *
 * A cluster that starts on old copies of its disks must not overwrite a newer backup. Before each
 * write, a broker therefore *announces* a new stamp in the metadata log, and then stores it with
 * the backup. A backup whose stamp the log lacks is ahead of the cluster.
 */
import { DecodeError, max, type ObjectStore } from '@naru/base'
import { type MetadataBackup, metadataBackup } from '@naru/metadata'
import { boolean, int32, int64, struct, tagged } from '@naru/protocol'
import { type SealedCodec, sealedCodec } from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import type { ClusterPorts } from '../ports.ts'

export const metadataKey = 'backups/metadata'
const announceTimeoutMs = 2_000

export interface StoredMetadata {
  readonly ownerEpoch: number
  /** The owner epoch of the cluster that `backup` describes. A takeover does not change it. */
  readonly authorEpoch: number
  /** The last entry of the writer's metadata log. Orders the writes of one cluster. */
  readonly index: bigint
  /**
   * What the writer announced in the metadata log before the write, or -1. It is negated if no
   * controller confirmed it, in which case the log may have it or not.
   */
  readonly stamp: bigint
  /** Set by a takeover that has kept the metadata on the disks instead of restoring the backup. */
  readonly isFromDisks: boolean
  readonly timestampMs: bigint
  readonly backup: MetadataBackup
}

export const storedMetadataCodec = sealedCodec<StoredMetadata>(
  struct({
    ownerEpoch: int32,
    index: int64,
    timestampMs: int64,
    backup: metadataBackup,
    authorEpoch: tagged(0, 0, int32, 0),
    stamp: tagged(1, 0, int64, -1n),
    isFromDisks: tagged(2, 0, boolean, false),
  }),
)

/** Encodes a backup in order to compare it. */
export const contentCodec = sealedCodec(metadataBackup)

/** Resolves with undefined if there is none. */
export function readMetadataBackup(store: ObjectStore) {
  return readSealed(store, metadataKey, storedMetadataCodec)
}

/**
 * Whether the metadata log lacks the state in `stored`. The index is only a fallback, because a
 * restored log soon reaches any index again, but never regains the stamps of later backups.
 */
export function isAhead(
  { ownerEpoch, stamp, index }: StoredMetadata,
  { image, lastIndex }: Pick<ClusterPorts['metadata'], 'image' | 'lastIndex'>,
): boolean {
  // The backup of an earlier owner reappears if the store is rolled back. The takeover has already
  // compared the cluster with that owner's state.
  if (ownerEpoch < (image.restore?.ownerEpoch ?? 0)) return false
  return stamp >= 0n && image.backupStamp >= 0n ? stamp > image.backupStamp : index > lastIndex
}

/**
 * Resolves with a new stamp, negated if no controller has recorded it. It is based on the
 * time, so that it also exceeds those in the disk copies of a history that a restore abandoned.
 */
export async function announceStamp({
  metadata,
  clock,
}: Pick<ClusterPorts, 'metadata' | 'clock'>): Promise<bigint> {
  const { remoteStoreId: storeId, backupStamp: previous } = metadata.image
  if (storeId === undefined) return -1n
  const stamp = max(previous + 1n, BigInt(Math.floor(clock.now())))
  await metadata.submit({ type: 'bindRemoteStore', storeId, backupStamp: stamp }, announceTimeoutMs)
  return metadata.image.backupStamp >= stamp ? stamp : -stamp
}

/** Resolves with undefined if there is no such object. */
export async function readSealed<T>(
  store: ObjectStore,
  key: string,
  codec: SealedCodec<T>,
): Promise<(T & { readonly version: string }) | undefined> {
  const stored = await store.get(key)
  try {
    return stored && { ...codec.decode(stored.bytes), version: stored.version }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    const message = `Object ${store.location}/${key} is corrupt. ${error.message}`
    throw new RemoteLogError('CORRUPT', message)
  }
}
