/**
 * Lets a tiered partition delete records while the object store is unavailable.
 *
 * The log start offset is normally stored in the manifest, in the object store, before any local
 * record is deleted. In an outage, retention would stop and the disks would fill. The leader then
 * *records* the offset in the cluster's metadata instead, where every later leader finds it, until
 * the manifest has caught up. See "Outages and full disks" in docs/internals/TIERED-STORAGE.md.
 */
import { type Clock, max, min, sleep } from '@naru/base'
import { LogDirectoryError } from '@naru/log'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { advanceStart, type Manifest } from '@naru/remote-log'
import { advanceStartOffset, type RemoteRange, type TieredReplica } from '@naru/replicas'
import type { ManifestKey, StartOffsetRegistry, TieringSettings } from '../ports.ts'
import { provenStartOffset, retainedStartOffset } from './retention.ts'

export interface RecordedStartOptions {
  readonly startOffsets: StartOffsetRegistry
  readonly key: ManifestKey
  readonly leaderEpoch: number
  readonly replica: TieredReplica
  readonly clock: Clock
  readonly settings: Pick<TieringSettings, 'taskIntervalMs'>
  /** Aborts when the leadership ends. */
  readonly signal: AbortSignal
  readonly onFatal: (error: unknown) => void
}

/** No method waits for the store, or for the leader's operations on the manifest. */
export class RecordedStart {
  readonly #options: RecordedStartOptions
  /** The tasks in progress, each of which runs once at a time. */
  readonly #running = new Set<'trim' | 'expire' | 'release'>()

  constructor(options: RecordedStartOptions) {
    this.#options = options
  }

  /** The records below this offset are deleted, whatever the manifest says. 0 if there is none. */
  get offset(): bigint {
    const { startOffsets, key } = this.#options
    return startOffsets.get(key)
  }

  /** The range that `manifest` will have once the recorded offset is written to it. */
  rangeOf(manifest: Manifest): RemoteRange {
    const { offset } = this
    if (offset <= manifest.startOffset) return manifest
    const { endOffset, epochs } = manifest
    return { startOffset: offset, endOffset: max(endOffset, offset), epochs }
  }

  /** Durably deletes the records below `offset`, which must be committed. */
  async advance(offset: bigint): Promise<KafkaError | undefined> {
    const error = offset > this.offset ? await this.#update(offset, false) : undefined
    if (offset <= this.offset) return undefined
    // The controller accepted the command but ignored the offset, so this leader was replaced.
    if (error === undefined) return kafkaErrors.NOT_LEADER_OR_FOLLOWER
    const message = `Neither the store nor the metadata has taken the log start offset: ${error.message}`
    return kafkaErrors.KAFKA_STORAGE_ERROR.withMessage(message)
  }

  /** Starts to apply retention, given the last confirmed manifest, if this leader has one. */
  expire(manifest: Manifest | undefined): void {
    const { replica, signal } = this.#options
    this.#start('expire', async () => {
      const offset = await (manifest === undefined
        ? provenStartOffset(replica, this.offset)
        : retainedStartOffset(replica, advanceStart(manifest, this.offset)))
      // The offset is recorded only if that frees local records. Remote ones can wait.
      if (offset > replica.log.logStartOffset && !signal.aborted) await this.advance(offset)
      this.trimLog()
    })
  }

  /** Starts to delete the local records below the offset, which may be an earlier leader's. */
  trimLog(): void {
    const { replica, clock, settings, signal } = this.#options
    const isDue = () => this.offset > replica.log.logStartOffset && !signal.aborted
    if (!isDue()) return
    this.#start('trim', async () => {
      while (isDue()) {
        const offset = min(this.offset, replica.leader?.highWatermark ?? 0n)
        if (offset > replica.log.logStartOffset) await advanceStartOffset(replica, offset)
        if (isDue()) await sleep(clock, settings.taskIntervalMs, signal)
      }
    })
  }

  /** Starts to remove the offset from the metadata, if the confirmed `manifest` has it. */
  release({ startOffset }: Manifest): void {
    const { offset } = this
    if (offset > 0n && offset <= startOffset)
      this.#start('release', () => this.#update(startOffset, true))
  }

  #update(startOffset: bigint, isInManifest: boolean): Promise<KafkaError | undefined> {
    const { startOffsets, key, leaderEpoch } = this.#options
    return startOffsets.update({ ...key, leaderEpoch, startOffset, isInManifest })
  }

  /** A task that fails is repeated by the next round or retention check. */
  #start(name: 'trim' | 'expire' | 'release', task: () => Promise<unknown>): void {
    if (this.#running.has(name)) return
    this.#running.add(name)
    task()
      .finally(() => this.#running.delete(name))
      .catch((error: unknown) => error instanceof LogDirectoryError || this.#options.onFatal(error))
  }
}
