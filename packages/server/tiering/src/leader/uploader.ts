import type { Semaphore } from '@naru/async'
import { type Clock, max, type Random } from '@naru/base'
import { bytesFrom, readConsistently } from '@naru/log'
import {
  type BuiltSegment,
  type Manifest,
  newObjectName,
  SegmentBuilder,
  type UploadedSegment,
} from '@naru/remote-log'
import type { TieredReplica } from '@naru/replicas'
import type { PartitionObjects } from '../partition-objects.ts'
import type { TieringSettings } from '../ports.ts'

/** The segments of one partition that are uploaded at once, and added by one manifest write. */
const maxSegmentsPerWrite = 4

export interface UploaderOptions {
  readonly clock: Clock
  readonly random: Random
  readonly settings: TieringSettings
  /** Counts the segments that this broker holds in memory. */
  readonly uploads: Semaphore
  readonly replica: TieredReplica
  readonly objects: PartitionObjects
  /** Aborts when the leadership ends. */
  readonly signal: AbortSignal
}

/** Copies the records after the manifest's end offset to the store. */
export class Uploader {
  /** The size of the batches that this leader has added to the manifest. */
  uploadedBytes = 0
  readonly #options: UploaderOptions
  /** Monotonic time since which the records that are still local have been waiting. */
  #pendingSinceMs: number | undefined

  constructor(options: UploaderOptions) {
    this.#options = options
  }

  /** For how long the oldest record has been waiting for its upload under this leader. */
  get lagMs(): number {
    const nowMs = this.#options.clock.monotonic()
    return nowMs - (this.#pendingSinceMs ?? nowMs)
  }

  /** Starts or stops the clock of `lagMs`. `endOffset` is the end of the remote log. */
  observe(endOffset: bigint): void {
    const { replica, clock } = this.#options
    const isPending = replica.log.confirmedOffset > endOffset
    this.#pendingSinceMs = isPending ? (this.#pendingSinceMs ?? clock.monotonic()) : undefined
  }

  /**
   * Uploads the segments that are due, and passes them to `commit`, which must add them to
   * `manifest`. Returns false if none were due.
   */
  async upload(
    manifest: Manifest,
    commit: (segments: readonly UploadedSegment[]) => Promise<Manifest>,
  ): Promise<boolean> {
    const { replica, clock } = this.#options
    const startedMs = clock.monotonic()
    // Rule T3: an open transaction may still be aborted, and a segment never changes.
    const upTo = replica.lastStableOffset
    if (upTo <= manifest.endOffset) return false
    const segments = await this.#uploadSegments(manifest, upTo, await this.#dueCount(manifest))
    if (segments.length === 0) return false
    const { endOffset } = await commit(segments)
    for (const { extent } of segments) this.uploadedBytes += Number(extent.sizeBytes)
    if (endOffset >= upTo) this.#pendingSinceMs = startedMs
    this.observe(endOffset)
    return true
  }

  /**
   * Full segments are due at once. A smaller one is due after the interval, when the log rolls, or
   * if it has records of an earlier leader, whose waiting time is unknown.
   */
  async #dueCount({ endOffset }: Manifest): Promise<number> {
    const { replica, settings } = this.#options
    const { log, config, leader } = replica
    const segments = ((await bytesFrom(log, endOffset)) ?? 0) / settings.segmentBytes
    const isOverdue =
      this.lagMs >= config.tiering.uploadIntervalMs ||
      endOffset < max(log.activeSegment.baseOffset, leader?.epochStartOffset ?? 0n)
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
  readSegment(manifest: Manifest, from: bigint, upTo: bigint): Promise<BuiltSegment | undefined> {
    const { replica, settings, clock, random, signal } = this.#options
    const { log, state } = replica
    return readConsistently(log, async () => {
      const builder = new SegmentBuilder(from)
      while (builder.endOffset < upTo && builder.sizeBytes < settings.segmentBytes) {
        const request = { offset: builder.endOffset, maxBytes: settings.chunkBytes, upTo }
        const bytes = await log.read({ ...request, minOneBatch: true })
        if (bytes.length === 0 || signal.aborted) return undefined
        builder.addChunk(bytes)
      }
      const { endOffset } = builder
      const { aborted } = await state.aborted.overlapping(from, endOffset)
      // A deletion or a change of role also removes entries from the abort index.
      if (from < log.logStartOffset || signal.aborted) return undefined
      const name = newObjectName(manifest, { kind: 'segment', endOffset }, random)
      return builder.build(name, aborted, clock.now())
    })
  }
}
