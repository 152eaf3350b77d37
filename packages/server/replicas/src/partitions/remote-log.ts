/** What a replica needs from tiered storage. See docs/internals/TIERED-STORAGE.md. */
import { sleep } from '@naru/base'
import { type Log, type LogDirectory, LogDirectoryError } from '@naru/log'
import type { KafkaError, TopicConfig, TopicId } from '@naru/model'
import type { PartitionLeader } from '@naru/partition'
import type { LeaderReplica } from '@naru/replication'
import type { PartitionState } from './partition-state.ts'
import type { PartitionAssignment, RoleDependencies } from './replica-roles.ts'

/** The part of a `LocalReplica` that its remote log uses. */
export interface TieredReplica {
  readonly topicId: TopicId
  readonly partition: number
  readonly config: TopicConfig
  readonly log: Log
  readonly directory: LogDirectory
  readonly state: PartitionState
  readonly deps: RoleDependencies & { readonly remoteLogs?: RemoteLogs }
  readonly leader: PartitionLeader | undefined
  readonly leaderReplica: LeaderReplica | undefined
  readonly lastStableOffset: bigint
  epochOf(offset: bigint): number
}

export interface RemoteLogs {
  /**
   * The id of the topic's remote log in the latest metadata, or undefined if the topic is not
   * tiered. A topic gets a new id each time that tiering is enabled.
   */
  idOf(topicId: TopicId): string | undefined
  /** Starts to maintain the remote log of a partition that `replica` is assigned to lead. */
  open(replica: TieredReplica, start: RemoteLogStart): RemoteLog
}

export interface RemoteLogStart {
  readonly id: string
  readonly assignment: PartitionAssignment
  /** Called when `recovery` may have changed. */
  readonly onClaimed: () => void
}

/** The records of a partition that are in the bucket, as its leader knows them. */
export interface RemoteLog {
  /**
   * The partition's log start offset, and the end of the records that the bucket is confirmed to
   * have. Undefined while they are unknown, as after a failover during an outage.
   */
  readonly range: { readonly startOffset: bigint; readonly endOffset: bigint } | undefined
  /**
   * Rule T6: whether an uncleanly elected replica may lead. An offset means that its log must first
   * restart there.
   */
  recovery(): 'pending' | 'complete' | bigint
  /** Schedules the deletion of the records that exceed `retention.ms` or `retention.bytes`. */
  applyRetention(): void
  /** Durably advances the log start offset to `offset`, which must be committed. */
  deleteRecords(offset: bigint): Promise<KafkaError | undefined>
  close(): void
}

/** Keeps a replica's remote log open for one leader epoch and one remote log id. */
export class RemoteLogHandle {
  /** Undefined unless the topic is tiered. */
  id: string | undefined
  log: RemoteLog | undefined
  readonly #replica: TieredReplica
  readonly #onClaimed: () => void
  #leaderEpoch = -1

  constructor(replica: TieredReplica, onClaimed: () => void) {
    this.#replica = replica
    this.#onClaimed = onClaimed
  }

  /**
   * Closes a remote log that is superseded. Returns true if the id has changed. The id comes from
   * the metadata, because the replica's config may be older than its leader epoch.
   */
  refresh({ leader, leaderEpoch }: PartitionAssignment): boolean {
    const { deps, topicId } = this.#replica
    const previousId = this.id
    this.id = deps.remoteLogs?.idOf(topicId)
    const isSameTerm = leader === deps.nodeId && leaderEpoch === this.#leaderEpoch
    if (this.id !== previousId || !isSameTerm) this.close()
    return this.id !== previousId
  }

  /** Returns undefined unless the topic is tiered. */
  open(assignment: PartitionAssignment): RemoteLog | undefined {
    const { id } = this
    if (id === undefined || this.log !== undefined) return this.log
    this.#leaderEpoch = assignment.leaderEpoch
    const start = { id, assignment, onClaimed: this.#onClaimed }
    this.log = this.#replica.deps.remoteLogs?.open(this.#replica, start)
    return this.log
  }

  close(): void {
    this.log?.close()
    this.log = undefined
  }
}

const retryBackoffMs = 1_000

/** Rule T6. After an I/O error, resolves when it is time for another attempt. */
export async function restartLog(
  { log, directory, deps }: TieredReplica,
  offset: bigint,
): Promise<void> {
  const { logEndOffset: previousEndOffset } = log
  try {
    await directory.truncateFullyAndStartAt(log, offset)
    deps.logger.warn('log-restarted-after-remote-log', { log: log.name, previousEndOffset, offset })
  } catch (error) {
    if (!(error instanceof LogDirectoryError)) throw error
    await sleep(deps.clock, retryBackoffMs)
  }
}
