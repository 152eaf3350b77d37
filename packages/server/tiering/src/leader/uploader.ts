/**
 * Uploads the new records of a tiered partition, once in each round of its leader's loop.
 *
 * Records become segments, which count once the partition's manifest lists them. Until a segment is
 * due, a quiet partition instead adds them as a run to a shared object (shared/shared-uploads.ts).
 */
import type { Semaphore } from '@naru/async'
import type { Clock, Random } from '@naru/base'
import { bytesFrom, readConsistently } from '@naru/log'
import {
  type BuiltSegment,
  type Manifest,
  newObjectName,
  SegmentBuilder,
  type UploadedSegment,
} from '@naru/remote-log'
import type { RemoteLogStart, TieredReplica } from '@naru/replicas'
import type { PartitionObjects } from '../partition-objects.ts'
import type { TieringSettings } from '../ports.ts'
import { PartitionRuns } from '../shared/partition-runs.ts'
import type { SharedUploads } from '../shared/shared-uploads.ts'

/** The segments of one partition that are uploaded at once, and added by one manifest write. */
const maxSegmentsPerWrite = 4

export interface UploaderOptions extends Pick<RemoteLogStart, 'id' | 'assignment'> {
  readonly clock: Clock
  readonly random: Random
  readonly settings: TieringSettings
  /** Counts the segments that this broker holds in memory. */
  readonly uploads: Semaphore
  readonly shared?: SharedUploads
  /** Each pause between two rounds has a random part below this. */
  readonly maxJitterMs: () => number
  readonly replica: TieredReplica
  readonly objects: PartitionObjects
  /** Has the confirmed manifest, while the local log is known to continue it. */
  readonly source: { readonly manifest: Manifest | undefined }
  /** Aborts when the leadership ends. */
  readonly signal: AbortSignal
}

export class Uploader {
  readonly runs: PartitionRuns
  readonly #options: UploaderOptions
  #segmentBytes = 0

  constructor(options: UploaderOptions) {
    const { id, replica, assignment, source } = options
    this.#options = options
    this.runs = new PartitionRuns({
      ...options,
      key: { id, partition: replica.partition, isBackup: false },
      leaderEpoch: assignment.leaderEpoch,
      manifest: () => source.manifest,
      read: (from, upTo, maxBytes) => this.#readBatches(from, upTo, maxBytes),
    })
  }

  /** The size of the batches that this leader has uploaded. Those of runs are uploaded twice. */
  get uploadedBytes(): number {
    return this.#segmentBytes + this.runs.uploadedBytes
  }

  /**
   * Uploads the records that are due. Passes any segments to `commit`, which must add them to
   * `manifest`. Returns false if nothing was uploaded.
   */
  async upload(
    manifest: Manifest,
    commit: (segments: readonly UploadedSegment[]) => Promise<Manifest>,
  ): Promise<boolean> {
    const { replica, clock } = this.#options
    const startedMs = clock.monotonic()
    // Uploads stop before any open transaction. A segment lists its aborted transactions and never
    // changes, so their outcomes must be known.
    const upTo = replica.lastStableOffset
    const previousEnd = this.runs.endOffset(manifest)
    const count = await this.#dueCount(manifest, upTo)
    if (count === 0 && (await this.runs.share(manifest)))
      return this.runs.endOffset(manifest) > previousEnd
    const segments = await this.#uploadSegments(manifest, upTo, Math.max(count, 1))
    if (segments.length === 0) return false
    this.runs.recordUpload(await commit(segments), { upTo, startedMs })
    for (const { extent } of segments) this.#segmentBytes += Number(extent.sizeBytes)
    return true
  }

  /**
   * The number of segments to upload. Full ones are due at once, and a smaller one when the local
   * log has rolled or `PartitionRuns` asks for it.
   */
  async #dueCount(manifest: Manifest, upTo: bigint): Promise<number> {
    const { replica, settings } = this.#options
    const { log } = replica
    const { endOffset } = manifest
    const isOverdue = this.runs.isSegmentDue(manifest) || endOffset < log.activeSegment.baseOffset
    if (upTo <= endOffset) return 0
    const segments = ((await bytesFrom(log, endOffset)) ?? 0) / settings.segmentBytes
    return Math.min(maxSegmentsPerWrite, isOverdue ? Math.ceil(segments) : Math.floor(segments))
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
        log.damage.checkTransactionsKnown(bytes)
        builder.addChunk(bytes)
      }
      const { aborted } = await state.aborted.overlapping(from, builder.endOffset)
      // If records were deleted or the leadership ended meanwhile, `aborted` may be incomplete.
      return from < log.logStartOffset || signal.aborted ? undefined : { builder, aborted }
    })
  }
}
