/**
 * Maintains a tiered partition's records in the object store, for the duration of one leader epoch.
 *
 * An upload counts only once the manifest lists it. A former leader may still be writing, so each
 * write of the manifest is conditional on its previous version, and a leader first claims the
 * manifest for its own epoch. `run` then repeatedly checks that the local log continues the
 * manifest, uploads records, applies retention and deletes unlisted objects. While the store is
 * down, deletions advance a *recorded start offset* in the cluster metadata.
 *
 * Invariant: readers and local retention see only a manifest that the store has confirmed.
 * Otherwise, the broker could delete the only copy of a record.
 *
 * Example: the manifest ends at offset 1,000. The leader uploads 1,000-1,999, but the write of the
 * manifest times out. `range` still ends at 1,000, so those records stay on disk. The leader claims
 * the manifest again, which changes its version, so that the lost write cannot arrive later. If the
 * claimed manifest ends at 2,000, the write had succeeded. Otherwise the upload is repeated.
 *
 * The numbered rules are those of docs/internals/TIERED-STORAGE.md.
 */
import { SerialQueue } from '@naru/async'
import { assert, backoffMs, max, min, ObjectStoreError, sleep } from '@naru/base'
import { type KafkaError, kafkaErrors, type Result } from '@naru/model'
import {
  addPage,
  advanceStart,
  append,
  compareLog,
  type Extent,
  inlineFirstPage,
  isPage,
  type Loss,
  type Manifest,
  newObjectName,
  pageCodec,
  recordLosses,
  segmentsToPage,
} from '@naru/remote-log'
import { advanceStartOffset, type RemoteLog } from '@naru/replicas'
import { RemoteLogError, type TieringError, toRetriableError, toTieringError } from '../errors.ts'
import type { ManifestKey } from '../ports.ts'
import { ThrottledReader } from '../quotas/throttled-reader.ts'
import type { RemoteLogReader } from '../reads/remote-log-reader.ts'
import { type Repair, type RepairRequest, repairRemoteLog } from '../repair/repair.ts'
import { deleteDropped } from './garbage.ts'
import type { LeaderRemoteLogOptions } from './leader-remote-log-options.ts'
import { ListingReview } from './listing-review.ts'
import { Losses } from './losses.ts'
import { localLogOf, ManifestWriter } from './manifest-writer.ts'
import { Merger } from './merger.ts'
import { RecordedStart } from './recorded-start.ts'
import { retainedStartOffset } from './retention.ts'
import { Uploader } from './uploader.ts'

const maxBackoffMs = 5_000
/** How long DeleteRecords waits for the store, before it resorts to the metadata. */
const deletionTimeoutMs = 2_000
const unconfirmedLeader = kafkaErrors.REQUEST_TIMED_OUT.withMessage(
  'No controller has confirmed that this broker still leads the partition',
)

/** The counters of uploads, and those of `ReadStats`. */
export type Traffic = Record<
  | 'uploadedBytes'
  | 'uploadFailures'
  | 'fetchedBytes'
  | 'downloadedBytes'
  | 'readFailures'
  | 'losses',
  number
>

export class LeaderRemoteLog implements RemoteLog {
  readonly reader: RemoteLogReader
  readonly losses: Losses
  readonly review: ListingReview
  readonly #options: LeaderRemoteLogOptions
  readonly #closing = new AbortController()
  /** Serializes everything that depends on the manifest's version. */
  readonly #operations = new SerialQueue()
  readonly #writer: ManifestWriter
  readonly #uploader: Uploader
  readonly #merger: Merger
  readonly #recordedStart: RecordedStart
  readonly #key: ManifestKey
  /** The confirmed manifest, while the local log is known to continue it. */
  #manifest: Manifest | undefined
  #failure: TieringError | undefined
  #failureCount = 0
  #isRegistering = false
  /** Set if a repair may have replaced segments, so that the reader must drop what it cached. */
  #mayBeRepaired = false
  /** Starts as false, which leaves an operator time to raise the retention of a restored topic. */
  #isRetentionDue = false
  /** The extents that this leader's writes have dropped, or may have. */
  readonly #dropped = new Set<Extent>()

