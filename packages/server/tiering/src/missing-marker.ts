/** Rule T1: what to do about a store without a marker, which an expiry rule may have deleted. */
import { max, type ObjectStore, ObjectStoreError } from '@naru/base'
import { isRestoring, type MetadataImage } from '@naru/metadata'
import type { StoredMetadata } from './backup/stored-metadata.ts'
import { encodeMarker, type Marker, markerKey, ownMarker } from './marker.ts'
import { listSharedObjects } from './shared/shared-objects.ts'

/**
 * Whether `backup` proves that its store is the one that `image` owns. A takeover by another
 * history raises the owner epoch. A replaced store and an outdated copy lack the latest stamp,
 * which is that of the backup or of a shared object.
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

/** The remedy for a store that has objects, but neither a marker nor a proof of its owner. */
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
  // A bound cluster accepts only its own store id. A new one adopts whichever it finds.
  const storeId = isBound ? own.storeId : clusterId
  const other = { storeId, clusterId, historyId: 0n, ownerEpoch: backup.ownerEpoch }
  const message = `${problem}. It has the backup of cluster ${clusterId}, with owner epoch ${backup.ownerEpoch}. To restore from it, put back a copy of that object, or ${create(other)}, and run naru cluster restore. Otherwise correct naru.remote.storage.url`
  return new ObjectStoreError('MISCONFIGURED', message)
}
