/**
 * Keeps a broker from writing to an object store that its cluster does not own.
 *
 * The store's marker must name this cluster and its current history (see marker.ts). The marker is
 * read again periodically, because a restored cluster may take the store over at any time. The
 * store can also be ahead, which means that this cluster was replaced or its disks went back in
 * time. Reporting that holds the cluster, which then serves no records until a restore is decided.
 * See rule T1 in docs/internals/TIERED-STORAGE.md.
 */
import { backoffMs, max, type ObjectStore, ObjectStoreError, randomId, sleep } from '@naru/base'
import { historyIdOf, isHeld, isRestoring, type MetadataImage } from '@naru/metadata'
import { isError } from '@naru/model'
import { isAhead, readMetadataBackup, type StoredMetadata } from './backup/stored-metadata.ts'
import { RemoteLogError } from './errors.ts'
import {
  isOwnMarker,
  markerKey,
  ownMarker,
  probeConditionalWrites,
  readMarker,
  type StoredMarker,
  takeMarker,
  writeMarker,
} from './marker.ts'
import { missingMarkerError, provesOwnership } from './missing-marker.ts'
import type { Bucket, ClusterPorts } from './ports.ts'
import { listSharedObjects } from './shared/shared-objects.ts'

const retryBackoff = { initialMs: 200, maxMs: 5_000 }

export interface ClusterBucketOptions
  extends Pick<ClusterPorts, 'metadata' | 'clock' | 'random' | 'logger'> {
  readonly store: ObjectStore
  /** How often the marker is read again. */
  readonly checkIntervalMs: number
}

export class ClusterBucket implements Bucket, Disposable {
  readonly store: ObjectStore
  readonly #options: ClusterBucketOptions
  readonly #closing = new AbortController()
  /** Set while the store is known to be ours. An outage does not change that. */
  #marker: StoredMarker | undefined
  #failure: ObjectStoreError | undefined
  /** The state of the restore when the last check began. */
  #checkedRestore: MetadataImage['restore']
  #checking: Promise<void> | undefined

  constructor(options: ClusterBucketOptions) {
    this.store = options.store
    this.#options = options
  }

  get failure(): ObjectStoreError | undefined {
    return this.#failure
  }

  async ownerEpoch(): Promise<number> {
    const { image } = this.#options.metadata
    const isUsable = () => !this.#closing.signal.aborted && !isHeld(image)
    // The metadata has changed since the last check, or there has been none.
    if (isUsable() && this.#ownEpoch === undefined && this.#currentFailure === undefined)
      await this.#checkAndReport()
    const ownerEpoch = isUsable() ? this.#ownEpoch : undefined
    if (ownerEpoch !== undefined) return ownerEpoch
    const reason = isHeld(image) ? 'The cluster is being restored' : 'The store is being checked'
    throw this.#currentFailure ?? new ObjectStoreError('UNAVAILABLE', reason)
  }

  async verify(): Promise<void> {
    await this.#check()
  }

  async reportAhead(isProven: (image: MetadataImage) => boolean): Promise<void> {
    const { metadata, logger } = this.#options
    const { image } = metadata
    // This broker may merely lag behind the one that wrote to the store.
    if (!(await metadata.isCurrent()) || image.restore?.phase === 'comparing') return
    if (this.#closing.signal.aborted || !isProven(image)) return
    const parentId = historyIdOf(image)
    const result = await metadata.submit({ type: 'startHistory', cause: 'store-ahead', parentId })
    if (!isError(result)) logger.error('store-ahead', { url: this.store.location })
  }

  /** Checks the store until disposal. Rejects only with a bug. */
  async run(): Promise<void> {
    const { clock, random, checkIntervalMs } = this.#options
    const { signal } = this.#closing
    let failures = 0
    while (!signal.aborted) {
      await this.#checkAndReport()
      failures = this.#failure === undefined ? 0 : failures + 1
      const retryMs = () => backoffMs({ ...retryBackoff, random }, failures - 1)
      await sleep(clock, failures === 0 ? checkIntervalMs : retryMs(), signal)
    }
  }

  [Symbol.dispose](): void {
    this.#closing.abort()
  }

  /** Ignores a failure from before the restore advanced, which may have taken the store over. */
  get #currentFailure(): ObjectStoreError | undefined {
    return this.#checkedRestore === this.#options.metadata.image.restore ? this.#failure : undefined
  }

  /**
   * Undefined unless the last marker still matches the metadata. After `naru storage replace`, the
   * old store may become reachable again, and must not receive further records.
   */
  get #ownEpoch(): number | undefined {
    const marker = this.#marker
    const { image } = this.#options.metadata
    const isOurs = marker && marker.storeId === image.remoteStoreId && isOwnMarker(marker, image)
    return isOurs ? marker.ownerEpoch : undefined
  }

