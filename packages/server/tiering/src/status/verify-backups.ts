/** Checks the objects under `backups/` that a restore needs. Never writes or deletes. */
import type { ObjectStore } from '@naru/base'
import { manifestName, parseObjectName } from '@naru/remote-log'
import { metadataKey, readSealed, storedMetadataCodec } from '../backup/stored-metadata.ts'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { emptyVerification, type Verification } from './verification.ts'

/** Rejects with ObjectStoreError. */
export async function verifyMetadataBackup(store: ObjectStore): Promise<Verification> {
  const lost = (kind: 'missing' | 'corrupt', reason: string) => {
    return { ...emptyVerification(), [kind]: 1, findings: [{ kind, key: metadataKey, reason }] }
  }
  try {
    if (await readSealed(store, metadataKey, storedMetadataCodec)) return emptyVerification()
    return lost('missing', `Object ${store.location}/${metadataKey} is missing`)
  } catch (error) {
    if (!(error instanceof RemoteLogError)) throw error
    return lost('corrupt', error.message)
  }
}

/** Whether the partition has a manifest or a segment. An empty partition has no backup. */
export async function hasObjects(objects: PartitionObjects): Promise<boolean> {
  for await (const listing of objects.list())
    if (listing.some(({ name }) => name === manifestName || parseObjectName(name))) return true
  return false
}
