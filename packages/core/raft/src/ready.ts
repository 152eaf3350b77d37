/**
 * The output of the Raft core. The caller must follow this contract:
 *
 * 1. Durably write `persist`: first the reset, then the entries, which overwrite the log from their
 *    first index. Then call `persisted()`. At most one write is in flight, and a failure is fatal.
 *
 * 2. Send `messages` in any order, without waiting for `persist`. The core withholds messages that
 *    depend on the write until `persisted()`.
 *
 * 3. Apply `committed` in order. These entries are durable locally and on a majority.
 *
 * 4. Store each `received` chunk and call `chunkStored`. After the last chunk, restore the state
 *    machine unless `log.commitIndex` has passed the snapshot, and call `snapshotInstalled`
 *    instead.
 *
 * 5. Read each of `chunks` from the snapshot and call `sendChunk`, or `chunkUnavailable`.
 *
 * Then call `takeReady` again, because each step may produce more work.
 */
import type { Entry, HardState, ReplicaKey, Snapshot } from './entry.ts'
import type { Message } from './messages.ts'

export interface Persist {
  readonly hardState: HardState | undefined
  /** Removes all stored entries: the log continues after this snapshot. */
  readonly reset: Snapshot | undefined
  /** Overwrites the stored log from the index of the first entry. */
  readonly entries: readonly Entry[]
}

export interface ChunkRequest {
  readonly to: ReplicaKey
  readonly snapshot: Snapshot
  readonly offset: number
}

export interface ReceivedChunk {
  readonly snapshot: Snapshot
  readonly offset: number
  readonly data: Buffer
  readonly isLast: boolean
}

export type Role = 'follower' | 'candidate' | 'leader'

export type RaftEvent =
  | {
      readonly type: 'role'
      readonly role: Role
      readonly term: bigint
      readonly leader: ReplicaKey | undefined
    }
  /** The voters have changed. */
  | { readonly type: 'voters'; readonly index: bigint; readonly voters: readonly ReplicaKey[] }
  /** A log that had lost entries is complete again. */
  | { readonly type: 'recovered' }

export interface Ready {
  readonly persist: Persist | undefined
  readonly messages: readonly Message[]
  readonly committed: readonly Entry[]
  readonly chunks: readonly ChunkRequest[]
  readonly received: readonly ReceivedChunk[]
  /** Confirmed reads, which may be served once `index` is applied. */
  readonly reads: readonly { readonly id: number; readonly index: bigint }[]
  /** Reads that failed because leadership was lost. */
  readonly failedReads: readonly number[]
  readonly events: readonly RaftEvent[]
}
