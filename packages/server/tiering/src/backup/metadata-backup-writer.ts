import { backUpMetadata, type MetadataBackup, metadataBackup, recordSourceOf } from '@naru/metadata'
import { sealedCodec } from '@naru/remote-log'
import { RemoteLogError, withRemedy } from '../errors.ts'
import type { ClusterPorts } from '../ports.ts'
import { TaskStatus } from '../task-status.ts'
import { metadataKey, readSealed, storedMetadataCodec } from './stored-metadata.ts'

const contentCodec = sealedCodec(metadataBackup)
/** A change is backed up within this many task intervals. Each backup visits every partition. */
const tasksPerUpdate = 3

/** Keeps `backups/metadata` up to date. Two brokers may do so at once. */
export class MetadataBackupWriter {
  readonly status: TaskStatus
  readonly #ports: ClusterPorts
  #confirmed: { backup: MetadataBackup; content: Buffer; index: bigint } | undefined
  /** Monotonic times. */
  #nextUpdateMs = 0
  #nextReadMs = 0

  constructor(ports: ClusterPorts) {
    this.#ports = ports
    this.status = new TaskStatus(ports.logger, 'metadata-backup')
  }

  /** What the bucket had at the last update. Undefined if that failed. */
  get backup(): MetadataBackup | undefined {
    return this.#confirmed?.backup
  }

  async runOnce(): Promise<void> {
    const { metadata, topicDefault, settings, clock, signal } = this.#ports
    const nowMs = clock.monotonic()
    const intervalMs = Number(topicDefault('naru.remote.upload.interval.ms'))
    // Another broker, or a write of this one that timed out, may have replaced the object.
    const confirmed = nowMs < this.#nextReadMs ? this.#confirmed : undefined
    const index = metadata.lastIndex
    if (nowMs < this.#nextUpdateMs || confirmed?.index === index) return
    this.#nextUpdateMs = nowMs + Math.min(intervalMs, tasksPerUpdate * settings.taskIntervalMs)
    const backup = backUpMetadata(metadata.image, topicDefault)
    const update = { backup, content: contentCodec.encode(backup), index }
    if (!confirmed?.content.equals(update.content)) {
      this.#confirmed = undefined
      if (!(await this.status.attempt(() => this.#write(update), signal))) return
      this.#nextReadMs = nowMs + intervalMs
    }
    this.#confirmed = update
  }

  async #write(update: { backup: MetadataBackup; content: Buffer; index: bigint }): Promise<void> {
    const { backup, content, index } = update
    const { bucket, clock } = this.#ports
    const ownerEpoch = await bucket.ownerEpoch()
    const stored = await readSealed(bucket.store, metadataKey, storedMetadataCodec).catch(
      (error: unknown) => {
        throw withRemedy(error, this.#remedy)
      },
    )
    // Rule T1: a directory that was unmounted since the last check has no backup either.
    if (stored === undefined) await bucket.verify?.()
    else {
      if (stored.ownerEpoch > ownerEpoch) throw fenced('a restored cluster has taken it over')
      if (contentCodec.encode(stored.backup).equals(content)) return
      if (stored.index > index)
        throw fenced(
          `it has index ${stored.index}, expected <= ${index}. If this persists, the quorum has lost changes that naru cluster restore can bring back. ${this.#remedy}`,
        )
      this.#validateNothingLost(stored.backup, backup)
    }
    const timestampMs = BigInt(Math.floor(clock.now()))
    const epochs = { ownerEpoch, authorEpoch: ownerEpoch }
    const bytes = storedMetadataCodec.encode({ ...epochs, index, timestampMs, backup })
    await bucket.store.replace(metadataKey, bytes, stored?.version)
  }

  /** A quorum that was rebuilt from an outdated copy may not know a topic that has records. */
  #validateNothingLost(stored: MetadataBackup, current: MetadataBackup): void {
    const { metadata } = this.#ports
    const topicIds = new Set(current.topics.map(({ topicId }) => topicId))
    for (const topic of stored.topics) {
      if (topicIds.has(topic.topicId) || metadata.image.deletedIds.has(topic.topicId)) continue
      if (recordSourceOf(stored, topic) === 'none') continue
      throw new RemoteLogError(
        'DIVERGED',
        `The backup of the metadata has topic ${topic.name}, which this cluster has lost, so it is kept for naru cluster restore. ${this.#remedy}`,
      )
    }
  }

  get #remedy(): string {
    const { location } = this.#ports.bucket.store
    return `To replace the backup with the current metadata, delete ${location}/${metadataKey}`
  }
}

function fenced(reason: string): RemoteLogError {
  return new RemoteLogError('FENCED', `Cannot replace the backup of the metadata: ${reason}`)
}
