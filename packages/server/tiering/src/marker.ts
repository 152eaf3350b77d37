/** The object that names the owner of a store (rule T1). It is JSON, for operators to read. */
import { type ObjectStore, ObjectStoreError } from '@naru/base'

export const markerKey = 'cluster'

const formatVersion = 0
/** Well-formed as an ETag, but the version of no object. */
const staleVersion = `"${'0'.repeat(32)}"`
const maxAttempts = 5
/** The next owner epoch must fit an int32. */
const maxOwnerEpoch = 2 ** 31 - 2

export interface Marker {
  /** Random, and kept by a restore. Tells this store from any other of the same cluster. */
  readonly storeId: string
  readonly clusterId: string
  /** 0 for the cluster that created the store. Each restore increments it. */
  readonly ownerEpoch: number
}

export interface StoredMarker extends Marker {
  readonly version: string
}

/** Resolves with undefined if there is none. Rejects with ObjectStoreError, as do all below. */
export async function readMarker(store: ObjectStore): Promise<StoredMarker | undefined> {
  const stored = await store.get(markerKey)
  if (stored === undefined) return undefined
  const marker = decode(stored.bytes)
  if (marker !== undefined) return { ...marker, version: stored.version }
  throw new ObjectStoreError(
    'MISCONFIGURED',
    `Object ${store.location}/${markerKey} is not a cluster marker of format ${formatVersion}. Set naru.remote.storage.url to a prefix that only this cluster uses`,
  )
}

/** Replaces the marker of `version`, or creates the first. Resolves with false on a conflict. */
export async function writeMarker(
  store: ObjectStore,
  { storeId, clusterId, ownerEpoch }: Marker,
  version: string | undefined,
): Promise<boolean> {
  const json = JSON.stringify({ format: formatVersion, storeId, clusterId, ownerEpoch })
  try {
    await store.replace(markerKey, Buffer.from(`${json}\n`), version)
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

function decode(bytes: Buffer): Marker | undefined {
  try {
    const { format, storeId, clusterId, ownerEpoch } = JSON.parse(bytes.toString())
    const hasIds = [storeId, clusterId].every(
      (id) => typeof id === 'string' && /^\S{1,64}$/.test(id),
    )
    const isValid =
      format === formatVersion &&
      Number.isInteger(ownerEpoch) &&
      ownerEpoch >= 0 &&
      ownerEpoch <= maxOwnerEpoch
    return hasIds && isValid ? { storeId, clusterId, ownerEpoch } : undefined
  } catch {
    return undefined
  }
}
