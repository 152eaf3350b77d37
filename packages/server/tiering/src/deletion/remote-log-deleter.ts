/**
 * Erases the objects of deleted topics from the object store.
 *
 * The remote log of a tiered topic is retained for a while after the deletion, so that the topic
 * can be restored, and is then released. Its objects are erased only once the backup of the
 * metadata shows the release too. Otherwise a cluster restore would bring back a topic without its
 * records. See rules T9 and T13 in docs/internals/TIERED-STORAGE.md.
 */
import { type MetadataBackup, retainedLogs, unfinishedRestores } from '@naru/metadata'
import { isError } from '@naru/model'
import { backupsRoot, logsRoot } from '@naru/remote-log'
import type { TieringError } from '../errors.ts'
import { listDirectories } from '../listing.ts'
import type { ClusterPorts } from '../ports.ts'
import { TaskStatus } from '../task-status.ts'
import { purge } from './purge.ts'

const maxBackoffMs = 5_000

/** Times are monotonic. */
interface Deletion {
  readonly status: TaskStatus
  /** When the prefix was first seen empty. Undefined while it has objects. */
  emptySinceMs: number | undefined
  nextCheckMs: number
}

export class RemoteLogDeleter {
  readonly #ports: ClusterPorts
  /** By remote log id. */
  readonly #deletions = new Map<string, Deletion>()
  readonly #backupStatus: TaskStatus
  /** The latest deleted topic at the last sweep. */
  #sweptTopicId: string | undefined
  #nextSweepMs = 0

  constructor(ports: ClusterPorts) {
    this.#ports = ports
    this.#backupStatus = new TaskStatus(ports.logger, 'backup-deletion')
  }

  /** Why a deletion is stuck. A conflict with a leader's last write resolves itself. */
  get failure(): TieringError | undefined {
    const { deletedRemoteLogs } = this.#ports.metadata.image
    const pending = [...this.#deletions].filter(([id]) => deletedRemoteLogs.has(id))
    return [...pending.map(([, { status }]) => status), this.#backupStatus]
      .map(({ failure }) => failure)
      .find((failure) => failure !== undefined && failure.code !== 'CONFLICT')
  }

  /** Deletes only what `backup`, which is in the bucket, no longer needs. */
  async runOnce(backup: MetadataBackup): Promise<void> {
    const { metadata, signal } = this.#ports
    const { deletedRemoteLogs } = metadata.image
    for (const id of this.#deletions.keys())
      if (!deletedRemoteLogs.has(id)) this.#deletions.delete(id)
    for (const { remoteLogId, topic, retained } of backup.deletedRemoteLogs) {
      const isReleased = retained === null && deletedRemoteLogs.get(remoteLogId)?.retained === null
      if (isReleased && !signal.aborted) await this.#delete(remoteLogId, topic)
    }
    await this.#deleteBackups(backup)
    await this.#releaseExpired()
  }

  /** Releases the retained logs that have expired, unless a restore is still reading them. */
  async #releaseExpired(): Promise<void> {
    const { metadata, clusterTime, signal } = this.#ports
    const nowMs = clusterTime.expiryTimeMs()
    const expired = retainedLogs(metadata.image).filter((it) => it.retained.expiresAtMs <= nowMs)
    if (expired.length === 0) return
    const restores = unfinishedRestores(metadata.image)
    for (const { remoteLogId } of expired.filter((it) => !restores.has(it.remoteLogId))) {
      const command = { type: 'releaseRemoteLog', remoteLogId, isExpiry: true } as const
      if (signal.aborted || isError(await metadata.submit(command))) return
    }
  }

  async #delete(remoteLogId: string, topic: string): Promise<void> {
    const { bucket, metadata, settings, clock, logger, signal } = this.#ports
    const deletion = this.#deletions.get(remoteLogId) ?? {
      status: new TaskStatus(logger, 'remote-log-deletion', { topic, remoteLogId }),
      emptySinceMs: undefined,
      nextCheckMs: 0,
    }
    this.#deletions.set(remoteLogId, deletion)
    const startedMs = clock.monotonic()
    if (startedMs < deletion.nextCheckMs) return
    const previousMs = deletion.emptySinceMs
    deletion.emptySinceMs = undefined
    deletion.nextCheckMs = startedMs + maxBackoffMs
    await deletion.status.attempt(async () => {
      if (await purge(bucket, remoteLogId, logsRoot)) {
        deletion.nextCheckMs = 0
        return
      }
      // An upload of a former leader may arrive late, so the prefix must stay empty for a sweep
      // interval. The time between two checks doubles meanwhile.
      const emptySinceMs = previousMs ?? clock.monotonic()
      const graceEndMs = emptySinceMs + settings.sweepIntervalMs
      deletion.emptySinceMs = emptySinceMs
      deletion.nextCheckMs = Math.min(2 * startedMs - emptySinceMs, graceEndMs)
      if (startedMs >= graceEndMs && !signal.aborted)
        await metadata.submit({ type: 'confirmRemoteLogDeletion', remoteLogId })
    }, signal)
  }

  /** Erases the backups of deleted compacted topics. */
  async #deleteBackups(backup: MetadataBackup): Promise<void> {
    const { bucket, settings, clock, signal } = this.#ports
    const latest = backup.deletedTopicIds.at(-1)
    if (clock.monotonic() < this.#nextSweepMs && this.#sweptTopicId === latest) return
    this.#sweptTopicId = latest
    // Absence from `backup` does not prove a deletion, because the topic may be newer than it.
    const deletedIds = new Set(backup.deletedTopicIds)
    const isDone = await this.#backupStatus.attempt(async () => {
      for (const topicId of await listDirectories(bucket.store, backupsRoot)) {
        if (deletedIds.has(topicId) && !signal.aborted) await purge(bucket, topicId, backupsRoot)
      }
    }, signal)
    this.#nextSweepMs = clock.monotonic() + (isDone ? settings.sweepIntervalMs : maxBackoffMs)
  }
}
