import { Semaphore } from '@naru/async'
import { sleep } from '@naru/base'
import { isLoading, isRestoring } from '@naru/metadata'
import { baseOffsetAt, lastOffsetAt, readBatchHeader } from '@naru/records'
import { backupsRoot, emptyManifest, extentOf, type Manifest } from '@naru/remote-log'
import type { LocalReplica } from '@naru/replicas'
import type { TieringError } from '../errors.ts'
import { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { TaskStatus } from '../task-status.ts'
import { readBackupSegment } from './backup-reader.ts'

const maxConcurrentSegments = 4
const retryBackoffMs = 1_000
const writePollMs = 5

interface Load {
  readonly status: TaskStatus
  manifest: Manifest | undefined
}

/**
 * During a cluster restore, copies the backup of a compacted partition from the object store into
 * the log of its first leader, one segment per step. The replica leads only afterwards. Its log is
 * always a prefix of the backup, so a load can continue after a crash or on another replica.
 */
export class BackupLoader {
  readonly #ports: ClusterPorts
  readonly #loads = new WeakMap<LocalReplica, Load>()
  readonly #failures = new Map<LocalReplica, TieringError>()
  readonly #slots = new Semaphore(maxConcurrentSegments)

  constructor(ports: ClusterPorts) {
    this.#ports = ports
  }

  /** Does the next step for a replica without a role. Returns undefined if the replica may lead. */
  step(replica: LocalReplica): Promise<void> | undefined {
    const { metadata, logger } = this.#ports
    const { log, config } = replica
    // A compacted topic has no compaction config while it is being turned into a mirror topic.
    const mayHaveBackup = config.compaction !== undefined || config.mirrorState === 'demoting'
    if (!isRestoring(metadata.image) || !mayHaveBackup || replica.isTiered) return undefined
    const state = metadata.image.topicsById.get(replica.topicId)?.partitions[replica.partition]
    if (state === undefined || !isLoading(state)) return undefined
    const load = this.#loads.get(replica) ?? {
      status: new TaskStatus(logger, 'backup-load', { log: log.name }),
      manifest: undefined,
    }
    this.#loads.set(replica, load)
    const { startOffset = 0n, endOffset } = load.manifest ?? {}
    const isLoaded =
      endOffset !== undefined && log.logEndOffset >= endOffset && log.logStartOffset >= startOffset
    return isLoaded ? undefined : this.#attempt(replica, load)
  }

  /** A replica whose last step has failed, and why. */
  get firstFailure(): readonly [LocalReplica, TieringError] | undefined {
    for (const [replica, failure] of this.#failures) {
      if (replica.isLeading && !replica.isRemoved) return [replica, failure]
      this.#failures.delete(replica)
    }
    return undefined
  }

  async #attempt(replica: LocalReplica, load: Load): Promise<void> {
    const { bucket, clock, signal } = this.#ports
    const objects = new PartitionObjects(
      bucket.store,
      replica.topicId,
      replica.partition,
      backupsRoot,
    )
    await this.#slots.acquire()
    const isDone = await load.status
      .attempt(async () => {
        await bucket.ownerEpoch()
        // If an operator has removed the backup to give it up, the partition starts empty.
        load.manifest ??=
          (await objects.readManifest())?.manifest ??
          emptyManifest({ startOffset: 0n, endOffset: 0n })
        await this.#copy(replica, objects, load.manifest)
      }, signal)
      .finally(() => this.#slots.release())
    if (load.status.failure === undefined) this.#failures.delete(replica)
    else this.#failures.set(replica, load.status.failure)
    if (!isDone) load.manifest = undefined
    if (!isDone) await sleep(clock, retryBackoffMs, signal)
    // Never resolves once the broker has stopped, or the replica would call `step` in a busy loop.
    if (signal.aborted) await new Promise(() => {})
  }

  async #copy(replica: LocalReplica, objects: PartitionObjects, manifest: Manifest): Promise<void> {
    const { log, directory } = replica
    const { startOffset, endOffset, extents } = manifest
    const isStarted = log.logEndOffset > startOffset
    const extent = extentOf(extents, isStarted ? log.logEndOffset : startOffset)
    if (extent === undefined) {
      if (log.logEndOffset < endOffset) await directory.truncateFullyAndStartAt(log, endOffset)
      else if (log.logStartOffset < startOffset)
        await directory.advanceStartOffset(log, startOffset)
      return
    }
    const from = isStarted ? log.logEndOffset : startOffset
    const batches = (await readBackupSegment(objects, manifest, extent)).filter(
      (it) => lastOffsetAt(it, 0) >= from,
    )
    if (this.#isStopped(replica)) return
    const baseOffset = baseOffsetAt(batches[0] as Buffer, 0)
    if (baseOffset !== log.logEndOffset) {
      // Only a load's first batch may start elsewhere than at the log end. A later mismatch means
      // that the log is not a prefix of the backup, so the load starts over.
      await directory.truncateFullyAndStartAt(log, isStarted ? 0n : baseOffset)
      if (isStarted) return
    }
    await this.#append(replica, batches)
  }

  /** Resolves once the batches are written, which bounds the memory of a load. */
  async #append(replica: LocalReplica, batches: readonly Buffer[]): Promise<void> {
    const { clock } = this.#ports
    const { log, directory, state } = replica
    if (this.#isStopped(replica)) return
    const sizeBytes = batches.reduce((sum, { length }) => sum + length, 0)
    if (!directory.admit(log, sizeBytes)) return sleep(clock, retryBackoffMs)
    for (const batch of batches) {
      const header = readBatchHeader(batch)
      log.append(batch, header)
      state.replay(header, batch)
    }
    while (log.confirmedOffset < log.logEndOffset && !this.#isStopped(replica))
      await sleep(clock, writePollMs)
  }

  #isStopped({ isRemoved, isOnline }: LocalReplica): boolean {
    return this.#ports.signal.aborted || isRemoved || !isOnline
  }
}
