/** Checks the objects under `backups/` that a restore needs. Never writes or deletes. */
import { ObjectStoreError } from '@naru/base'
import { isRestoring } from '@naru/metadata'
import { manifestName, parseObjectName } from '@naru/remote-log'
import { isAhead, metadataKey, readMetadataBackup } from '../backup/stored-metadata.ts'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { emptyVerification, type Verification } from './verification.ts'

/** Rejects with ObjectStoreError. */
export async function verifyMetadataBackup(
  { store }: Pick<ClusterPorts['bucket'], 'store'>,
  metadata: Pick<ClusterPorts['metadata'], 'image' | 'lastIndex' | 'isCurrent'>,
): Promise<Verification> {
  const lost = (kind: 'missing' | 'corrupt', reason: string) => {
    return { ...emptyVerification(), [kind]: 1, findings: [{ kind, key: metadataKey, reason }] }
  }
  try {
    const stored = await readMetadataBackup(store)
    if (stored === undefined)
      return lost('missing', `Object ${store.location}/${metadataKey} is missing`)
    // This broker may merely lag behind the writer.
    if (isAhead(stored, metadata) && !(await metadata.isCurrent()))
      throw new ObjectStoreError('UNAVAILABLE', `Cannot verify ${metadataKey} without a controller`)
    if (isRestoring(metadata.image) || !isAhead(stored, metadata)) return emptyVerification()
    return lost('corrupt', 'The backup of the metadata has changes that this cluster has lost')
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
