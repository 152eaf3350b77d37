/**
 * Copies the cluster's metadata to the object store whenever it has changed. stored-metadata.ts
 * describes the object, and the stamp that each write announces.
 */
import { TimeSlicer } from '@naru/base'
import { backUpInSteps, historyIdOf, type MetadataBackup } from '@naru/metadata'
import { RemoteLogError, retryOnRace, withRemedy } from '../errors.ts'
import type { ClusterPorts } from '../ports.ts'
import { TaskStatus } from '../task-status.ts'
import {
  announceStamp,
  contentCodec,
  isAhead,
  metadataKey,
  readMetadataBackup,
  storedMetadataCodec,
} from './stored-metadata.ts'

/** A change is backed up within this many task intervals. Each backup visits every partition. */
const tasksPerUpdate = 3

interface Update {
  readonly backup: MetadataBackup
  readonly content: Buffer
  readonly index: bigint
  readonly historyId: bigint
}

/** Keeps `backups/metadata` up to date. Two brokers may do so at once. */
export class MetadataBackupWriter {
  readonly status: TaskStatus
  readonly #ports: ClusterPorts
  readonly #slicer: TimeSlicer
  #lastUpdate: Update | undefined
  /** Monotonic times. */
  #nextUpdateMs = 0
  #nextReadMs = 0

  constructor(ports: ClusterPorts) {
    this.#ports = ports
    this.#slicer = new TimeSlicer(ports.clock)
    this.status = new TaskStatus(ports.logger, 'metadata-backup')
  }

  /** What the bucket had at the last update. Undefined if that failed. */
  get backup(): MetadataBackup | undefined {
    return this.#confirmed?.backup
  }

  /**
   * Ignores an update from before a restore. It may list a restored topic as deleted, and the
   * objects of that topic would then be erased.
   */
  get #confirmed(): Update | undefined {
    const update = this.#lastUpdate
    return update?.historyId === historyIdOf(this.#ports.metadata.image) ? update : undefined
  }

  async runOnce(): Promise<void> {
    const { metadata, topicDefault, settings, clock, signal } = this.#ports
    const nowMs = clock.monotonic()
    const intervalMs = Number(topicDefault('naru.remote.upload.interval.ms'))
    // The object is read again once per interval even without a change, because another broker, or
    // a write of this one that timed out, may have replaced it.
    const confirmed = nowMs < this.#nextReadMs ? this.#confirmed : undefined
    const index = metadata.lastIndex
    if (nowMs < this.#nextUpdateMs || confirmed?.index === index) return
    this.#nextUpdateMs = nowMs + Math.min(intervalMs, tasksPerUpdate * settings.taskIntervalMs)
    const historyId = historyIdOf(metadata.image)
    const steps = backUpInSteps(metadata.image, topicDefault)
    let step = steps.next()
    for (; !step.done; step = steps.next()) await this.#slicer.yield()
    const backup = step.value
    const update = { backup, content: contentCodec.encode(backup), index, historyId }
    if (!confirmed?.content.equals(update.content)) {
      this.#lastUpdate = undefined
      const write = () => retryOnRace(() => this.#write(update))
      if (!(await this.status.attempt(write, signal))) return
      this.#nextReadMs = nowMs + intervalMs
    }
    this.#lastUpdate = update
  }

  async #write({ backup, content, index }: Update): Promise<void> {
    const { bucket, clock } = this.#ports
    const { ownerEpoch, stored } = await this.#read()
    const isOurs = stored?.ownerEpoch === ownerEpoch
    const isCurrent = isOurs && contentCodec.encode(stored.backup).equals(content)
    if (isCurrent && (stored.stamp >= 0n || stored.index > index)) return
    if (isOurs && stored.index > index)
      throw fenced(`it has index ${stored.index}, expected <= ${index}`)
    // A change is written even if no controller records the stamp (which is then negative). That
    // saves the last changes before the loss of a quorum.
    const stamp = await announceStamp(this.#ports)
    if (isCurrent && stamp < 0n) return
    const timestampMs = BigInt(Math.floor(clock.now()))
    const epochs = { ownerEpoch, authorEpoch: ownerEpoch, isFromDisks: false }
    const bytes = storedMetadataCodec.encode({ ...epochs, index, stamp, timestampMs, backup })
    await bucket.store.replace(metadataKey, bytes, stored?.version)
  }

  /** Rejects unless this cluster may replace the stored backup. */
  async #read() {
    const { bucket, metadata } = this.#ports
    const ownerEpoch = await bucket.ownerEpoch()
    const stored = await readMetadataBackup(bucket.store).catch((error: unknown) => {
      throw withRemedy(error, `To replace it, delete ${bucket.store.location}/${metadataKey}`)
    })
    // The backup also seems missing if the store is a directory that has just been unmounted.
    if (stored === undefined) await bucket.verify()
    else if (stored.ownerEpoch > ownerEpoch) throw fenced('a restored cluster has taken it over')
    else if (isAhead(stored, metadata)) {
      await bucket.reportAhead(() => isAhead(stored, metadata))
      if (isAhead(stored, metadata)) throw fenced('it has changes that this broker lacks')
    }
    return { ownerEpoch, stored }
  }
}

function fenced(reason: string): RemoteLogError {
  return new RemoteLogError('FENCED', `Cannot replace the backup of the metadata: ${reason}`)
}
