/** A broker's backups, and its deletions. See docs/internals/CLUSTER-RESTORE.md. */
import { Semaphore } from '@naru/async'
import { sleep } from '@naru/base'
import { isActive, isRestoring } from '@naru/metadata'
import { transactionStateTopic } from '@naru/model'
import type { LocalReplica, Partitions } from '@naru/replicas'
import { RemoteLogDeleter } from '../deletion/remote-log-deleter.ts'
import { toTieringError } from '../errors.ts'
import type { ClusterPorts } from '../ports.ts'
import { advanceRestore } from '../restore/advance-restore.ts'
import { type Condition, conditionOf, uploadGraceMs } from '../status/remote-log-status.ts'
import { MetadataBackupWriter } from './metadata-backup-writer.ts'
import { PartitionBackup } from './partition-backup.ts'

const maxConcurrentRequests = 2

export class Backups {
  readonly #ports: ClusterPorts
  readonly #metadataBackup: MetadataBackupWriter
  readonly #deleter: RemoteLogDeleter
  readonly #backups = new WeakMap<LocalReplica, PartitionBackup>()
  readonly #slots = new Semaphore(maxConcurrentRequests)

  constructor(ports: ClusterPorts) {
    this.#ports = ports
    this.#metadataBackup = new MetadataBackupWriter(ports)
    this.#deleter = new RemoteLogDeleter(ports)
  }

  /** Works until the signal aborts. Rejects only with a bug. */
  async run(partitions: Pick<Partitions, 'all'>): Promise<void> {
    const { promise: failed, reject: fail } = Promise.withResolvers<never>()
    const tasks = [
      this.#repeat(() => advanceRestore(this.#ports, partitions)),
      this.#repeat(async () => {
        if (this.#isReady && this.#isResponsible) await this.#metadataBackup.runOnce()
      }),
      this.#repeat(async () => {
        const { backup } = this.#metadataBackup
        if (backup !== undefined && this.#isResponsible) await this.#deleter.runOnce(backup)
      }),
      this.#repeat(async () => {
        if (!this.#isReady) return
        for (const replica of partitions.all())
          if (needsBackup(replica)) this.#backUp(replica).catch(fail)
      }),
    ]
    await Promise.race([Promise.all(tasks), failed])
  }

  /** The first reason for which a backup of this broker is stale. */
  condition(partitions: Pick<Partitions, 'all'>): Condition {
    if (!this.#isReady) return conditionOf(this.#ports.bucket.failure)
    const { failure } = this.#metadataBackup.status
    if (failure !== undefined && this.#isResponsible) return conditionOf(failure)
    for (const replica of partitions.all()) {
      const backup = this.#backups.get(replica)
      if (backup === undefined || backup.leader !== replica.leader || !needsBackup(replica))
        continue
      if (backup.status.failure !== undefined) return conditionOf(backup.status.failure)
      const lagMs = Math.ceil(backup.lagMs)
      if (lagMs > replica.config.tiering.uploadIntervalMs + uploadGraceMs)
        return {
          state: 'lagging',
          reason: `The backup of ${replica.log.name} is ${lagMs} ms behind`,
        }
    }
    return conditionOf(undefined)
  }

  /** Rule B1: a cluster that is being restored has less than its backups. */
  get #isReady(): boolean {
    const { bucket, metadata } = this.#ports
    const { image } = metadata
    return image.remoteStoreId !== undefined && bucket.failure === undefined && !isRestoring(image)
  }

  /** The active broker with the lowest id looks after the objects that belong to no partition. */
  get #isResponsible(): boolean {
    const { metadata, nodeId } = this.#ports
    const active = metadata.image.brokers.values().filter(isActive)
    return Math.min(...active.map((broker) => broker.nodeId)) === nodeId
  }

  async #backUp(replica: LocalReplica): Promise<void> {
    if (!replica.isLoaded) await replica.open().catch(toTieringError)
    const { leader } = replica
    if (leader === undefined) return
    let backup = this.#backups.get(replica)
    if (backup?.leader !== leader) {
      backup = new PartitionBackup({ ...this.#ports, replica, leader, slots: this.#slots })
      this.#backups.set(replica, backup)
    }
    await backup.runOnce()
  }

  async #repeat(task: () => Promise<void>): Promise<void> {
    const { clock, settings, signal } = this.#ports
    while (!signal.aborted) {
      await task()
      await sleep(clock, settings.taskIntervalMs, signal)
    }
  }
}

function needsBackup({ config, isLeading, topic, log }: LocalReplica): boolean {
  if (config.compaction === undefined || config.tiering.isCopyDisabled) return false
  return isLeading && topic !== transactionStateTopic && log.logEndOffset > 0n
}
