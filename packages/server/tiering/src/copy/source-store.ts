/** A store that an operator's command only reads. A cluster may be writing to it meanwhile. */
import { AssertionError, type Clock, type ObjectStore, ObjectStoreError } from '@naru/base'
import type { BackupTopic, MetadataBackup } from '@naru/metadata'
import { backupsRoot, logsRoot, type Root } from '@naru/remote-log'
import { metadataKey, readMetadataBackup, type StoredMetadata } from '../backup/stored-metadata.ts'
import { missingError } from '../errors.ts'
import { type Marker, markerKey, readMarker } from '../marker.ts'
import { retryingStore } from '../restore/retrying-store.ts'

/** The owner of a store, and its backup of the metadata. */
export interface SourceState extends StoredMetadata {
  readonly marker: Marker
}

/** Repeats the requests that find `store` unavailable. */
export function withRetries(store: ObjectStore, clock: Clock): ObjectStore {
  return retryingStore({ bucket: { store }, clock, signal: new AbortController().signal })
}

/**
 * Makes every write a failed assertion. The cluster that owns the store could take a foreign write
 * as proof that it has been replaced, and would stop serving records.
 */
export function readOnly(store: ObjectStore, clock: Clock): ObjectStore {
  const refuse = () => Promise.reject(new AssertionError(`${store.location} must only be read`))
  return { ...withRetries(store, clock), put: refuse, replace: refuse, delete: refuse }
}

export async function readSourceState(source: ObjectStore): Promise<SourceState> {
  const marker = await readMarker(source)
  if (marker === undefined)
    throw rejection(
      `${source.location} is not the store of a cluster: it has no object '${markerKey}'. If that was deleted, the cluster writes it again; without the cluster, naru cluster restore gives its content`,
    )
  const stored = await readMetadataBackup(source)
  if (stored === undefined) throw missingError(source, metadataKey)
  return { ...stored, marker }
}

export function requireTopic(
  { location }: ObjectStore,
  { topics }: MetadataBackup,
  name: string,
): BackupTopic {
  const topic = topics.find((it) => it.name === name)
  if (topic === undefined) throw rejection(`The store at ${location} has no topic ${name}`)
  return topic
}

/** Where the objects of `topic` are, if it has any. */
export function placeOf({ remoteLogId, topicId }: BackupTopic): { id: string; root: Root } {
  return remoteLogId === null
    ? { id: topicId, root: backupsRoot }
    : { id: remoteLogId, root: logsRoot }
}

/** An error for a request that the operator must correct. */
export function rejection(message: string): ObjectStoreError {
  return new ObjectStoreError('MISCONFIGURED', message)
}
