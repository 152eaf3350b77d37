/**
 * Decides when one leader's new records are uploaded, and in which form.
 *
 * Records are *due* within the topic's upload interval. A small amount goes as a run into the
 * broker's next shared object (shared-uploads.ts). The partition gets a segment of its own, which
 * its manifest lists, if the amount is large, and at the end of each *period* of many intervals.
 * The leader asks once in each round of its loop.
 */
import { type Clock, max, min } from '@naru/base'
import { bytesFrom } from '@naru/log'
import type { TransactionRange } from '@naru/records'
import {
  endOf,
  type LoadedRun,
  type LogEnd,
  type Manifest,
  periodAt,
  type RemotePartition,
  type Run,
  type SegmentBuilder,
} from '@naru/remote-log'
import type { TieredReplica } from '@naru/replicas'
import { type TieringError, toTieringError } from '../errors.ts'
import type { TieringSettings } from '../ports.ts'
import type { RunSource, SharedUploads } from './shared-uploads.ts'

/** From this fraction of a full segment on, records are uploaded as a segment instead of a run. */
const maxRunShare = 1 / 4
/** Shared objects are uploaded one at a time. A partition waits this long for room in one. */
const maxSharingDelayMs = 30_000

/**
 * Records become due early by the jitter between rounds, but by at most this part of the upload
 * interval. Otherwise they could be due on arrival, and each would get an object of its own.
 */
const maxJitterShare = 1 / 8

/** Batches in the form that the store has. */
export interface Batches {
  readonly builder: SegmentBuilder
  readonly aborted: readonly TransactionRange[]
  /** Identifies the last batch in the log, if the builder has another form of it. */
  readonly lastFingerprint?: bigint
}

export interface PartitionRunsOptions {
  readonly clock: Clock
  readonly settings: Pick<TieringSettings, 'segmentBytes' | 'taskIntervalMs'>
  /** The most that a pause between two rounds adds to the task interval. */
  readonly maxJitterMs?: () => number
  /** Without it, every upload needs a segment. */
  readonly shared?: SharedUploads | undefined
  readonly replica: TieredReplica
  readonly key: RemotePartition
  readonly leaderEpoch: number
  /** The confirmed manifest, while this leader's log is known to continue it. */
  manifest(): Manifest | undefined
  /** Exceeds `maxBytes` by at most one chunk. Resolves with undefined if the records are gone. */
  read(from: bigint, upTo: bigint, maxBytes: number): Promise<Batches | undefined>
}

/**
 * The manifest's end and the number of lost shared objects when a run was read. If the manifest
 * gets shorter or another object is lost, the runs may have a gap, and are uploaded again.
 */
interface RunBase {
  readonly endOffset: bigint
  readonly lossCount: number
}

/** Tracks the records that one leader has in shared objects only, and those that still wait. */
export class PartitionRuns implements RunSource {
  /** The size of the batches in this leader's runs. */
  uploadedBytes = 0
  readonly #options: PartitionRunsOptions
  /** Monotonic time since which the records that are only local have been waiting. */
  #pendingSinceMs: number | undefined
  /** Monotonic time at which no record was last seen waiting. */
  #idleMs: number | undefined
  #end: (LogEnd & { base: RunBase }) | undefined
  /** The run that is being uploaded. */
  #read: { base: RunBase; upTo: bigint; startedMs: number } | undefined
  /** Why the last run could not be read. */
  #obstacle: TieringError | 'gone' | undefined
  /** When `isSegmentDue` was last called. */
  #checkedMs: number | undefined
  /** Records below this offset need a segment, because a period has ended or a disk is filling. */
  #dueOffset = 0n

