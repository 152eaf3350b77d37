import { mapConcurrently } from '@naru/async'
import { manifestName, markDeleted, parseObjectName, type Root } from '@naru/remote-log'
import { RemoteLogError, withRemedy } from '../errors.ts'
import { listPartitions } from '../listing.ts'
import { PartitionObjects } from '../partition-objects.ts'
import type { Bucket } from '../ports.ts'

const maxConcurrentPartitions = 8

/**
 * Deletes the objects of a tiered topic or of a topic's backup. Each partition's manifest, which
 * lists its segments, is first marked as deleted and is removed last, so that a leader that still
 * runs cannot add to it. Objects with foreign names stay. Resolves with false if it deleted none.
 */
export async function purge(bucket: Bucket, id: string, root: Root): Promise<boolean> {
  const { store } = bucket
  const ownerEpoch = await bucket.ownerEpoch()
  const partitions = (await listPartitions(store, id, root)).map(
    (partition) => new PartitionObjects(store, id, partition, root),
  )
  const forAll = (task: (objects: PartitionObjects) => Promise<boolean>) =>
    mapConcurrently(partitions, maxConcurrentPartitions, task, { stopsOnFailure: true })
  const hasManifest = await forAll((objects) => fence(objects, ownerEpoch))
  const hadObjects = await forAll(deleteSegmentsAndPages)
  const fenced = new Set(partitions.filter((_, index) => hasManifest[index]))
  await forAll(async (objects) => {
    if (fenced.has(objects)) await store.delete([objects.keyOf(manifestName)])
    return true
  })
  return fenced.size > 0 || hadObjects.includes(true)
}

/** Resolves with false if there is no manifest. */
async function fence(objects: PartitionObjects, ownerEpoch: number): Promise<boolean> {
  const stored = await objects.readManifest().catch((error: unknown) => {
    throw withRemedy(error, 'Delete that object, so that the deletion can continue')
  })
  if (stored === undefined) return false
  const { manifest, version } = stored
  if (manifest.ownerEpoch > ownerEpoch) {
    const message = `Cannot delete ${objects.keyOf('')}: a restored cluster has taken it over`
    throw new RemoteLogError('FENCED', message)
  }
  if (!manifest.isDeleted) await objects.writeManifest(markDeleted(manifest), version)
  return true
}

async function deleteSegmentsAndPages(objects: PartitionObjects): Promise<boolean> {
  let hadObjects = false
  for await (const listing of objects.list()) {
    const keys = listing.filter(({ name }) => parseObjectName(name)).map(({ key }) => key)
    if (keys.length > 0) await objects.store.delete(keys)
    hadObjects ||= keys.length > 0
  }
  return hadObjects
}
