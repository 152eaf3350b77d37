/**
 * Identifies a replica as `NODE/DIRECTORY`. A node with a replaced disk is a different replica and
 * inherits no votes or acknowledgements (KIP-853).
 */
export type ReplicaKey = string

interface Position {
  readonly index: bigint
  readonly term: bigint
}

export type Entry = Position &
  (
    | { readonly kind: 'data'; readonly payload: Buffer }
    /** Appended by each new leader, to commit earlier entries (Raft §8). */
    | { readonly kind: 'noop' }
    /** A new voter set, effective as soon as the entry is appended (Raft thesis §4.1). */
    | { readonly kind: 'voters'; readonly voters: readonly ReplicaKey[] }
  )

/** Snapshot metadata: the last included entry and the voter set as of that entry. */
export interface Snapshot extends Position {
  readonly voters: readonly ReplicaKey[]
}

/** State that has to be durable before messages that depend on it are sent (Raft figure 2). */
export interface HardState {
  readonly term: bigint
  readonly vote: ReplicaKey | undefined
}

/** Approximate size of an entry, for enforcing byte limits. */
export function entryBytes(entry: Entry): number {
  const overhead = 32
  if (entry.kind === 'data') return overhead + entry.payload.length
  return overhead + (entry.kind === 'voters' ? entry.voters.length * overhead : 0)
}
