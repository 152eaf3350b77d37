/**
 * The marker, which names the owner of a store. It is JSON, for operators to read.
 *
 * The owner is one history of a cluster. A new history takes the store over by writing the marker
 * with a higher owner epoch. The previous owner, which may still be running, stops writing when it
 * finds that epoch. See rule T1 in docs/internals/TIERED-STORAGE.md.
 */
import { type ObjectStore, ObjectStoreError } from '@naru/base'
import { historyIdOf, isRestoring, type MetadataImage } from '@naru/metadata'

export const markerKey = 'cluster'

/** Format 1 names a history. Format 0 is that of a cluster's first history. */
const formats = [0, 1]
/** Well-formed as an ETag, but the version of no object. */
const staleVersion = `"${'0'.repeat(32)}"`
const maxAttempts = 5
/** The next owner epoch must fit an int32. */
const maxOwnerEpoch = 2 ** 31 - 2

export interface Marker {
  /** Random, and kept by a restore. Tells this store from any other of the same cluster. */
  readonly storeId: string
  readonly clusterId: string
  /** 0 for the first history of the cluster. */
  readonly historyId: bigint
  /** 0 for the history that created the store. Each later owner raises it. */
  readonly ownerEpoch: number
}

export interface StoredMarker extends Marker {
  readonly version: string
}

/** The marker that names the history of `image`. */
export function ownMarker(image: MetadataImage, storeId: string): Marker {
  const { clusterId, restore } = image
  return { storeId, clusterId, historyId: historyIdOf(image), ownerEpoch: restore?.ownerEpoch ?? 0 }
}

export function isOwnMarker(marker: Marker, image: MetadataImage): boolean {
  const own = ownMarker(image, marker.storeId)
  if (marker.clusterId !== own.clusterId || marker.historyId !== own.historyId) return false
  // Versions without histories did not always store the owner epoch in the metadata, so it is not
  // compared for history 0.
  return own.historyId === 0n || marker.ownerEpoch === own.ownerEpoch
}

/**
 * Replaces the marker of an earlier owner, once this history has begun its takeover. The marker is
 * replaced again if the store is rolled back to an older state. Resolves with the current marker.
 */
export async function takeMarker(
  store: ObjectStore,
  found: StoredMarker,
  image: MetadataImage,
): Promise<StoredMarker> {
  const { history, restore, remoteStoreId = found.storeId } = image
  const own = ownMarker(image, remoteStoreId)
  const mayTake = restore?.phase !== 'comparing' && (history !== undefined || isRestoring(image))
  if (!mayTake || found.storeId !== own.storeId || found.ownerEpoch >= own.ownerEpoch) return found
  await probeConditionalWrites(store, found)
  // With SSE-KMS, the probe has changed the version, although not the content.
  const probed = await readMarker(store)
  if (probed?.storeId === found.storeId && probed.ownerEpoch === found.ownerEpoch)
    await writeMarker(store, own, probed.version)
  const marker = await readMarker(store)
  if (marker !== undefined && marker.ownerEpoch >= own.ownerEpoch) return marker
  throw new ObjectStoreError('CONFLICT', `Object ${store.location}/${markerKey} has changed`)
}

/** Resolves with undefined if there is none. Rejects with ObjectStoreError, as do all below. */
export async function readMarker(store: ObjectStore): Promise<StoredMarker | undefined> {
  const stored = await store.get(markerKey)
  if (stored === undefined) return undefined
  const marker = decode(stored.bytes)
  if (marker !== undefined) return { ...marker, version: stored.version }
  if (unfinishedCopyOf(stored.bytes) !== undefined) {
    const message = `The store at ${store.location} is an unfinished copy. Let naru storage copy finish, or run it again`
    throw new ObjectStoreError('MISCONFIGURED', message)
  }
  throw new ObjectStoreError(
    'MISCONFIGURED',
    `Object ${store.location}/${markerKey} is not a cluster marker of format ${formats.join(' or ')}. Set naru.remote.storage.url to a prefix that only this cluster uses`,
  )
}

/** Replaces the marker of `version`, or creates the first. Resolves with false on a conflict. */
export async function writeMarker(
  store: ObjectStore,
  marker: Marker,
  version: string | undefined,
): Promise<boolean> {
  try {
    await store.replace(markerKey, encodeMarker(marker), version)
    return true
  } catch (error) {
    if (error instanceof ObjectStoreError && error.code === 'CONFLICT') return false
    throw error
  }
}

/**
 * Rejects unless the store enforces both conditions, and accepts a write whose condition holds.
 * The probes rewrite `marker` with its own content, so they leave nothing behind.
 */
export async function probeConditionalWrites(
  store: ObjectStore,
  marker: StoredMarker,
): Promise<void> {
  const conditions = { 'If-None-Match': undefined, 'If-Match': staleVersion }
  for (const [header, version] of Object.entries(conditions)) {
    if (!(await writeMarker(store, marker, version))) continue
    throw new ObjectStoreError(
      'MISCONFIGURED',
      `The store at ${store.location} ignores ${header}, so two leaders could overwrite each other's records. Use a store, or a version of it, with conditional writes`,
    )
  }
  // The probes of other brokers can conflict with this one.
  let current: StoredMarker | undefined = marker
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    if (await writeMarker(store, current, current.version)) return
    current = await readMarker(store)
    if (current?.ownerEpoch !== marker.ownerEpoch)
      throw new ObjectStoreError('CONFLICT', `Object ${store.location}/${markerKey} has changed`)
  }
  throw new ObjectStoreError(
    'UNAVAILABLE',
    `The store at ${store.location} rejects writes whose If-Match is current. If this persists, use a store, or a version of it, with conditional writes`,
  )
}

export function encodeMarker({ storeId, clusterId, historyId, ownerEpoch }: Marker): Buffer {
  const history = historyId > 0n && { format: 1, historyId: Number(historyId) }
  const json = JSON.stringify({ format: 0, storeId, clusterId, ownerEpoch, ...history })
  return Buffer.from(`${json}\n`)
}

/**
 * Takes the marker's place while `naru storage copy` fills a store. It has no `format` field, so
 * brokers of every version reject the unfinished store.
 */
export function unfinishedCopyMarker(sourceId: string, attempt: string): Buffer {
  return Buffer.from(`${JSON.stringify({ unfinishedCopyOf: sourceId, attempt })}\n`)
}

/** The id of the source, if `bytes` are an {@link unfinishedCopyMarker}. */
export function unfinishedCopyOf(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString()).unfinishedCopyOf
  } catch {
    return undefined
  }
}

function decode(bytes: Buffer): Marker | undefined {
  try {
    const { format, storeId, clusterId, historyId = 0, ownerEpoch } = JSON.parse(bytes.toString())
    const hasIds = [storeId, clusterId].every(
      (id) => typeof id === 'string' && /^\S{1,64}$/.test(id),
    )
    const isValid =
      formats.includes(format) &&
      Number.isSafeInteger(historyId) &&
      Number.isInteger(ownerEpoch) &&
      ownerEpoch >= 0 &&
      ownerEpoch <= maxOwnerEpoch
    if (!hasIds || !isValid) return undefined
    return { storeId, clusterId, historyId: BigInt(historyId), ownerEpoch }
  } catch {
    return undefined
  }
}
