/**
 * `naru storage replace`: an operator gives up the cluster's object store for an empty one. Brokers
 * accept only the store whose id is in the metadata. This writes a new id into the empty store's
 * marker (see marker.ts), and then into the metadata.
 */
import { ObjectStoreError, randomId } from '@naru/base'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { markerKey, ownMarker, probeConditionalWrites, readMarker, writeMarker } from './marker.ts'
import type { ClusterPorts } from './ports.ts'

const { INVALID_REQUEST, KAFKA_STORAGE_ERROR } = kafkaErrors

export interface StoreReplacement {
  /** Must equal the URL that this broker is configured with, so that a typo is never adopted. */
  readonly url: string
  readonly validateOnly: boolean
}

type Ports = Pick<ClusterPorts, 'bucket' | 'metadata' | 'random' | 'logger'>

/** Binds the cluster to this broker's store. The other brokers accept it at their next check. */
export async function replaceStore(
  ports: Ports,
  request: StoreReplacement,
): Promise<KafkaError | undefined> {
  try {
    return (await validateStore(ports, request.url)) ?? (await bind(ports, request))
  } catch (error) {
    if (!(error instanceof ObjectStoreError)) throw error
    const kind = error.code === 'MISCONFIGURED' ? INVALID_REQUEST : KAFKA_STORAGE_ERROR
    return kind.withMessage(error.message)
  }
}

async function validateStore({ bucket, metadata }: Ports, url: string) {
  const { store } = bucket
  const { clusterId, remoteStoreId } = metadata.image
  if (url !== store.location && url !== `${store.location}/`)
    return INVALID_REQUEST.withMessage(
      `The store of this broker is ${store.location || 'not set'}, not ${url}. First set naru.remote.storage.url on every broker`,
    )
  const marker = await readMarker(store)
  if (marker !== undefined && marker.clusterId !== clusterId)
    return INVALID_REQUEST.withMessage(`${url} belongs to cluster ${marker.clusterId}`)
  if (marker !== undefined && marker.storeId === remoteStoreId)
    return INVALID_REQUEST.withMessage(`The cluster already uses ${url}`)
  // An earlier attempt may have left its marker.
  const object = (await store.list('')).objects.find(({ key }) => key !== markerKey)
  return object && INVALID_REQUEST.withMessage(`${url} must be empty, but has ${object.key}`)
}

async function bind(
  { bucket: { store }, metadata, random, logger }: Ports,
  { validateOnly }: StoreReplacement,
): Promise<KafkaError | undefined> {
  const { clusterId, remoteStoreId: previousStoreId = '' } = metadata.image
  const command = { type: 'replaceRemoteStore', previousStoreId } as const
  const storeId = randomId(random)
  const validated = await metadata.dryRun({ ...command, storeId })
  if (isError(validated)) return validated
  if (validateOnly) return undefined
  await writeMarker(store, ownMarker(metadata.image, storeId), undefined)
  const marker = await readMarker(store)
  if (marker?.clusterId !== clusterId)
    return KAFKA_STORAGE_ERROR.withMessage(`Cannot create ${store.location}/${markerKey}`)
  await probeConditionalWrites(store, marker)
  const result = await metadata.submit({ ...command, storeId: marker.storeId })
  if (isError(result)) return result
  logger.warn('remote-storage-replaced', { url: store.location, previousStoreId })
  return undefined
}