  constructor(options: PartitionRunsOptions) {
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

  /**
   * The time until the records are due, because the next round would be too late for them. Zero for
   * those of an earlier leader, whose waiting time is unknown.
   */
  get remainingMs(): number {
    const { replica, manifest, settings } = this.#options
    const { uploadIntervalMs } = this
    // Without the minimum, an interval below one pause would cause uploads without any pause.
    const minWaitMs = Math.min(uploadIntervalMs, settings.taskIntervalMs / 2)
    const waitMs = Math.max(uploadIntervalMs - this.#pauseMs, minWaitMs)
    const isInherited = this.endOffset(manifest()) < (replica.leader?.epochStartOffset ?? 0n)
    return isInherited ? 0 : waitMs - this.lagMs
  }

  /** The end of what `manifest` and this leader's runs have. */
  endOffset(manifest: Manifest | undefined): bigint {
    return manifest === undefined ? 0n : this.#endOf(manifest).endOffset
  }

  /** Starts or stops the clock of `lagMs`. A record may have come just after the last call. */
  observe(manifest: Manifest | undefined): void {
    const { replica, clock } = this.#options
    const isPending = replica.log.confirmedOffset > this.endOffset(manifest)
    const nowMs = clock.monotonic()
    const arrivalMs = Math.max(this.#idleMs ?? nowMs, nowMs - this.#pauseMs)
    this.#pendingSinceMs = isPending ? (this.#pendingSinceMs ?? arrivalMs) : undefined
    if (!isPending) this.#idleMs = nowMs
  }

  /** For an upload that began at `startedMs`, and was to reach `upTo`. */
  recordUpload(manifest: Manifest, { upTo, startedMs }: { upTo: bigint; startedMs: number }): void {
    if (this.endOffset(manifest) >= upTo) this.#pendingSinceMs = startedMs
    this.observe(manifest)
    this.withdraw()
  }

  requestSegment(offset: bigint): void {
    this.#dueOffset = max(this.#dueOffset, min(offset, this.#options.replica.lastStableOffset))
  }

  /** Whether `manifest` lacks records that need a segment. Must be asked in every round. */
  isSegmentDue({ endOffset }: Manifest): boolean {
    const { shared, clock, key, replica } = this.#options
    if (shared === undefined) return false
    const [nowMs, periodMs] = [clock.now(), shared.periodOf(this.uploadIntervalMs)]
    if (periodAt(this.#checkedMs ?? nowMs, periodMs, key) !== periodAt(nowMs, periodMs, key))
      this.requestSegment(replica.lastStableOffset)
    this.#checkedMs = nowMs
    return endOffset < this.#dueOffset
  }

  /**
   * Leaves the records after `manifest` to shared objects, and waits for one if they are due.
   * Resolves with false if they need a segment now. Rejects with a TieringError.
   */
  async share(manifest: Manifest): Promise<boolean> {
    const { shared, replica, settings } = this.#options
    const offset = this.endOffset(manifest)
    const isPending = replica.lastStableOffset > offset
    const isSmall = async () =>
      ((await bytesFrom(replica.log, offset)) ?? 0) < maxRunShare * settings.segmentBytes
    if (!isPending || shared === undefined || !(await isSmall())) {
      this.withdraw()
      return !isPending || this.remainingMs > 0
    }
    shared.add(this)
    if (this.remainingMs > 0) return true
    if (this.lagMs > this.uploadIntervalMs + maxSharingDelayMs) return false
    const isShared = await shared.upload(this)
    const obstacle = this.#obstacle
    this.#obstacle = undefined
    if (obstacle instanceof Error) throw obstacle
    return isShared && obstacle === undefined
  }

  /** Keeps the partition out of shared objects until the next call of `share`. */
  withdraw(): void {
    this.#options.shared?.remove(this)
  }

  async readRun(ownerEpoch: number, maxBytes: number): Promise<LoadedRun | undefined> {
    const { replica, shared, clock, key, leaderEpoch, read } = this.#options
    const manifest = this.#options.manifest()
    if (manifest?.ownerEpoch !== ownerEpoch || replica.config.tiering.isCopyDisabled)
      return undefined
    const { endOffset: baseOffset, lastEpoch: previousEpoch } = this.#endOf(manifest)
    const upTo = replica.lastStableOffset
    if (upTo <= baseOffset) return undefined
    const base = { endOffset: manifest.endOffset, lossCount: shared?.lossCount ?? 0 }
    this.#read = { base, upTo, startedMs: clock.monotonic() }
    // A failed disk must not keep the partitions of other disks out of the object.
    const result = (await read(baseOffset, upTo, maxBytes).catch(toTieringError)) ?? 'gone'
    this.#obstacle = result === 'gone' || result instanceof Error ? result : undefined
    if (result === 'gone' || result instanceof Error) return undefined
    const { builder, ...known } = result
    const { batches, ...contents } = builder.toRun()
    const origin = { ...key, leaderEpoch, previousEpoch, baseOffset }
    return { run: { ...origin, ...contents, ...known }, batches }
  }

  onUploaded(run: Run): void {
    const manifest = this.#options.manifest()
    if (this.#read === undefined || manifest === undefined) return
    this.#end = { ...endOf(run), base: this.#read.base }
    this.uploadedBytes += run.sizeBytes
    this.recordUpload(manifest, this.#read)
  }

  /** The time between two rounds that the upload interval allows for. */
  get #pauseMs(): number {
    const { settings, maxJitterMs } = this.#options
    const jitterMs = Math.min(maxJitterMs?.() ?? 0, maxJitterShare * this.uploadIntervalMs)
    return settings.taskIntervalMs + jitterMs
  }

  #endOf(manifest: Manifest): LogEnd {
    const end = this.#end
    const isUsable =
      end !== undefined &&
      end.base.endOffset <= manifest.endOffset &&
      end.base.lossCount === this.#options.shared?.lossCount
    return isUsable && end.endOffset > manifest.endOffset ? end : endOf(manifest)
  }
}
