/** A broker's shared objects. See "Shared objects" in docs/internals/TIERED-STORAGE.md. */
import { sleep } from '@naru/base'
import { hasSharedObjects } from '@naru/metadata'
import {
  buildSharedObject,
  type LoadedRun,
  prefixOf,
  type RemotePartition,
  type Run,
  type SharedObject,
  segmentPeriodMs,
} from '@naru/remote-log'
import { announceStamp } from '../backup/stored-metadata.ts'
import { toTieringError } from '../errors.ts'
import { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { foldSharedObjects, type Remainder } from './fold.ts'
import { listSharedObjects } from './shared-objects.ts'

/** With the default upload interval, a quiet partition gets two segments a day. */
const defaultUploadsPerSegment = 720
/** A single run would save one request, and its records would be uploaded twice. */
const defaultMinRuns = 2
/** Bounds the time for which deleted records stay in the store, whatever the upload interval. */
const maxLifetimeMs = 13 * 3_600_000

/** The leader of a partition that has records to upload. */
export interface RunSource {
  readonly uploadIntervalMs: number
  /** The time until its oldest record has waited for that long. */
  readonly remainingMs: number
  /** Reads about `maxBytes`. Resolves with undefined if it has nothing for that owner epoch. */
  readRun(ownerEpoch: number, maxBytes: number): Promise<LoadedRun | undefined>
  onUploaded(run: Run): void
}

export class SharedUploads {
  /** Changes when an object is found lost. Every leader then uploads its runs again. */
  lossCount = 0
  readonly #ports: ClusterPorts
  /** In the order of their arrival. */
  readonly #sources = new Set<RunSource>()
  /** The objects of this broker that had not expired at the last check. */
  #uploaded: SharedObject[] = []
  #upload: Promise<boolean> | undefined
  /** Monotonic. */
  #nextUploadMs = 0
  /** The partitions that the next fold is for, and its result. */
  #nextFold: { keys: Set<string>; done: Promise<ReadonlyMap<string, Remainder>> } | undefined
  #lastFold: Promise<unknown> = Promise.resolve()

  constructor(ports: ClusterPorts) {
    this.#ports = ports
  }

  get isEnabled(): boolean {
    return hasSharedObjects(this.#ports.metadata.image)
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

  /** Rule S3: gives the manifest of `partition` the runs of its earlier leaders. */
  async fold(partition: PartitionObjects): Promise<void> {
    if (!this.isEnabled) return
    // A fold reads every index, so the partitions of one failover share it.
    if (this.#nextFold === undefined) {
      const keys = new Set<string>()
      const done = this.#lastFold.then(() => this.#fold(keys))
      this.#nextFold = { keys, done }
      this.#lastFold = done.catch(() => {})
    }
    const { keys, done } = this.#nextFold
    const prefix = partition.keyOf('')
    keys.add(prefix)
    const { failure } = (await done).get(prefix) ?? {}
    // The claim reports a lost manifest, with its remedy.
    if (failure !== undefined && failure.loss === undefined) throw failure
  }

  /** Rule T10: looks for lost objects, whose records the leaders still have, until the broker stops. */
  async run(): Promise<void> {
    const { clock, settings, signal } = this.#ports
    for (;;) {
      await sleep(clock, settings.sweepIntervalMs, signal)
      if (signal.aborted) return
      if (this.#uploaded.length > 0) await this.#checkUploads().catch(toTieringError)
    }
  }

  async #checkUploads(): Promise<void> {
    const { bucket, clock, logger } = this.#ports
    const uploaded = [...this.#uploaded]
    const listed = new Set((await listSharedObjects(bucket.store)).map(({ key }) => key))
    const isCurrent = (object: SharedObject) => object.uploadedMs + object.lifetimeMs > clock.now()
    const lost = uploaded.find((object) => isCurrent(object) && !listed.has(object.key))
    this.#uploaded = lost === undefined ? this.#uploaded.filter(isCurrent) : []
    if (lost === undefined) return
    this.lossCount++
    logger.error('remote-object-lost', { key: lost.key })
  }

  async #uploadObject(intervalMs: number): Promise<boolean> {
    const { bucket, metadata, clock, random, settings, signal } = this.#ports
    // After an election, partitions become due one after the other.
    await sleep(clock, Math.max(0, this.#nextUploadMs - clock.monotonic()), signal)
    this.#nextUploadMs = clock.monotonic() + settings.taskIntervalMs
    // Leaves out the sources that can wait for the next object of a topic with that interval.
    const sources = [...this.#sources].filter(({ remainingMs }) => remainingMs <= intervalMs)
    if (sources.length < (settings.minRunsPerObject ?? defaultMinRuns)) return false
    // No manifest fences a shared object, so only the marker stops a cluster that was replaced.
    const ownerEpoch = await bucket.ownerEpoch()
    await bucket.verify()
    const { runs, isFull } = await this.#readRuns(sources, ownerEpoch)
    if (runs.size === 0 || signal.aborted) return true
    // Rule S5: every copy of the disks that has the stamp then has these records too.
    const stamp = (await metadata.isCurrent()) ? await announceStamp(this.#ports) : -1n
    if (stamp < 0n) return false
    const longestMs = runs.keys().reduce((ms, source) => Math.max(ms, source.uploadIntervalMs), 0)
    const lifetimeMs = Math.min(this.periodOf(longestMs) + longestMs, maxLifetimeMs)
    const header = { uploadedMs: Math.floor(clock.now()), lifetimeMs, ownerEpoch, stamp }
    const { object, bytes } = buildSharedObject(header, [...runs.values()], random)
    await bucket.store.put(object.key, [bytes])
    this.#uploaded.push(object)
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

  async #fold(keys: ReadonlySet<string>): Promise<ReadonlyMap<string, Remainder>> {
    const { bucket } = this.#ports
    const { store } = bucket
    this.#nextFold = undefined
    // The takeover has folded the runs of earlier owners.
    const ownerEpoch = await bucket.ownerEpoch()
    const objects = (await listSharedObjects(store)).filter((it) => it.ownerEpoch === ownerEpoch)
    const targetOf = (key: RemotePartition) =>
      keys.has(prefixOf(key)) ? PartitionObjects.of(store, key) : undefined
    return foldSharedObjects(this.#ports, { source: store, objects, targetOf })
  }
}
