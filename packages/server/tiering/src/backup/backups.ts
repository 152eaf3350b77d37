/**
 * Runs the background tasks that keep the object store a backup of the whole cluster.
 *
 * Every broker backs up the compacted partitions that it leads. One broker is also *responsible*
 * for the cluster-wide work: it backs up the metadata, deletes the objects of deleted topics, and
 * drives a restore. A *condition* is the health of a task, as the storage status reports it. See
 * docs/internals/CLUSTER-RESTORE.md.
 */
import { Semaphore } from '@naru/async'
import { pluralize, sleep, TimeSlicer } from '@naru/base'
import { isActive, isHeld, isRestoring, loadingPartitions } from '@naru/metadata'
import { type NodeId, transactionStateTopic } from '@naru/model'
import { backupsRoot } from '@naru/remote-log'
import type { LocalReplica, Partitions } from '@naru/replicas'
import { RemoteLogDeleter } from '../deletion/remote-log-deleter.ts'
import { toTieringError } from '../errors.ts'
import { Sweeper } from '../leader/sweeper.ts'
import type { ClusterPorts } from '../ports.ts'
import type { BackupLoader } from '../restore/backup-loader.ts'
import type { ClusterRestorer } from '../restore/cluster-restorer.ts'
import { RestoreTask } from '../restore/restore-task.ts'
import { SharedObjectDeleter } from '../shared/shared-object-deleter.ts'
import { type Condition, conditionOf, uploadGraceMs } from '../status/remote-log-status.ts'
import { MetadataBackupWriter } from './metadata-backup-writer.ts'
import { PartitionBackup, type PartitionBackupOptions } from './partition-backup.ts'

const maxConcurrentRequests = 2
/** The brokers with lower ids are asked about the store once in this many task intervals. */
const tasksPerPeerCheck = 10

export interface StoragePeers {
  /** Whether that broker reports that the store fails its requests. */
  isStoreFailingOn(nodeId: NodeId): Promise<boolean>
}

type BackupPorts = ClusterPorts & Pick<PartitionBackupOptions, 'shared'>

export class Backups {
  readonly #ports: BackupPorts
  readonly #loader: Pick<BackupLoader, 'firstFailure'> | undefined
  readonly #restoreTask: RestoreTask | undefined
  readonly #metadataBackup: MetadataBackupWriter
  readonly #deleter: RemoteLogDeleter
  readonly #sharedDeleter: SharedObjectDeleter
  readonly #backups = new Map<LocalReplica, PartitionBackup>()
  readonly #slots = new Semaphore(maxConcurrentRequests)
  readonly #slicer: TimeSlicer
  #failingPeers: ReadonlySet<NodeId> = new Set()

  constructor(ports: BackupPorts, restore?: { loader: BackupLoader; restorer: ClusterRestorer }) {
    this.#ports = ports
    this.#slicer = new TimeSlicer(ports.clock)
    this.#loader = restore?.loader
    this.#restoreTask = restore && new RestoreTask(ports, restore.restorer)
    this.#metadataBackup = new MetadataBackupWriter(ports)
    this.#deleter = new RemoteLogDeleter(ports)
    this.#sharedDeleter = new SharedObjectDeleter(ports)
  }

