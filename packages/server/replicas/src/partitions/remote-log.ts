/**
 * The interfaces through which a replica uses tiered storage, which `@naru/tiering` implements.
 *
 * A tiered partition has its newest records in the local log, and its older ones in a remote log in
 * an object store (the bucket). The manifest lists the remote segments and has the partition's log
 * start offset. Only the leader opens the remote log. The numbered rules are those of
 * docs/internals/TIERED-STORAGE.md.
 */
import type { ClusterTime } from '@naru/base'
import { sleep } from '@naru/base'
import { type Log, type LogDirectory, LogDirectoryError, type ReadRequest } from '@naru/log'
import type { KafkaError, Result, TopicConfig, TopicId } from '@naru/model'
import type { PartitionLeader } from '@naru/partition'
import type { TransactionRange } from '@naru/records'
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
  readonly deps: RoleDependencies & {
    readonly clusterTime: ClusterTime
    readonly remoteLogs?: RemoteLogs
  }
  readonly leader: PartitionLeader | undefined
  readonly leaderReplica: LeaderReplica | undefined
  readonly lastStableOffset: bigint
  readonly isTiered: boolean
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
  /** Called when {@link RemoteReader.poll} may have a new result. */
  readonly onReadable: () => void
}

/** The records of a partition that are in the bucket, as its leader knows them. */
export interface RemoteLog {
  /**
   * The partition's log start offset, and the end of the records that the bucket is confirmed to
   * have. Undefined while they are unknown, as after a failover during an outage.
   */
  readonly range: RemoteRange | undefined
  /**
   * A log start offset that was stored in the cluster's metadata because the manifest could not be
   * written (rule T4), or 0.
   */
  readonly recordedStartOffset: bigint
  /**
   * The offset below which a disk that is short of space may evict records: the end of `range`. It
   * is 0 while the store is known to have lost some of that range, or may not be this cluster's.
   */
  readonly evictableEndOffset: bigint
  readonly reader: RemoteReader
  /**
   * Whether an uncleanly elected replica may lead (rule T6). An offset means that its log lacks
   * records of the remote log, and must first be emptied and restart at that offset.
   */
  recovery(): 'pending' | 'complete' | bigint
  /** Schedules the deletion of the records that exceed `retention.ms` or `retention.bytes`. */
  applyRetention(): void
  /** Schedules the upload of a segment with the records below `offset`, so they can be evicted. */
  requestSegment(offset: bigint): void
  /** Durably advances the log start offset to `offset`, which must be committed. */
  deleteRecords(offset: bigint): Promise<KafkaError | undefined>
  close(): void
}

export interface RemoteRange {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** The leader epochs of the records, ascending. */
  readonly epochs: readonly { readonly epoch: number; readonly startOffset: bigint }[]
}

/**
 * Rule T8: an error is CORRUPT_MESSAGE if an object is lost, and otherwise one that clients retry.
 * Callers check offsets against the log start offset, and own the buffers that they get.
 */
export interface RemoteReader {
  /** Changes whenever `poll` may have a new result. */
  readonly version: number
  /**
   * Why the manifest is unknown, if it is. Every new leader must first read it, so this is
   * NOT_LEADER_OR_FOLLOWER until the store fails or takes too long.
   */
  readonly manifestError: KafkaError | undefined
  /** Reads from the cache. After a miss, returns undefined and downloads in the background. */
  poll(request: ReadRequest, client: RemoteClient): Result<RemoteRecords> | undefined
  /** Waits for the bucket for a bounded time, and downloads as little as possible. */
  read(request: ReadRequest): Promise<Result<Buffer>>
  /** Resolves with the matching batch, if any. Waits like `read`. */
  search(request: RemoteSearch): Promise<Result<Buffer> | undefined>
}

/** Who reads. Principals have equal shares of the cache, and so have the clients of each. */
export interface RemoteClient {
  readonly principal: string
  /** Equal for all reads of one client, whatever their partitions. */
  readonly id?: unknown
  /** Registers a callback for the end of the client's connection. The result cancels that. */
  readonly onDisconnect?: ((callback: () => void) => () => void) | undefined
}

export interface RemoteRecords {
  /** Consecutive batches, including empty ones. */
  readonly records: Buffer
  /** At least the aborted transactions that overlap `records`, in marker order. */
  readonly aborted: readonly TransactionRange[]
}

/** Asks for the first batch in `[from, upTo)` that has a record at or after `timestamp`. */
export interface RemoteSearch {
  readonly timestamp: bigint
  readonly from: bigint
  readonly upTo: bigint
  /** Asks instead for the first of those batches that has the largest timestamp. */
  readonly isNewest: boolean
  readonly principal?: string | undefined
}

type RemoteLogCallbacks = Pick<RemoteLogStart, 'onClaimed' | 'onReadable'>

/** Keeps a replica's remote log open for one leader epoch and one remote log id. */
export class RemoteLogHandle {
  /** Undefined unless the topic is tiered. */
  id: string | undefined
  log: RemoteLog | undefined
  readonly #replica: TieredReplica
  readonly #callbacks: RemoteLogCallbacks
  #leaderEpoch = -1

  constructor(replica: TieredReplica, callbacks: RemoteLogCallbacks) {
    this.#replica = replica
    this.#callbacks = callbacks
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
    const start = { id, assignment, ...this.#callbacks }
    this.log = this.#replica.deps.remoteLogs?.open(this.#replica, start)
    return this.log
  }

  /** Rule T6: opens the remote log, and returns its `recovery` unless the election was clean. */
  recovery(assignment: PartitionAssignment): ReturnType<RemoteLog['recovery']> {
    const log = this.open(assignment)
    const isClean = assignment.electionCause === 'clean'
    return log === undefined || isClean ? 'complete' : log.recovery()
  }

  close(): void {
    this.log?.close()
    this.log = undefined
  }
}

const retryBackoffMs = 1_000

/**
 * Empties a log that lacks records of the remote log, and restarts it at `offset` (rule T6). After
 * an I/O error, resolves when it is time for another attempt.
 */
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
