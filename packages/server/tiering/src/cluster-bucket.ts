/** Rule T1: establishes that the store is this cluster's, and keeps checking that it still is. */
import {
  backoffMs,
  type Clock,
  type Logger,
  type ObjectStore,
  ObjectStoreError,
  type Random,
  randomId,
  sleep,
} from '@naru/base'
import {
  markerKey,
  probeConditionalWrites,
  readMarker,
  type StoredMarker,
  writeMarker,
} from './marker.ts'
import type { Bucket } from './ports.ts'

const retryBackoff = { initialMs: 200, maxMs: 5_000 }

/** What the cluster's metadata knows about its store. */
export interface StoreOwner {
  readonly clusterId: string
  /** Undefined until a broker has recorded one. */
  storeId(): string | undefined
  /** Records `id` unless there is one. Resolves with the recorded id, or with why that failed. */
  recordStoreId(id: string): Promise<string | { readonly message: string }>
}

export interface ClusterBucketOptions {
  readonly store: ObjectStore
  readonly owner: StoreOwner
  /** How often the marker is read again. */
  readonly checkIntervalMs: number
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

export class ClusterBucket implements Bucket, Disposable {
  readonly store: ObjectStore
  readonly #options: ClusterBucketOptions
  readonly #closing = new AbortController()
  readonly #firstCheck = Promise.withResolvers<void>()
  /** Set while the store is known to be ours. An outage does not change that. */
  #ownerEpoch: number | undefined
  /** The id that the store had at the last successful check. */
  #storeId: string | undefined
  #failure: ObjectStoreError | undefined

  constructor(options: ClusterBucketOptions) {
    this.store = options.store
    this.#options = options
  }

  get failure(): ObjectStoreError | undefined {
    return this.#failure
  }

  async ownerEpoch(): Promise<number> {
    await this.#firstCheck.promise
    const { owner, store } = this.#options
    // A replaced store may return, and must not receive the records of its successor.
    if (this.#ownerEpoch !== undefined && (owner.storeId() ?? this.#storeId) !== this.#storeId)
      throw new ObjectStoreError('MISCONFIGURED', `The store at ${store.location} was replaced`)
    if (this.#ownerEpoch !== undefined) return this.#ownerEpoch
    throw this.#failure ?? new ObjectStoreError('UNAVAILABLE', 'The broker is shutting down')
  }

  async verify(): Promise<void> {
    await this.#check()
  }

  /** Checks the store until disposal. Rejects only with a bug. */
  async run(): Promise<void> {
    const { clock, random, checkIntervalMs } = this.#options
    const { signal } = this.#closing
    let failures = 0
    while (!signal.aborted) {
      const outcome = await this.#check().catch(toStoreError)
      if (signal.aborted) return
      this.#report(outcome)
      this.#firstCheck.resolve()
      failures = this.#failure === undefined ? 0 : failures + 1
      const retryMs = () => backoffMs({ ...retryBackoff, random }, failures - 1)
      await sleep(clock, failures === 0 ? checkIntervalMs : retryMs(), signal)
    }
  }

  [Symbol.dispose](): void {
    this.#closing.abort()
    this.#ownerEpoch = undefined
    this.#firstCheck.resolve()
  }

  /** Resolves with the owner epoch. */
  async #check(): Promise<number> {
    const { store, owner } = this.#options
    // An id is recorded after its marker is written, so it must be read before the marker.
    const knownId = owner.storeId()
    const marker = (await readMarker(store)) ?? (await this.#createMarker(knownId))
    if (marker.clusterId !== owner.clusterId) throw this.#notOurs(marker, knownId)
    if (knownId !== undefined && marker.storeId !== knownId) throw this.#wrongStore(knownId, marker)
    if (this.#ownerEpoch === undefined) await probeConditionalWrites(store, marker)
    const storeId = knownId ?? (await this.#record(marker))
    if (marker.storeId !== storeId) throw this.#wrongStore(storeId, marker)
    this.#storeId = storeId
    return marker.ownerEpoch
  }

  async #createMarker(knownId: string | undefined): Promise<StoredMarker> {
    const { store, owner, random } = this.#options
    if (knownId !== undefined) throw this.#wrongStore(knownId, undefined)
    const marker = { storeId: randomId(random), clusterId: owner.clusterId, ownerEpoch: 0 }
    await writeMarker(store, marker, undefined)
    const stored = await readMarker(store)
    if (stored !== undefined) return stored
    throw new ObjectStoreError('UNAVAILABLE', `Cannot create ${store.location}/${markerKey}`)
  }

  async #record({ storeId }: StoredMarker): Promise<string> {
    const result = await this.#options.owner.recordStoreId(storeId)
    if (typeof result === 'string') return result
    const message = `Cannot record the id of ${this.store.location} in the metadata: ${result.message}`
    throw new ObjectStoreError('UNAVAILABLE', message)
  }

  #notOurs({ clusterId, storeId }: StoredMarker, knownId: string | undefined): ObjectStoreError {
    const { store, owner } = this.#options
    const message =
      storeId === knownId
        ? `Cluster ${clusterId} was restored from ${store.location} and has taken it over. Stop this cluster (${owner.clusterId}), and move its clients to the restored one`
        : `The store at ${store.location} belongs to cluster ${clusterId}, not to this one (${owner.clusterId}). Set naru.remote.storage.url to a prefix of this cluster's own, or take the store over with naru cluster restore`
    return new ObjectStoreError('MISCONFIGURED', message)
  }

  #wrongStore(knownId: string, marker: StoredMarker | undefined): ObjectStoreError {
    const found = marker ? `is store ${marker.storeId}` : `has no object '${markerKey}'`
    return new ObjectStoreError(
      'MISCONFIGURED',
      `This cluster uses store ${knownId}, but ${this.store.location} ${found}. Set naru.remote.storage.url to the same store on every broker; a directory must be shared by all of them. To move a store, copy all its objects; if it is lost for good, see naru storage replace`,
    )
  }

  #report(outcome: number | ObjectStoreError): void {
    const { logger, store } = this.#options
    const previous = this.#failure
    if (typeof outcome === 'number') {
      if (previous !== undefined || this.#ownerEpoch === undefined)
        logger.info('remote-storage-ready', { url: store.location, ownerEpoch: outcome })
      this.#ownerEpoch = outcome
      this.#failure = undefined
      return
    }
    this.#failure = outcome
    const fields = { url: store.location, reason: outcome.message }
    if (outcome.code === 'MISCONFIGURED') {
      this.#ownerEpoch = undefined
      if (outcome.message !== previous?.message)
        logger.error('remote-storage-misconfigured', fields)
    } else if (outcome.code !== previous?.code) logger.warn('remote-storage-unavailable', fields)
  }
}

/** The bucket of a broker without a store, on which a tiered topic behaves as in an outage. */
export function missingBucket(): Bucket {
  const failure = new ObjectStoreError(
    'MISCONFIGURED',
    'This broker has no object store. Set remote.log.storage.system.enable=true and naru.remote.storage.url',
  )
  const fail = () => Promise.reject(failure)
  const methods = { get: fail, getRange: fail, put: fail, replace: fail, list: fail, delete: fail }
  return { store: { location: '', ...methods }, failure, ownerEpoch: fail }
}

function toStoreError(error: unknown): ObjectStoreError {
  if (error instanceof ObjectStoreError) return error
  throw error
}
