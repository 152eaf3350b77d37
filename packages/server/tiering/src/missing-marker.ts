/**
 * Decides what to do when the marker of an object store is missing.
 *
 * The marker has a random store id, the id of the owning cluster, and the owner epoch. It is rarely
 * rewritten, so a bucket's rule for expiring old objects can delete it. A broker must not simply
 * write a new marker: if the store has another owner by now, two clusters would overwrite each
 * other's records.
 *
 * The remaining evidence is the backup of the cluster metadata, which the owner keeps in the store.
 * If that backup proves that the store is this cluster's, the broker writes the marker again.
 * Otherwise it reports an error that shows the operator which marker to create.
 *
 * Invariant: a replacement marker never takes the store from the owner of its backup. It names the
 * same cluster as the backup, with at least the backup's owner epoch.
 *
 * Example: cluster A, with owner epoch 0, finds no marker. If the backup is of A with epoch 0, and
 * the store has A's latest upload, A rewrites the marker and continues. If the backup is of cluster
 * B with epoch 1, then B was restored from this store. A stops uploading, and its error suggests a
 * marker for B with epoch 1. See rule T1 in docs/internals/TIERED-STORAGE.md.
 */
import { max, type ObjectStore, ObjectStoreError } from '@naru/base'
import { isRestoring, type MetadataImage } from '@naru/metadata'
import type { StoredMetadata } from './backup/stored-metadata.ts'
import { encodeMarker, type Marker, markerKey, ownMarker } from './marker.ts'
import { listSharedObjects } from './shared/shared-objects.ts'

/**
 * Whether `backup` proves that `store` is the current store of the cluster with the metadata
 * `image`.
 *
 * The cluster id and the owner epoch must match, but they would also match in an old copy of the
 * bucket. Stamps tell the two apart. Before the cluster uploads a backup or a shared object, it
 * records a new stamp in its metadata, and labels the upload with it. An old copy lacks the upload
 * with the latest stamp.
 */
export async function provesOwnership(
  store: ObjectStore,
  image: MetadataImage,
  backup: StoredMetadata | undefined,
): Promise<boolean> {
  if (backup?.backup.clusterId !== image.clusterId || isRestoring(image)) return false
  if (backup.ownerEpoch !== (image.restore?.ownerEpoch ?? 0) || backup.stamp <= 0n) return false
  const stamps = (await listSharedObjects(store)).map(({ stamp }) => stamp)
  return stamps.reduce((a, b) => max(a, b), backup.stamp) === image.backupStamp
}

/**
 * The error for a store that has objects but no marker, and is not proven to be this cluster's. The
 * message includes the content of the marker that the operator can create.
 */
export function missingMarkerError(
  { location }: ObjectStore,
  image: MetadataImage,
  backup: StoredMetadata | undefined,
): ObjectStoreError {
  const own = ownMarker(image, image.remoteStoreId ?? '')
  const isBound = image.remoteStoreId !== undefined
  const hasOtherOwner =
    backup !== undefined &&
    (backup.backup.clusterId !== own.clusterId || backup.ownerEpoch > own.ownerEpoch)
  const create = (marker: Marker) =>
    `create it with the content ${String(encodeMarker(marker)).trim()}`
  const problem = `The store at ${location} has lost its object '${markerKey}', perhaps to an expiry rule`
  if (!hasOtherOwner) {
    const message = `${problem}. If it is this cluster's current store, and no other cluster was restored from it, put back a copy of that object, or ${create(own)}. Otherwise correct naru.remote.storage.url`
    return new ObjectStoreError('MISCONFIGURED', message)
  }
  const { clusterId } = backup.backup
  // The original store id was lost with the marker. A cluster whose metadata has a store id (it is
  // "bound" to that store) rejects any other id, so the suggestion must use that one. A new cluster
  // adopts the id that it finds, so any value will do, and the cluster id is at hand.
  const storeId = isBound ? own.storeId : clusterId
  const other = { storeId, clusterId, historyId: 0n, ownerEpoch: backup.ownerEpoch }
  const message = `${problem}. It has the backup of cluster ${clusterId}, with owner epoch ${backup.ownerEpoch}. To restore from it, put back a copy of that object, or ${create(other)}, and run naru cluster restore. Otherwise correct naru.remote.storage.url`
  return new ObjectStoreError('MISCONFIGURED', message)
}