  /** Resolves with the marker, or with undefined while a restore compares the store and disks. */
  async #check(): Promise<StoredMarker | undefined> {
    const { store, metadata } = this.#options
    const { image } = metadata
    // The metadata gets the store's id after the marker is written. Reading them in the opposite
    // order keeps a marker that another broker is just creating from looking lost.
    const knownId = image.remoteStoreId
    const found = (await readMarker(store)) ?? (await this.#createMarker(knownId))
    if (found.clusterId !== image.clusterId && found.storeId !== knownId) throw this.#notOurs(found)
    if (knownId === undefined) await probeConditionalWrites(store, found)
    const storeId = knownId ?? (await this.#record(found))
    if (found.storeId !== storeId) throw this.#wrongStore(storeId, found)
    if (image.restore?.phase === 'comparing') return undefined
    const marker = await takeMarker(store, found, image)
    if (!isOwnMarker(marker, image)) {
      await this.reportAhead((current) => !isOwnMarker(marker, current) && isLater(marker, current))
      if (!isOwnMarker(marker, image)) throw this.#takenOver(marker)
    }
    if (this.#marker !== undefined) return marker
    if (knownId !== undefined) await probeConditionalWrites(store, marker)
    if (!isRestoring(image)) await this.#compareMetadata()
    if (!isRestoring(image)) await this.#compareSharedObjects(marker)
    return marker
  }

  /**
   * Rejects if the store's backup of the metadata is newer than the metadata. This precedes all
   * writes, because an outdated retention config would delete remote records. The metadata can go
   * back in time only while this broker is stopped, so one comparison is enough.
   */
  async #compareMetadata(): Promise<void> {
    const { store, metadata } = this.#options
    const stored = await this.#readBackup()
    if (stored === undefined || !isAhead(stored, metadata)) return
    await this.reportAhead(() => isAhead(stored, metadata))
    if (!isAhead(stored, metadata)) return
    const message = `The backup of the metadata in ${store.location} has changes that this cluster lacks. Run naru cluster restore`
    throw new ObjectStoreError('MISCONFIGURED', message)
  }

  /**
   * Rejects if the metadata lacks the stamp of the newest shared object (shared/shared-uploads.ts).
   * The records of the last hours may be only in such objects, so the partitions' manifests would
   * not reveal that the disks have lost them.
   */
  async #compareSharedObjects({ ownerEpoch }: StoredMarker): Promise<void> {
    const { store, metadata } = this.#options
    const objects = await listSharedObjects(store)
    const last = objects.findLast((object) => object.ownerEpoch === ownerEpoch)
    const isUnknown = () => last !== undefined && last.stamp > metadata.image.backupStamp
    if (isUnknown()) await this.reportAhead(isUnknown)
    if (!isUnknown()) return
    const message = `The metadata does not know object ${store.location}/${last?.key} yet`
    throw new ObjectStoreError('UNAVAILABLE', message)
  }

