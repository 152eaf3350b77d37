/**
 * Keeps a copy of a compacted partition in the object store, during one leader epoch. Only a
 * restore reads it. See docs/internals/CLUSTER-RESTORE.md.
 *
 * The backup consists of segments and a manifest, which the leader must claim before it writes
 * (leader/manifest-writer.ts). Small updates first go into shared objects, as runs
 * (shared/shared-uploads.ts). A sweep deletes unlisted objects and finds lost ones.
 */
import type { Semaphore } from '@naru/async'
import { mirrorTruncationOf } from '@naru/metadata'
import { schemasTopic } from '@naru/model'
import {
  advanceStart,
  append,
  backupsRoot,
  clear,
  type Loss,
  type Manifest,
  newObjectName,
  noFingerprint,
  SegmentBuilder,
  sizeOf,
  type UploadedSegment,
} from '@naru/remote-log'
import type { LocalReplica } from '@naru/replicas'
import { RemoteLogError, type TieringError, withRemedy } from '../errors.ts'
import { ListingReview } from '../leader/listing-review.ts'
import { Losses } from '../leader/losses.ts'
import { ManifestWriter } from '../leader/manifest-writer.ts'
import { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { PartitionRuns } from '../shared/partition-runs.ts'
import type { SharedUploads } from '../shared/shared-uploads.ts'
import { TaskStatus } from '../task-status.ts'
import { readCommittedChunk } from './committed-batches.ts'

/** The small segments that may accumulate before the backup is rewritten. */
const maxSmallSegments = 256
const maxBackoffMs = 5_000

type Leader = NonNullable<LocalReplica['leader']>

interface ReadRequest {
  readonly from: bigint
  readonly upTo: bigint
  readonly maxBytes: number
  readonly allowsCompacted: boolean
}

export interface PartitionBackupOptions extends ClusterPorts {
  readonly replica: LocalReplica
  readonly leader: Leader
  /** Bounds the requests of all backups, and the segments that they hold in memory. */
  readonly slots: Semaphore
  /** If absent, every update is uploaded as a segment. */
  readonly shared?: SharedUploads | undefined
}

/**
 * New records are appended to the backup. It is rewritten if compaction has reached them first,
 * which may have removed a tombstone, if it has grown much larger than the log, or if it has lost
 * a segment.
 */
export class PartitionBackup {
  readonly status: TaskStatus
  readonly review: ListingReview
  readonly leader: Leader
  readonly storeId: string | undefined
  readonly #options: PartitionBackupOptions
  readonly #objects: PartitionObjects
  readonly #losses: Losses
  readonly #runs: PartitionRuns
  #writer: ManifestWriter
  #hasFolded = false
  /** This leader uploads no runs until its first manifest write has invalidated earlier ones. */
  #hasWritten = false
  #isRunning = false
  /** Monotonic. When the last update began, if it succeeded and the backup has records. */
  #updatedMs: number | undefined
  #retryMs = 0
  #pendingSinceMs: number | undefined

  constructor(options: PartitionBackupOptions) {
    const { bucket, replica, logger } = options
    this.#options = options
    this.leader = options.leader
    this.storeId = options.metadata.image.remoteStoreId
    this.status = new TaskStatus(logger, 'topic-backup', { log: replica.log.name })
    this.#objects = new PartitionObjects(
      bucket.store,
      replica.topicId,
      replica.partition,
      backupsRoot,
    )
    this.#losses = new Losses(this.#objects, options, replica.log.name)
    this.#writer = this.#newWriter()
    this.#runs = new PartitionRuns({
      ...options,
      key: { id: replica.topicId, partition: replica.partition, isBackup: true },
      leaderEpoch: this.leader.leaderEpoch,
      manifest: () => (replica.leader === this.leader ? this.manifest : undefined),
      read: (from, upTo, maxBytes) => this.#read({ from, upTo, maxBytes, allowsCompacted: false }),
    })
    this.review = new ListingReview(this.#objects, this.#losses, () => this.manifest)
    const state = options.metadata.image.topicsById.get(replica.topicId)?.partitions[
      replica.partition
    ]
    // After an unclean election, the claim must write at once. Otherwise the previous leader could
    // still add records that this one lacks.
    if (state?.electionCause !== 'clean') this.#writer.release()
  }

  get failure(): TieringError | undefined {
    return this.status.failure ?? withRemedy(this.#losses.failure, 'The backup is being rewritten')
  }

  /** What the store has confirmed to this leader. Undefined after a failure. */
  get manifest(): Manifest | undefined {
    return this.#writer.manifest
  }

  /** False until this leader has claimed the backup, or has failed to. */
  get hasStarted(): boolean {
    return this.#writer.manifest !== undefined || this.status.failure !== undefined
  }

  /** Reports lost objects, so that the backup is rewritten before the next upload interval. */
  reportLosses(losses: readonly Loss[]): void {
    this.#losses.addVerified(losses)
  }

  /** For how long the backup has lacked committed records, or has had no claim. */
  get lagMs(): number {
    const nowMs = this.#options.clock.monotonic()
    return nowMs - (this.#pendingSinceMs ?? nowMs)
  }

  /** Updates the backup, unless it is current, recent or being updated. */
  async runOnce(): Promise<void> {
    const { replica, clock, signal } = this.#options
    const startedMs = clock.monotonic()
    const { manifest } = this.#writer
    const isBehind = manifest === undefined || this.#isBehind(manifest)
    this.#pendingSinceMs = isBehind ? (this.#pendingSinceMs ?? startedMs) : undefined
    this.#runs.observe(manifest)
    // A new leader knows what is committed only once the high watermark is in its epoch (KIP-207).
    const isReadable = this.leader.highWatermark >= this.leader.epochStartOffset
    const { known, schedule } = this.#losses
    const isSuspect = known.length > 0 || schedule.isRequested
    const isUrgent = isSuspect && this.status.failure === undefined
    if (this.#isRunning || (startedMs < this.#nextUpdateMs && !isUrgent) || !isReadable) return
    if (known.length > 0) schedule.request()
    // A sweep begins with a new claim, which also notices if the manifest itself is lost.
    if (this.#losses.isSweepDue(0n)) this.#writer.release()
    else if (!isBehind && !this.#runs.isSegmentDue(manifest)) return
    this.#isRunning = true
    const { leader } = this
    const isDone = await this.status.attempt(() => this.#update(), {
      get aborted() {
        return signal.aborted || replica.leader !== leader
      },
    })
    this.#isRunning = false
    const written = this.#writer.manifest
    this.#updatedMs = isDone && written?.endOffset ? startedMs : undefined
    if (isDone) return
    const { uploadIntervalMs } = replica.config.tiering
    this.#retryMs = clock.monotonic() + Math.min(uploadIntervalMs, maxBackoffMs)
    // A new writer has no memory of the manifest, so it can replace one that an operator deleted.
    this.#writer = this.#newWriter()
    schedule.request()
  }

  /** Follows the current upload interval, which may have changed since the last update. */
  get #nextUpdateMs(): number {
    const { replica, settings } = this.#options
    if (this.#updatedMs === undefined || this.#isSharing) return this.#retryMs
    // Schemas are backed up at once, so that restored records do not refer to a missing schema.
    const intervalMs = replica.topic === schemasTopic ? 0 : replica.config.tiering.uploadIntervalMs
    return this.#updatedMs + intervalMs - settings.taskIntervalMs
  }

  /** Whether new records go into shared objects. `PartitionRuns` then decides when they are due. */
  get #isSharing(): boolean {
    const { shared, replica } = this.#options
    return shared !== undefined && this.#hasWritten && replica.topic !== schemasTopic
  }

  #isBehind(manifest: Manifest): boolean {
    const { lastStableOffset, log } = this.#options.replica
    const endOffset = this.#runs.endOffset(manifest)
    return lastStableOffset > endOffset || log.logStartOffset > manifest.startOffset
  }

  async #update(): Promise<void> {
    const { claimed, isExtensible } = await this.#claim()
    const isIntact = this.#losses.known.length === 0 && !claimed.isReplaceable
    const { replica, clock } = this.#options
    const upload = { upTo: replica.lastStableOffset, startedMs: clock.monotonic() }
    const previousEnd = this.#runs.endOffset(claimed)
    if (await this.#needsWrite(claimed, { isIntact, isExtensible })) {
      this.#runs.withdraw()
      const extended = isIntact && isExtensible ? await this.#extend(claimed) : undefined
      const manifest = extended ?? (await this.#rewrite(claimed))
      await this.#withSlot(() => this.#writer.write(manifest))
      this.#runs.recordUpload(manifest, upload)
      this.#hasWritten = true
    }
    if (this.#runs.endOffset(this.manifest) !== previousEnd) this.#pendingSinceMs = undefined
    if (!this.#losses.isSweepDue(0n)) return
    const written = this.#writer.manifest as Manifest
    await this.#withSlot(() => this.#losses.sweep(written, this.#options.signal))
  }

  /** Resolves with false if the backup is current, or a shared object takes the new records. */
  async #needsWrite(
    manifest: Manifest,
    { isIntact, isExtensible }: { isIntact: boolean; isExtensible: boolean },
  ): Promise<boolean> {
    if (!isIntact || this.#runs.isSegmentDue(manifest)) return true
    if (!this.#isBehind(manifest)) return false
    const hasSameStart = this.#options.replica.log.logStartOffset <= manifest.startOffset
    return !(this.#isSharing && isExtensible && hasSameStart && (await this.#runs.share(manifest)))
  }

  /**
   * Returns the claimed manifest. Rejects if the log lacks records of the backup, which may be
   * their last copy. A backup is not extensible if its last batch can no longer be compared with
   * the log.
   */
  async #claim(): Promise<{ claimed: Manifest; isExtensible: boolean }> {
    const { replica } = this.#options
    if (!this.#writer.isClaimed) await this.#writer.claim()
    this.#hasFolded = true
    const claimed = this.#writer.manifest as Manifest
    if (claimed.isReplaceable || (await this.#writer.compare()) !== 'diverged')
      return { claimed, isExtensible: this.#writer.sharesLastBatch }
    throw new RemoteLogError(
      'DIVERGED',
      `Log ${replica.log.name} has lost records that its backup has, so the backup is kept for a restore, and lacks all newer records. ${this.#remedy}`,
    )
  }

  /** Returns the successor of `manifest`, or undefined if the backup must be rewritten. */
  async #extend(manifest: Manifest): Promise<Manifest | undefined> {
    const { replica, settings } = this.#options
    const { logStartOffset, sizeBytes } = replica.log
    const backupBytes = Number(sizeOf(manifest.extents))
    const maxSegments = maxSmallSegments + (2 * backupBytes) / settings.segmentBytes
    const isBloated = backupBytes > 2 * sizeBytes || manifest.extents.length > maxSegments
    if (isBloated || logStartOffset >= manifest.endOffset) return undefined
    const segments = await this.#upload(manifest, manifest.endOffset, { allowsCompacted: false })
    if (segments === undefined) return undefined
    const retained = advanceStart(manifest, logStartOffset)
    if (retained.extents.length < manifest.extents.length) this.#losses.schedule.request()
    return append({ ...retained, sequence: manifest.sequence }, segments)
  }

  /**
   * Pauses compaction during the copy. Two compactions could otherwise remove a tombstone whose
   * record was already copied, and a restore would bring the deleted key back.
   */
  #rewrite(manifest: Manifest): Promise<Manifest> {
    const { log } = this.#options.replica
    log.compactionPauses++
    return this.#uploadAll(manifest).finally(() => log.compactionPauses--)
  }

  async #uploadAll(manifest: Manifest): Promise<Manifest> {
    const { log } = this.#options.replica
    const { logStartOffset } = log
    this.#losses.schedule.request()
    const segments: UploadedSegment[] = []
    let endOffset = logStartOffset
    // The copy must reach `compactedOffset`. A shorter one could lack a key altogether, if
    // compaction has removed its early record in favor of a later one.
    do {
      const more = await this.#upload(manifest, endOffset, { allowsCompacted: true })
      if (more === undefined || (more.length === 0 && segments.length > 0)) throw this.#changed()
      segments.push(...more)
      endOffset = segments.at(-1)?.extent.endOffset ?? endOffset
    } while (segments.length > 0 && endOffset < log.compactedOffset)
    const isShorter = endOffset < manifest.endOffset && !manifest.isReplaceable
    if (isShorter || endOffset < log.compactedOffset) throw this.#changed()
    return append(clear(manifest, logStartOffset), segments)
  }

  /** Uploads the committed records from `from` on. Resolves with undefined if some are gone. */
  async #upload(
    manifest: Manifest,
    from: bigint,
    { allowsCompacted }: { allowsCompacted: boolean },
  ) {
    const { replica, settings, clock, random } = this.#options
    const upTo = replica.lastStableOffset
    const segments: UploadedSegment[] = []
    for (let offset = from; offset < upTo;) {
      const segment = await this.#withSlot(async () => {
        const maxBytes = settings.segmentBytes
        const read = await this.#read({ from: offset, upTo, maxBytes, allowsCompacted })
        if (read === undefined) return undefined
        const { builder, lastFingerprint } = read
        const name = newObjectName(
          manifest,
          { kind: 'segment', endOffset: builder.endOffset },
          random,
        )
        const { parts, ...built } = builder.build(name, [], clock.now())
        await this.#objects.store.put(this.#objects.keyOf(name), parts)
        return { ...built, lastFingerprint }
      })
      if (segment === undefined) return undefined
      segments.push(segment)
      offset = segment.extent.endOffset
    }
    return segments
  }

  /** Resolves with undefined if some of the records are gone. */
  async #read({ from, upTo, maxBytes, allowsCompacted }: ReadRequest) {
    const { replica, settings } = this.#options
    const builder = new SegmentBuilder(from)
    let lastFingerprint = noFingerprint
    while (builder.endOffset < upTo && builder.sizeBytes < maxBytes) {
      const request = { offset: builder.endOffset, upTo, maxBytes: settings.chunkBytes }
      const chunk = await readCommittedChunk(replica, request)
      if (chunk === undefined || (chunk.isCompacted && !allowsCompacted)) return undefined
      builder.addChunk(chunk.bytes)
      lastFingerprint = chunk.lastFingerprint
    }
    return replica.leader === this.leader ? { builder, aborted: [], lastFingerprint } : undefined
  }

  async #withSlot<T>(task: () => Promise<T>): Promise<T> {
    const { slots, replica, signal } = this.#options
    await slots.acquire()
    try {
      if (signal.aborted || replica.leader !== this.leader)
        throw new RemoteLogError('FENCED', 'The leadership has ended')
      return await task()
    } finally {
      slots.release()
    }
  }

  /** Like `withSlot`, for a request that fails for good if the stored manifest is unusable. */
  #request<T>(send: () => Promise<T>): Promise<T> {
    return this.#withSlot(send).catch((error: unknown) => {
      throw withRemedy(error, this.#remedy)
    })
  }

  get #remedy(): string {
    const prefix = `${this.#options.bucket.store.location}/${this.#objects.keyOf('')}`
    return `To replace the backup with the current log, delete all objects below ${prefix}`
  }

  #changed(): RemoteLogError {
    return new RemoteLogError('FENCED', 'The log has changed while it was being copied')
  }

  #newWriter(): ManifestWriter {
    const { bucket, replica, metadata, shared } = this.#options
    this.#hasWritten = false
    return new ManifestWriter({
      shared,
      objects: this.#objects,
      bucket,
      replica,
      leaderEpoch: this.leader.leaderEpoch,
      backup: {
        firstLeaderEpoch: metadata.image.history?.firstLeaderEpoch ?? 0,
        mayHaveRuns: !this.#hasFolded && replica.topic !== schemasTopic,
      },
      truncation: mirrorTruncationOf(metadata.image, replica.topic, replica.partition),
      request: (send) => this.#request(send),
    })
  }
}
