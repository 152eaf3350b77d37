/**
 * Messages between replicas. They may be lost, duplicated, delayed or reordered. See `replica.ts`
 * for recovering and restored replicas. Rule R15 is in docs/internals/REPLICATION.md.
 */
import type { Entry, ReplicaKey, Snapshot } from './entry.ts'

interface Envelope {
  readonly from: ReplicaKey
  readonly to: ReplicaKey
  /** The sender's term. For `preVote` and a granted `preVoteReply`, the prospective term. */
  readonly term: bigint
}

interface LastEntry {
  readonly lastIndex: bigint
  readonly lastTerm: bigint
}

interface Vote {
  readonly granted: boolean
  /** The recovery epoch of a restored sender, whose vote counts only if all voters agree (R15). */
  readonly restoredEpoch?: number
}

/** Bodies by type, without the envelope. */
interface MessageBodies {
  /**
   * Polls whether the receiver would grant a vote, without changing its term or vote (Raft thesis
   * §9.6).
   */
  preVote: LastEntry
  preVoteReply: Vote
  vote: LastEntry
  voteReply: Vote
  append: {
    readonly prevIndex: bigint
    readonly prevTerm: bigint
    readonly entries: readonly Entry[]
    readonly commitIndex: bigint
  }
  appendReply: {
    /** The last index that matches the leader's log and is durable on the sender. */
    readonly matchIndex: bigint
    /**
     * Set if the log does not match at `prevIndex`, with a hint for finding the last common entry.
     */
    readonly rejected?: {
      readonly prevIndex: bigint
      readonly hintIndex: bigint
      readonly hintTerm: bigint
    }
    /** The sender has lost entries and must not count toward the commit index. */
    readonly isRecovering: boolean
    /** The sender is recovering from an older copy of its storage (R15). */
    readonly isRestored?: boolean
    /** Increases whenever the sender loses entries, which invalidates its acknowledgements. */
    readonly recoveryEpoch: number
  }
  heartbeat: {
    /** Capped at the receiver's match index. */
    readonly commitIndex: bigint
    /** The heartbeat round, which confirms leadership for pending reads. */
    readonly round: number
    /** For a recovering replica: the lost entries lie at or below `index`. */
    readonly recoveryTarget?: { readonly recoveryEpoch: number; readonly index: bigint }
  }
  heartbeatReply: { readonly round: number }
  /** A snapshot chunk with its CRC-32C. */
  snapshot: {
    readonly snapshot: Snapshot
    readonly offset: number
    readonly data: Buffer
    readonly crc: number
    readonly isLast: boolean
  }
  /** The next byte of the snapshot that the sender needs. */
  snapshotReply: { readonly index: bigint; readonly nextOffset: number }
  /** Leadership transfer: the receiver must campaign immediately (Raft thesis §3.10). */
  timeoutNow: Record<never, never>
  /** An observer's request to replicate the log. */
  observe: Record<never, never>
  /** Points a replica that contacted a non-leader to the leader. */
  redirect: { readonly leader: ReplicaKey }
}

export type MessageType = keyof MessageBodies
export type Message = {
  [T in MessageType]: Envelope & { readonly type: T } & MessageBodies[T]
}[MessageType]
export type MessageOf<T extends MessageType> = Extract<Message, { type: T }>
/** A message without its envelope. */
export type MessageBody = {
  [T in MessageType]: { readonly type: T } & MessageBodies[T]
}[MessageType]

/** Whether a message is of a type that only the leader of a term sends. */
export function isFromLeader(
  message: Message,
): message is MessageOf<'append' | 'heartbeat' | 'snapshot'> {
  return ['append', 'heartbeat', 'snapshot'].includes(message.type)
}
