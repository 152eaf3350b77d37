/** Checks the objects under `backups/` that a restore needs. Never writes or deletes. */
import { ObjectStoreError } from '@naru/base'
import { isRestoring } from '@naru/metadata'
import { manifestName, parseObjectName } from '@naru/remote-log'
import { type LineagePorts, validateNothingLost } from '../backup/metadata-lineage.ts'
import { metadataKey, readSealed, storedMetadataCodec } from '../backup/stored-metadata.ts'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { emptyVerification, type Verification } from './verification.ts'

/** Rejects with ObjectStoreError. */
export async function verifyMetadataBackup(ports: LineagePorts): Promise<Verification> {
  const { store } = ports.bucket
  const lost = (kind: 'missing' | 'corrupt', reason: string) => {
    return { ...emptyVerification(), [kind]: 1, findings: [{ kind, key: metadataKey, reason }] }
  }
  try {
    const stored = await readSealed(store, metadataKey, storedMetadataCodec)
    if (stored === undefined)
      return lost('missing', `Object ${store.location}/${metadataKey} is missing`)
    if (!isRestoring(ports.metadata.image)) await validateNothingLost(ports, stored)
    return emptyVerification()
  } catch (error) {
    if (!(error instanceof RemoteLogError)) throw error
    if (error.code !== 'FENCED') return lost('corrupt', error.message)
    throw new ObjectStoreError('UNAVAILABLE', `Cannot verify ${metadataKey} without a controller`)
  }
}

/** Whether the partition has a manifest or a segment. An empty partition has no backup. */
export async function hasObjects(objects: PartitionObjects): Promise<boolean> {
  for await (const listing of objects.list())
    if (listing.some(({ name }) => name === manifestName || parseObjectName(name))) return true
  return false
}