  /** Works until the signal aborts. Rejects only with a bug. */
  async run(partitions: Pick<Partitions, 'all' | 'get'>, peers?: StoragePeers): Promise<void> {
    const { promise: failed, reject: fail } = Promise.withResolvers<never>()
    const slicer = this.#slicer
    const targets = () =>
      [...this.#backups.keys()].flatMap((it) => this.backupOf(it)?.review.begin() ?? [])
    const tasks = [
      new Sweeper({ ...this.#ports, root: backupsRoot, targets }).run(),
      this.#repeat(async () => this.#restoreTask?.load(partitions, slicer)),
      this.#repeat(async () => {
        if (this.#isResponsible) await this.#restoreTask?.attempt()
      }),
      this.#repeat(async () => {
        if (this.#isReady && this.#isResponsible) await this.#metadataBackup.runOnce()
      }),
      this.#repeat(async () => {
        const { backup } = this.#metadataBackup
        if (backup !== undefined && this.#isResponsible) await this.#deleter.runOnce(backup)
        if (this.#isReady && this.#isResponsible) await this.#sharedDeleter.runOnce()
      }),
      this.#repeat(async () => {
        for (const replica of this.#backups.keys()) {
          if (slicer.shouldYield()) await slicer.yield()
          if (replica.isRemoved || !needsBackup(replica)) this.#backups.delete(replica)
        }
        for (const replica of partitions.all()) {
          if (slicer.shouldYield()) await slicer.yield()
          if (!this.#isReady || this.#ports.signal.aborted) return
          if (needsBackup(replica)) this.#backUp(replica).catch(fail)
        }
      }),
    ]
    if (peers !== undefined)
      tasks.push(this.#repeat(() => this.#checkPeers(peers), tasksPerPeerCheck))
    await Promise.race([Promise.all(tasks), failed])
  }

  /** The first reason for which a backup of this broker is stale. */
  async condition(): Promise<Condition> {
    const { bucket, metadata } = this.#ports
    if (bucket.failure === undefined && isRestoring(metadata.image)) return this.#restoreCondition()
    if (!this.#isReady) return conditionOf(bucket.failure)
    const stale = [
      conditionOf(this.#isResponsible ? this.#metadataBackup.status.failure : undefined),
    ]
    for (const replica of this.#backups.keys()) {
      if (this.#slicer.shouldYield()) await this.#slicer.yield()
      stale.push(this.#conditionOf(replica))
    }
    const [first = conditionOf(undefined), ...others] = stale.filter(({ state }) => state !== 'ok')
    if (others.length === 0) return first
    return { ...first, reason: `${first.reason} (and ${pluralize(others.length, 'other backup')})` }
  }

  /** Why this broker cannot delete the objects of a deleted topic. */
  deletionCondition(): Condition {
    if (!this.#isResponsible) return conditionOf(undefined)
    const { deletedRemoteLogs } = this.#ports.metadata.image
    const deleted = deletedRemoteLogs.values().find(({ retained }) => retained === null)
    const { failure } = this.#metadataBackup.status
    if (failure === undefined || deleted === undefined)
      return conditionOf(this.#deleter.failure ?? this.#sharedDeleter.status.failure)
    const reason = `The remote log of ${deleted.topic} is kept until the backup of the metadata is updated`
    return { state: 'blocked', reason }
  }

  /** The backup that this broker writes for `replica`, if any. */
  backupOf(replica: LocalReplica): PartitionBackup | undefined {
    const backup = this.#backups.get(replica)
    return backup && backup.leader === replica.leader && needsBackup(replica) ? backup : undefined
  }

  #restoreCondition(): Condition {
    const [replica, failure] = this.#loader?.firstFailure ?? []
    if (replica !== undefined) {
      const { state, reason } = conditionOf(failure)
      return { state, reason: `The restore cannot load ${replica.log.name}: ${reason}` }
    }
    // The cluster's status already says that it is held for a restore, so only a failure is added.
    if (isHeld(this.#ports.metadata.image)) {
      const reason = this.#isResponsible ? this.#restoreTask?.failure : undefined
      return reason === undefined ? conditionOf(undefined) : { state: 'recovering', reason }
    }
    const [first] = loadingPartitions(this.#ports.metadata.image)
    const reason = `No backup is written until the restore is complete, which waits for the replicas of ${first ?? 'no partition'}. Start their brokers`
    return { state: 'recovering', reason }
  }

  #conditionOf(replica: LocalReplica): Condition {
    const backup = this.backupOf(replica)
    if (backup === undefined || backup.failure !== undefined) return conditionOf(backup?.failure)
    const lagMs = Math.ceil(backup.lagMs)
    if (lagMs <= replica.config.tiering.uploadIntervalMs + uploadGraceMs)
      return conditionOf(undefined)
    return { state: 'lagging', reason: `The backup of ${replica.log.name} is ${lagMs} ms behind` }
  }

  /** False during a restore, because the incomplete cluster would overwrite complete backups. */
  get #isReady(): boolean {
    const { bucket, metadata } = this.#ports
    const { image } = metadata
    return image.remoteStoreId !== undefined && bucket.failure === undefined && !isRestoring(image)
  }

  /**
   * The active broker with the lowest id is responsible. While its requests to the store fail, the
   * next broker is responsible as well.
   */
  get #isResponsible(): boolean {
    const { nodeId } = this.#ports
    return this.#activeIds.find((id) => !this.#failingPeers.has(id)) === nodeId
  }

  /** Ascending. */
  get #activeIds(): NodeId[] {
    const active = this.#ports.metadata.image.brokers.values().filter(isActive)
    return Array.from(active, ({ nodeId }) => nodeId).sort((a, b) => a - b)
  }

  async #checkPeers(peers: StoragePeers): Promise<void> {
    const failing = new Set<NodeId>()
    for (const nodeId of this.#isReady ? this.#activeIds : []) {
      if (nodeId >= this.#ports.nodeId || !(await peers.isStoreFailingOn(nodeId))) break
      failing.add(nodeId)
    }
    this.#failingPeers = failing
  }

  async #backUp(replica: LocalReplica): Promise<void> {
    if (!replica.isLoaded) await replica.open().catch(toTieringError)
    const { leader } = replica
    if (leader === undefined) return
    let backup = this.#backups.get(replica)
    if (backup?.leader !== leader || backup.storeId !== this.#ports.metadata.image.remoteStoreId) {
      backup = new PartitionBackup({ ...this.#ports, replica, leader, slots: this.#slots })
      this.#backups.set(replica, backup)
    }
    await backup.runOnce()
  }

  async #repeat(task: () => Promise<void>, intervals = 1): Promise<void> {
    const { clock, settings, signal } = this.#ports
    while (!signal.aborted) {
      await task()
      await sleep(clock, intervals * settings.taskIntervalMs, signal)
    }
  }
}

/** An empty partition is backed up too, so that a restore can tell it from a lost backup. */
function needsBackup({ config, isLeading, topic }: LocalReplica): boolean {
  if (config.compaction === undefined || config.tiering.isCopyDisabled) return false
  return isLeading && topic !== transactionStateTopic
}
