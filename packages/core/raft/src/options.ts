import type { Random } from '@naru/base'
import type { ReplicaKey } from './entry.ts'

export interface RaftOptions {
  readonly self: ReplicaKey
  readonly random: Random
  /**
   * Minimum election timeout. Also the check-quorum timeout, after which a leader without a
   * responsive majority steps down.
   */
  readonly electionBaseMs: number
  readonly heartbeatMs: number
  /**
   * Replicas to contact for leader discovery, besides the known voters. The caller may mutate the
   * list.
   */
  readonly contacts: readonly ReplicaKey[]
  /**
   * Entries retained before a snapshot, so that slightly lagging replicas can catch up from the
   * log.
   */
  readonly trailingEntries: number
  readonly limits: RaftLimits
}

export interface RaftLimits {
  /** Maximum entry bytes per append message. */
  readonly appendBytes: number
  /** Maximum unacknowledged appends per replica. */
  readonly inflightMessages: number
  readonly inflightBytes: number
  /** Proposals are rejected once this many bytes are uncommitted. */
  readonly uncommittedBytes: number
  /**
   * Maximum entry bytes applied per event-loop tick: a few milliseconds of work, so that heartbeats
   * are not delayed.
   */
  readonly applyBytes: number
  readonly reads: number
  readonly observers: number
}

export const defaultLimits: RaftLimits = {
  appendBytes: 1 << 20,
  inflightMessages: 64,
  inflightBytes: 8 << 20,
  uncommittedBytes: 16 << 20,
  applyBytes: 64 << 10,
  reads: 10_000,
  observers: 1_000,
}
