/**
 * Uploads the newest records of many partitions as one shared object.
 *
 * A segment and the write of its partition's manifest cost two requests, too much for every quiet
 * partition in every upload interval. A broker instead uploads one object with a run of batches
 * from each. Consumers never read it: it only keeps the records restorable until their leaders
 * upload them as segments, or a fold (fold.ts) does. See "Shared objects" in
 * docs/internals/TIERED-STORAGE.md.
 */
import { sleep } from '@naru/base'
import {
  buildSharedObject,
  type LoadedRun,
  logsRoot,
  prefixOf,
  type Run,
  type SharedObject,
  segmentPeriodMs,
} from '@naru/remote-log'
import { announceStamp } from '../backup/stored-metadata.ts'
import { type RemoteLogError, toTieringError } from '../errors.ts'
import { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { foldSharedObjects, type Remainder } from './fold.ts'
import { listSharedObjects } from './shared-objects.ts'

/** With the default upload interval, a quiet partition gets two segments a day. */
const defaultUploadsPerSegment = 720
/** An object with a single run would save only one request, and upload its records twice. */
const defaultMinRuns = 2
/** Bounds the time for which deleted records stay in the store, whatever the upload interval. */
const maxLifetimeMs = 13 * 3_600_000

/** The leader of a partition that has records to upload. */
export interface RunSource {
  readonly uploadIntervalMs: number
  /** The time until its oldest waiting record must be uploaded. */
  readonly remainingMs: number
  /** Reads about `maxBytes`. Resolves with undefined if it has nothing for that owner epoch. */
  readRun(ownerEpoch: number, maxBytes: number): Promise<LoadedRun | undefined>
  onUploaded(run: Run): void
}

interface FoldResult {
  readonly remainders: ReadonlyMap<string, Remainder>
  /** Set if an index is corrupt. The object may have runs of any partition. */
  readonly corrupt: RemoteLogError | undefined
}

export class SharedUploads {
  /** Changes when an object is found lost. Every leader then uploads its runs again. */
  lossCount = 0
  readonly #ports: ClusterPorts
  /** In the order of their arrival. */
  readonly #sources = new Set<RunSource>()
  /** The objects of this broker that had not expired at the last check. */
  #uploaded: (SharedObject & { readonly storeId: string | undefined })[] = []
  #upload: Promise<boolean> | undefined
  /** Monotonic. */
  #nextUploadMs = 0
  /** The next fold, and the owner epochs of its manifests by their prefixes. */
  #nextFold: { ownerEpochs: Map<string, number>; done: Promise<FoldResult> } | undefined
  #lastFold: Promise<unknown> = Promise.resolve()

  constructor(ports: ClusterPorts) {
    this.#ports = ports
  }

  /** How often a partition with that upload interval gets a segment of its own. */
  periodOf(uploadIntervalMs: number): number {
    const { uploadsPerSegment = defaultUploadsPerSegment } = this.#ports.settings
    return segmentPeriodMs(uploadIntervalMs, uploadsPerSegment)
  }

  /** Lets the next object take the records of `source` along, even if they are not due yet. */
  add(source: RunSource): void {
    this.#sources.add(source)
  }

  remove(source: RunSource): void {
    this.#sources.delete(source)
  }

  /**
   * Uploads an object for `source`, which is due, or waits for the one in progress. That may have
   * no room for it. Resolves with false if the caller needs a segment instead: no other partition
   * has records, or no controller has recorded the object's stamp. Rejects with ObjectStoreError.
   */
  upload(source: RunSource): Promise<boolean> {
    this.add(source)
    this.#upload ??= this.#uploadObject(source.uploadIntervalMs).finally(() => {
      this.#upload = undefined
    })
    return this.#upload
  }

  /**
   * Folds the runs of `ownerEpoch` into the manifest of `partition`. A corrupt object fails this
   * only for a tiered partition, whose new leader would otherwise assign the object's offsets
   * again. The leader of a compacted partition does not wait for its backup in any case.
   */
  async fold(partition: PartitionObjects, ownerEpoch: number): Promise<void> {
    // A fold reads every index, so the partitions of one failover share it.
    if (this.#nextFold === undefined) {
      const ownerEpochs = new Map<string, number>()
      const done = this.#lastFold.then(() => this.#fold(ownerEpochs))
      this.#nextFold = { ownerEpochs, done }
      this.#lastFold = done.catch(() => {})
    }
    const prefix = partition.keyOf('')
    this.#nextFold.ownerEpochs.set(prefix, ownerEpoch)
    const { remainders, corrupt } = await this.#nextFold.done
    const failure = remainders.get(prefix)?.failure ?? corrupt
    if (failure === undefined || !prefix.startsWith(logsRoot)) return
    // A lost manifest is left to the caller, which reads it next and reports it with a remedy.
    if (failure.loss === undefined) throw failure
  }

  /** Keeps looking for lost objects, whose records the leaders still have. */
  async run(): Promise<void> {
    const { clock, settings, signal } = this.#ports
    for (;;) {
      await sleep(clock, settings.sweepIntervalMs, signal)
      if (signal.aborted) return
      await this.replaceLost().catch(toTieringError)
    }
  }

  /**
   * Makes the leaders upload their runs again if an object of this broker is missing, or among the
   * `corrupt` keys. Resolves with the missing keys. Rejects with ObjectStoreError.
   */
  async replaceLost(corrupt: ReadonlySet<string> = new Set()): Promise<string[]> {
    const { bucket, metadata, clock, logger } = this.#ports
    if (this.#uploaded.length === 0) return []
    // Objects of earlier owner epochs do not count. A restore has folded them, so they get deleted.
    const ownerEpoch = await bucket.ownerEpoch()
    const uploaded = this.#uploaded.filter((object) => object.ownerEpoch === ownerEpoch)
    const listed = new Set((await listSharedObjects(bucket.store)).map(({ key }) => key))
    const isCurrent = (object: SharedObject) => object.uploadedMs + object.lifetimeMs > clock.now()
    const current = uploaded.filter(isCurrent)
    const missing = current.filter(({ key }) => !listed.has(key))
    const lost = missing[0] ?? current.find(({ key }) => corrupt.has(key))
    this.#uploaded = lost === undefined ? this.#uploaded.filter(isCurrent) : []
    if (lost === undefined) return []
    this.lossCount++
    logger.error('remote-object-lost', { key: lost.key })
    // Objects that went to a store which an operator has replaced since are not reported.
    const { remoteStoreId } = metadata.image
    return missing.filter(({ storeId }) => storeId === remoteStoreId).map(({ key }) => key)
  }

  async #uploadObject(intervalMs: number): Promise<boolean> {
    const { bucket, metadata, clock, random, settings, signal } = this.#ports
    // After an election, partitions become due one by one. The pause lets them share an object.
    await sleep(clock, Math.max(0, this.#nextUploadMs - clock.monotonic()), signal)
    this.#nextUploadMs = clock.monotonic() + settings.taskIntervalMs
    // Leaves out the sources that can wait for the next object of a topic with that interval.
    const sources = [...this.#sources].filter(({ remainingMs }) => remainingMs <= intervalMs)
    if (sources.length < (settings.minRunsPerObject ?? defaultMinRuns)) return false
    // This upload is unconditional, so only this check stops a cluster that has lost its store.
    const ownerEpoch = await bucket.ownerEpoch()
    await bucket.verify()
    const { runs, isFull } = await this.#readRuns(sources, ownerEpoch)
    if (runs.size === 0 || signal.aborted) return true
    // The stamp is announced after the runs are read, so any copy of the disks that has the stamp
    // has these records too. A cluster that starts on older copies notices the missing stamp.
    const stamp = (await metadata.isCurrent()) ? await announceStamp(this.#ports) : -1n
    if (stamp < 0n) return false
    const longestMs = runs.keys().reduce((ms, source) => Math.max(ms, source.uploadIntervalMs), 0)
    const lifetimeMs = Math.min(this.periodOf(longestMs) + longestMs, maxLifetimeMs)
    const header = { uploadedMs: Math.floor(clock.now()), lifetimeMs, ownerEpoch, stamp }
    const { object, bytes } = buildSharedObject(header, [...runs.values()], random)
    await bucket.store.put(object.key, [bytes])
    this.#uploaded.push({ ...object, storeId: metadata.image.remoteStoreId })
    for (const [source, { run }] of runs) source.onUploaded(run)
    if (isFull) this.#nextUploadMs = 0
    return true
  }

  async #readRuns(sources: readonly RunSource[], ownerEpoch: number) {
    const runs = new Map<RunSource, LoadedRun>()
    let freeBytes = this.#ports.settings.segmentBytes
    for (const source of sources) {
      if (freeBytes <= 0) break
      this.#sources.delete(source)
      const loaded = await source.readRun(ownerEpoch, freeBytes)
      if (loaded === undefined) continue
      runs.set(source, loaded)
      freeBytes -= loaded.batches.length
    }
    return { runs, isFull: freeBytes <= 0 }
  }

  async #fold(ownerEpochs: ReadonlyMap<string, number>): Promise<FoldResult> {
    const { store } = this.#ports.bucket
    this.#nextFold = undefined
    const owners = new Set(ownerEpochs.values())
    let corrupt: RemoteLogError | undefined
    const remainders = await foldSharedObjects(this.#ports, {
      source: store,
      objects: (await listSharedObjects(store)).filter((it) => owners.has(it.ownerEpoch)),
      targetOf: (key) =>
        ownerEpochs.has(prefixOf(key)) ? PartitionObjects.of(store, key) : undefined,
      onCorrupt: (_, error) => {
        corrupt ??= error
      },
    })
    return { remainders, corrupt }
  }
}
