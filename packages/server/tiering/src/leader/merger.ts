/**
 * Merges a partition's adjacent small segments in the object store, in the background.
 *
 * A merge downloads its *sources*, uploads one segment with the same batches, and swaps it in with
 * one write of the manifest. It never crosses a *barrier*: an offset next to an unreadable segment,
 * or between two that disagree about an aborted transaction. See "Merges" in
 * docs/internals/TIERED-STORAGE.md.
 */
import { mapConcurrently, type Semaphore } from '@naru/async'
import { backoffMs, DecodeError, type Logger, TimeSlicer } from '@naru/base'
import { retainedSinceMs } from '@naru/log'
import {
  canJoin,
  chunksOf,
  clipContents,
  type Extent,
  isPage,
  joinContents,
  latestTimes,
  type Manifest,
  type MergePolicy,
  mergeSegments,
  newObjectName,
  planMerge,
  SegmentBuilder,
  type SegmentContents,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import type { Bucket, Leadership } from '../ports.ts'
import { ignoreLoss } from '../status/damage.ts'
import { readSegment } from '../status/verify-segment.ts'
import { TaskStatus } from '../task-status.ts'
import { deleteDropped } from './garbage.ts'
import type { Losses } from './losses.ts'
import { describeExtent, retainedRemoteOffset } from './retention.ts'
import type { UploaderOptions } from './uploader.ts'

const defaultFanIn = 8
const maxConcurrentDownloads = 16
/** Records that have used up this share of their retention are not worth a merge. */
const maxRetentionShare = 7 / 8

export interface MergerOptions
  extends Pick<
    UploaderOptions,
    'clock' | 'random' | 'settings' | 'replica' | 'objects' | 'signal'
  > {
  readonly bucket: Bucket
  readonly leadership: Leadership
  readonly logger: Logger
  readonly losses: Losses
  /** Counts the merges of this broker, each of which holds its records in memory twice. */
  readonly merges: Semaphore
  /** Has the confirmed manifest, while the local log is known to continue it. */
  readonly source: { readonly manifest: Manifest | undefined }
  /**
   * Calls `change` while no other manifest can be written (T7), and writes its result, if any.
   * Resolves with that result.
   */
  readonly commit: (
    change: (manifest: Manifest) => Promise<Manifest | undefined>,
  ) => Promise<Manifest | undefined>
  readonly onFatal: (error: unknown) => void
}

interface Merge {
  readonly sources: readonly Extent[]
  /** The extents that the merge removes from the manifest: the sources, or their page. */
  readonly replaced: readonly Extent[]
  /** All segments of `replaced`, including those of a page that are not merged. */
  readonly segments: readonly Extent[]
}

export class Merger {
  readonly #options: MergerOptions
  readonly #status: TaskStatus
  /** See {@link MergePolicy.barriers}. Only a download reveals them. */
  readonly #barriers = new Set<bigint>()
  /** What was found to need no merge under `config`. Pages are known by name. */
  #settled: { config: unknown; pages: Set<string>; manifest?: Manifest } | undefined
  #isRunning = false
  #failures = 0
  /** Monotonic. */
  #retryMs = 0

  constructor(options: MergerOptions) {
    this.#options = options
    this.#status = new TaskStatus(options.logger, 'remote-merge', { log: options.replica.log.name })
  }

  /** Starts the merges that are due. Sends no request while the manifest is unchanged. */
  wake(): void {
    const { clock, onFatal } = this.#options
    if (this.#isRunning || !this.#mayHaveWork || clock.monotonic() < this.#retryMs) return
    this.#isRunning = true
    this.#run().catch(onFatal)
  }

  get #mayHaveWork(): boolean {
    const { source, replica, leadership } = this.#options
    const { manifest } = source
    if (manifest === undefined || replica.config.tiering.isCopyDisabled) return false
    const isSettled =
      manifest === this.#settled?.manifest && replica.config === this.#settled.config
    return !isSettled && leadership.hasValidLease()
  }

  /** Partitions take turns, one merge at a time. */
  async #run(): Promise<void> {
    const { merges, clock, random, settings, signal } = this.#options
    do {
      await merges.acquire()
      const isDone = await this.#status.attempt(() => this.#mergeNext(), signal)
      merges.release()
      this.#failures = isDone ? 0 : this.#failures + 1
    } while (this.#failures === 0 && this.#mayHaveWork)
    const backoff = { initialMs: settings.taskIntervalMs, maxMs: settings.sweepIntervalMs, random }
    if (this.#failures > 0) this.#retryMs = clock.monotonic() + backoffMs(backoff, this.#failures)
    this.#isRunning = false
  }

  async #mergeNext(): Promise<void> {
    const { source, bucket, objects } = this.#options
    const merge = this.#mayHaveWork ? await this.#plan(source.manifest as Manifest) : undefined
    if (merge === undefined) return
    // Rejects once a restored cluster owns the store. The writes of further merges would keep
    // conflicting with its attempts to take the manifest over.
    await bucket.ownerEpoch()
    const contents = await this.#download(merge.sources)
    const merged = contents && (await this.#upload(merge, contents))
    if (merged !== undefined) await deleteDropped(objects, merged, merge.replaced)
  }

  /** Reads at most one page. Pages come first, so that their results are merged together. */
  async #plan(manifest: Manifest): Promise<Merge | undefined> {
    const { objects, settings, replica } = this.#options
    const { config } = replica
    if (this.#settled?.config !== config) this.#settled = { config, pages: new Set() }
    const settled = this.#settled
    const policy = this.#policyOf(manifest)
    const { extents } = manifest
    // On average, the segments of a larger page are not small.
    const maxPageBytes = (settings.pageSize * policy.maxBytes) / policy.fanIn
    const isCandidate = (it: Extent) =>
      isPage(it) && it.sizeBytes <= maxPageBytes && it.endOffset > policy.minOffset
    const index = extents.findIndex((it) => isCandidate(it) && !settled.pages.has(it.name))
    const page = extents[index]
    if (page === undefined) {
      const sources = planMerge(extents, policy)
      if (sources === undefined) settled.manifest = manifest
      return sources && { sources, replaced: sources, segments: sources }
    }
    // A sweep reports a lost page.
    const segments = (await objects.segmentsOf(page).catch(ignoreLoss)) ?? []
    const previous = index > 0 ? extents.slice(index - 1, index) : []
    const sources = planMerge([...previous, ...segments], policy)
    if (sources === undefined) settled.pages.add(page.name)
    return sources && { sources, replaced: [page], segments }
  }

  /** Retention deletes whole segments, so a merged one spans at most half of a retention limit. */
  #policyOf(manifest: Manifest): MergePolicy {
    const { replica, settings, clock } = this.#options
    const { segmentBytes, segmentMs, retentionBytes, retentionMs, countsFromAppend } =
      replica.config
    const halfOf = (limit: number) => (limit < 0 ? Infinity : limit / 2)
    const soon = {
      retentionMs: maxRetentionShare * retentionMs,
      retentionBytes: maxRetentionShare * retentionBytes,
      countsFromAppend,
    }
    return {
      fanIn: settings.mergeFanIn ?? defaultFanIn,
      maxBytes: Math.min(settings.segmentBytes, segmentBytes, halfOf(retentionBytes)),
      maxSpanMs: Math.min(segmentMs, halfOf(retentionMs)),
      retainedSinceMs: (extent) => retainedSinceMs(describeExtent(extent), soon),
      minOffset: retainedRemoteOffset(manifest, soon, clock.now()),
      barriers: this.#barriers,
    }
  }

  /** Resolves with undefined if the sources are separated by a barrier, which it records. */
  async #download(sources: readonly Extent[]): Promise<SegmentContents | undefined> {
    const read = (source: Extent) => this.#read(source)
    const all = await mapConcurrently(sources, maxConcurrentDownloads, read, {
      stopsOnFailure: true,
    })
    const barriers = sources.slice(1).filter(({ baseOffset }, index) => {
      const [before, after] = [all[index], all[index + 1]]
      return before === undefined || after === undefined || !canJoin(before, baseOffset, after)
    })
    for (const { baseOffset } of barriers) this.#barriers.add(baseOffset)
    return barriers.length === 0 ? joinContents(all as SegmentContents[]) : undefined
  }

  /** Resolves with undefined if the segment is lost, or cannot be merged. */
  async #read(segment: Extent): Promise<SegmentContents | undefined> {
    const { objects, losses, signal } = this.#options
    const read = async () => {
      if (signal.aborted) throw new RemoteLogError('FENCED', 'The leadership has ended')
      try {
        return clipContents(segment, await readSegment(objects, segment))
      } catch (error) {
        throw error instanceof DecodeError ? objects.corrupt(segment.name, error.message) : error
      }
    }
    try {
      // The damage may have happened in transit.
      return await read().catch((error: unknown) => ignoreLoss(error) ?? read())
    } catch (error) {
      if (!(error instanceof RemoteLogError) || error.loss === undefined) throw error
      if (await objects.isListed(segment)) losses.add([error.loss])
      // The segment was removed by retention or a former leader. A sweep reads the manifest again.
      else losses.schedule.request()
      return undefined
    }
  }

  /** Resolves with the new manifest, or with undefined if the sources have changed meanwhile. */
  async #upload({ sources, replaced, segments }: Merge, { chunks, aborted }: SegmentContents) {
    const { objects, settings, clock, random, commit } = this.#options
    const builder = new SegmentBuilder((sources[0] as Extent).baseOffset)
    const slicer = new TimeSlicer(clock)
    for (const chunk of chunksOf(chunks, settings.chunkBytes)) {
      if (slicer.shouldYield()) await slicer.yield()
      builder.addChunk(chunk)
    }
    const { retainedFromMs, uploadedMs } = latestTimes(sources)
    return commit(async (manifest) => {
      const { endOffset } = builder
      const name = newObjectName(manifest, { kind: 'segment', endOffset }, random)
      const { parts, extent } = builder.build(name, aborted, clock.now())
      const merged = mergeSegments(
        manifest,
        { replaced, segments },
        { ...extent, retainedFromMs, uploadedMs },
      )
      if (merged !== undefined) await objects.store.put(objects.keyOf(name), parts)
      return merged
    })
  }
}
