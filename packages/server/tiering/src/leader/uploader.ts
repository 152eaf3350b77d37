import type { Semaphore } from '@naru/async'
import { type Clock, max, type Random } from '@naru/base'
import { bytesFrom, readConsistently } from '@naru/log'
import {
  type BuiltSegment,
  endOf,
  type LoadedRun,
  type LogEnd,
  type Manifest,
  newObjectName,
  periodAt,
  type Run,
  SegmentBuilder,
  type UploadedSegment,
} from '@naru/remote-log'
import type { RemoteLogStart, TieredReplica } from '@naru/replicas'
import { type TieringError, toTieringError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import type { TieringSettings } from '../ports.ts'
import type { RunSource, SharedUploads } from '../shared/shared-uploads.ts'

/** The segments of one partition that are uploaded at once, and added by one manifest write. */
const maxSegmentsPerWrite = 4
/** A run of this share of a full segment is worth the two requests of a segment. */
const maxRunShare = 1 / 4
/** Shared objects are uploaded one at a time. A partition waits this long for room in one. */
const maxSharingDelayMs = 30_000

export interface UploaderOptions extends Pick<RemoteLogStart, 'id' | 'assignment'> {
  readonly clock: Clock
  readonly random: Random
  readonly settings: TieringSettings
  /** Counts the segments that this broker holds in memory. */
  readonly uploads: Semaphore
  readonly shared?: SharedUploads
  readonly replica: TieredReplica
  readonly objects: PartitionObjects
  /** Has the confirmed manifest, while the local log is known to continue it. */
  readonly source: { readonly manifest: Manifest | undefined }
  /** Aborts when the leadership ends. */
  readonly signal: AbortSignal
}

/** What this leader's runs continue. They are of no use once any of it has changed for the worse. */
interface RunBase {
  readonly endOffset: bigint
  readonly lossCount: number
}

/** Copies the records after the manifest's end offset to the store, as segments or as runs. */
export class Uploader implements RunSource {
  /** The size of the batches that this leader has uploaded. Those of runs are uploaded twice. */
  uploadedBytes = 0
  readonly #options: UploaderOptions
  /** Monotonic time since which the records that are only local have been waiting. */
  #pendingSinceMs: number | undefined
  /** The end of this leader's runs. */
  #runs: (LogEnd & { base: RunBase }) | undefined
  /** The last call of `readRun`, or why that failed. */
  #read: { base: RunBase; upTo: bigint; startedMs: number } | undefined
  #readFailure: TieringError | undefined
  #period: number | undefined
  /** The records below this offset are older than the current period. */
  #periodStartOffset = 0n

  constructor(options: UploaderOptions) {
    this.#options = options
  }

  /** For how long the oldest record has been waiting for its upload under this leader. */
  get lagMs(): number {
    const nowMs = this.#options.clock.monotonic()
    return nowMs - (this.#pendingSinceMs ?? nowMs)
  }

  get uploadIntervalMs(): number {
    return this.#options.replica.config.tiering.uploadIntervalMs
  }

  /** Zero for the records of an earlier leader, whose waiting time is unknown. */
  get remainingMs(): number {
    const { source, replica } = this.#options
    const endOffset = source.manifest ? this.endOf(source.manifest).endOffset : 0n
    const isInherited = endOffset < (replica.leader?.epochStartOffset ?? 0n)
    return isInherited ? 0 : this.uploadIntervalMs - this.lagMs
  }

  /** The end of what `manifest` and this leader's runs have. */
  endOf(manifest: Manifest): LogEnd {
    const runs = this.#runs
    const isUsable =
      runs !== undefined &&
      runs.base.endOffset <= manifest.endOffset &&
      runs.base.lossCount === this.#options.shared?.lossCount
    return isUsable && runs.endOffset > manifest.endOffset ? runs : endOf(manifest)
  }

  /** Starts or stops the clock of `lagMs`. */
  observe(manifest: Manifest | undefined): void {
    const { replica, clock } = this.#options
    const isPending = replica.log.confirmedOffset > (manifest ? this.endOf(manifest).endOffset : 0n)
    this.#pendingSinceMs = isPending ? (this.#pendingSinceMs ?? clock.monotonic()) : undefined
  }

  /**
   * Uploads the records that are due. Passes any segments to `commit`, which must add them to
   * `manifest`. Returns false if nothing was uploaded.
   */
  async upload(
    manifest: Manifest,
    commit: (segments: readonly UploadedSegment[]) => Promise<Manifest>,
  ): Promise<boolean> {
    const { replica, settings, clock } = this.#options
    const startedMs = clock.monotonic()
    // Rule T3: an open transaction may still be aborted, and a segment never changes.
    const upTo = replica.lastStableOffset
    this.#countPeriods(upTo)
    const { endOffset } = this.endOf(manifest)
    if (upTo <= endOffset) this.#options.shared?.remove(this)
    if (upTo <= manifest.endOffset) return false
    const size = ((await bytesFrom(replica.log, manifest.endOffset)) ?? 0) / settings.segmentBytes
    let count = this.#isSegmentDue(manifest) ? Math.ceil(size) : Math.floor(size)
    if (count === 0 && upTo > endOffset) {
      if (await this.#share(endOffset)) return this.endOf(manifest).endOffset > endOffset
      count = 1
    }
    const segments = await this.#uploadSegments(
      manifest,
      upTo,
      Math.min(count, maxSegmentsPerWrite),
    )
    if (segments.length === 0) return false
    const committed = await commit(segments)
    for (const { extent } of segments) this.uploadedBytes += Number(extent.sizeBytes)
    if (committed.endOffset >= upTo) this.#pendingSinceMs = startedMs
    this.observe(committed)
    this.#options.shared?.remove(this)
    return true
  }

  async readRun(ownerEpoch: number, maxBytes: number): Promise<LoadedRun | undefined> {
    const { source, replica, shared, clock, id, assignment } = this.#options
    const { manifest } = source
    if (manifest?.ownerEpoch !== ownerEpoch || replica.config.tiering.isCopyDisabled)
      return undefined
    const { endOffset: baseOffset, lastEpoch: previousEpoch } = this.endOf(manifest)
    const { lastStableOffset: upTo } = replica
    if (upTo <= baseOffset) return undefined
    const base = { endOffset: manifest.endOffset, lossCount: shared?.lossCount ?? 0 }
    this.#read = { base, upTo, startedMs: clock.monotonic() }
    // A failed disk must not keep the partitions of other disks out of the object.
    const read = await this.#readBatches(baseOffset, upTo, maxBytes).catch((error: unknown) => {
      this.#readFailure = toTieringError(error)
    })
    if (read === undefined) return undefined
    const { batches, ...contents } = read.builder.toRun()
    const { leaderEpoch } = assignment
    const origin = { remoteLogId: id, partition: replica.partition, leaderEpoch, previousEpoch }
    return { run: { ...origin, ...contents, baseOffset, aborted: read.aborted }, batches }
  }

  onUploaded(run: Run): void {
    if (this.#read === undefined) return
    const { base, upTo, startedMs } = this.#read
    const { manifest } = this.#options.source
    this.#runs = { ...endOf(run), base }
    this.uploadedBytes += run.sizeBytes
    if (run.endOffset >= upTo) this.#pendingSinceMs = startedMs
    if (manifest !== undefined) this.observe(manifest)
  }

  close(): void {
    this.#options.shared?.remove(this)
  }

  /** A segment that is not full is due when its period ends, or to let a local one be deleted. */
  #isSegmentDue({ endOffset }: Manifest): boolean {
    const { activeSegment } = this.#options.replica.log
    return endOffset < max(this.#periodStartOffset, activeSegment.baseOffset)
  }

  #countPeriods(lastStableOffset: bigint): void {
    const { shared, clock, id: remoteLogId, replica } = this.#options
    if (shared === undefined) return
    const key = { remoteLogId, partition: replica.partition }
    const period = periodAt(clock.now(), shared.periodOf(this.uploadIntervalMs), key)
    if (period !== (this.#period ?? period)) this.#periodStartOffset = lastStableOffset
    this.#period = period
  }

  /** Leaves the records from `offset` on to a shared object. False if they need a segment now. */
  async #share(offset: bigint): Promise<boolean> {
    const { shared, replica, settings, signal } = this.#options
    if (!shared?.isEnabled || signal.aborted) return this.remainingMs > 0
    const isLarge =
      ((await bytesFrom(replica.log, offset)) ?? 0) >= maxRunShare * settings.segmentBytes
    if (isLarge || signal.aborted) shared.remove(this)
    else shared.add(this)
    if (this.remainingMs > 0) return true
    if (isLarge || this.lagMs > this.uploadIntervalMs + maxSharingDelayMs) return false
    this.#readFailure = undefined
    const isAnnounced = await shared.upload(this)
    if (this.#readFailure !== undefined) throw this.#readFailure
    return isAnnounced
  }

  async #uploadSegments(manifest: Manifest, upTo: bigint, count: number) {
    const { uploads, objects } = this.#options
    const segments: UploadedSegment[] = []
    const puts: Promise<void>[] = []
    const failures: unknown[] = []
    let from = manifest.endOffset
    while (segments.length < count && from < upTo && failures.length === 0) {
      await uploads.acquire()
      const built = await this.readSegment(manifest, from, upTo).catch((error: unknown) => {
        failures.push(error)
      })
      if (built === undefined) {
        uploads.release()
        break
      }
      const { parts, ...segment } = built
      const put = objects.store.put(objects.keyOf(segment.extent.name), parts)
      puts.push(put.catch((error) => void failures.push(error)).finally(() => uploads.release()))
      segments.push(segment)
      from = segment.extent.endOffset
    }
    await Promise.all(puts)
    if (failures.length > 0) throw failures[0]
    return segments
  }

  /** Resolves with undefined if the leadership has ended, or the records were deleted. */
  async readSegment(
    manifest: Manifest,
    from: bigint,
    upTo: bigint,
  ): Promise<BuiltSegment | undefined> {
    const { settings, clock, random } = this.#options
    const read = await this.#readBatches(from, upTo, settings.segmentBytes)
    if (read === undefined) return undefined
    const { builder, aborted } = read
    const name = newObjectName(manifest, { kind: 'segment', endOffset: builder.endOffset }, random)
    return builder.build(name, aborted, clock.now())
  }

  /** Exceeds `maxBytes` by at most one chunk. */
  #readBatches(from: bigint, upTo: bigint, maxBytes: number) {
    const { replica, settings, signal } = this.#options
    const { log, state } = replica
    return readConsistently(log, async () => {
      const builder = new SegmentBuilder(from)
      while (builder.endOffset < upTo && builder.sizeBytes < maxBytes) {
        const request = { offset: builder.endOffset, maxBytes: settings.chunkBytes, upTo }
        const bytes = await log.read({ ...request, minOneBatch: true })
        if (bytes.length === 0 || signal.aborted) return undefined
        builder.addChunk(bytes)
      }
      const { aborted } = await state.aborted.overlapping(from, builder.endOffset)
      // A deletion or a change of role also removes entries from the abort index.
      return from < log.logStartOffset || signal.aborted ? undefined : { builder, aborted }
    })
  }
}
