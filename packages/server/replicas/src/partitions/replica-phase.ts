/** The states of a `LocalReplica`, and the transitions between them. */
import { assert } from '@naru/base'
import type { KafkaError } from '@naru/model'
import type { FollowerReplica, LeaderReplica } from '@naru/replication'

/**
 * ```text
 * unloaded <-> loading -> idle <-> leader
 *                         idle <-> waiting
 *                         idle <-> truncating
 *                         idle --> follower -> unfollowing -> idle
 * ```
 *
 * Any phase may end in `removed`. `work` changes or loads the log, and no role begins before it is
 * done.
 */
export type ReplicaPhase = Readonly<
  /** A log is loaded on first use, so that idle partitions cost no memory. */
  | { name: 'unloaded' }
  | { name: 'loading'; work: Promise<void> }
  /** The partition has no leader, or the replica is paused, offline or awaits a repair. */
  | { name: 'idle' }
  /**
   * The replica is assigned to lead, but may not begin yet. Either the cluster is held after a
   * restore, or the election was unclean and the replica needs the object store first: to compare
   * its log with the uploaded records, or to load the partition's backup.
   */
  | { name: 'waiting'; work?: Promise<void> }
  /**
   * The log is being prepared for the next role. It is truncated for a mirror reversal, restarted
   * at the end of its records in the object store, or replayed after a repair.
   */
  | { name: 'truncating'; work: Promise<void> }
  | { name: 'leader'; role: LeaderReplica }
  | { name: 'follower'; role: FollowerReplica }
  /** The follower has ended, but may still be truncating the log. */
  | { name: 'unfollowing'; role: FollowerReplica }
  /** `error` is for the requests that still refer to the replica. */
  | { name: 'removed'; work: Promise<void> | undefined; error: KafkaError }
>

type PhaseName = ReplicaPhase['name']

const successors: Readonly<Record<PhaseName, readonly PhaseName[]>> = {
  unloaded: ['loading'],
  loading: ['idle', 'unloaded'],
  idle: ['leader', 'waiting', 'truncating', 'follower'],
  waiting: ['idle'],
  truncating: ['idle'],
  leader: ['idle'],
  follower: ['unfollowing'],
  unfollowing: ['idle'],
  removed: [],
}

export function assertTransition(logName: string, from: PhaseName, to: PhaseName): void {
  assert(
    to === 'removed' || successors[from].includes(to),
    () => `Replica ${logName} cannot go from ${from} to ${to}`,
  )
}

/** The load, truncation or step of a restore that is in flight, if any. */
export function pendingWork(phase: ReplicaPhase): Promise<void> | undefined {
  if (phase.name === 'follower' || phase.name === 'unfollowing') return phase.role.pendingChange
  return 'work' in phase ? phase.work : undefined
}