  constructor(options: LeaderRemoteLogOptions) {
    this.#options = options
    const { topicId, partition } = options.replica
    this.#key = { remoteLogId: options.id, topicId, partition }
    this.losses = new Losses(options.objects, options, options.replica.log.name)
    this.review = new ListingReview(options.objects, this.losses, () => this.#manifest)
    const onLoss = (loss: Loss) => this.losses.add([loss])
    this.reader = new ThrottledReader({ ...options, source: this, onLoss })
    const { leaderEpoch, truncation, electionCause } = options.assignment
    const term = { leaderEpoch, truncation, isUnclean: electionCause !== 'clean' }
    this.#writer = new ManifestWriter({ ...options, ...term, request: (it) => this.#request(it) })
    const { signal } = this.#closing
    this.#uploader = new Uploader({ ...options, source: this, signal })
    this.#recordedStart = new RecordedStart({ ...options, key: this.#key, leaderEpoch, signal })
    this.#merger = new Merger({
      ...options,
      source: this,
      losses: this.losses,
      signal,
      commit: (change) =>
        this.#operations.run(async () => {
          const merged = await change(await this.#reconcile())
          return merged && this.#write(merged)
        }),
    })
  }

  get manifest(): Manifest | undefined {
    return this.#manifest
  }

  get range(): RemoteLog['range'] {
    return this.#manifest && this.#recordedStart.rangeOf(this.#manifest)
  }

  /**
   * The offset below which local records may be deleted to free disk space. 0 if the store is
   * misconfigured or has lost objects, because the local records may then be the last copy.
   */
  get evictableEndOffset(): bigint {
    const failures = [this.#failure, this.#options.bucket.failure]
    const isInDoubt = failures.some((failure) => failure?.code === 'MISCONFIGURED')
    return isInDoubt || this.losses.known.length > 0 ? 0n : (this.range?.endOffset ?? 0n)
  }

  get recordedStartOffset(): bigint {
    return this.#recordedStart.offset
  }

  /** Why the last attempt to update the remote log failed. Undefined if it succeeded. */
  get failure(): TieringError | undefined {
    return this.#failure
  }

  /** See `PartitionRuns.lagMs`. */
  get uploadLagMs(): number {
    return this.#uploader.runs.lagMs
  }

  /** The end of the records that a restore would bring back, if that is known. */
  get uploadedEndOffset(): bigint | undefined {
    return this.#manifest && this.#uploader.runs.endOffset(this.#manifest)
  }

  get traffic(): Traffic {
    const { fetchedBytes, downloadedBytes, failures: readFailures, losses } = this.reader.stats
    const uploads = {
      uploadedBytes: this.#uploader.uploadedBytes,
      uploadFailures: this.#failureCount,
    }
    return { ...uploads, fetchedBytes, downloadedBytes, readFailures, losses }
  }

  /**
   * After an unclean election: the offset at which the local log must restart because it lacks
   * uploaded records, `complete` if it lacks none, or `pending` until the manifest is read.
   */
  recovery(): ReturnType<RemoteLog['recovery']> {
    const { manifest } = this.#writer
    if (manifest === undefined) return 'pending'
    const local = localLogOf(this.#options.replica)
    // Other replicas may start at the recorded offset, so those below it are not assigned again.
    const endOffset = max(manifest.endOffset, this.recordedStartOffset)
    const isBehind = local.endOffset < endOffset || compareLog(manifest, local) === 'diverged'
    return isBehind ? endOffset : 'complete'
  }

  applyRetention(): void {
    this.#isRetentionDue = true
    if (this.#isStoreFailing) this.#recordedStart.expire(this.#manifest)
  }

  requestSegment(offset: bigint): void {
    this.#uploader.runs.requestSegment(offset)
  }

  async deleteRecords(offset: bigint): Promise<KafkaError | undefined> {
    const outcome = this.#isStoreFailing ? 'outage' : await this.#deleteFromManifest(offset)
    // A successor that has read the manifest before this write would still serve the records.
    const isCurrent = outcome === undefined && (await this.#options.leadership.isCurrent())
    if (this.#isClosed) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    if (outcome === 'outage') return this.#recordedStart.advance(offset)
    if (outcome !== undefined) return toRetriableError(outcome)
    return isCurrent ? undefined : unconfirmedLeader
  }

  /** Replaces lost or corrupt objects (rule T11). Uploads and retention wait meanwhile. */
  async repair(request: RepairRequest): Promise<Result<Repair>> {
    const { replica } = this.#options
    const commit = async (repaired: Manifest, lost: readonly string[]) => {
      this.#mayBeRepaired = true
      await this.#write(repaired)
      this.losses.forget(lost)
    }
    const attempt = async () => {
      if (replica.leader === undefined) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
      const manifest = { ...(await this.#reconcile()), losses: this.losses.known }
      const readLocal = (from: bigint, upTo: bigint) =>
        this.#uploader.readSegment(manifest, from, upTo)
      const { signal } = this.#closing
      return repairRemoteLog({ ...this.#options, manifest, signal, readLocal, commit }, request)
    }
    return this.#operations.run(attempt).catch((error: unknown) => {
      const failure = toTieringError(error)
      if (this.#isClosed) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
      if (failure.code !== 'DIVERGED') return toRetriableError(failure)
      return kafkaErrors.INVALID_REQUEST.withMessage(failure.message)
    })
  }

  close(): void {
    this.#closing.abort()
    this.reader.close()
    this.#uploader.runs.withdraw()
    this.#manifest = undefined
  }

  /** Works until `close`, and retries after failures. */
  async run(): Promise<void> {
    const { clock, random, settings, maxJitterMs } = this.#options
    const backoff = { initialMs: settings.taskIntervalMs, maxMs: maxBackoffMs, random }
    let failures = 0
    while (!this.#isClosed) {
      let hasMore = false
      this.#recordedStart.trimLog()
      this.#uploader.runs.observe(this.#writer.manifest)
      const failure = await this.#attempt(async () => {
        hasMore = await this.#upload()
        await this.#maintain()
      })
      if (this.#isClosed) return
      this.#report(failure)
      failures = failure === undefined ? 0 : failures + 1
      const delayMs = failures > 0 ? backoffMs(backoff, failures - 1) : settings.taskIntervalMs
      const jitterMs = maxJitterMs() > 0 ? random.uint32() % maxJitterMs() : 0
      if (!hasMore) await sleep(clock, delayMs + jitterMs, this.#closing.signal)
    }
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted
  }

  /** Includes the broker's periodic check of the store, which may notice an outage sooner. */
  get #isStoreFailing(): boolean {
    const failure = this.#failure ?? this.#options.bucket.failure
    return failure instanceof ObjectStoreError
  }

  /**
   * Advances the manifest's start offset. Resolves with `outage` if the store fails or is too slow,
   * and in that case skips the operation if it is still queued.
   */
  async #deleteFromManifest(offset: bigint): Promise<TieringError | 'outage' | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<
      TieringError | 'outage' | undefined
    >()
    let isAbandoned = false
    const timer = this.#options.clock.setTimer(deletionTimeoutMs, () => {
      isAbandoned = true
      resolve('outage')
    })
    this.#attempt(async () => {
      if (!isAbandoned) await this.#advanceStart(await this.#reconcile(), offset)
    }).then((failure) => resolve(failure instanceof ObjectStoreError ? 'outage' : failure), reject)
    return promise.finally(() => timer.cancel())
  }

  /** Returns true if more may be due at once. */
  async #upload(): Promise<boolean> {
    const { replica } = this.#options
    await this.#claim()
    this.#register()
    // After an unclean election, the replica leads only once it has seen the manifest.
    if (replica.leader === undefined) return false
    const manifest = await this.#reconcile()
    if (replica.config.tiering.isCopyDisabled) return false
    return this.#uploader.upload(manifest, (segments) => this.#write(append(manifest, segments)))
  }

  async #maintain(): Promise<void> {
    const { replica } = this.#options
    const { leader } = replica
    if (leader === undefined) return
    const current = await this.#recordLosses(await this.#reconcile())
    const manifest = await this.#addPage(await this.#expire(current))
    this.#throwIfClosed()
    const startOffset = min(manifest.startOffset, leader.highWatermark)
    if (startOffset > leader.logStartOffset) await advanceStartOffset(replica, startOffset)
    this.#recordedStart.release(manifest)
    await this.#collectGarbage(manifest)
    this.#merger.wake()
  }

  async #claim(): Promise<void> {
    if (this.#writer.isClaimed) return
    const { manifests, onClaimed } = this.#options
    try {
      const previous = this.#writer.manifest
      const { losses, sequence } = await this.#writer.claim(manifests.has(this.#key))
      this.#mayBeRepaired ||= previous !== undefined && sequence !== previous.sequence + 1n
      this.losses.add(losses)
    } catch (error) {
      // After an outage, the last manifest is still valid. If it is lost or taken over, it is not.
      if (error instanceof RemoteLogError) this.#manifest = undefined
      throw error
    }
    if (!this.#isClosed) onClaimed()
  }

  async #submit(send: () => Promise<unknown>): Promise<void> {
    const { commands } = this.#options
    await commands.acquire()
    if (!this.#isClosed) await send()
    commands.release()
  }

  /**
   * Records in the metadata that the manifest exists, so that a lost manifest is not mistaken for a
   * new partition (rule T10). Uploads do not wait for this, and the next round retries a failure.
   */
  #register(): void {
    const { manifests, onFatal } = this.#options
    if (this.#isRegistering || manifests.has(this.#key)) return
    this.#isRegistering = true
    this.#submit(() => manifests.add(this.#key)).then(() => {
      this.#isRegistering = false
    }, onFatal)
  }

  /** Rule T6: returns the claimed manifest, provided that the local log continues it. */
  async #reconcile(): Promise<Manifest> {
    await this.#claim()
    const manifest = this.#writer.manifest as Manifest
    const lineage = await this.#writer.compare()
    this.#throwIfClosed()
    const { startOffset, endOffset } = localLogOf(this.#options.replica)
    // A deletion during an outage can leave a gap between the manifest's end and the local log. The
    // gap is legitimate only if all of it is below the recorded start offset (rule T4).
    const recorded = this.recordedStartOffset
    const isContinued =
      lineage === 'continues' || (lineage !== 'diverged' && startOffset <= recorded)
    if (isContinued && recorded > manifest.startOffset)
      return this.#advanceStart(manifest, recorded)
    this.#publish(lineage === 'continues' ? manifest : undefined)
    if (lineage === 'continues') return manifest
    if (lineage === 'expired') return this.#advanceStart(manifest, startOffset)
    this.#writer.release()
    // A leader lacks uploaded records only if its cluster was restored without noticing it.
    // Reporting that stops the cluster from assigning their offsets again.
    if (lineage === 'diverged') await this.#writer.reportAhead()
    const message = `The local log, from ${startOffset} to ${endOffset}, does not continue the remote log, which ends at ${manifest.endOffset}`
    throw new RemoteLogError('DIVERGED', message)
  }

  async #recordLosses(manifest: Manifest): Promise<Manifest> {
    const { known } = this.losses
    const namesOf = (losses: readonly Loss[]) => losses.map(({ name }) => name).join()
    if (namesOf(known) === namesOf(manifest.losses)) return manifest
    return this.#write(recordLosses(manifest, known))
  }

  async #expire(current: Manifest): Promise<Manifest> {
    const { replica, objects, leadership } = this.#options
    let manifest = current
    // A leader that is cut off from the controller may have an outdated retention.
    while (this.#isRetentionDue && leadership.hasValidLease()) {
      const [first] = manifest.extents
      if (first !== undefined && isPage(first)) {
        manifest = await this.#write(inlineFirstPage(manifest, await objects.segmentsOf(first)))
        this.#dropped.add(first)
      }
      const startOffset = await retainedStartOffset(replica, manifest)
      this.#isRetentionDue = startOffset > manifest.startOffset
      manifest = await this.#advanceStart(manifest, startOffset)
    }
    return manifest
  }

  async #advanceStart(manifest: Manifest, offset: bigint): Promise<Manifest> {
    if (offset <= manifest.startOffset) return manifest
    for (const extent of manifest.extents) if (extent.baseOffset < offset) this.#dropped.add(extent)
    return this.#write(advanceStart(manifest, offset))
  }

  async #addPage(manifest: Manifest): Promise<Manifest> {
    const { objects, settings, random } = this.#options
    const extents = segmentsToPage(manifest, settings.pageSize)
    const endOffset = extents?.at(-1)?.endOffset
    if (extents === undefined || endOffset === undefined) return manifest
    const name = newObjectName(manifest, { kind: 'page', endOffset }, random)
    await objects.store.put(objects.keyOf(name), [pageCodec.encode({ name, extents })])
    return this.#write(addPage(manifest, name, extents))
  }

  async #collectGarbage(manifest: Manifest): Promise<void> {
    const { objects } = this.#options
    const dropped = [...this.#dropped]
    if (dropped.length > 0) await this.#request(() => deleteDropped(objects, manifest, dropped))
    this.#dropped.clear()
    if (!this.losses.isSweepDue(manifest.startOffset)) return
    // A sweep deletes the objects that no manifest can list anymore. Claiming again first makes
    // that true of this leader's failed uploads, and also detects a lost manifest.
    this.#writer.release()
    const claimed = await this.#reconcile()
    const { signal } = this.#closing
    await this.#request(() => this.losses.sweep(claimed, signal))
  }

  /** Rule T4: only a confirmed write changes what the replica may delete. */
  async #write(manifest: Manifest): Promise<Manifest> {
    this.#throwIfClosed()
    await this.#writer.write(manifest)
    this.#throwIfClosed()
    this.#publish(manifest)
    return manifest
  }

  #publish(manifest: Manifest | undefined): void {
    assert(
      manifest === undefined || manifest === this.#writer.manifest,
      'Cannot publish a manifest that the store has not confirmed',
    )
    const hasNewStart = manifest?.startOffset !== this.#manifest?.startOffset
    this.#manifest = manifest
    if (this.#mayBeRepaired) this.reader.reset()
    this.#mayBeRepaired = false
    if (hasNewStart) this.reader.wake()
  }

  async #request<T>(send: () => Promise<T>): Promise<T> {
    const { requests } = this.#options
    await requests.acquire()
    try {
      this.#throwIfClosed()
      return await send()
    } finally {
      requests.release()
    }
  }

  /** Queues an operation. Retries one conflict, which a former leader's last write may cause. */
  #attempt(operation: () => Promise<void>): Promise<TieringError | undefined> {
    const attempt = () => operation().then(() => undefined, toTieringError)
    return this.#operations.run(async () => {
      const failure = await attempt()
      return failure?.code === 'CONFLICT' ? attempt() : failure
    })
  }

  #throwIfClosed(): void {
    if (this.#isClosed) throw new RemoteLogError('FENCED', 'The leadership has ended')
  }

  #report(failure: TieringError | undefined): void {
    const { logger, replica } = this.#options
    const hasChanged = failure?.code !== this.#failure?.code
    this.#failure = failure
    if (failure !== undefined) this.#failureCount++
    if (!hasChanged) return
    const log = replica.log.name
    const isTransient = ['UNAVAILABLE', 'CONFLICT', 'FENCED'].includes(failure?.code ?? '')
    if (failure === undefined) logger.info('remote-log-recovered', { log })
    else logger[isTransient ? 'warn' : 'error']('remote-log-failed', { log, err: failure })
  }
}