  /** Ignores a corrupt backup, which its writer reports. */
  #readBackup(): Promise<StoredMetadata | undefined> {
    return readMetadataBackup(this.store).catch((error: unknown) => {
      if (error instanceof RemoteLogError) return undefined
      throw error
    })
  }

  /**
   * The stamp to record along with the store's id (see backup/stored-metadata.ts). A past downgrade
   * may have erased it from the metadata, and the cluster's own backup would then seem to be ahead.
   */
  async #lastStamp(): Promise<bigint> {
    const { metadata } = this.#options
    const stored = metadata.image.history === undefined ? await this.#readBackup() : undefined
    return stored === undefined || isAhead(stored, metadata) ? 0n : max(stored.stamp, 0n)
  }

  /** Writes the first marker of a store, or replaces one that is lost. */
  async #createMarker(knownId: string | undefined): Promise<StoredMarker> {
    const { store, metadata, random, logger } = this.#options
    const { image } = metadata
    const backup = await this.#readBackup()
    // A new cluster would otherwise adopt the store of a lost one, and replace its backup.
    const isForeign = backup !== undefined && backup.backup.clusterId !== image.clusterId
    if (knownId === undefined ? isForeign : !(await provesOwnership(store, image, backup))) {
      const { objects } = await store.list('')
      if (knownId !== undefined && objects.length === 0) throw this.#wrongStore(knownId, undefined)
      throw missingMarkerError(store, image, backup)
    }
    const isWritten = await writeMarker(
      store,
      ownMarker(image, knownId ?? randomId(random)),
      undefined,
    )
    if (isWritten && knownId !== undefined)
      logger.warn('remote-storage-marker-restored', { url: store.location })
    const stored = await readMarker(store)
    if (stored !== undefined) return stored
    throw new ObjectStoreError('UNAVAILABLE', `Cannot create ${store.location}/${markerKey}`)
  }

  /** Records the id unless the metadata has one. Resolves with the recorded id. */
  async #record({ storeId }: StoredMarker): Promise<string> {
    const { metadata } = this.#options
    const backupStamp = await this.#lastStamp()
    const result = await metadata.submit({ type: 'bindRemoteStore', storeId, backupStamp })
    if (!isError(result)) return result.storeId
    const message = `Cannot record the id of ${this.store.location} in the metadata: ${result.message}`
    throw new ObjectStoreError('UNAVAILABLE', message)
  }

  #notOurs({ clusterId }: StoredMarker): ObjectStoreError {
    const { store, metadata } = this.#options
    const message = `The store at ${store.location} belongs to cluster ${clusterId}, not to this one (${metadata.image.clusterId}). Set naru.remote.storage.url to a prefix of this cluster's own, or take the store over with naru cluster restore`
    return new ObjectStoreError('MISCONFIGURED', message)
  }

  #takenOver({ clusterId }: StoredMarker): ObjectStoreError {
    const message = `Cluster ${clusterId} was restored from ${this.store.location} and has taken it over. Stop this cluster, and move its clients to the restored one`
    return new ObjectStoreError('MISCONFIGURED', message)
  }

  #wrongStore(knownId: string, marker: StoredMarker | undefined): ObjectStoreError {
    const found = marker ? `is store ${marker.storeId}` : `has no object '${markerKey}'`
    return new ObjectStoreError(
      'MISCONFIGURED',
      `This cluster uses store ${knownId}, but ${this.store.location} ${found}. Set naru.remote.storage.url to the same store on every broker; a directory must be shared by all of them. To move a store, copy all its objects; if it is lost for good, see naru storage replace`,
    )
  }

  #checkAndReport(): Promise<void> {
    const { restore } = this.#options.metadata.image
    this.#checking ??= this.#check()
      .then(this.#onChecked.bind(this), this.#onFailed.bind(this))
      .finally(() => {
        this.#checkedRestore = restore
        this.#checking = undefined
      })
    return this.#checking
  }

  #onChecked(marker: StoredMarker | undefined): void {
    const { logger, store } = this.#options
    const isNews = this.#failure !== undefined || marker?.ownerEpoch !== this.#marker?.ownerEpoch
    if (marker !== undefined && isNews)
      logger.info('remote-storage-ready', { url: store.location, ownerEpoch: marker.ownerEpoch })
    this.#marker = marker
    this.#failure = undefined
  }

  #onFailed(error: unknown): void {
    if (!(error instanceof ObjectStoreError)) throw error
    if (this.#closing.signal.aborted) return
    const { logger, store } = this.#options
    const previous = this.#failure
    this.#failure = error
    const fields = { url: store.location, reason: error.message }
    if (error.code === 'MISCONFIGURED') {
      this.#marker = undefined
      if (error.message !== previous?.message) logger.error('remote-storage-misconfigured', fields)
    } else if (error.code !== previous?.code) logger.warn('remote-storage-unavailable', fields)
  }
}

/** A marker with a lower epoch is that of an earlier owner, which the next check replaces. */
function isLater({ ownerEpoch }: StoredMarker, { restore }: MetadataImage): boolean {
  return ownerEpoch >= (restore?.ownerEpoch ?? 0)
}

/** The bucket of a broker without a store, on which a tiered topic behaves as in an outage. */
export function missingBucket(): Bucket {
  const failure = new ObjectStoreError(
    'MISCONFIGURED',
    'This broker has no object store. Set remote.log.storage.system.enable=true and naru.remote.storage.url',
  )
  const fail = () => Promise.reject(failure)
  const methods = { get: fail, getRange: fail, put: fail, replace: fail, list: fail, delete: fail }
  const store = { location: '', ...methods }
  return { store, failure, ownerEpoch: fail, verify: fail, reportAhead: async () => {} }
}
